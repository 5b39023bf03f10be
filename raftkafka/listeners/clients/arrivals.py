"""Limits the rate of new connections: `max.connection.creation.rate` and per-address quotas. Layer 4.

A connection above the rate is accepted, but not read until it is due. The client waits, as it does with Apache Kafka,
which delays the accept.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Callable
from typing import Final

BURST_S: Final = 10.0
"""After an idle period, this many seconds' worth of connections may arrive at once."""
ADDRESSES_MAX: Final = 10_000


class Arrivals:
    """`rate` limits the listener and `rate_of` an address, in connections per second (None: no limit). `now` is the
    loop's clock.
    """

    def __init__(self, *, rate: float, rate_of: Callable[[str], float | None], now: Callable[[], float]) -> None:
        self._rate = rate
        self._rate_of = rate_of
        self._now = now
        self._next = float("-inf")
        self._next_of: OrderedDict[str, float] = OrderedDict()
        """When each address's next connection is due at a steady rate. The most recently used address is last."""

    def delay_s(self, address: str) -> float:
        """Count a new connection and return how long it must wait."""
        now = self._now()
        self._next = _following(self._next, self._rate, now)
        rate = self._rate_of(address)
        if rate is None:
            return _wait_s(self._next, now)
        own = _following(self._next_of.pop(address, float("-inf")), rate, now)
        self._next_of[address] = own
        if len(self._next_of) > ADDRESSES_MAX:
            self._next_of.popitem(last=False)
        return max(_wait_s(self._next, now), _wait_s(own, now))


def _following(due: float, rate: float, now: float) -> float:
    return max(due, now - BURST_S) + 1 / max(rate, 1e-3)


def _wait_s(due: float, now: float) -> float:
    return max(0.0, due - now)
