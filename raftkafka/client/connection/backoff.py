"""Retry delays. Layer 3, pure: randomness is an argument."""

from __future__ import annotations

from random import Random
from typing import Final

from raftkafka.model.frozen import frozen

_DOUBLINGS_MAX: Final = 30
_JITTER: Final = 0.2


@frozen
class Backoff:
    """Doubles from `first_s` to `max_s` seconds, with a jitter of 20 % so that clients do not retry in step (KIP-580)."""

    first_s: float
    max_s: float

    def delay_s(self, failures: int, random: Random) -> float:
        """Seconds to wait after the `failures`-th failure in a row, counted from 1."""
        doubled = self.first_s * 2.0 ** min(max(failures - 1, 0), _DOUBLINGS_MAX)
        return min(doubled, self.max_s) * random.uniform(1 - _JITTER, 1 + _JITTER)
