"""The groups of one partition of `__consumer_offsets`, with indexes by topic and by open transaction.

Layer 1, pure. Loading and a running coordinator change it through the same methods, in the order of the log.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from raftkafka.group.effects import GroupLimits
from raftkafka.group.group import Group
from raftkafka.group.records import OffsetRecord
from raftkafka.model.ids import GroupId
from raftkafka.model.slices import pause, sliced, sliced_sparsely


class GroupTable:
    def __init__(self, limits: GroupLimits) -> None:
        self.limits = limits
        self._groups: dict[GroupId, Group] = {}
        self._readers: dict[str, dict[GroupId, None]] = {}
        """Groups that may have offsets, by topic."""
        self._topics_of: dict[GroupId, set[str]] = {}
        self._in_transactions: dict[int, dict[GroupId, None]] = {}
        """Groups with offsets in open transactions, by producer id."""

    def __len__(self) -> int:
        return len(self._groups)

    def __iter__(self) -> Iterator[Group]:
        return iter(list(self._groups.values()))

    def __contains__(self, group: Group) -> bool:
        return self._groups.get(group.group_id) is group

    def get(self, group_id: GroupId) -> Group | None:
        return self._groups.get(group_id)

    @property
    def topics(self) -> list[str]:
        """The topics in which groups may have offsets."""
        return list(self._readers)

    def made(self, group_id: GroupId) -> Group:
        """The group, which is created if necessary. As in Kafka, one that gets no members and no offsets stays until
        the next expiry.
        """
        group = self._groups.get(group_id)
        if group is None:
            group = self._groups[group_id] = Group(group_id, self.limits)
        return group

    def forget(self, group: Group) -> None:
        """The group is gone in one step. May pause after that."""
        if group in self:
            del self._groups[group.group_id]
            for topic in sliced_sparsely(list(self._topics_of.pop(group.group_id, ()))):
                if topic in self._topics_of.get(group.group_id, ()):
                    continue  # a new group of this name reads it
                readers = self._readers.get(topic, {})
                readers.pop(group.group_id, None)
                if not readers:
                    self._readers.pop(topic, None)

    def release(self) -> None:
        """Free the groups one by one, with pauses."""
        for index in (self._groups, self._readers, self._topics_of):
            while index:
                index.popitem()
                pause()

    def commit(self, group: Group, records: Sequence[OffsetRecord], producer_id: int = -1) -> None:
        """Apply committed records. `producer_id` identifies their transaction; -1 if they have none.

        May pause, but the offsets become visible in one step: here, or when their transaction ends.
        """
        known = self._topics_of.setdefault(group.group_id, set())
        for record in sliced_sparsely(records):
            if record.topic not in known:
                known.add(record.topic)
                self._readers.setdefault(record.topic, {})[group.group_id] = None
        if producer_id < 0:
            group.offsets.apply(*records)
        else:
            group.offsets.hold(producer_id, sliced_sparsely(records))
            self._in_transactions.setdefault(producer_id, {})[group.group_id] = None

    def end_transaction(self, producer_id: int, *, commits: bool) -> None:
        """May pause between two groups."""
        for group_id in sliced(self._in_transactions.pop(producer_id, ())):
            if (group := self._groups.get(group_id)) is not None:
                group.offsets.end_transaction(producer_id, commits=commits)

    def topic_deleted(self, topic: str) -> list[Group]:
        """Hide the topic's offsets, and return the groups that had some. May pause between two groups."""
        groups: list[Group] = []
        for group_id in sliced(self._readers.pop(topic, ())):
            if (group := self._groups.get(group_id)) is not None:
                self._topics_of.get(group_id, set()).discard(topic)
                group.offsets.topic_deleted(topic)
                groups.append(group)
        return groups
