"""The lots that a member holds at one broker: what to send about them, and what the responses mean. Layer 3, pure.

The broker applies all acknowledgements of a partition or none. So a request never mixes renewals, which a group may
forbid, with other acknowledgements, and lots that fail together are tried again one by one. Invariant: each
acknowledgement is either confirmed or reported as failed, once.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable
from math import inf
from typing import Final

from raftkafka.client.share.errors import AcknowledgementFailure
from raftkafka.client.share.lots import RENEWED_AT, Lot, in_batches
from raftkafka.model.api.share_fetch import AcknowledgeType, SharePartitionRow
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import TopicIdPartition

_NOT_HELD: Final = ErrorCode.INVALID_RECORD_STATE


@mutable
class Parcel:
    """What one request says about the lots of one partition."""

    verdicts: dict[Lot, dict[int, int]]
    renews: bool

    def row(self, key: TopicIdPartition) -> SharePartitionRow:
        merged: dict[int, int] = {}
        for verdicts in self.verdicts.values():
            merged |= verdicts
        return SharePartitionRow(topic_id=key.topic_id, partition=key.partition, acknowledgements=in_batches(merged))


Parcels = dict[TopicIdPartition, Parcel]


class Holdings:
    """`has_unsent` and `renew_at` are those of the last `tend`."""

    def __init__(self, *, max_hold_s: float, failed: Callable[[AcknowledgementFailure], None]) -> None:
        self.lots: list[Lot] = []
        self.has_unsent = False
        self.renew_at = inf
        self._max_hold_s = max_hold_s
        self._failed = failed

    def add(self, lot: Lot) -> None:
        """A record that arrives again proves that its earlier lock has ended."""
        for old in self.lots:
            if old.key == lot.key and old.overlaps(lot):
                old.lose(ApiError(_NOT_HELD, "the lock has ended, and the record was delivered again"))
        self.lots.append(lot)

    def lose(self, why: ApiError) -> None:
        for lot in self.lots:
            lot.lose(why)

    def tend(self, now: float) -> float:
        """Drop what is finished or lost. Returns when the next lock ends."""
        self.has_unsent, self.renew_at, ends_at = False, inf, inf
        for lot in self.lots:
            if lot.lost is None and not lot.renewals:
                if now < lot.locked_until:
                    ends_at = min(ends_at, lot.locked_until)
                else:
                    lot.lose(ApiError(_NOT_HELD, "the lock has timed out"))
            if lot.unsent and lot.lost is not None:
                unsent, lot.unsent = lot.unsent, {}
                self._report(lot, unsent, lot.lost)
            if now - lot.received_at >= self._max_hold_s:
                lot.renew_at = inf
            if (lot.open or lot.unsent) and lot.renew_at < self.renew_at:
                self.renew_at = lot.renew_at
            self.has_unsent = self.has_unsent or bool(lot.unsent)
        self.lots = [lot for lot in self.lots if lot.open or lot.unsent or lot.in_flight]
        return ends_at

    def take_acknowledgements(self) -> Parcels:
        parcels = _parcels([lot for lot in self.lots if lot.unsent], renews=False)
        for parcel in parcels.values():
            for lot in parcel.verdicts:
                parcel.verdicts[lot], lot.unsent = lot.unsent, {}
                lot.in_flight += 1
        self.has_unsent = any(lot.unsent for lot in self.lots)
        return parcels

    def take_renewals(self, now: float) -> Parcels:
        """Lots that are due soon go along, so that many small ones need few requests."""
        due = [lot for lot in self.lots if lot.open and lot.renew_at <= now + lot.lock_s * RENEWED_AT / 2]
        parcels = _parcels(sorted(due, key=lambda lot: lot.renew_at), renews=True)
        for parcel in parcels.values():
            for lot in parcel.verdicts:
                parcel.verdicts[lot] = dict.fromkeys(lot.open, AcknowledgeType.RENEW)
                lot.renewals += 1
                lot.renew_at = now + lot.lock_s * RENEWED_AT
        self.renew_at = min([lot.renew_at for lot in self.lots if lot.open], default=inf)
        return parcels

    def put_back(self, parcel: Parcel) -> None:
        """The broker has applied none of it."""
        for lot, verdicts in parcel.verdicts.items():
            if parcel.renews:
                lot.renewals -= 1
                lot.renew_at = 0.0 if lot.lost is None else inf
            else:
                lot.in_flight -= 1
                lot.unsent |= verdicts

    def settle(self, parcel: Parcel, error: ApiError | None, lock_s: float, now: float) -> None:
        is_not_held = error is not None and error.code is _NOT_HELD
        if is_not_held and len(parcel.verdicts) > 1:
            for lot in parcel.verdicts:
                lot.goes_alone = True
            self.put_back(parcel)
            return
        for lot, verdicts in parcel.verdicts.items():
            lot.goes_alone = False
            if not parcel.renews:
                lot.in_flight -= 1
                if error is not None:
                    self._report(lot, verdicts, error)
                    if is_not_held:
                        lot.lose(error)
                continue
            lot.renewals -= 1
            if is_not_held:
                lot.renew_at = inf  # the lock has ended, or the group forbids renewals: its acknowledgement will tell
            elif lock_s:
                # After another error, the broker may have renewed the lock too.
                lot.lock_s, lot.locked_until = lock_s, now + lock_s
                lot.renew_at = min(lot.renew_at, now + lock_s * RENEWED_AT) if lot.lost is None else inf

    def _report(self, lot: Lot, verdicts: dict[int, int], error: ApiError) -> None:
        if offsets := sorted([offset for offset, kind in verdicts.items() if kind != AcknowledgeType.GAP]):
            self._failed(AcknowledgementFailure(lot.topic_partition, tuple(offsets), error))


def _parcels(lots: Iterable[Lot], *, renews: bool) -> Parcels:
    parcels: Parcels = {}
    for lot in lots:
        parcel = parcels.get(lot.key)
        if parcel is None:
            parcels[lot.key] = Parcel(verdicts={lot: {}}, renews=renews)
        elif not lot.goes_alone and not next(iter(parcel.verdicts)).goes_alone:
            parcel.verdicts[lot] = {}
    return parcels
