"""The history of a partition: its latest leader and ISR changes, each with its cause.

Pure. It is part of the image, so it is durable and identical on all nodes. Its times come from the
controller's clock. It is held in memory and in every snapshot, so it is bounded per partition, more tightly in large
clusters.

A leader reports only that its ISR has changed. `apply` names the reason if the image shows one: a reassignment, a
drain, or a broker that came back. Each Raft entry carries the controller's time (`NoteTime`), so `apply` needs no
clock, and the image's time never decreases. ISR changes under the current leader take at most half of the slots, so a
flapping follower cannot displace leader changes.

An event takes about 100 bytes, and partitions share identical events. With 10,000 partitions of three replicas, full
histories grow a snapshot from 170 kB to 940 kB, and fencing a broker takes about a third more CPU time. Older events
remain only in the nodes' log output.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from collections.abc import Set as AbstractSet
from typing import Any, Final

from raftkafka.metadata import commands
from raftkafka.metadata.image import Broker, Event, PartitionState, Stamp
from raftkafka.model.api.history import PartitionCause
from raftkafka.model.ids import NO_NODE, NodeId

EVENTS_MAX: Final = 8
"""Events per partition."""
MANY_PARTITIONS: Final = 10_000
EVENTS_OF_MANY_MAX: Final = 2
"""Events per partition in a cluster with more than `MANY_PARTITIONS`."""

_Cause = tuple[int, NodeId]
_UNKNOWN: Final[_Cause] = (PartitionCause.UNKNOWN.value, NO_NODE)

_CAUSES: Final[Mapping[type[commands.Command], Callable[[Any, PartitionState | None], _Cause]]] = {
    commands.CreateTopic: lambda _, __: (PartitionCause.CREATED, NO_NODE),
    commands.AddPartitions: lambda _, __: (PartitionCause.CREATED, NO_NODE),
    commands.FenceBroker: lambda each, _: (
        PartitionCause.BROKER_SILENT if each.silent else PartitionCause.BROKER_UNREACHABLE,
        each.node_id,
    ),
    commands.UnfenceBroker: lambda each, _: (PartitionCause.BROKER_BACK, each.node_id),
    commands.BeginControlledShutdown: lambda each, _: (PartitionCause.BROKER_SHUTS_DOWN, each.node_id),
    commands.RegisterBroker: lambda each, _: (PartitionCause.BROKER_RESTARTED, each.node_id),
    commands.ChangePartition: lambda each, before: (
        (PartitionCause.LEADER_REPORTED, NO_NODE if before is None else before.leader)
        if each.leader is None
        else (PartitionCause.PREFERRED_ELECTION, each.leader)
    ),
    commands.ElectUncleanLeader: lambda _, __: (PartitionCause.UNCLEAN_ELECTION, NO_NODE),
    commands.ElectSuccessor: lambda each, before: (
        (PartitionCause.UNCLEAN_ELECTION, NO_NODE)
        if each.is_unclean or before is None
        else (PartitionCause.REPLICA_DAMAGED, before.last_known_leader)
    ),
    commands.LoseReplica: lambda each, _: (
        PartitionCause.REPLICA_DAMAGED if each.damaged else PartitionCause.REPLICA_OFFLINE,
        each.node_id,
    ),
    commands.ReassignPartition: lambda _, __: (PartitionCause.REASSIGNMENT, NO_NODE),
    commands.SetDefaults: lambda _, __: (PartitionCause.CONFIGS, NO_NODE),
    commands.AlterTopicConfigs: lambda _, __: (PartitionCause.CONFIGS, NO_NODE),
    commands.AlterBrokerConfigs: lambda _, __: (PartitionCause.CONFIGS, NO_NODE),
}


def is_worth_remembering(before: PartitionState, after: PartitionState) -> bool:
    """Whether clients can see the change. Changes of only the ELR or a reassignment are not recorded."""
    return (before.leader, before.leader_epoch, before.isr) != (after.leader, after.leader_epoch, after.isr)


def event_of(
    before: PartitionState | None,
    after: PartitionState,
    *,
    command: commands.Command | None,
    stamp: Stamp,
    controller_epoch: int,
    brokers: Mapping[NodeId, Broker],
    leaving: AbstractSet[NodeId],
) -> Event:
    """The event that records the command's effect on a partition. `leaving` are the brokers that are being drained."""
    cause_of = None if command is None else _CAUSES.get(type(command))
    cause, node_id = _UNKNOWN if cause_of is None else cause_of(command, before)
    if before is not None and cause in (PartitionCause.LEADER_REPORTED, PartitionCause.REASSIGNMENT):
        cause, node_id = _move(before, after, leaving) or _return(before, after, brokers) or (cause, node_id)
    return Event(
        stamp.time_ms, cause, node_id, after.leader, after.leader_epoch, after.isr, stamp.zxid, controller_epoch
    )


def _move(before: PartitionState, after: PartitionState, leaving: AbstractSet[NodeId]) -> _Cause | None:
    """A reassignment goes on when the leader reports a new replica as in sync. Its node is the broker that is drained."""
    removed = set(before.replicas) - set(after.replicas)
    if not removed and (set(after.isr) - set(before.isr)).isdisjoint(before.adding):
        return None
    return PartitionCause.REASSIGNMENT, min(leaving & {*removed, *after.removing}, default=NO_NODE)


def _return(before: PartitionState, after: PartitionState, brokers: Mapping[NodeId, Broker]) -> _Cause | None:
    """A replica joins the ISR for the first time since its broker was unfenced. One that only lagged has not been away."""
    for node_id in after.isr:
        left = _left_isr(before.history, node_id)
        if left is not None and node_id in brokers and left.zxid <= brokers[node_id].unfenced.zxid:
            return PartitionCause.BROKER_BACK, node_id
    return None


def _left_isr(history: tuple[Event, ...], node_id: NodeId) -> Event | None:
    """The event since which the replica has not been in sync. None if it is in sync."""
    left = None
    for event in reversed(history):
        if node_id in event.isr:
            break
        left = event
    return left


def remembered(history: tuple[Event, ...], event: Event, room: int) -> tuple[Event, ...]:
    """The history with one more event, at most `room` events long.

    ISR changes under the current leader fill at most half of it, so that a flapping follower does not push out the
    leader changes.
    """
    if len(history) < room:
        return (*history, event)
    known = history[-room:]
    half = room // 2
    # If the last `half` events and the new one share a leader epoch, they are all ISR changes.
    flaps = known[-half - 1].leader_epoch == known[-1].leader_epoch == event.leader_epoch
    gone = room - half if flaps else 0
    return (*known[:gone], *known[gone + 1 :], event)


def room_for(partitions: int) -> int:
    """The history length per partition in a cluster with `partitions` partitions."""
    return EVENTS_MAX if partitions <= MANY_PARTITIONS else EVENTS_OF_MANY_MAX
