"""The offsets that one group has committed.

Pure. State changes in the order of the log, and no method pauses. Invariant (I11): an offset becomes visible
to all readers once it is committed in the log. Offsets in flight are not visible, but a deletion covers them. Offsets
of an open transaction become visible once it is committed (T8). Offsets of a deleted topic are never visible (`live_topics`).
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from contextlib import contextmanager
from dataclasses import field, replace
from typing import Any, Final

from raftkafka.coordinators.rules.groups.added_partitions import Growth
from raftkafka.coordinators.rules.groups.live_topics import DELETED_TOPIC_ID, WITHOUT_METADATA, LiveTopics
from raftkafka.coordinators.rules.groups.records import CommittedOffset, OffsetRecord
from raftkafka.model.frozen import mutable
from raftkafka.model.ids import NO_TIMESTAMP, NO_TOPIC_ID, PartitionIndex

TopicPartitionTuple = tuple[str, PartitionIndex]
"""A topic's name and one of its partitions."""

NO_TOPICS: Final[frozenset[str]] = frozenset()

type _ByTopic[V] = dict[str, dict[PartitionIndex, V]]
_Change = tuple[TopicPartitionTuple, CommittedOffset | None]
_Held = dict[int, tuple[int, OffsetRecord | None]]
"""By producer id, with a number that rises in the order of the log. None is an offset that a later one has replaced. As
in Kafka, the partition still counts as undecided.
"""


@mutable
class CommittedOffsets:
    """A dead offset stays here until its key in the log has a tombstone. The length and `places` count it."""

    live: LiveTopics = WITHOUT_METADATA
    _offsets: _ByTopic[CommittedOffset] = field(default_factory=dict)
    _count: int = 0
    _on_their_way: _ByTopic[int] = field(default_factory=dict)
    _undecided: _ByTopic[_Held] = field(default_factory=dict)
    _in_transactions: dict[int, dict[TopicPartitionTuple, None]] = field(default_factory=dict)
    _held: int = 0
    _views: int = 0
    _lent: set[str] | None = None
    """The topics whose rows an open view may share. A change copies those rows first."""
    appends: int = 0
    """Rises with every append, so that work which has paused can tell whether there was one."""

    def __len__(self) -> int:
        return self._count

    def __bool__(self) -> bool:
        return bool(self._offsets or self._on_their_way or self._in_transactions)

    def __iter__(self) -> Iterator[tuple[TopicPartitionTuple, CommittedOffset]]:
        for topic in sorted(self._offsets):
            rows, ids = self._offsets[topic], self.live.ids(topic)
            for partition in sorted(rows):
                if rows[partition].topic_id in ids:
                    yield (topic, partition), rows[partition]

    def get(self, topic: str, partition: PartitionIndex) -> CommittedOffset | None:
        value = self._stored(topic, partition)
        return value if value is not None and value.topic_id in self.live.ids(topic) else None

    def _stored(self, topic: str, partition: PartitionIndex) -> CommittedOffset | None:
        rows = self._offsets.get(topic)
        return None if rows is None else rows.get(partition)

    def _live_in(self, topic: str) -> Iterator[CommittedOffset]:
        ids = self.live.ids(topic)
        return (each for each in self._offsets.get(topic, {}).values() if each.topic_id in ids)

    def known_partitions(self, topic: str, growth: Growth) -> int:
        """The number that the topic's next offset must store."""
        return growth.known(self._live_in(topic))

    def missing_starts(self, topic: str) -> dict[PartitionIndex, CommittedOffset]:
        """The starts of the added partitions in which no offset is committed yet."""
        growth = self.live.growth_of(topic)
        if growth is None or self.known_partitions(topic, growth) >= growth.partition_count:
            return {}
        start = growth.start(list(self._live_in(topic)))
        added = map(PartitionIndex, range(start.known_partitions, growth.partition_count))
        return {each: start for each in added if self.get(topic, each) is None}

    def knowing(self, growth: Growth, among: Iterable[TopicPartitionTuple]) -> list[_Change]:
        """These offsets once they know all partitions, if that changes them. Offsets that are changing have to wait."""
        return [
            (place, replace(value, topic_id=growth.topic_id, known_partitions=growth.partition_count))
            for place in among
            if (value := self.get(*place)) is not None
            and growth.known_to(value) < growth.partition_count
            and not self.is_changing(*place)
        ]

    @contextmanager
    def view(self, topics: Iterable[str] | None, *, require_stable: bool) -> Iterator[_ByTopic[CommittedOffset | None]]:
        """The offsets of these topics, or of all, which stay as they are now while the view is open. The reader must skip
        those that are dead. The view includes the starts that the log still lacks.

        With `require_stable`, None stands for an undecided offset.
        """
        offsets, undecided = self._offsets, self._undecided
        view: dict[str, Any] = (
            offsets.copy() if topics is None else {each: offsets[each] for each in topics if each in offsets}
        )
        view |= {name: rows | starts for name, rows in view.items() if (starts := self.missing_starts(name))}
        if require_stable and undecided:
            for name in undecided if topics is None else [each for each in topics if each in undecided]:
                ids = self.live.ids(name)
                view[name] = view.get(name, {}) | {
                    partition: None
                    for partition, held in undecided[name].items()
                    if any(value is None or value.topic_id in ids for value in _values(held))
                }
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
        others = dict.fromkeys(_places(self._on_their_way) + _places(self._undecided))
        return _places(self._offsets) + [each for each in others if self._stored(*each) is None]

    @property
    def topics(self) -> set[str]:
        """The topics of the offsets that are committed or in open transactions."""
        return self._offsets.keys() | self._undecided.keys()

    def places_in(self, topic: str) -> list[TopicPartitionTuple]:
        """The topic's partitions with an offset that is committed or in an open transaction."""
        return [(topic, each) for each in {**self._offsets.get(topic, {}), **self._undecided.get(topic, {})}]

    def has(self, topic: str, partition: PartitionIndex) -> bool:
        """Whether the partition is among `places`."""
        return partition in self._offsets.get(topic, ()) or self.is_changing(topic, partition)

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
        offsets, undecided, lent = self._offsets, self._undecided, self._lent
        for record in records:
            topic, partition = record.topic, record.partition
            if lent and topic in lent:
                lent.remove(topic)
                if topic in offsets:
                    offsets[topic] = offsets[topic].copy()
            if undecided:
                self._supersede(record, number)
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

    def cancel(self, topic: str) -> None:
        """Make the topic's offsets dead, including those in open transactions. Only for loading: it ignores open views."""
        rows = self._offsets.get(topic, {})
        rows.update({each: replace(value, topic_id=DELETED_TOPIC_ID) for each, value in rows.items()})
        for held in self._undecided.get(topic, {}).values():
            for producer_id, (number, record) in held.items():
                if record is not None and record.value is not None:
                    held[producer_id] = number, replace(record, value=replace(record.value, topic_id=DELETED_TOPIC_ID))

    def corrections(self, among: Iterable[TopicPartitionTuple]) -> list[_Change]:
        """What the log should get for these keys: None if all their offsets are dead, or else the offset with the topic id
        that it lacks. A key has to wait if its record would follow, and so replace, one that is live or in flight.
        """
        found: list[_Change] = []
        for topic, partition in among:
            value, held = self._stored(topic, partition), self._undecided.get(topic, {}).get(partition)
            if (value is None and held is None) or partition in self._on_their_way.get(topic, ()):
                continue
            ids = self.live.ids(topic)
            if value is None or value.topic_id not in ids:
                if not any(each is not None and each.topic_id in ids for each in _values(held or {})):
                    found.append(((topic, partition), None))
            elif held is None and value.topic_id == NO_TOPIC_ID != ids[0]:
                found.append(((topic, partition), replace(value, topic_id=ids[0])))
        return found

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
        """The offsets whose retention is over, counted from both the commit and `since_ms` (when the group became empty).

        The commit may be the later one: a reset, a link or a consumer without a subscription commits to an empty group.
        A client's own retention can only lengthen the time: kafka-go's admin client asks for one day in every commit.

        `spared` topics are subscribed to: their offsets stay (KIP-211). So do those with a commit in flight.
        """
        over: list[TopicPartitionTuple] = []
        for topic, partition in _places(self._offsets) if among is None else among:
            if topic in spared or (value := self._stored(topic, partition)) is None:
                continue
            ends_ms = max(value.commit_timestamp_ms, since_ms) + retention_ms
            if now_ms >= max(ends_ms, value.expire_timestamp_ms) and not self.is_changing(topic, partition):
                over.append((topic, partition))
        return over


def _values(held: _Held) -> list[CommittedOffset | None]:
    return [None if record is None else record.value for _, record in held.values()]


def _places[V](by_topic: _ByTopic[V]) -> list[TopicPartitionTuple]:
    return [(topic, partition) for topic, rows in by_topic.items() for partition in rows]


def _remove[V](by_topic: _ByTopic[V], topic: str, partition: PartitionIndex) -> bool:
    rows = by_topic.get(topic)
    if rows is None or partition not in rows:
        return False
    del rows[partition]
    if not rows:
        del by_topic[topic]
    return True
