"""The records that a member has acquired, and their acknowledgements. Layer 3, pure: time is an argument.

A *lot* is what one fetch has acquired from one partition. Its locks begin together and are renewed together, so the
member holds either all its open records or none.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Mapping
from functools import partial
from math import inf
from operator import itemgetter
from typing import Final, cast

from raftkafka.client.types import ShareRecord, TopicPartition
from raftkafka.model.api.share_fetch import AcknowledgementBatch, AcknowledgeType, ShareFetchPartitionResponse
from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import Record, decode_records

RENEWED_AT: Final = 1 / 3
"""The part of a lock's duration after which it is renewed. The broker may have used up half of it before it responded."""

_OFFSET: Final = itemgetter(0)
# namedtuple's own `_make` is a Python function; this is its C core.
_new_record = cast(Callable[[tuple[object, ...]], ShareRecord], partial(tuple.__new__, ShareRecord))


class Lot:
    """The application has got the first `taken` of the `records`. An offset is `open` until it is acknowledged, and is
    then `unsent` until a request carries it. Times are loop times.
    """

    __slots__ = (
        "damage", "goes_alone", "in_flight", "key", "lock_s", "locked_until", "lost", "open", "received_at", "records",
        "renew_at", "renewals", "taken", "topic_partition", "unsent",
    )  # fmt: skip

    def __init__(self, key: TopicIdPartition, topic_partition: TopicPartition, lock_s: float, now: float) -> None:
        self.key = key
        self.topic_partition = topic_partition
        self.records: list[ShareRecord] = []
        self.taken = 0
        self.open: set[int] = set()
        self.unsent: dict[int, int] = {}
        self.in_flight = 0
        """The number of requests that carry acknowledgements of this lot. `renewals` counts those that renew it."""
        self.renewals = 0
        self.received_at = now
        self.lock_s = lock_s
        self.locked_until = now + lock_s
        """An upper bound: the broker has started the lock before it responded."""
        self.renew_at = now + lock_s * RENEWED_AT
        self.goes_alone = False
        """A request with several lots has failed, and only separate ones can tell which of them is lost."""
        self.lost: ApiError | None = None
        """Why the member no longer holds the records."""
        self.damage: str | None = None
        """Why some records cannot be decoded."""

    @property
    def waiting(self) -> int:
        return len(self.records) - self.taken

    @property
    def is_settled(self) -> bool:
        """Whether the outcome of each acknowledgement so far is known."""
        return not self.unsent and not self.in_flight

    def fill(self, row: ShareFetchPartitionResponse, *, check_crcs: bool) -> None:
        """Decode the acquired records. An offset without a record is acknowledged as a gap. One whose batch is damaged
        is released, so that it reaches the delivery limit and does not vanish.
        """
        decoded, damaged = self._decode(row, check_crcs)
        place = tuple(self.topic_partition)
        for each in row.acquired:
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

    def acknowledge(self, offset: int, kind: int) -> None:
        self.open.remove(offset)
        self.unsent[offset] = kind

    def give_back(self) -> None:
        """Release the records that the application has not got."""
        for record in self.records[self.taken :]:
            self.acknowledge(record.offset, AcknowledgeType.RELEASE)
        del self.records[self.taken :]

    def lose(self, why: ApiError) -> None:
        """The application gets no more of the records, and the acknowledgements of those that it has will fail."""
        if self.lost is None:
            self.lost, self.renew_at = why, inf
            self.open.difference_update([record.offset for record in self.records[self.taken :]])
            del self.records[self.taken :]

    def overlaps(self, other: Lot) -> bool:
        return not (other.open.isdisjoint(self.open) and other.open.isdisjoint(self.unsent))


def in_batches(verdicts: Mapping[int, int]) -> tuple[AcknowledgementBatch, ...]:
    """One batch for each run of consecutive offsets."""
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
