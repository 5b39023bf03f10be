"""The lots that a member holds at one broker: what to send about them, and what the responses mean. Pure.

The broker applies all acknowledgements of a partition or none. So a request never mixes renewals, which a group may
forbid, with other acknowledgements, and those that fail together are tried again in ever smaller parts. Invariants: each
verdict is either confirmed or reported as failed, once. A lost record does not fail its neighbors.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from itertools import islice
from math import inf
from operator import attrgetter
from typing import Final

from raftkafka.client.share.errors import AcknowledgementFailure
from raftkafka.client.share.lots import RENEWED_AT, Lot, in_batches
from raftkafka.model.api.share_fetch import AcknowledgementBatch, AcknowledgeType, SharePartitionRow
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import TopicIdPartition

VERDICTS: Final = (AcknowledgeType.ACCEPT, AcknowledgeType.RELEASE, AcknowledgeType.REJECT)
FAILURES_MAX: Final = 250
"""The number of failures in one request. They fill at most a third of the 1 MiB that a node takes."""
_FAILED: Final = (AcknowledgeType.RELEASE, AcknowledgeType.REJECT)
_NOT_HELD: Final = ErrorCode.INVALID_RECORD_STATE
_START: Final = int(AcknowledgeType.START)


@mutable
class Parcel:
    """What one request says about the lots of one partition."""

    kinds: dict[Lot, dict[int, int]]
    renews: bool
    sent_at: float = -inf
    """The time of a renewal."""

    def row(self, key: TopicIdPartition) -> SharePartitionRow:
        """Each record with a failure gets a batch of its own."""
        merged: dict[int, int] = {}
        explained: dict[int, AcknowledgementBatch] = {}
        for lot, kinds in self.kinds.items():
            merged |= kinds
            for at in _with_failures(lot, kinds):
                explained[at] = AcknowledgementBatch(
                    first_offset=at, last_offset=at, acknowledge_types=bytes([kinds[at]]), failure=lot.failures[at]
                )
        for at in explained:
            del merged[at]
        batches = sorted([*in_batches(merged), *explained.values()], key=attrgetter("first_offset"))
        return SharePartitionRow(topic_id=key.topic_id, partition=key.partition, acknowledgements=tuple(batches))


Parcels = dict[TopicIdPartition, Parcel]


class Holdings:
    """`has_unsent`, `is_pressing` and `renew_at` are those of the last `tend`."""

    def __init__(self, failed: Callable[[AcknowledgementFailure], None]) -> None:
        self.lots: list[Lot] = []
        self.has_unsent = self.is_pressing = False
        self.renew_at = inf
        self._failed = failed

    def add(self, lots: Iterable[Lot]) -> None:
        """Takes the lots of one response. A record that arrives again proves that its earlier lock has ended."""
        by_key = {lot.key: lot for lot in lots}
        for old in self.lots:
            new = by_key.get(old.key)
            if new is not None and new.offsets.start < old.offsets.stop and old.offsets.start < new.offsets.stop:
                again = [offset for offset in (*new.open, *new.unsent) if offset in old.offsets]
                old.lose_some(again, ApiError(_NOT_HELD, "the lock has ended, and the record was delivered again"))
        self.lots += by_key.values()

    def lose(self, why: ApiError) -> None:
        for lot in self.lots:
            lot.lose(why)

    def tend(self, now: float) -> float:
        """Drop what is finished or lost. Returns when the next lock ends, or `now` if a lot has changed."""
        self.has_unsent, self.is_pressing, self.renew_at, due = False, False, inf, inf
        for lot in self.lots:
            if lot.lost is None and not lot.renewals:
                if lot.locked_until < due:
                    due = max(now, lot.locked_until)
                if lot.locked_until <= now:
                    lot.lose(ApiError(_NOT_HELD, "the lock has timed out"))
            if (lot.lost is not None or lot.gone) and self._report_losses(lot):
                due = now
            if now < lot.renew_until and (lot.open or lot.unsent):
                self.renew_at = min(self.renew_at, now if lot.unrenewed else lot.renew_at)
            if lot.taken and lot.taken == len(lot.records):
                lot.records, lot.taken = [], 0  # one record that is held for long must not keep the others in memory
            if lot.unsent:
                self.has_unsent, self.is_pressing = True, self.is_pressing or lot.is_pressing
        self.lots = [lot for lot in self.lots if lot.open or lot.unsent or lot.in_flight]
        return due

    def _report_losses(self, lot: Lot) -> bool:
        was_settled = lot.is_settled
        for offset in list(lot.unsent) if lot.lost is not None else lot.gone.keys() & lot.unsent.keys():
            if lot.unsent.pop(offset) in VERDICTS:
                lot.refused[offset] = lot.lost or lot.gone[offset]
        if lot.refused and not (lot.unsent or lot.in_flight):
            refused, lot.refused = lot.refused, {}
            self._failed(AcknowledgementFailure(lot.topic_partition, tuple(sorted(refused)), refused[min(refused)]))
        return lot.is_settled != was_settled

    def take_acknowledgements(self) -> Parcels:
        parcels = _parcels([lot for lot in self.lots if lot.unsent], renews=False)
        room = FAILURES_MAX
        for parcel in parcels.values():
            for lot in list(parcel.kinds):
                kinds, lot.unsent = _split(lot.unsent, lot.width)
                failed = _with_failures(lot, kinds)
                lot.unsent |= {offset: kinds.pop(offset) for offset in failed[room:]}
                room, lot.is_pressing = max(0, room - len(failed)), bool(lot.unsent)
                if kinds:
                    parcel.kinds[lot] = kinds
                    lot.in_flight += 1
                else:
                    del parcel.kinds[lot]
        self.has_unsent = any(lot.unsent for lot in self.lots)
        return {key: parcel for key, parcel in parcels.items() if parcel.kinds}

    def take_renewals(self, now: float) -> Parcels:
        """Lots that are due soon go along, so that many small ones need few requests."""
        lots = [lot for lot in self.lots if now < lot.renew_until]
        for lot in lots:
            offsets = lot.open & lot.unrenewed.keys()
            if lot.renew_at <= now + lot.lock_s * RENEWED_AT / 2:
                offsets, lot.renew_at = lot.open, now + lot.lock_s * RENEWED_AT
            lot.unrenewed = dict.fromkeys(offsets - lot.unrenewable, AcknowledgeType.RENEW)
        parcels = _parcels([lot for lot in lots if lot.unrenewed], renews=True)
        for parcel in parcels.values():
            parcel.sent_at = now
            for lot in parcel.kinds:
                parcel.kinds[lot], lot.unrenewed = _split(lot.unrenewed, lot.width)
                lot.renewals += 1
        self.renew_at = min([lot.renew_at for lot in lots if lot.open], default=inf)
        return parcels

    def put_back(self, parcel: Parcel) -> None:
        """The broker has applied none of it."""
        for lot, kinds in parcel.kinds.items():
            if parcel.renews:
                lot.renewals -= 1
                lot.unrenewed |= kinds
            else:
                lot.in_flight -= 1
                lot.unsent |= {offset: kind for offset, kind in kinds.items() if kind != _START or offset in lot.open}
                lot.is_pressing = True

    def settle(self, parcel: Parcel, error: ApiError | None, lock_s: float, now: float) -> None:
        not_held = error if error is not None and error.code is _NOT_HELD else None
        if not_held is not None and sum(map(len, parcel.kinds.values())) > 1:
            for lot, kinds in parcel.kinds.items():
                lot.width = len(kinds) if len(parcel.kinds) > 1 else len(kinds) // 2
            self.put_back(parcel)
            return
        for lot, kinds in parcel.kinds.items():
            lot.width = lot.width * (1 if not_held else 2) if lot.unsent or lot.unrenewed else 0
            if parcel.renews:
                lot.renewals -= 1
                if not_held is not None:
                    lot.unrenewable.update(kinds)  # it is lost, or the group forbids renewals: its verdict will tell
                elif lock_s:
                    # After another error, the broker may have renewed the lock too.
                    lot.lock_s, lot.locked_until = lock_s, now + lock_s
                    lot.renew_at = min(lot.renew_at, now + lock_s * RENEWED_AT)
                    if error is None:
                        lot.renew_leases(kinds, parcel.sent_at)
                continue
            lot.in_flight -= 1
            if _START in kinds.values():
                lot.started |= {offset: error is None for offset, kind in kinds.items() if kind == _START}
            if error is None:
                lot.confirm(kinds)
                continue
            failed = sorted([offset for offset, kind in kinds.items() if kind in VERDICTS])
            if not_held is not None:
                lot.lose_some(kinds, not_held)
                lot.refused |= dict.fromkeys(failed, not_held)
            elif failed:
                self._failed(AcknowledgementFailure(lot.topic_partition, tuple(failed), error))


def _with_failures(lot: Lot, kinds: dict[int, int]) -> list[int]:
    return (
        [offset for offset, kind in kinds.items() if kind in _FAILED and offset in lot.failures] if lot.failures else []
    )


def _split(kinds: dict[int, int], width: int) -> tuple[dict[int, int], dict[int, int]]:
    if not width:
        return kinds, {}
    return {offset: kinds.pop(offset) for offset in list(islice(kinds, width))}, kinds


def _parcels(lots: Iterable[Lot], *, renews: bool) -> Parcels:
    parcels: Parcels = {}
    for lot in lots:
        parcel = parcels.get(lot.key)
        if parcel is None:
            parcels[lot.key] = Parcel(kinds={lot: {}}, renews=renews)
        elif not lot.width and not next(iter(parcel.kinds)).width:
            parcel.kinds[lot] = {}
    return parcels
