"""A rate limiter for records. The clock is an argument."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import Final

STEPS_PER_SECOND: Final = 20
_BEHIND_MAX_S: Final = 1.0
"""The longest delay that the sender catches up on, which limits the burst after a pause."""


class Pace:
    """Spaces records evenly at a fixed rate. `now_s` is a monotonic clock."""

    def __init__(self, records_per_second: float, now_s: Callable[[], float]) -> None:
        self._rate = records_per_second
        self._now_s = now_s
        self._free_at_s = now_s()

    def wait_s(self, records: int) -> float:
        """Schedule these records and return the seconds to wait before sending them."""
        now_s = self._now_s()
        at_s = max(self._free_at_s, now_s - _BEHIND_MAX_S)
        self._free_at_s = at_s + records / self._rate
        return max(0.0, at_s - now_s)

    def steps[Item](self, items: Sequence[Item]) -> Iterator[Sequence[Item]]:
        """Split `items` into non-empty portions that are small enough for an even rate."""
        size = max(1, int(self._rate / STEPS_PER_SECOND))
        for first in range(0, len(items), size):
            yield items[first : first + size]
