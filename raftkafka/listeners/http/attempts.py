"""The limit on failed logins from one address. Layer 4.

Invariant: only time restores a failed attempt. An attempt is charged before its credentials are checked, and a
successful one gets back its own charge and nothing else.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Callable
from typing import Final
from weakref import WeakValueDictionary

from raftkafka.ports.access import TooManyFailuresError

FAILURES_MAX: Final = 10
"""An address may fail this many times, and after that once every FAILURE_S seconds."""
FAILURE_S: Final = 10.0
ADDRESSES_MAX: Final = 10_000


class Attempts:
    """`now` is the loop's clock."""

    def __init__(self, now: Callable[[], float]) -> None:
        self._now = now
        self._left: OrderedDict[str, tuple[float, float]] = OrderedDict()
        """For each address, the remaining attempts and the time when they were computed."""
        self._turns: WeakValueDictionary[str, asyncio.Lock] = WeakValueDictionary()

    def __len__(self) -> int:
        """The number of addresses that are remembered."""
        return len(self._left)

    def turn(self, address: str) -> asyncio.Lock:
        """Hold this during a check that suspends. Otherwise parallel requests with the right password would use up the limit."""
        return self._turns.setdefault(address, asyncio.Lock())

    def charge(self, address: str) -> None:
        """Raises TooManyFailuresError if the address has no attempt left."""
        left = self._left_of(address)
        if left < 1:
            raise TooManyFailuresError((1 - left) * FAILURE_S)
        self._left[address] = left - 1, self._now()
        self._left.move_to_end(address)
        if len(self._left) > ADDRESSES_MAX:
            self._left.popitem(last=False)

    def refund(self, address: str) -> None:
        """The attempt that was charged has succeeded."""
        left = self._left_of(address) + 1
        if left >= FAILURES_MAX:
            self._left.pop(address, None)
        else:
            self._left[address] = left, self._now()

    def _left_of(self, address: str) -> float:
        left, at = self._left.get(address, (float(FAILURES_MAX), self._now()))
        return min(float(FAILURES_MAX), left + (self._now() - at) / FAILURE_S)
