"""The transaction coordinator of this broker: a shard for every partition of `__transaction_state` that it leads."""

from __future__ import annotations

from collections.abc import Awaitable, Callable

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.common.internal_topic import InternalTopic
from raftkafka.coordinators.common.log import CoordinatorLog
from raftkafka.coordinators.common.shards import Shards
from raftkafka.coordinators.rules.transactions.records import encode
from raftkafka.coordinators.transactions.backup_hold import CommitHold
from raftkafka.coordinators.transactions.marker_writing import MarkerSender, MarkerWriter
from raftkafka.coordinators.transactions.shard import TransactionShard
from raftkafka.model.ids import ProducerId
from raftkafka.ports.clock import Clock
from raftkafka.settings.values import TransactionSettings


class TransactionCoordinator(Shards[TransactionShard]):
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
        super().__init__(topic, spans_epochs=False)  # markers carry the epoch, so each new one reloads the log
        self.hold = CommitHold()
        self.writer = writer
        self.settings = settings
        self._clock = clock
        self.has_lease = has_lease
        self._sender = sender
        self._take_id = take_id

    def _new_shard(self, partition: Partition) -> TransactionShard:
        log = CoordinatorLog(
            partition=partition,
            epoch=partition.leader_epoch,
            clock=self._clock,
            has_lease=self.has_lease,
            encode=encode,
        )
        return TransactionShard(
            log=log,
            settings=self.settings,
            clock=self._clock,
            sender=self._sender,
            take_id=self._take_id,
            hold=self.hold,
        )

    async def sweep(self) -> None:
        for shard in self:
            with background.contained(TaskKind.TRANSACTION_EXPIRY, of=shard.log.partition):
                await in_slices(shard.sweep)
            runner.progressed()
