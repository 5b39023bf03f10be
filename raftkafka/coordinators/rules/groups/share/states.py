"""The stored states of one share group's partitions, and the topics that the group knows.

Pure; nothing here pauses. Each change adds its record to `out`. Invariant (S6): a new claim, a reset or a
deletion voids every earlier claim, and only the current claim changes a state. In memory every state is whole.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace

from raftkafka.coordinators.rules.groups.share.chain import Chain, followed_by
from raftkafka.coordinators.rules.groups.share.records import (
    Kind,
    ShareRecord,
    StoredChange,
    StoredState,
    Subject,
    Value,
)
from raftkafka.model.api.share_state import NO_BASE, NO_CLAIM, ShareStateResult, ShareStateRow
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_EPOCH, GroupId, PartitionIndex, TopicId, TopicIdPartition


class ShareStates:
    """The stored states of a share group's partitions. `first_counts` has the number of partitions that each topic had
    when the group first saw it. Treat the attributes as read-only.
    """

    def __init__(self, group_id: GroupId, out: list[ShareRecord]) -> None:
        self.first_counts: dict[TopicId, int] = {}
        self.by_topic: dict[TopicId, dict[PartitionIndex, StoredState]] = {}
        self._chains: dict[TopicIdPartition, Chain] = {}
        self._group_id = group_id
        self._out = out

    def get(self, topic_id: TopicId, partition: PartitionIndex) -> StoredState | None:
        states = self.by_topic.get(topic_id)
        return None if states is None else states.get(partition)

    def is_added(self, topic_id: TopicId, partition: PartitionIndex) -> bool:
        """Whether the partition is newer than the group's subscription, so that the group must get all its records."""
        return partition >= self.first_counts.get(topic_id, partition + 1)

    def know(self, topic_id: TopicId, partition_count: int) -> None:
        if topic_id not in self.first_counts:
            self.first_counts[topic_id] = partition_count
            self._note(Kind.TOPIC, topic_id, partition_count)

    def exchange(self, row: ShareStateRow, new_claim: Callable[[], str], from_start: bytes) -> ShareStateResult:
        """`from_start` is the snapshot of a partition that was added."""
        state = self.get(row.topic_id, row.partition)
        if row.claim != NO_CLAIM:
            if state is None or state.claim != row.claim:
                return ShareStateResult(error_code=ErrorCode.FENCED_STATE_EPOCH)
            if row.snapshot and row.number > state.number and not self._store(row, state):
                return ShareStateResult(error_code=ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER)
            return ShareStateResult()
        if row.topic_id not in self.first_counts:
            return ShareStateResult(error_code=ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)
        if state is not None and row.leader_epoch < state.leader_epoch:
            return ShareStateResult(error_code=ErrorCode.FENCED_LEADER_EPOCH)
        first = from_start if self.is_added(row.topic_id, row.partition) else b""
        new = StoredState(
            leader_epoch=row.leader_epoch,
            claim=new_claim(),
            number=0,
            snapshot=first if state is None else state.snapshot,
        )
        self._set(row.topic_id, row.partition, new)
        return ShareStateResult(claim=new.claim, snapshot=new.snapshot)

    def _store(self, row: ShareStateRow, old: StoredState) -> bool:
        """Returns False for a change that does not fit the state."""
        epoch, claim, number = row.leader_epoch, row.claim, row.number
        if row.base == NO_BASE:
            whole = StoredState(leader_epoch=epoch, claim=claim, number=number, snapshot=row.snapshot)
            self._set(row.topic_id, row.partition, whole)
            return True
        change = StoredChange(leader_epoch=epoch, claim=claim, number=number, base=row.base, content=row.snapshot)
        if (new := followed_by(old, change)) is None:
            return False
        if (chain := self._chain(TopicIdPartition(row.topic_id, row.partition))).has_room(change, new):
            self.by_topic[row.topic_id][row.partition] = new
            self._out.append(chain.add(change))
        else:
            self._set(row.topic_id, row.partition, new)
        return True

    def replay(self, place: TopicIdPartition, change: StoredChange) -> bool:
        """Apply the partition's next change in the log, unless it belongs to another state. Writes no record."""
        states = self.by_topic[place.topic_id]
        if (new := followed_by(states[place.partition], change)) is None:
            return False
        states[place.partition] = new
        self._chain(place).add(change)
        return True

    def reset(self, topic_id: TopicId, partition: PartitionIndex, snapshot: bytes) -> None:
        """The topic is known."""
        state = StoredState(leader_epoch=NO_EPOCH, claim=NO_CLAIM, number=0, snapshot=snapshot)
        old = self.get(topic_id, partition)
        self._set(topic_id, partition, state if old is None else replace(state, leader_epoch=old.leader_epoch))

    def forget(self, topic_id: TopicId) -> None:
        self._out += self.tombstones(topic_id)
        for partition in self.by_topic.pop(topic_id, ()):
            self._chains.pop(TopicIdPartition(topic_id, partition), None)
        del self.first_counts[topic_id]

    def tombstones(self, topic_id: TopicId) -> list[ShareRecord]:
        """The topic comes first, because loading drops the states of an unknown topic."""
        found = [ShareRecord(kind=Kind.TOPIC, group_id=self._group_id, subject=topic_id)]
        for partition in self.by_topic.get(topic_id, ()):
            place = TopicIdPartition(topic_id, partition)
            found.append(ShareRecord(kind=Kind.STATE, group_id=self._group_id, subject=place))
            if (chain := self._chains.get(place)) is not None:
                found += chain.tombstones
        return found

    def _chain(self, place: TopicIdPartition) -> Chain:
        if (chain := self._chains.get(place)) is None:
            chain = self._chains[place] = Chain(self._group_id, place)
        return chain

    def _set(self, topic_id: TopicId, partition: PartitionIndex, state: StoredState) -> None:
        self.by_topic.setdefault(topic_id, {})[partition] = state
        self._note(Kind.STATE, place := TopicIdPartition(topic_id, partition), state)
        if (chain := self._chains.get(place)) is not None:
            self._out += chain.restart(state)

    def _note(self, kind: Kind, subject: Subject, value: Value) -> None:
        self._out.append(ShareRecord(kind=kind, group_id=self._group_id, subject=subject, value=value))
