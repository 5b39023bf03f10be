"""Delays that double after each failure. Randomness is an argument."""

from __future__ import annotations

from typing import Final, Protocol

from raftkafka.model.frozen import frozen

_DOUBLINGS_MAX: Final = 30
_JITTER: Final = 0.2


class Jitter(Protocol):
    """The part of `random.Random` that spreads delays."""

    def uniform(self, a: float, b: float, /) -> float: ...


@frozen
class Backoff:
    """A delay that doubles from `first_s` to `max_s` seconds."""

    first_s: float
    max_s: float

    def delay_s(self, failures: int, random: Jitter | None = None) -> float:
        """Seconds to wait after the `failures`-th failure in a row, counted from 1.

        With `random`, the delay varies by 20 %, so that many clients do not retry in step (KIP-580).
        """
        doublings = min(max(failures - 1, 0), _DOUBLINGS_MAX)
        delay_s = min(self.first_s * 2.0**doublings, self.max_s)
        if random is None:
            return delay_s
        return delay_s * random.uniform(1 - _JITTER, 1 + _JITTER)
