"""Decides how many replicas a mirrored topic gets, and adds those that it lacks. Layer 1, pure.

A user who creates a topic during a restart gets an error and tries again. A link must go on copying, so it counts the
brokers that are shut down too. They copy their replicas when they are back.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from dataclasses import replace

from raftkafka.metadata import reassignment
from raftkafka.metadata.commands import ReassignPartition
from raftkafka.metadata.image import Broker, Image, PartitionState, Topic
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced_rows


def with_all_brokers(image: Image) -> Image:
    """For placement only: brokers that are shut down look like those that have crashed, which get replicas."""
    stopped = {
        node_id: replace(each, in_controlled_shutdown=False, fenced=True)
        for node_id, each in image.brokers.items()
        if each.in_controlled_shutdown
    }
    if not stopped:
        return image
    whole = replace(image, brokers={**image.brokers, **stopped})
    whole.indexed_by(image.topic_index())
    return whole


def broker_count(image: Image) -> int:
    """The brokers that take replicas, running or not."""
    return sum(map(image.takes_replicas, image.brokers))


def factor_for(image: Image, theirs: int, default: int) -> int:
    """The source's replication factor as far as this cluster has brokers, and at least the default."""
    return max(default, min(theirs, broker_count(image)))


def fewest_replicas(topic: Topic) -> int:
    """Replicas that are still being added do not count. May pause."""
    return min([len(each.replicas) - len(each.adding) for each in sliced_rows(topic.partitions)])


def add_replicas(
    image: Image, topic: Topic, factor: int, *, avoided: Collection[NodeId]
) -> Iterator[ReassignPartition]:
    """Give each partition with fewer than `factor` replicas one more, on an active broker. May pause.

    A partition that moves or has no leader is left alone.
    """
    takers = [
        each
        for node_id, each in sorted(image.brokers.items())
        if each.active and image.takes_replicas(node_id) and node_id not in avoided
    ]
    for state in sliced_rows(topic.partitions):
        if len(state.replicas) >= factor or reassignment.in_progress(state) or not image.is_active(state.leader):
            continue
        if free := [each for each in takers if each.node_id not in state.replicas]:
            yield ReassignPartition(
                topic_id=topic.topic_id,
                partition=state.index,
                partition_epoch=state.partition_epoch,
                replicas=(*state.replicas, _farthest(image, state, free, turn=topic.topic_id[-1] + state.index)),
            )


def _farthest(image: Image, state: PartitionState, free: list[Broker], *, turn: int) -> NodeId:
    """A broker on another machine and in another rack, if there is one. Equal ones take turns."""
    holders = [image.brokers[each] for each in state.replicas if each in image.brokers]
    machines, racks = {each.machine for each in holders}, {each.rack for each in holders}
    at = turn % len(free)
    return min(free[at:] + free[:at], key=lambda each: (each.machine in machines, each.rack in racks)).node_id
