"""The offsets that one group has committed.

Layer 1, pure. State changes by `apply` alone, in the order of the log. Invariant (I11): an offset becomes visible to
all readers once it is committed in the log. Offsets in flight are not visible, but a deletion covers them. Offsets of
an open transaction become visible once it is committed (T8).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Final

from raftkafka.group.records import CommittedOffset, OffsetRecord
from raftkafka.model.ids import NO_TIMESTAMP, PartitionIndex

Place = tuple[str, PartitionIndex]
"""A topic's name and one of its partitions."""

NO_TOPICS: Final[frozenset[str]] = frozenset()


class CommittedOffsets:
    def __init__(self) -> None:
        self._offsets: dict[Place, CommittedOffset] = {}
        self._on_their_way: dict[Place, int] = {}
        self._in_transactions: dict[int, dict[Place, tuple[int, OffsetRecord | None]]] = {}
        """By producer id, with a number that rises in the order of the log. None is an offset that a later one
        has replaced. As in Kafka, the partition still counts as undecided.
        """
        self._held = 0

    def __len__(self) -> int:
        return len(self._offsets)

    def __bool__(self) -> bool:
        return bool(self._offsets or self._on_their_way or self._in_transactions)

    def __iter__(self) -> Iterator[tuple[Place, CommittedOffset]]:
        return iter(sorted(self._offsets.items()))

    def get(self, topic: str, partition: PartitionIndex) -> CommittedOffset | None:
        return self._offsets.get((topic, partition))

    @property
    def places(self) -> tuple[Place, ...]:
        """The partitions of all offsets, including those in flight."""
        return tuple(sorted(self._offsets.keys() | self._on_their_way.keys() | self._undecided))

    @property
    def shown(self) -> tuple[Place, ...]:
        """The partitions with a committed offset or one in an open transaction."""
        return tuple(sorted(self._offsets.keys() | self._undecided))

    @property
    def _undecided(self) -> set[Place]:
        return {place for records in self._in_transactions.values() for place in records}

    def is_undecided(self, topic: str, partition: PartitionIndex) -> bool:
        """Whether an open transaction has an offset for the partition."""
        return any((topic, partition) in held for held in self._in_transactions.values())

    def hold(self, producer_id: int, records: Iterable[OffsetRecord]) -> None:
        """Hold records that are in the log but belong to an open transaction."""
        held = self._in_transactions.setdefault(producer_id, {})
        self._held += 1
        held.update({(record.topic, record.partition): (self._held, record) for record in records})

    def end_transaction(self, producer_id: int, *, commits: bool) -> None:
        held = self._in_transactions.pop(producer_id, {})
        if commits:
            for number, record in held.values():
                if record is not None:
                    self._apply(record, number)

    def apply(self, record: OffsetRecord) -> None:
        """Apply a committed record."""
        self._apply(record, self._held)

    def _apply(self, record: OffsetRecord, number: int) -> None:
        place = (record.topic, record.partition)
        # The later record wins, even if the transaction of an earlier one ends after it.
        for held in self._in_transactions.values():
            if place in held and held[place][0] <= number:
                if record.value is None:
                    del held[place]
                else:
                    held[place] = number, None
        if record.value is None:
            self._offsets.pop(place, None)
        else:
            self._offsets[place] = record.value

    def appended(self, records: Iterable[OffsetRecord]) -> None:
        """Track records that are appended but not yet committed."""
        for record in records:
            place = (record.topic, record.partition)
            self._on_their_way[place] = self._on_their_way.get(place, 0) + 1

    def settled(self, records: Iterable[OffsetRecord]) -> None:
        """Stop tracking appended records, which are now committed or abandoned."""
        for record in records:
            place = (record.topic, record.partition)
            left = self._on_their_way.get(place, 0) - 1
            if left > 0:
                self._on_their_way[place] = left
            else:
                self._on_their_way.pop(place, None)

    def expired(
        self, *, now_ms: int, retention_ms: int, since_ms: int = NO_TIMESTAMP, spared: frozenset[str] = NO_TOPICS
    ) -> list[Place]:
        """The offsets whose retention is over, counted from the commit, or from `since_ms` (when the group became
        empty).

        `spared` topics are subscribed to: their offsets stay (KIP-211). So do those with a commit in flight.
        """
        over: list[Place] = []
        for place, value in sorted(self._offsets.items()):
            if place[0] in spared or place in self._on_their_way or self.is_undecided(*place):
                continue
            if value.expire_timestamp_ms != NO_TIMESTAMP:
                if now_ms >= value.expire_timestamp_ms:
                    over.append(place)
                continue
            begins_ms = value.commit_timestamp_ms if since_ms == NO_TIMESTAMP else since_ms
            if now_ms - begins_ms >= retention_ms:
                over.append(place)
        return over
