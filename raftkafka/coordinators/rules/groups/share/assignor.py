"""The assignor `simple`: each member reads all partitions of its subscription, so that a free worker finds any job.

Pure; may pause. Locks keep deliveries safe, so an assignment only bounds the cost: a broker keeps a row for each
partition of each member. A team with more than `SEATS_MAX` such rows is *large*. Each of its members reads its even part
of the partitions, some that its id selects, and the *crowded* ones. Invariant: each partition has a member.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from heapq import nlargest
from math import gcd
from typing import Final, NamedTuple
from zlib import crc32

from raftkafka.model.api.consumer_groups import NamedPartitions
from raftkafka.model.ids import MemberId, PartitionIndex, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced_sparsely

NAME: Final = "simple"
SEATS_MAX: Final = 1 << 15
CROWDED_MAX: Final = 32


class Subscribed(NamedTuple):
    name: str
    topic_id: TopicId
    partition_count: int


def is_large(members: int, topics: Sequence[Subscribed]) -> bool:
    return members > 1 and members * sum([each.partition_count for each in topics]) > SEATS_MAX


def assignment(
    member_id: MemberId, rank: int, members: int, topics: Sequence[Subscribed], crowded: Sequence[TopicIdPartition] = ()
) -> tuple[NamedPartitions, ...]:
    """The partitions of the member with number `rank` among the `members` of its team."""
    total = sum([each.partition_count for each in topics])
    seats = _seats(member_id, rank, members, total) if is_large(members, topics) else None
    rows, base = [], 0
    for name, topic_id, count in sliced_sparsely(topics):
        own: Sequence[int] = range(count)
        if seats is not None:
            found = {each.partition for each in crowded if each.topic_id == topic_id}.intersection(own)
            while seats and seats[-1] < base + count:
                found.add(PartitionIndex(seats.pop() - base))
            own = sorted(found)
        if own:
            rows.append(NamedPartitions(topic_id=topic_id, topic_name=name, partitions=tuple(map(PartitionIndex, own))))
        base += count
    return tuple(rows)


def _seats(member_id: MemberId, rank: int, members: int, total: int) -> list[int]:
    """Positions among all partitions, in descending order. Members differ in their steps, so that workers which are busy
    with one partition are not all the readers of another.
    """
    step, start = divmod(crc32(member_id.encode()), total)
    while gcd(step, total) != 1:
        step += 1
    selected = [(start + each * step) % total for each in sliced_sparsely(range(SEATS_MAX // members))]
    return sorted({*range(rank, total, members), *selected}, reverse=True)


def crowded_now(
    before: Sequence[TopicIdPartition], topics: Sequence[Subscribed], unfinished: Callable[[TopicIdPartition], int]
) -> tuple[TopicIdPartition, ...]:
    """The partitions that all members of a large team read, because their unfinished records occupy half of their usual
    readers. One stays until another needs its place, so that the assignments rarely change.
    """
    least = max(1, SEATS_MAX // sum([each.partition_count for each in topics]) // 2)
    busy: dict[TopicIdPartition, int] = {}
    for _, topic_id, count in sliced_sparsely(topics):
        for index in sliced_sparsely(range(count)):
            if (records := unfinished(key := TopicIdPartition(topic_id, PartitionIndex(index)))) >= least:
                busy[key] = records
    kept = [each for each in before if each in busy]
    if not (
        added := nlargest(CROWDED_MAX - len(kept), [each for each in busy if each not in kept], key=busy.__getitem__)
    ):
        return tuple(before)
    return (*added, *kept, *[each for each in before if each not in busy])[:CROWDED_MAX]
