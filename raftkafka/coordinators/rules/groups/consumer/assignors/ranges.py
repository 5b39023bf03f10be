"""The `range` assignor, with the result of Kafka's. Pure.

Each topic is cut into one range per subscriber, and the first subscribers get the remainder. Topics with the same size
and subscribers are therefore co-partitioned: partition n of each goes to the same member.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence

from raftkafka.coordinators.rules.groups.consumer.assignors.pools import Candidate, pools_of
from raftkafka.coordinators.rules.groups.consumer.partitions import Partitions
from raftkafka.model.ids import PartitionIndex, TopicId
from raftkafka.model.slices import sliced, sliced_sparsely


def assign_ranges(members: Sequence[Candidate], counts: Mapping[TopicId, int]) -> list[Partitions]:
    """`members` are in Kafka's order. May pause."""
    targets: list[dict[TopicId, frozenset[PartitionIndex]]] = [{} for _ in members]
    for pool in sliced(pools_of(members)[0]):
        subscribers = sorted(pool.subscribers())
        cuts: dict[int, list[frozenset[PartitionIndex]]] = {}
        for topic in sliced(pool.topics):
            count = counts[topic]
            if count not in cuts:
                cuts[count] = _ranges(count, len(subscribers))
            for place, indexes in enumerate(sliced_sparsely(cuts[count])):
                targets[subscribers[place]][topic] = indexes
    return [
        member.target if member.target == target else target
        for member, target in sliced(zip(members, targets, strict=True))
    ]


def _ranges(count: int, subscribers: int) -> list[frozenset[PartitionIndex]]:
    """The ranges that are not empty."""
    size, larger = divmod(count, subscribers)
    starts = [place * size + min(place, larger) for place in sliced_sparsely(range(min(count, subscribers) + 1))]
    return [
        frozenset(map(PartitionIndex, sliced_sparsely(range(starts[place], starts[place + 1]))))
        for place in sliced(range(len(starts) - 1))
    ]
