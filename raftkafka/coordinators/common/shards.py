"""Keeps a shard for each partition of a coordinator's topic that this broker leads."""

from __future__ import annotations

from abc import ABC, abstractmethod
from collections.abc import Iterator
from typing import Any, Protocol

from raftkafka.broker.partitions.partition import Partition
from raftkafka.coordinators.common.internal_topic import InternalTopic
from raftkafka.coordinators.common.log import CoordinatorLog
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import TopicIdPartition


class Shard(Protocol):
    log: CoordinatorLog[Any]
    is_loaded: bool

    def start(self) -> None: ...
    def close(self) -> None: ...


class Shards[S: Shard](ABC):
    """The base of both coordinators. With `spans_epochs`, a shard stays if this broker also leads the next epoch."""

    def __init__(self, topic: InternalTopic, *, spans_epochs: bool) -> None:
        self.topic = topic
        self._epochs_ahead = (0, 1) if spans_epochs else (0,)
        self._shards: dict[TopicIdPartition, S] = {}

    def __iter__(self) -> Iterator[S]:
        return iter(list(self._shards.values()))

    @abstractmethod
    def _new_shard(self, partition: Partition) -> S: ...

    def role_changed(self, partition: Partition) -> None:
        """Called when `partition` may have gained or lost leadership."""
        if partition.topic != self.topic.name:
            return
        key = partition.topic_partition
        leads = partition.leader is not None and partition.offline is None
        if (shard := self._shards.get(key)) is not None:
            log = shard.log
            if leads and log.partition is partition and partition.leader_epoch - log.epoch in self._epochs_ahead:
                log.epoch = partition.leader_epoch
                return
            self._drop(key, shard)
        if leads:
            shard = self._shards[key] = self._new_shard(partition)
            shard.start()

    def shard_of(self, name: str) -> S:
        """The shard of a group or transactional id. Raises ApiError: NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS."""
        key = self.topic.partition_of(name)
        shard = None if key is None else self._shards.get(key)
        if shard is None or not shard.log.is_led:
            raise ApiError(ErrorCode.NOT_COORDINATOR, f"this broker does not coordinate {name!r}")
        if not shard.is_loaded:
            raise ApiError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, f"the state of {name!r} is still loading")
        return shard

    def stop(self) -> None:
        for key, shard in list(self._shards.items()):
            self._drop(key, shard)

    def _drop(self, key: TopicIdPartition, shard: S) -> None:
        del self._shards[key]
        shard.close()
