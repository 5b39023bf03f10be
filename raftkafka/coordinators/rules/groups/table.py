"""The groups of one partition of `__consumer_offsets`, with an index by open transaction.

Pure. Loading and a running coordinator change it through the same methods, in the order of the log.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence

from raftkafka.coordinators.rules.groups.effects import GroupLimits
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.coordinators.rules.groups.live_topics import WITHOUT_METADATA, LiveTopics
from raftkafka.coordinators.rules.groups.records import OffsetRecord
from raftkafka.model.ids import GroupId
from raftkafka.model.slices import pause, sliced, sliced_sparsely


class GroupTable:
    def __init__(self, limits: GroupLimits, live: LiveTopics = WITHOUT_METADATA) -> None:
        self.limits = limits
        self._live = live
        self._groups: dict[GroupId, Group] = {}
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

    def made(self, group_id: GroupId) -> Group:
        """The group, which is created if necessary. As in Kafka, one that gets no members and no offsets stays until
        the next expiry.
        """
        group = self._groups.get(group_id)
        if group is None:
            group = self._groups[group_id] = Group(group_id, self.limits, self._live)
        return group

    def forget(self, group: Group) -> None:
        if group in self:
            del self._groups[group.group_id]

    def release(self) -> None:
        """Free the groups one by one, with pauses."""
        while self._groups:
            self._groups.popitem()
            pause()

    def commit(self, group: Group, records: Sequence[OffsetRecord], producer_id: int = -1) -> None:
        """Apply committed records. `producer_id` identifies their transaction; -1 if they have none.

        May pause, but the offsets become visible in one step: here, or when their transaction ends.
        """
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
