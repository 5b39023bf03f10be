"""What the followers of a tiered partition may still have of records that the store and the leader have lost.

Runs on the leader. Invariant: no message advises deleting records while a replica has them, or has not said whether it does.
"""

from __future__ import annotations

from typing import NamedTuple

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.ids import NO_OFFSET, Offset


class FollowerCopy(NamedTuple):
    """The follower whose disk reaches back furthest. `start` is -1 if it has not reported."""

    start: Offset
    remedy: str


def oldest_copy(partition: Partition) -> FollowerCopy | None:
    """None if the partition has no followers. This node must lead it."""
    assert partition.leader is not None
    followers = [each for each in partition.leader.replicas if each != partition.node_id]
    if not followers:
        return None
    start, node_id = min([(partition.follower_starts.by_node.get(each, NO_OFFSET), each) for each in followers])
    if start < 0:
        remedy = (
            f"node {node_id} has not said yet what it has of {partition}; start it, or move its replica if it is gone"
        )
    else:
        remedy = f"node {node_id} has {partition} from offset {start}; make it the leader, and it uploads these records"
    return FollowerCopy(start=start, remedy=remedy)
