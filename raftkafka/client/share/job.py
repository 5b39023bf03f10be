"""One call of the handler, and the limits on its time. Pure."""

from __future__ import annotations

from typing import Final

from raftkafka.client.share.lots import Lot
from raftkafka.client.types import ShareRecord
from raftkafka.model.api.share_fetch import AcknowledgeType, Failure

HOLDS_MAX: Final = 5
"""A last attempt keeps its record for this many hold times, and no handler keeps its place for longer."""
DETACHED_MAX: Final = 100
"""The number of handlers that may run without a place."""


class Job:
    """`lot` has the latest delivery of the `record`, and the hold time runs from `held_since`. Until the job starts,
    `began_at` is the time of its announcement.

    `is_released`: the member has given up the record, although the handler still runs. `is_overdue`: the handler has
    exceeded a hold time. A new delivery ends the first, but not the second. `is_cancelled`: the handler is told to end.
    `is_detached`: it no longer counts toward the concurrency. `is_charged`: its release has used up an attempt.

    The release of a serial record would free its key, so it waits for the handler's end: the job then `owes` it.
    """

    __slots__ = (
        "began_at", "held_since", "is_announced", "is_cancelled", "is_charged", "is_detached", "is_overdue",
        "is_released", "lot", "owes", "record",
    )  # fmt: skip

    def __init__(self, lot: Lot, record: ShareRecord, now: float) -> None:
        self.lot = lot
        self.record = record
        self.began_at = self.held_since = now
        self.is_announced = self.is_released = self.is_overdue = self.is_cancelled = self.is_detached = False
        self.is_charged = self.owes = False

    def announce(self, now: float) -> None:
        if self.lot.is_reserved and self.lot.holds(self.record.offset, now):
            self.lot.announce(self.record.offset)
        self.is_announced = True

    def release(self, failure: Failure | None = None, *, counts: bool = True) -> None:
        """Unless the attempt `counts`, the next delivery repeats it."""
        if not self.is_released:
            self.is_released = self.is_announced = self.lot.is_pressing = True
            self.is_charged = counts
            if failure is not None:
                self.lot.failures[self.record.offset] = failure
            self.owes = self.record.offset in self.lot.leases
            if not self.owes:
                self.send_release()

    def send_release(self) -> None:
        self.lot.is_pressing = True
        if self.is_charged:
            self.lot.acknowledge(self.record.offset, AcknowledgeType.RELEASE)
        else:
            self.lot.give_back([self.record])
