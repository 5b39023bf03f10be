"""Kafka's RangeAssignor: each member gets a range of each topic; the first members get the remainder. Pure.

Topics with the same partition count and subscribers are co-partitioned: partition n of each goes to the same member.
Within that constraint, members first get partitions with a replica in their rack (KIP-881), and the rest is assigned in
ranges.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final

from raftkafka.client.consumer.group.assignors.racks import Nearness, racks_matter
from raftkafka.client.consumer.group.assignors.values import (
    Member,
    Memoryless,
    ReplicaRacks,
    Spread,
    in_order,
    partitions_of,
    racks_of,
    subscribers,
)
from raftkafka.client.types import TopicPartition


class RangeAssignor(Memoryless):
    __slots__ = ()

    name: Final = "range"
    cooperative: Final = False

    def assign(self, partitions: Mapping[str, int], members: Sequence[Member]) -> Spread:
        racks = racks_of(partitions)
        spread: Spread = {member.member_id: [] for member in members}
        topics = [
            _Topic(topic, partitions[topic], wanting, racks, spread)
            for topic, wanting in subscribers(partitions, in_order(members)).items()
        ]
        if any(topic.racks_matter for topic in topics):
            _spread_near(topics, Nearness(members, racks))
        for topic in topics:
            topic.deal_ranges(lambda _member_id, _partition: True)
        return {member_id: sorted(mine) for member_id, mine in spread.items()}


class _Topic:
    """A topic's unassigned partitions, and how many each member may take."""

    def __init__(self, topic: str, count: int, wanting: Sequence[Member], racks: ReplicaRacks, spread: Spread) -> None:
        self.member_ids = tuple(member.member_id for member in wanting)
        self.numbered = partitions_of(topic, count)
        self.racks_matter = racks_matter(wanting, {each: racks.get(each, frozenset()) for each in self.numbered})
        self._free = dict.fromkeys(self.numbered)
        self._spread = spread
        self._taken = dict.fromkeys(self.member_ids, 0)
        self._each, self._more = divmod(count, len(wanting))

    def room(self, member_id: str) -> int:
        return self._each + (self._more > 0) - self._taken[member_id]

    def give(self, member_id: str, partitions: Sequence[TopicPartition]) -> None:
        self._spread[member_id] += partitions
        self._taken[member_id] += len(partitions)
        self._more -= bool(partitions) and self._taken[member_id] > self._each
        for partition in partitions:
            del self._free[partition]

    def deal_ranges(self, may_take: Callable[[str, TopicPartition], bool]) -> None:
        for member_id in self.member_ids:
            room = max(0, self.room(member_id))
            self.give(member_id, [each for each in self._free if may_take(member_id, each)][:room])


def _spread_near(topics: Sequence[_Topic], nearness: Nearness) -> None:
    """Assign rack-local partitions, keeping co-partitioned topics aligned."""

    def may_take(member_id: str, partition: TopicPartition) -> bool:
        # For a member without a rack, all replicas are equally near.
        return member_id not in nearness.rack_of or nearness.is_near(member_id, partition)

    alike: dict[tuple[tuple[str, ...], int], list[_Topic]] = {}
    for topic in topics:
        alike.setdefault((topic.member_ids, len(topic.numbered)), []).append(topic)
    for (member_ids, count), group in alike.items():
        if len(group) == 1:
            if group[0].racks_matter:
                group[0].deal_ranges(may_take)
            continue
        for number in range(count):
            for member_id in member_ids:
                if all(each.room(member_id) > 0 and may_take(member_id, each.numbered[number]) for each in group):
                    for topic in group:
                        topic.give(member_id, [topic.numbered[number]])
                    break
