"""The types that all assignors share. Pure."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final, Protocol

from raftkafka.client.types import TopicPartition
from raftkafka.model.frozen import frozen

Spread = dict[str, list[TopicPartition]]
"""The partitions of each member, by member id; a member that gets none is there with an empty list."""

ReplicaRacks = Mapping[TopicPartition, frozenset[str]]
"""The racks of each partition's replicas, including out-of-sync replicas, which are expected to catch up."""


class PartitionCounts(dict[str, int]):
    """The number of partitions of each topic, as `Assignor.assign` gets it, with the racks for assignors that look at them."""

    __slots__ = ("racks",)

    def __init__(self, counts: Mapping[str, int], racks: ReplicaRacks) -> None:
        super().__init__(counts)
        self.racks = racks


def racks_of(partitions: Mapping[str, int]) -> ReplicaRacks:
    """The replica racks; empty if the application passed a plain mapping."""
    return partitions.racks if isinstance(partitions, PartitionCounts) else {}


NO_GENERATION: Final = -1


@frozen
class Member:
    """A member's subscription. `owned` is its current assignment, received in `generation`."""

    member_id: str
    group_instance_id: str | None = None
    topics: tuple[str, ...]
    owned: tuple[TopicPartition, ...] = ()
    generation: int = NO_GENERATION
    user_data: bytes | None = None
    rack: str | None = None
    """Its `client_rack`."""


class Assignor(Protocol):
    """An assignment strategy.

    If `cooperative`, members keep their partitions during a rebalance (KIP-429), so a partition that changes owner
    stays unassigned for one generation. Otherwise members revoke all partitions before they join.
    """

    @property
    def name(self) -> str: ...

    @property
    def cooperative(self) -> bool: ...

    def user_data(self) -> bytes | None:
        """Extra data that this member sends to the leader's assignor."""
        ...

    def assign(self, partitions: Mapping[str, int], members: Sequence[Member]) -> Spread:
        """`partitions`: the number of partitions of each topic that exists."""
        ...

    def assigned(self, partitions: Sequence[TopicPartition], generation: int) -> None:
        """Called with this member's new assignment."""
        ...


class Memoryless:
    """An assignor that keeps no state between rebalances."""

    __slots__ = ()

    def user_data(self) -> bytes | None:
        return None

    def assigned(self, partitions: Sequence[TopicPartition], generation: int) -> None:
        """Does nothing: this assignor keeps no state."""


def in_order(members: Sequence[Member]) -> list[Member]:
    """Static members by their instance ids, which outlive restarts (KIP-345), then the others by their member ids."""
    return sorted(members, key=_order)


def _order(member: Member) -> tuple[bool, str]:
    instance = member.group_instance_id
    return (True, member.member_id) if instance is None else (False, instance)


def subscribers(partitions: Mapping[str, int], members: Sequence[Member]) -> dict[str, list[Member]]:
    """The subscribers of each existing topic. Topics are sorted by name; members keep their order."""
    wanted: dict[str, list[Member]] = {}
    for member in members:
        for topic in dict.fromkeys(member.topics):
            wanted.setdefault(topic, []).append(member)
    return {topic: wanted[topic] for topic in sorted(wanted) if partitions.get(topic, 0) > 0}


def partitions_of(topic: str, count: int) -> list[TopicPartition]:
    return [TopicPartition(topic, number) for number in range(count)]
