"""The offsets that one group has committed.

Layer 1, pure. State changes in the order of the log, and no method pauses. Invariant (I11): an offset becomes visible
to all readers once it is committed in the log. Offsets in flight are not visible, but a deletion covers them. Offsets
of an open transaction become visible once it is committed (T8).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import field
from typing import Any, Final, TypeVar

from raftkafka.group.records import CommittedOffset, OffsetRecord
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import NO_TIMESTAMP, PartitionIndex

TopicPartitionTuple = tuple[str, PartitionIndex]
"""A topic's name and one of its partitions."""

NO_TOPICS: Final[frozenset[str]] = frozenset()

_V = TypeVar("_V")
_ByTopic = dict[str, dict[PartitionIndex, _V]]
_Held = dict[int, tuple[int, OffsetRecord | None]]
"""By producer id, with a number that rises in the order of the log. None is an offset that a later one has replaced. As
in Kafka, the partition still counts as undecided.
"""


@mutable
class CommittedOffsets:
    """An *orphan* is an offset of a deleted topic. It is not visible, but its key in the log still needs a tombstone."""

    _offsets: _ByTopic[CommittedOffset] = field(default_factory=dict)
    _count: int = 0
    _on_their_way: _ByTopic[int] = field(default_factory=dict)
    _orphans: _ByTopic[None] = field(default_factory=dict)
    _undecided: _ByTopic[_Held] = field(default_factory=dict)
    _in_transactions: dict[int, dict[TopicPartitionTuple, None]] = field(default_factory=dict)
    _held: int = 0
    _views: int = 0
    _lent: set[str] | None = None
    """The topics whose rows an open view may share. A change copies those rows first."""
    appends: int = 0
    """Rises with every commit, so that work which has paused can tell whether there was one."""

    def __len__(self) -> int:
        return self._count

    def __bool__(self) -> bool:
        return bool(self._offsets or self._on_their_way or self._in_transactions or self._orphans)

    def __iter__(self) -> Iterator[tuple[TopicPartitionTuple, CommittedOffset]]:
        for topic in sorted(self._offsets):
            rows = self._offsets[topic]
            for partition in sorted(rows):
                yield (topic, partition), rows[partition]

    def get(self, topic: str, partition: PartitionIndex) -> CommittedOffset | None:
        rows = self._offsets.get(topic)
        return None if rows is None else rows.get(partition)

    @contextmanager
    def view(self, topics: Iterable[str] | None, *, require_stable: bool) -> Iterator[_ByTopic[CommittedOffset | None]]:
        """The offsets of these topics, or of all, which stay as they are now while the view is open.

        With `require_stable`, None stands for an undecided offset.
        """
        offsets, undecided = self._offsets, self._undecided
        view: dict[str, Any] = (
            offsets.copy() if topics is None else {each: offsets[each] for each in topics if each in offsets}
        )
        if require_stable and undecided:
            for name in undecided if topics is None else [each for each in topics if each in undecided]:
                view[name] = view.get(name, {}) | dict.fromkeys(undecided[name])
        self._lent = self._lent or set()
        self._lent.update(view)
        self._views += 1
        try:
            yield view
        finally:
            self._views -= 1
            if not self._views:
                self._lent = None

    @property
    def places(self) -> list[TopicPartitionTuple]:
        """The partitions of all keys in the log, including those in flight."""
        others = dict.fromkeys(_places(self._on_their_way) + _places(self._undecided) + _places(self._orphans))
        return _places(self._offsets) + [each for each in others if self.get(*each) is None]

    def has(self, topic: str, partition: PartitionIndex) -> bool:
        """Whether the partition is among `places`."""
        return (
            partition in self._offsets.get(topic, ())
            or partition in self._orphans.get(topic, ())
            or self.is_changing(topic, partition)
        )

    def is_changing(self, topic: str, partition: PartitionIndex) -> bool:
        return partition in self._on_their_way.get(topic, ()) or partition in self._undecided.get(topic, ())

    def hold(self, producer_id: int, records: Iterable[OffsetRecord]) -> None:
        """Hold records that are in the log but belong to an open transaction."""
        places = self._in_transactions.setdefault(producer_id, {})
        self._held += 1
        for record in records:
            places[record.topic, record.partition] = None
            held = self._undecided.setdefault(record.topic, {}).setdefault(record.partition, {})
            held[producer_id] = self._held, record

    def end_transaction(self, producer_id: int, *, commits: bool) -> None:
        for topic, partition in self._in_transactions.pop(producer_id, ()):
            held = self._undecided.get(topic, {}).get(partition)
            if held is None or producer_id not in held:
                continue  # deleted meanwhile
            number, record = held.pop(producer_id)
            if not held:
                _remove(self._undecided, topic, partition)
            if commits and record is not None:
                self._apply((record,), number)

    def apply(self, *records: OffsetRecord) -> None:
        """Apply committed records."""
        self._apply(records, self._held)

    def _apply(self, records: Iterable[OffsetRecord], number: int) -> None:
        offsets, undecided, orphans, lent = self._offsets, self._undecided, self._orphans, self._lent
        for record in records:
            topic, partition = record.topic, record.partition
            if lent and topic in lent:
                lent.remove(topic)
                if topic in offsets:
                    offsets[topic] = offsets[topic].copy()
            if undecided:
                self._supersede(record, number)
            if orphans:
                _remove(orphans, topic, partition)
            if record.value is None:
                self._count -= _remove(offsets, topic, partition)
            else:
                rows = offsets.setdefault(topic, {})
                self._count += partition not in rows
                rows[partition] = record.value

    def _supersede(self, record: OffsetRecord, number: int) -> None:
        """The later record wins, even if the transaction of an earlier one ends after it."""
        if held := self._undecided.get(record.topic, {}).get(record.partition):
            for producer_id in [each for each, (since, _) in held.items() if since <= number]:
                if record.value is None:
                    del held[producer_id]
                else:
                    held[producer_id] = number, None
            if not held:
                _remove(self._undecided, record.topic, record.partition)

    def topic_deleted(self, topic: str) -> None:
        """Turn the topic's offsets into orphans, including those in open transactions."""
        committed = self._offsets.pop(topic, {})
        self._count -= len(committed)
        if gone := dict.fromkeys([*committed, *self._undecided.pop(topic, ())]):
            self._orphans.setdefault(topic, {}).update(gone)

    def orphans(self, among: Iterable[TopicPartitionTuple] | None = None) -> list[TopicPartitionTuple]:
        """The orphans that may get their tombstones now: no offset of a new topic is about to replace them."""
        return [
            (topic, partition)
            for topic, partition in (_places(self._orphans) if among is None else among)
            if partition in self._orphans.get(topic, ()) and not self.is_changing(topic, partition)
        ]

    def appended(self, records: Iterable[OffsetRecord]) -> None:
        """Track records that are appended but not yet committed."""
        self.appends += 1
        for record in records:
            rows = self._on_their_way.setdefault(record.topic, {})
            rows[record.partition] = rows.get(record.partition, 0) + 1

    def settled(self, records: Iterable[OffsetRecord]) -> None:
        """Stop tracking appended records, which are now committed or abandoned."""
        for record in records:
            rows = self._on_their_way[record.topic]
            if (left := rows.pop(record.partition) - 1) > 0:
                rows[record.partition] = left
            elif not rows:
                del self._on_their_way[record.topic]

    def expired(
        self,
        *,
        now_ms: int,
        retention_ms: int,
        since_ms: int = NO_TIMESTAMP,
        spared: frozenset[str] = NO_TOPICS,
        among: Iterable[TopicPartitionTuple] | None = None,
    ) -> list[TopicPartitionTuple]:
        """The offsets whose retention is over, counted from the commit, or from `since_ms` (when the group became
        empty).

        `spared` topics are subscribed to: their offsets stay (KIP-211). So do those with a commit in flight.
        """
        over: list[TopicPartitionTuple] = []
        for topic, partition in _places(self._offsets) if among is None else among:
            if topic in spared or (value := self.get(topic, partition)) is None:
                continue
            ends_ms: int = value.expire_timestamp_ms
            if ends_ms == NO_TIMESTAMP:
                ends_ms = (value.commit_timestamp_ms if since_ms == NO_TIMESTAMP else since_ms) + retention_ms
            if now_ms >= ends_ms and not self.is_changing(topic, partition):
                over.append((topic, partition))
        return over


def _places(by_topic: _ByTopic[_V]) -> list[TopicPartitionTuple]:
    return [(topic, partition) for topic, rows in by_topic.items() for partition in rows]


def _remove(by_topic: _ByTopic[_V], topic: str, partition: PartitionIndex) -> bool:
    rows = by_topic.get(topic)
    if rows is None or partition not in rows:
        return False
    del rows[partition]
    if not rows:
        del by_topic[topic]
    return True
