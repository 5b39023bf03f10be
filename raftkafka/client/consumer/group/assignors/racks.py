"""Rack-aware assignment (KIP-881): a member that reads in its own rack causes no cross-rack traffic. Pure.

Balance has priority: racks only decide between equally balanced assignments.
"""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence

from raftkafka.client.consumer.group.assignors.values import Member, ReplicaRacks, Spread
from raftkafka.client.types import TopicPartition


def racks_matter(members: Sequence[Member], racks: ReplicaRacks) -> bool:
    """Whether racks can improve the assignment: some, but not all, pairs of member and partition share a rack."""
    of_members = {member.rack for member in members if member.rack}
    everywhere = frozenset().union(*racks.values())
    return not of_members.isdisjoint(everywhere) and any(each != everywhere for each in racks.values())


class Nearness:
    """Rack locality of one group's members. `racks` holds the replica racks of each partition."""

    __slots__ = ("_members_in", "_racks", "rack_of")

    def __init__(self, members: Sequence[Member], racks: ReplicaRacks) -> None:
        self.rack_of: Mapping[str, str] = {member.member_id: member.rack for member in members if member.rack}
        self._members_in: dict[str, list[str]] = {}
        for member_id, rack in self.rack_of.items():
            self._members_in.setdefault(rack, []).append(member_id)
        self._racks = racks

    def is_near(self, member_id: str, partition: TopicPartition) -> bool:
        """Whether a replica is in the rack of this member; False for a member that has none."""
        return self.rack_of.get(member_id) in self._racks.get(partition, ())

    def near(self, partition: TopicPartition) -> list[str]:
        return [member_id for rack in self._racks.get(partition, ()) for member_id in self._members_in.get(rack, ())]


def bring_near(spread: Spread, topics: Mapping[str, Collection[str]], nearness: Nearness) -> bool:
    """Move and swap partitions in `spread` while that increases rack-local reads. Return whether it changed.

    `topics` holds each member's subscription. The two members in a change keep or swap their partition counts. The
    function is idempotent, so that the group stabilizes.
    """
    owner = {partition: member_id for member_id, mine in spread.items() for partition in mine}
    far = {
        member_id: {each: None for each in sorted(mine) if not nearness.is_near(member_id, each)}
        for member_id, mine in spread.items()
    }
    changed = False

    def hand(partition: TopicPartition, taker: str) -> None:
        giver = owner[partition]
        spread[giver].remove(partition)
        far[giver].pop(partition, None)
        spread[taker].append(partition)
        if not nearness.is_near(taker, partition):
            far[taker][partition] = None
        owner[partition] = taker

    def improve(partition: TopicPartition) -> bool:
        giver = owner[partition]
        if partition not in far[giver]:
            return False  # already swapped
        takers = [each for each in nearness.near(partition) if partition.topic in topics[each]]
        if not takers:
            return False
        taker = min(takers, key=lambda member_id: (len(spread[member_id]), member_id))
        if len(spread[giver]) > len(spread[taker]):
            hand(partition, taker)
            return True
        for taker in takers:
            back = next((each for each in far[taker] if each.topic in topics[giver]), None)
            if back is not None:
                hand(partition, taker)
                hand(back, giver)
                return True
        return False

    while sum([improve(partition) for partition in sorted(each for strays in far.values() for each in strays)]):
        changed = True
    return changed
