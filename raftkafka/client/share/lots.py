"""The records that a member has acquired, and their acknowledgements. Pure: time is an argument.

A *lot* is what one fetch has acquired from one partition. Its locks begin together and are renewed together, so the work
for each record stays small. The member can lose a whole lot, or single records of it.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Collection, Mapping
from functools import partial
from math import inf
from operator import itemgetter
from typing import Final, cast

from raftkafka.client.types import ShareRecord, TopicPartition
from raftkafka.model.api.share_fetch import (
    AcknowledgementBatch,
    AcknowledgeType,
    Caution,
    Failure,
    ShareFetchPartitionResponse,
)
from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.job_keys import is_serial
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import Record, decode_records

RENEWED_AT: Final = 1 / 3
"""The part of a lock's duration after which it is renewed."""
LEASE_PART: Final = 0.8
"""The part of a lock's duration for which a serial job may run. The rest is the time to end it."""

_OFFSET: Final = itemgetter(0)
_START: Final = int(AcknowledgeType.START)
# namedtuple's own `_make` is a Python function; this is its C core.
_new_record = cast(Callable[[tuple[object, ...]], ShareRecord], partial(tuple.__new__, ShareRecord))


class Lot:
    """The first `taken` of the `records` have left the buffer, and the others wait. An offset is `open` until it has a
    verdict or is given back, and is then `unsent` until a request carries it. Times are loop times.
    """

    __slots__ = (
        "caution", "damage", "failures", "finished", "gone", "in_flight", "is_pressing", "is_reserved",
        "key", "leases", "lock_s", "locked_until", "lost", "offsets", "open", "received_at", "records", "refused",
        "renew_at", "renew_until", "renewals", "started", "taken", "topic_partition", "unrenewable", "unrenewed",
        "unsent", "width",
    )  # fmt: skip

    def __init__(
        self,
        key: TopicIdPartition,
        topic_partition: TopicPartition,
        lock_s: float,
        now: float,
        *,
        is_reserved: bool = False,
    ) -> None:
        self.key = key
        self.topic_partition = topic_partition
        self.is_reserved = is_reserved
        """A delivery counts only once its start is announced."""
        self.caution = Caution.NONE
        """The highest of any record."""
        self.offsets = range(0)
        self.records: list[ShareRecord] = []
        self.taken = 0
        self.open: set[int] = set()
        self.unsent: dict[int, int] = {}
        self.finished: dict[int, ShareRecord] = {}
        """The records that a handler has accepted or rejected, until the broker has confirmed that."""
        self.failures: dict[int, Failure] = {}
        """Why handlers have failed. A release or a rejection takes it along."""
        self.is_pressing = False
        """Something in `unsent` must not wait for a fetch."""
        self.started: dict[int, bool] = {}
        """For each announced start that has a response: whether the broker has confirmed it."""
        self.in_flight = 0
        """The number of requests that carry acknowledgements of this lot. `renewals` counts those that renew it."""
        self.renewals = 0
        self.received_at = now
        self.lock_s = lock_s
        self.locked_until = now + lock_s
        """An upper bound: the broker has started the lock before it responded."""
        self.leases: dict[int, float] = {}
        """For each serial record, a lower bound: until then, no other member gets a record of its key."""
        self.renew_at = now + lock_s * RENEWED_AT
        self.renew_until = inf
        self.unrenewed: dict[int, int] = {}
        """The renewals that are due, until a request carries them."""
        self.unrenewable: set[int] = set()
        self.width = 0
        """While the member looks for lost records: how many offsets a request takes, without those of other lots."""
        self.refused: dict[int, ApiError] = {}
        """The verdicts that this search has found to fail. They are reported together at its end."""
        self.lost: ApiError | None = None
        """Why the member holds none of the records. `gone` says so of single ones."""
        self.gone: dict[int, ApiError] = {}
        self.damage: str | None = None
        """Why some records cannot be decoded."""

    @property
    def waiting(self) -> int:
        return len(self.records) - self.taken

    @property
    def is_settled(self) -> bool:
        """Whether the outcome of each acknowledgement so far is known and reported."""
        return not (self.unsent or self.in_flight or self.refused)

    def holds(self, offset: int, now: float) -> bool:
        """False if the member knows that it has lost the record."""
        return self.lost is None and offset not in self.gone and (self.renewals > 0 or now < self.locked_until)

    def begin_leases(self, asked_at: float) -> None:
        """A lease counts from the request, because no broker can have begun the lock earlier."""
        serial = [each.offset for each in self.records if each.headers and is_serial(each.headers)]
        if serial:
            self.leases = dict.fromkeys(serial, asked_at + self.lock_s * LEASE_PART)
            self.renew_at = asked_at + self.lock_s * RENEWED_AT
            self.caution = max(self.caution, Caution.ANNOUNCE)  # a verdict in flight may have ended this delivery

    def renew_leases(self, offsets: Collection[int], asked_at: float) -> None:
        """The broker has confirmed a renewal."""
        for offset in self.leases.keys() & offsets:
            self.leases[offset] = asked_at + self.lock_s * LEASE_PART

    def may_start(self, offset: int, now: float) -> bool:
        """A serial job needs enough of its lease to renew it."""
        return self.holds(offset, now) and now + self.lock_s * RENEWED_AT < self.leases.get(offset, inf)

    def fill(self, row: ShareFetchPartitionResponse, *, check_crcs: bool) -> None:
        """Decode the acquired records. An offset without a record is acknowledged as a gap. One whose batch is damaged
        is released, so that it reaches the delivery limit and does not vanish.
        """
        decoded, damaged = self._decode(row, check_crcs)
        place = tuple(self.topic_partition)
        self.offsets = range(row.acquired[0].first_offset, row.acquired[-1].last_offset + 1)
        for each in row.acquired:
            self.caution = max(self.caution, each.caution)
            first, end, count = each.first_offset, each.last_offset + 1, (each.delivery_count,)
            found = decoded[bisect_left(decoded, first, key=_OFFSET) : bisect_left(decoded, end, key=_OFFSET)]
            self.records += [_new_record(place + record + count) for record in found]
            self.open.update(map(_OFFSET, found))
            if len(found) < end - first:
                for offset in set(range(first, end)) - self.open:
                    is_damaged = any(offset in offsets for offsets in damaged)
                    self.unsent[offset] = AcknowledgeType.RELEASE if is_damaged else AcknowledgeType.GAP

    def _decode(self, row: ShareFetchPartitionResponse, check_crcs: bool) -> tuple[list[Record], list[range]]:
        decoded: list[Record] = []
        damaged: list[range] = []
        view, seen = memoryview(row.records), 0
        try:
            for at, header in iter_headers(view):
                if header.next_offset <= seen:
                    continue  # two acquired ranges have brought the same batch
                try:
                    decoded += [] if header.is_control else decode_records(view, at, check_crc=check_crcs)
                except (CorruptionError, ApiError) as error:
                    self.damage = str(error)
                    damaged.append(range(seen, header.next_offset))
                seen = header.next_offset
        except CorruptionError as error:
            self.damage = str(error)
        # Only a batch proves a gap.
        return decoded, [*damaged, range(seen, row.acquired[-1].last_offset + 1)]

    def take(self, count: int) -> list[ShareRecord]:
        records = self.records[self.taken : self.taken + count]
        self.taken += len(records)
        return records

    def withdraw(self, offsets: Collection[int]) -> None:
        """These records no longer wait. They stay open."""
        self.records[self.taken :] = [each for each in self.records[self.taken :] if each.offset not in offsets]

    def announce(self, offset: int) -> None:
        self.unsent[offset], self.is_pressing = AcknowledgeType.START, True

    def acknowledge(self, offset: int, kind: int) -> None:
        """A verdict replaces a start that is not sent yet."""
        self.open.remove(offset)
        self.unsent[offset] = kind

    def finish(self, record: ShareRecord, kind: int, failure: Failure | None = None) -> None:
        """A handler has accepted the record, or rejected it with a `failure`."""
        offset = record.offset
        self.open.remove(offset)
        self.unsent[offset], self.finished[offset] = kind, record
        if failure is not None:
            self.failures[offset] = failure

    def confirm(self, kinds: Mapping[int, int]) -> None:
        """The broker has applied these acknowledgements."""
        for kept in (self.finished, self.failures):
            for offset in kept.keys() & kinds.keys():
                if kinds[offset] != _START:
                    del kept[offset]

    def give_back(self, records: Collection[ShareRecord]) -> None:
        """No work on these records has begun."""
        offsets = [each.offset for each in records]
        self.open.difference_update(offsets)
        self.unsent |= dict.fromkeys(offsets, AcknowledgeType.RETURN)
        self.is_pressing = True

    def trim(self, keep: int = 0) -> None:
        """Give back the waiting records after the first `keep`."""
        if surplus := self.records[self.taken + keep :]:
            self.give_back(surplus)
            del self.records[self.taken + keep :]

    def lose(self, why: ApiError) -> None:
        """No record waits any longer, and the verdicts of the others will fail."""
        if self.lost is None:
            self.lost, self.renew_until = why, 0.0
            self.open.difference_update([each.offset for each in self.records[self.taken :]])
            del self.records[self.taken :]

    def lose_some(self, offsets: Collection[int], why: ApiError) -> None:
        self.gone |= dict.fromkeys(offsets, why)
        self.unrenewable.update(offsets)
        self.open.difference_update([each.offset for each in self.records[self.taken :] if each.offset in self.gone])
        self.withdraw(self.gone)


def in_batches(verdicts: Mapping[int, int]) -> tuple[AcknowledgementBatch, ...]:
    """One batch for each run of consecutive offsets."""
    if not verdicts:
        return ()
    offsets = sorted(verdicts)
    types = bytes(map(verdicts.__getitem__, offsets))
    is_one_run = offsets[-1] - offsets[0] + 1 == len(offsets)
    starts = [0] if is_one_run else [at for at, offset in enumerate(offsets) if not at or offsets[at - 1] + 1 < offset]
    return tuple(
        [
            AcknowledgementBatch(
                first_offset=offsets[start],
                last_offset=offsets[end - 1],
                acknowledge_types=run[:1] if (run := types[start:end]).count(run[0]) == len(run) else run,
            )
            for start, end in zip(starts, [*starts[1:], len(offsets)], strict=True)
        ]
    )
