"""Transaction metrics: open transactions, outcomes, and partitions blocked by hanging transactions."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.coordinators.rules.transactions.transaction import Transaction, TransactionState
from raftkafka.coordinators.transactions.coordinator import TransactionCoordinator
from raftkafka.coordinators.transactions.marker_writing import MarkerSender
from raftkafka.model.ids import LeaderEpoch, Offset, TimestampMs, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.ports.probe import TransactionStatistics

MARGIN_INTERVALS: Final = 3
"""Grace period for aborting a timed-out transaction, in multiples of
`transaction.abort.timed.out.transaction.cleanup.interval.ms`.
"""

_OPEN: Final = frozenset({TransactionState.ONGOING, TransactionState.PREPARE_COMMIT, TransactionState.PREPARE_ABORT})


class CountingMarkerSender(MarkerSender):
    """Counts the outcomes of transactions as their markers are sent. A coordinator that takes over sends, and counts, unfinished ones again."""

    committed = 0
    aborted = 0
    timed_out = 0

    async def end(
        self, transaction: Transaction, *, coordinator_epoch: LeaderEpoch, number: int, raises_epoch: bool
    ) -> None:
        if transaction.state is TransactionState.PREPARE_COMMIT:
            self.committed += 1
        elif transaction.started_ms >= 0:  # a producer may abort although it has written nothing
            if transaction.updated_ms - transaction.started_ms >= transaction.timeout_ms:
                self.timed_out += 1
            else:
                self.aborted += 1
        await super().end(transaction, coordinator_epoch=coordinator_epoch, number=number, raises_epoch=raises_epoch)


class TransactionStatisticsReader:
    def __init__(
        self,
        *,
        transactions: TransactionCoordinator,
        sender: CountingMarkerSender,
        replicas: Iterable[Partition],
        clock: Clock,
    ) -> None:
        self._transactions = transactions
        self._sender = sender
        self._replicas = replicas
        self._clock = clock
        self._held: dict[TopicIdPartition, tuple[Offset, TimestampMs]] = {}
        """Last stable offsets below the high watermark, and when each was first seen. Record timestamps are arbitrary
        and cannot serve for this.
        """

    def __call__(self) -> TransactionStatistics:
        now_ms = self._clock.now_ms()
        started = [
            each.started_ms
            for shard in self._transactions
            if shard.log.is_led
            for each in sliced(shard)
            if each.state in _OPEN and each.started_ms >= 0
        ]
        return TransactionStatistics(
            open=len(started),
            oldest_open_s=max(0, now_ms - min(started)) / 1000 if started else 0,
            hanging_partitions=self._hanging(now_ms),
            committed=self._sender.committed,
            aborted=self._sender.aborted,
            timed_out=self._sender.timed_out,
        )

    def _hanging(self, now_ms: TimestampMs) -> int:
        """Partitions that this broker leads whose last stable offset has been stuck for longer than any transaction may
        be open.
        """
        settings = self._transactions.settings
        limit_ms = settings.max_timeout_ms + MARGIN_INTERVALS * settings.abort_interval_ms
        held: dict[TopicIdPartition, tuple[Offset, TimestampMs]] = {}
        hanging = 0
        for each in sliced(self._replicas):
            if each.offline is not None or (stable := each.last_stable_offset) >= each.high_watermark:
                continue
            before = self._held.get(each.topic_partition)
            since_ms = before[1] if before is not None and before[0] == stable else now_ms
            held[each.topic_partition] = stable, since_ms
            hanging += each.is_leader and now_ms - since_ms > limit_ms
        self._held = held
        return hanging
