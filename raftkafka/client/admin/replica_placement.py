"""Proposes an even placement of partitions over chosen brokers, with as few copies as possible.

The controller's planner does the work. Here it sees only the given partitions, and not their sizes.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping, Sequence
from collections.abc import Set as AbstractSet
from types import MappingProxyType
from typing import TYPE_CHECKING, NamedTuple

from raftkafka.client.admin.refusals import is_silence
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.cluster import DescribedBroker, TopicMetadata
from raftkafka.model.errors import ApiError, RaftKafkaError
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

Replicas = Sequence[int]


class SpreadError(RaftKafkaError):
    """The partitions cannot be placed on these brokers; the message says why."""


class Seating(NamedTuple):
    """The machine of each broker, and the brokers that are being drained or removed."""

    machines: Mapping[int, str]
    leaving: AbstractSet[int]


async def seating_of(admin: Admin) -> Seating:
    """Empty if the controller refuses.

    Raises ApiError if it does not respond: a placement could otherwise put all replicas on one machine.
    """
    try:
        upkeep = await admin.describe_upkeep()
    except ApiError as error:
        if is_silence(error):
            raise
        return Seating({}, frozenset())
    machines = {int(each.node_id): each.machine for each in upkeep.machines}
    return Seating(machines, {each.node_id for each in upkeep.draining + upkeep.removing})


def spread(
    topics: Iterable[TopicMetadata],
    brokers: Iterable[DescribedBroker],
    wanted: Sequence[int],
    *,
    rack_aware: bool,
    replication_factor: int | None = None,
    machines: Mapping[int, str] = MappingProxyType({}),
    leaving: AbstractSet[int] = frozenset(),
) -> dict[TopicPartition, Replicas]:
    """A proposal for every partition of the topics. Without a `replication_factor` each partition keeps its own.

    Raises SpreadError: a broker is unknown, `leaving` or named twice, too few are named, or only some of them have a rack.
    """
    if not wanted or len(set(wanted)) != len(wanted):
        raise SpreadError("the broker list is empty, or contains duplicate entries")
    known = {int(each.node_id): each for each in brokers}
    if unknown := [each for each in wanted if each not in known]:
        raise SpreadError(f"unknown broker(s): {', '.join(map(str, unknown))}")
    if drained := [each for each in wanted if each in leaving]:
        raise SpreadError(
            f"broker {drained[0]} is being drained and takes no replicas: leave it out, or cancel its drain"
        )
    racks = {each: known[each].rack if rack_aware else None for each in wanted}
    if None in racks.values() and len(set(racks.values())) > 1:
        raise SpreadError("not all brokers have rack information; ignore racks with --disable-rack-aware")
    current: dict[TopicPartition, Replicas] = {
        TopicPartition(topic.name, each.partition): each.replica_nodes
        for topic in sliced(topics)
        for each in sliced(topic.partitions)
    }
    if replication_factor is not None:
        current = _resized(current, wanted, replication_factor)
    return rearranged(current, racks, machines)


def rearranged(
    current: Mapping[TopicPartition, Replicas],
    racks: Mapping[int, str | None],
    machines: Mapping[int, str] = MappingProxyType({}),
) -> dict[TopicPartition, Replicas]:
    """A proposal that uses only the brokers in `racks`. One that `machines` lacks has a machine of its own.

    Raises SpreadError if a partition has more replicas than there are brokers.
    """
    from raftkafka.metadata.balancing import Placed, Seat, plan

    _check_room(max(map(len, sliced(current.values())), default=0), len(racks))
    seats = [Seat(NodeId(node), rack, machines.get(node, f"broker {node}")) for node, rack in racks.items()]
    placed = [Placed(key.topic, key.partition, tuple(map(NodeId, each))) for key, each in sliced(current.items())]
    changed = plan(seats, placed, leaving={node for each in sliced(placed) for node in each.replicas} - racks.keys())
    return {key: list(changed.get(at, placed[at].replicas)) for at, key in sliced(enumerate(current))}


def _resized(
    current: Mapping[TopicPartition, Replicas], wanted: Sequence[int], factor: int
) -> dict[TopicPartition, Replicas]:
    """Keep the first `factor` replicas, and add missing ones on the emptiest brokers."""
    _check_room(factor, len(wanted))
    resized: dict[TopicPartition, Replicas] = {}
    counts = Counter(node for each in sliced(current.values()) for node in each[:factor])
    for key, each in sliced(current.items()):
        added = sorted(set(wanted) - set(each), key=counts.__getitem__)[: max(0, factor - len(each))]
        counts.update(added)
        resized[key] = [*each[:factor], *added]
    return resized


def _check_room(factor: int, brokers: int) -> None:
    if factor > brokers:
        raise SpreadError(f"Replication factor: {factor} larger than available brokers: {brokers}.")
