"""The table of partitions that this node holds, and queries over all of them.

Layer 3.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.api.broker_lifecycle import OfflineReplica
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import PartitionIndex, TopicId, TopicIdPartition


class ReplicaTable:
    """Partitions by key. Only the reconciler adds and removes."""

    def __init__(self) -> None:
        # A TopicPartition equals the plain tuple, which is ten times faster to build for a look-up.
        self._partitions: dict[tuple[TopicId, PartitionIndex], Partition] = {}

    def __iter__(self) -> Iterator[Partition]:
        return iter(list(self._partitions.values()))

    def __len__(self) -> int:
        return len(self._partitions)

    def offline(self) -> tuple[OfflineReplica, ...]:
        """Replicas that this broker cannot serve, or should give up because their disk is full."""
        # This scans tens of thousands of partitions per heartbeat, so the first test must be cheap.
        lost = (
            each
            for each in self._partitions.values()
            if each.offline is not None or (each.space.refusal is not None and each.should_step_back)
        )
        return tuple(
            OfflineReplica(
                topic_id=each.topic_partition.topic_id,
                partition=each.topic_partition.partition,
                damaged=each.is_damaged,
            )
            for each in lost
        )

    def get(self, key: TopicIdPartition) -> Partition | None:
        return self._partitions.get(key)

    def leads_all(self, rows: Iterable[Any]) -> bool:
        """Whether this node leads the partition of each row of a request."""
        partitions = self._partitions
        for row in rows:
            partition = partitions.get((row.topic_id, row.partition))
            if partition is None or partition.leader is None:
                return False
        return True

    def require(self, topic_id: TopicId, index: PartitionIndex) -> Partition:
        """The partition, if this node has a replica of it.

        Raises:
            ApiError: NOT_LEADER_OR_FOLLOWER. The caller checks whether the topic exists.
        """
        partition = self._partitions.get((topic_id, index))
        if partition is None:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        return partition

    def add(self, partition: Partition) -> None:
        self._partitions[partition.topic_partition] = partition

    def remove(self, key: TopicIdPartition) -> Partition | None:
        return self._partitions.pop(key, None)
