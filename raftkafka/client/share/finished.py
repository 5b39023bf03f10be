"""Remembers finished work until the broker has confirmed it, so that a worker does not repeat it. Pure.

A verdict is lost with its lock: in a failover, or while a handler keeps the GIL and no renewal can be sent. The broker
then delivers the record again. Invariant: only a record with the same place and contents inherits a verdict.

So if an overdue handler runs to its end, and its record then returns to the same run, the job is not repeated. A
coroutine that was cancelled has not finished its job.
"""

from __future__ import annotations

from collections import OrderedDict
from typing import Final, NamedTuple

from raftkafka.client.share.lots import Lot
from raftkafka.client.types import ShareRecord
from raftkafka.model.api.share_fetch import AcknowledgeType, Failure
from raftkafka.model.ids import TopicIdPartition

REMEMBERED_MAX: Final = 10_000
"""The number of lost verdicts that a worker keeps. Their records may go to other workers, and then never return."""


class _Verdict(NamedTuple):
    """`contents` is a hash, because records can be large. Only a rejection has a `failure`."""

    contents: int
    failure: Failure | None


class Finished:
    """It is used for one run, and sees each lot before any of its records starts."""

    def __init__(self) -> None:
        self._lots: list[Lot] = []
        """Those that have or may get verdicts which are not confirmed."""
        self._lost: OrderedDict[tuple[TopicIdPartition, int], _Verdict] = OrderedDict()

    def remember(self, lot: Lot, record: ShareRecord, failure: Failure | None) -> None:
        """The record is accepted, or rejected with `failure`, and the broker does not know it."""
        self._lost[lot.key, record.offset] = _Verdict(_contents(record), failure)
        if len(self._lost) > REMEMBERED_MAX:
            self._lost.popitem(last=False)

    def acknowledge_repeats(self, lot: Lot) -> list[ShareRecord]:
        """Give the finished records of a new lot their verdicts again, and return them. They no longer wait."""
        self._collect(lot)
        if not self._lost:
            return []
        repeats = []
        for record in lot.records[lot.taken :]:
            verdict = self._lost.pop((lot.key, record.offset), None)
            # After an unclean election, the offset may have another record.
            if verdict is not None and verdict.contents == _contents(record):
                kind = AcknowledgeType.ACCEPT if verdict.failure is None else AcknowledgeType.REJECT
                lot.finish(record, kind, verdict.failure)
                repeats.append(record)
        if repeats:
            lot.withdraw({each.offset for each in repeats})
            lot.is_pressing = True
        return repeats

    def _collect(self, new: Lot) -> None:
        """A verdict is lost if its lot has ended without a confirmation, or if its record has arrived again."""
        earlier, self._lots = self._lots, []
        for lot in earlier:
            has_ended = not (lot.open or lot.unsent or lot.in_flight)
            if not has_ended:
                self._lots.append(lot)
            if lot.finished and (has_ended or lot.key == new.key):
                for offset in sorted(lot.finished if has_ended else lot.finished.keys() & new.open):
                    self.remember(lot, lot.finished.pop(offset), lot.failures.get(offset))
        self._lots.append(new)


def _contents(record: ShareRecord) -> int:
    return hash((record.timestamp_ms, record.key, record.value, *record.headers))
