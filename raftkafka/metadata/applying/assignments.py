"""Applies replica assignments, unclean elections and adopted heads.

Pure, total. `put` is the one place where a changed partition enters a draft, so that a reassignment is
completed by whichever change makes it complete: its last replica joining the ISR, a fenced broker, an election.
"""

from __future__ import annotations

from dataclasses import replace

from raftkafka.metadata import election, reassignment
from raftkafka.metadata.applying.draft import Draft
from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.commands import AddPartitions, AdoptHead, ElectSuccessor, ElectUncleanLeader, ReassignPartition
from raftkafka.metadata.election import Rules
from raftkafka.metadata.history import event_of, is_worth_remembering, remembered
from raftkafka.metadata.image import Event, PartitionState
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_NODE, LeaderEpoch, NodeId, PartitionEpoch, PartitionIndex, RaftIndex, TopicId
from raftkafka.model.slices import sliced


def put(draft: Draft, topic_id: TopicId, before: PartitionState, after: PartitionState) -> None:
    """Replace `before` with `after` and apply the consequences. Does nothing if they are the same object."""
    if after is before:
        return
    after = reassignment.settled(before, after, draft.active)
    if is_worth_remembering(before, after):
        # Only this draft holds the new value, so it can be mutated. A copy would cost as much as the election itself,
        # for each of the thousands of partitions that a dead broker led.
        object.__setattr__(after, "history", _history(draft, before, after))
    # Every step of a reassignment creates a new tuple, even if it is equal.
    if after.replicas is not before.replicas:
        draft.reassigned(topic_id)
    draft.set_partition(topic_id, after)


def _history(draft: Draft, before: PartitionState | None, after: PartitionState) -> tuple[Event, ...]:
    # One command can leave thousands of partitions in the same state, so they share one event.
    alike = (after.leader, after.leader_epoch, after.isr)
    event = draft.events.get(alike)
    if event is None:
        event = draft.events[alike] = event_of(
            before,
            after,
            command=draft.command,
            stamp=draft.stamp,
            controller_epoch=draft.controller_epoch,
            brokers=draft.brokers,
            leaving=draft.upkeep.leaving,
        )
    return remembered(() if before is None else before.history, event, draft.events_max)


def why_not_assigned(draft: Draft, replicas: tuple[NodeId, ...]) -> ErrorCode:
    """NONE if the replicas are valid: at least one, all distinct, and on registered brokers."""
    if not replicas or len(set(replicas)) != len(replicas) or any(each not in draft.brokers for each in replicas):
        return ErrorCode.INVALID_REPLICA_ASSIGNMENT
    return ErrorCode.NONE


def new_partition(draft: Draft, rules: Rules, index: PartitionIndex, replicas: tuple[NodeId, ...]) -> PartitionState:
    """All logs are empty: every active replica is in sync, and while those are too few to commit, all others are eligible."""
    active = tuple([each for each in replicas if each in draft.active])
    few = len(active) < rules.least(replicas)
    leader = active[0] if active else NO_NODE
    made = PartitionState(
        index=index,
        replicas=replicas,
        isr=active,
        leader=leader,
        elr=tuple([each for each in replicas if each not in active]) if few else (),
        last_known_leader=leader,
    )
    object.__setattr__(made, "history", _history(draft, None, made))  # as in `put`
    return made


def reassign(draft: Draft, _: RaftIndex, command: ReassignPartition) -> ErrorCode:
    partition = draft.partition(command.topic_id, command.partition)
    if partition is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    if command.partition_epoch != partition.partition_epoch:
        return ErrorCode.INVALID_UPDATE_VERSION
    rules = draft.rules(command.topic_id)
    if command.replicas is None:
        if not reassignment.in_progress(partition):
            return ErrorCode.NO_REASSIGNMENT_IN_PROGRESS
        after = reassignment.reverted(partition, min_insync_replicas=rules.min_insync_replicas)
    else:
        error = why_not_assigned(draft, command.replicas)
        if error is not ErrorCode.NONE:
            return error
        after = reassignment.begun(partition, command.replicas)
    if after is not partition:
        # An added replica may become the leader if unclean elections are allowed.
        after = election.elected(after, rules, draft.active)
    put(draft, command.topic_id, partition, after)
    return ErrorCode.NONE


def add_partitions(draft: Draft, _: RaftIndex, command: AddPartitions) -> ErrorCode:
    if command.topic_id not in draft.topics:
        return ErrorCode.UNKNOWN_TOPIC_ID
    there = len(draft.partitions(command.topic_id))
    if command.first != there:
        return ErrorCode.INVALID_UPDATE_VERSION
    if not command.partitions:
        return ErrorCode.INVALID_PARTITIONS
    for replicas in sliced(command.partitions):
        error = why_not_assigned(draft, replicas)
        if error is not ErrorCode.NONE:
            return error
    rules = draft.rules(command.topic_id)
    draft.add_partitions(
        command.topic_id,
        [
            new_partition(draft, rules, PartitionIndex(index), replicas)
            for index, replicas in sliced(enumerate(command.partitions, start=there))
        ],
    )
    return ErrorCode.NONE


def elect_unclean(draft: Draft, _: RaftIndex, command: ElectUncleanLeader) -> ErrorCode:
    partition = draft.partition(command.topic_id, command.partition)
    if partition is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    if command.partition_epoch != partition.partition_epoch:
        return ErrorCode.INVALID_UPDATE_VERSION
    if partition.leader != NO_NODE:
        return ErrorCode.ELECTION_NOT_NEEDED
    rules = replace(draft.rules(command.topic_id), unclean=True, by_hand=True)
    after = election.elected(partition, rules, draft.active)
    if after is partition:
        return ErrorCode.ELIGIBLE_LEADERS_NOT_AVAILABLE
    put(draft, command.topic_id, partition, after)
    return ErrorCode.NONE


def elect_successor(draft: Draft, _: RaftIndex, command: ElectSuccessor) -> ErrorCode:
    partition, node_id = draft.partition(command.topic_id, command.partition), command.node_id
    if partition is None:
        return ErrorCode.UNKNOWN_TOPIC_ID
    if command.partition_epoch != partition.partition_epoch:
        return ErrorCode.INVALID_UPDATE_VERSION
    if partition.elr or len(partition.isr) > 1 or node_id in partition.isr:
        return ErrorCode.ELECTION_NOT_NEEDED
    if node_id not in partition.replicas or node_id not in draft.active:
        return ErrorCode.INELIGIBLE_REPLICA
    # A node that has restarted since it was asked may have another log.
    if draft.brokers[node_id].epoch != command.broker_epoch:
        return ErrorCode.STALE_BROKER_EPOCH
    put(draft, command.topic_id, partition, election.succeeded(partition, node_id))
    return ErrorCode.NONE


def adopt_head(draft: Draft, _: RaftIndex, command: AdoptHead) -> ErrorCode:
    """The epoch passes those of the head. It skips one, so that the leader starts afresh and acknowledges no earlier write."""
    partition, head = draft.partition(command.topic_id, command.partition), command.head
    if partition is None or not is_tiered(draft.topics[command.topic_id].configs):
        return ErrorCode.UNKNOWN_TOPIC_ID
    if head.generation <= partition.head.generation:
        return ErrorCode.INVALID_UPDATE_VERSION
    epoch = LeaderEpoch(max(partition.leader_epoch, head.last_epoch) + 2)
    version = PartitionEpoch(partition.partition_epoch + 1)
    put(draft, command.topic_id, partition, replace(partition, head=head, leader_epoch=epoch, partition_epoch=version))
    return ErrorCode.NONE
