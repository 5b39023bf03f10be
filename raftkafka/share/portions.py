"""How many records a fetch gets if it leaves their number to the broker (acquire mode 0).

Layer 1, pure. Clients ask for 500 records by default. That suits instant jobs, but with slow ones a single worker would
lock what all the others could work on.
"""

from __future__ import annotations

from typing import Final

OVERSHOOT_MAX: Final = 2_000
"""How many records a delivery may add to finish a batch. This bounds the spans, and with them every step."""
PORTION_S: Final = 1.0
"""A worker may always take the records that it finishes in this time."""
_WEIGHT: Final = 1 / 8


def spare_for(max_records: int) -> int:
    """How many records a fetch may add to finish a batch. A worker that asks for one record gets one."""
    return min(OVERSHOOT_MAX, 4 * (max_records - 1))


class Pace:
    """How fast one group's workers are, as one broker sees it. `is_contested`: two fetches have waited for the same record."""

    __slots__ = ("__weakref__", "_record_s", "is_contested")

    def __init__(self) -> None:
        self.is_contested = False
        self._record_s: float | None = None

    def note(self, records: int, seconds: float) -> None:
        """A worker has taken this long for so many records."""
        record_s, mean_s = seconds / records, self._record_s
        self._record_s = record_s if mean_s is None else mean_s + (record_s - mean_s) * _WEIGHT

    def portion(self, waiting: int, members: int) -> int | None:
        """The most that one of the `members` takes of the `waiting` records. None if there is no limit.

        Half of an even share leaves enough for the others if the jobs differ in length.
        """
        if members < 2 or not (self._record_s or self.is_contested):
            return None
        if self._record_s is None:
            return 1  # the first acknowledgement tells the pace
        return max(1, waiting // (2 * members), int(PORTION_S / max(self._record_s, 1e-9)))
