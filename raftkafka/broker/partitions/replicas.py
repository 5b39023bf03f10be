"""The table of partitions that this node holds, and queries over all of them."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping
from typing import cast

from raftkafka.broker.partitions.disk_space import DiskSpace, Health
from raftkafka.broker.partitions.fitness import should_step_back
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.targets import ByTopic
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import PartitionIndex, TopicId, TopicIdPartition


class ReplicaTable:
    """Partitions by key. Only the reconciler adds and removes."""

    def __init__(self) -> None:
        # A TopicPartition equals the plain tuple, which is ten times faster to build for a look-up.
        self._partitions: dict[tuple[TopicId, PartitionIndex], Partition] = {}
        self.find: Callable[[tuple[TopicId, PartitionIndex]], Partition | None] = self._partitions.get
        """As `get`, without the cost of a Python call."""
        self.targets: ByTopic = {}
        """Read-only."""
        self._spaces: set[DiskSpace] = set()
        self._health: Mapping[str, Health] = {}
        self._offline: dict[TopicIdPartition, None] = {}

    def __iter__(self) -> Iterator[Partition]:
        return iter(list(self._partitions.values()))

    def __len__(self) -> int:
        return len(self._partitions)

    def keys(self) -> list[TopicIdPartition]:
        return cast("list[TopicIdPartition]", list(self._partitions))

    def set_health(self, health: Mapping[str, Health]) -> None:
        """Tell the replicas whether the disk of each log directory answers."""
        self._health = health
        for space in self._spaces:
            space.health = health.get(space.directory, Health.SOUND)

    @property
    def has_hung_disk(self) -> bool:
        return Health.HUNG in self._health.values()

    def lost(self) -> list[TopicIdPartition]:
        """Replicas that this broker cannot serve, or should give up because their disk is full or hangs."""
        # Every heartbeat asks, so partitions are examined only while a disk is in trouble.
        troubled = {space for space in self._spaces if space.refusal is not None or space.health is not Health.SOUND}
        if not troubled:
            return list(self._offline)
        return [
            each.topic_partition
            for each in self._partitions.values()
            if each.offline is not None or (each.space in troubled and should_step_back(each))
        ]

    def get(self, key: TopicIdPartition) -> Partition | None:
        return self._partitions.get(key)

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
        topic_id, index = partition.topic_partition
        self.targets.setdefault(topic_id, {})[index] = partition.appender, partition
        if partition.space not in self._spaces:
            self._spaces.add(partition.space)
            self.set_health(self._health)
        partition.on_offline = self._note_offline
        if partition.offline is not None:
            self._note_offline(partition)

    def _note_offline(self, partition: Partition) -> None:
        if self.get(partition.topic_partition) is partition:
            self._offline[partition.topic_partition] = None

    def remove(self, key: TopicIdPartition) -> Partition | None:
        self._offline.pop(key, None)
        if (partition := self._partitions.pop(key, None)) is not None:
            topic_id, index = key
            del self.targets[topic_id][index]
            if not self.targets[topic_id]:
                del self.targets[topic_id]
        return partition
