"""Connects the planner to the image: what the controller aims at, how far it is, and which moves lead there.

Pure; may pause. A partition that is being reassigned counts with its target replicas.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Mapping
from collections.abc import Set as AbstractSet
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from raftkafka.metadata import balancing, reassignment
from raftkafka.metadata.image import Image, PartitionState
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE, NodeId, TopicIdPartition
from raftkafka.model.slices import sliced

Sizes = Mapping[TopicIdPartition, int]
"""The bytes of one replica of each partition. A missing partition counts as empty."""


class Space(NamedTuple):
    """The room of each broker, and the bytes by which each partition is expected to grow."""

    rooms: Mapping[NodeId, balancing.Room]
    growth: Sizes


UNLIMITED: Final = Space({}, {})


@frozen
class Aim:
    """What a plan is made for. A plan is void once the aim changes.

    `takers` may get replicas, and `leaving` brokers give up theirs. The other brokers are `down` and expected back. A
    balance waits for them, or it would have to be undone.
    """

    takers: frozenset[NodeId]
    leaving: frozenset[NodeId]
    down: frozenset[NodeId]
    balance: bool

    @staticmethod
    def of(image: Image, absent: AbstractSet[NodeId]) -> Aim:
        """`absent` brokers have stayed away too long. They count as leaving until they are active again."""
        controllers = image.controllers_only()
        active = image.active() - controllers
        leaving = image.upkeep.leaving | (absent - active - controllers)
        down = frozenset(image.members()) - active - leaving - controllers
        return Aim(takers=active - leaving, leaving=leaving, down=down, balance=image.upkeep.balancing and not down)


class Move(NamedTuple):
    key: TopicIdPartition
    before: tuple[NodeId, ...]
    after: tuple[NodeId, ...]

    @property
    def added(self) -> list[NodeId]:
        return [each for each in self.after if each not in self.before]


def plan(image: Image, aim: Aim, sizes: Sizes, space: Space = UNLIMITED) -> list[Move]:
    """The moves that get as near to the aim as the space allows, by topic and partition."""
    seats, keys, placed = _for_planner(image, aim, sizes, space)
    changed = balancing.plan(seats, placed, leaving=aim.leaving, balance=aim.balance)
    return [Move(keys[at], placed[at].replicas, after) for at, after in sliced(changed.items())]


def short_of_space(image: Image, aim: Aim, sizes: Sizes, space: Space, planned: Iterable[Move]) -> set[NodeId]:
    """The brokers that get less than their share from the planned balance because of their disks."""
    seats, keys, placed = _for_planner(image, aim, sizes, space)
    after = {each.key: each.after for each in sliced(planned)}
    changed = {at: after[key] for at, key in sliced(enumerate(keys)) if key in after}
    return balancing.short_of_space(seats, placed, changed)


def _for_planner(
    image: Image, aim: Aim, sizes: Sizes, space: Space
) -> tuple[list[balancing.Seat], list[TopicIdPartition], list[balancing.Placed]]:
    seats = [
        balancing.Seat(
            node_id, broker.rack, broker.machine, available=node_id in aim.takers, room=space.rooms.get(node_id)
        )
        for node_id, broker in image.members().items()
        if not broker.is_controller_only
    ]
    active = image.active()
    keys, placed = [], []
    for key, partition in sliced(image.partitions()):
        keys.append(key)
        placed.append(
            balancing.Placed(
                image.topics[key.topic_id].name,
                key.partition,
                reassignment.target(partition),
                sizes.get(key, 0),
                pinned=reassignment.in_progress(partition) or not _can_finish(partition, active),
                growth_bytes=space.growth.get(key, 0),
            )
        )
    return seats, keys, placed


def _can_finish(partition: PartitionState, active: AbstractSet[NodeId]) -> bool:
    """A reassignment needs a leader to copy from, and ends only when all its target replicas are in sync."""
    return partition.leader != NO_NODE and active >= set(reassignment.target(partition))


@dataclass(slots=True)
class Survey:
    """The state of the moves towards an aim."""

    held: Counter[NodeId] = field(default_factory=Counter)
    """The replicas of each leaving broker."""
    receiving: Counter[NodeId] = field(default_factory=Counter)
    """The replicas that each broker is copying."""
    moving: int = 0
    """Partitions that are being reassigned."""
    flowing: int = 0
    """Those of them that can finish now."""
    delayed: int = 0
    """Those of them that wait only for a broker that is down."""
    copying_bytes: int = 0
    replaceable: int = 0
    """Partitions whose replica on a leaving broker can start to move now."""
    obstacle: str | None = None
    """One thing that a replica needs to leave, or a move to finish. It completes the words "waiting for"."""


def survey(image: Image, aim: Aim, sizes: Sizes) -> Survey:
    """A scan, O(partitions)."""
    found, active = Survey(), image.active()
    for topic in sliced(image.topics.values()):
        for partition in sliced(topic.partitions):
            is_moving = reassignment.in_progress(partition)
            if not is_moving and aim.leaving.isdisjoint(partition.replicas):
                continue
            target = reassignment.target(partition)
            found.held.update(aim.leaving.intersection(partition.replicas))
            if is_moving:
                copying = [each for each in partition.adding if each not in partition.isr]
                found.moving += 1
                found.copying_bytes += len(copying) * sizes.get(TopicIdPartition(topic.topic_id, partition.index), 0)
                if _can_finish(partition, active):
                    found.flowing += 1
                    found.receiving.update(copying)
                elif not aim.down.isdisjoint(partition.replicas):
                    found.delayed += 1
            obstacle = None
            if partition.leader == NO_NODE:
                obstacle = "a leader of {} to copy from"
            elif aim.leaving.isdisjoint(target):
                missing = [each for each in target if each not in active]
                obstacle = f"broker {missing[0]}, which is down, to finish the move of {{}}" if missing else None
            elif aim.takers <= set(target):
                obstacle = "another running broker to take a replica of {}"
            else:
                found.replaceable += 1
            if obstacle is not None and found.obstacle is None:
                found.obstacle = obstacle.format(f"{topic.name}-{partition.index}")
    return found
