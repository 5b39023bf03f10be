"""The transaction coordinator of this broker: a shard for every partition of `__transaction_state` that it leads. Layer 3."""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Iterator

from raftkafka.broker import background
from raftkafka.broker.coordinators.internal_topic import InternalTopic
from raftkafka.broker.coordinators.log import CoordinatorLog
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.task_kinds import TaskKind
from raftkafka.broker.transactions.marking import MarkerSender, MarkerWriter
from raftkafka.broker.transactions.shard import TransactionShard
from raftkafka.broker.turns import in_slices
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import ProducerId, TopicIdPartition
from raftkafka.model.settings.values import TransactionSettings
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from raftkafka.ports.clock import Clock
from raftkafka.transaction.records import encode_checked


class TransactionCoordinator:
    def __init__(
        self,
        *,
        topic: InternalTopic,
        settings: TransactionSettings,
        clock: Clock,
        has_lease: Callable[[], bool],
        writer: MarkerWriter,
        sender: MarkerSender,
        take_id: Callable[[], Awaitable[ProducerId]],
    ) -> None:
        self.topic = topic
        self.writer = writer
        self.settings = settings
        self._clock = clock
        self.has_lease = has_lease
        self._sender = sender
        self._take_id = take_id
        self._shards: dict[TopicIdPartition, TransactionShard] = {}

    def __iter__(self) -> Iterator[TransactionShard]:
        return iter(list(self._shards.values()))

    def role_changed(self, partition: Partition) -> None:
        """Called when `partition` may have gained or lost leadership. Each new epoch reloads the log, because markers
        carry that epoch.
        """
        if partition.topic != TRANSACTIONS_TOPIC:
            return
        key = partition.topic_partition
        leads = partition.leader is not None and partition.offline is None
        shard = self._shards.get(key)
        if shard is not None:
            if leads and shard.log.partition is partition and shard.log.epoch == partition.leader_epoch:
                return
            del self._shards[key]
            shard.close()
        if leads:
            log = CoordinatorLog(
                partition=partition,
                epoch=partition.leader_epoch,
                clock=self._clock,
                has_lease=self.has_lease,
                encode=encode_checked,
            )
            shard = TransactionShard(
                log=log, settings=self.settings, clock=self._clock, sender=self._sender, take_id=self._take_id
            )
            self._shards[key] = shard
            shard.start()

    def shard_of(self, transactional_id: str) -> TransactionShard:
        """The shard that coordinates the id.

        Raises:
            ApiError: NOT_COORDINATOR, COORDINATOR_LOAD_IN_PROGRESS.
        """
        key = self.topic.partition_of(transactional_id)
        shard = None if key is None else self._shards.get(key)
        if shard is None or not shard.log.is_led:
            raise ApiError(ErrorCode.NOT_COORDINATOR, f"this broker does not coordinate {transactional_id!r}")
        if not shard.is_loaded:
            raise ApiError(
                ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, f"the state of {transactional_id!r} is still loading"
            )
        return shard

    async def sweep(self) -> None:
        for shard in self:
            with background.contained(TaskKind.TRANSACTION_EXPIRY, of=shard.log.partition):
                await in_slices(shard.sweep)

    def stop(self) -> None:
        for shard in self:
            shard.close()
        self._shards.clear()
