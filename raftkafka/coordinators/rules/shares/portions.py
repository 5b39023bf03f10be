"""How many records a fetch gets if it leaves their number to the broker (acquire mode 0).

Pure. Clients ask for 500 records by default. That suits instant jobs, but with slow ones a single worker would
lock what all the others could work on.

The leader measures the group's time per record. With several members, each gets half of an even share of the waiting
records. It gets no more than it can finish within its lock. With a size by time alone, an application with a fixed cost
for each poll would end up with single records. Quick jobs come in larger portions, so that dividing them costs about 20
fetches each second. A worker that starts alone on a backlog gets all that it asks for.
"""

from __future__ import annotations

from math import ceil, exp
from typing import Final

from raftkafka.settings.values import ShareGroupSettings

OVERSHOOT_MAX: Final = 2_000
"""How many records a delivery may add to finish a batch. This bounds the spans, and with them every step."""
CLIENT_DEFAULT: Final = 500
PORTION_S: Final = 1.0
"""A worker may take the records that it finishes in this time, until the group has had idle workers."""
FETCHES_PER_S: Final = 20
"""Dividing jobs among idle workers costs a group about this many fetches."""
LOCK_PART: Final = 0.75
"""A portion is expected to take at most this part of its lock."""
_WEIGHT: Final = 1 / 8


def spare_for(max_records: int) -> int:
    """How many records a fetch may add to finish a batch. A worker that asks for one record gets one."""
    return min(OVERSHOOT_MAX, 4 * (max_records - 1))


class Pace:
    """How fast one group's workers are, as one broker sees it. `is_contested`: two idle workers have wanted the same record."""

    __slots__ = ("__weakref__", "_noted_s", "_record_s", "_records_per_s", "is_contested")

    def __init__(self) -> None:
        self.is_contested = False
        self._record_s: float | None = None
        self._records_per_s = self._noted_s = 0.0

    def note(self, records: int, since_s: float, now_s: float) -> None:
        """A worker has taken the time from `since_s` to `now_s` for so many records."""
        record_s, mean_s = max((now_s - since_s) / records, 1e-9), self._record_s
        self._record_s = record_s if mean_s is None else mean_s + (record_s - mean_s) * _WEIGHT
        self._records_per_s, self._noted_s = self._rate(now_s) + records, now_s

    def _rate(self, now_s: float) -> float:
        """The records that all workers have finished in about the last second."""
        return self._records_per_s * exp(self._noted_s - now_s)

    def is_bulk(self, max_records: int) -> bool:
        """Whether a fetch of this size may get several times as many records: it is not lowered, and the jobs are instant."""
        return (
            max_records >= CLIENT_DEFAULT and self._record_s is not None and self._record_s * OVERSHOOT_MAX < PORTION_S
        )

    def portion(self, waiting: int, members: int, settings: ShareGroupSettings, now_s: float) -> int | None:
        """The most that one of the `members` takes of the `waiting` records. None if there is no limit.

        Half of an even share leaves enough for the others if the jobs differ in length. Earlier quick jobs say little
        about the next burst, so with idle workers only a high rate or a backlog justifies more.
        """
        if members < 2 or not (self._record_s or self.is_contested):
            return None
        if self._record_s is None:
            return 1  # the first acknowledgement tells the pace
        least = PORTION_S / self._record_s
        if self.is_contested:
            least = max(min(least, waiting / (2 * members)), self._rate(now_s) / FETCHES_PER_S)
        part = min(waiting, settings.partition_max_record_locks) // (2 * members)
        return min(max(1, part, int(least)), ceil(LOCK_PART * settings.record_lock_duration_ms / 1000 / self._record_s))
