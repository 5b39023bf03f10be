"""The assignor `simple`: members with the same subscription share its partitions.

Layer 1, pure; may pause. Locks keep deliveries safe, so an assignment only spreads the fetches. It is computed for one
member at a time, and is not stored.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from raftkafka.model.api.consumer_groups import NamedPartitions
from raftkafka.model.ids import PartitionIndex, TopicId
from raftkafka.model.slices import sliced_sparsely

NAME: Final = "simple"


class Subscribed(NamedTuple):
    name: str
    topic_id: TopicId
    partition_count: int


def assignment(rank: int, members: int, topics: Sequence[Subscribed]) -> tuple[NamedPartitions, ...]:
    """Of member number `rank`. As in Kafka, each partition has ceil(members / partitions) members."""
    total = sum([each.partition_count for each in topics])
    if not total:
        return ()
    seats = total * -(-members // total)
    rows, base = [], 0
    for name, topic_id, count in sliced_sparsely(topics):
        if members <= total:
            own: Sequence[int] = range((rank - base) % members, count, members)
        else:
            own = sorted([at for seat in range(rank, seats, members) if 0 <= (at := seat % total - base) < count])
        if own:
            rows.append(NamedPartitions(topic_id=topic_id, topic_name=name, partitions=tuple(map(PartitionIndex, own))))
        base += count
    return tuple(rows)
