"""A node's part in a cut: it holds its commits, and notes where its logs end.

Layer 3. Invariants (O11): the ends of `__consumer_offsets` are noted before all others, and both within the hold. Compaction
stays below what was stable at the cut before, so it removes nothing that the backup has yet to read, and no value because of
a transaction that a restore aborts.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.requests.services import Services
from raftkafka.broker.transactions.shard import TransactionShard
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup_steps import CutLog, CutLogs, CutLogsResponse, CutStep
from raftkafka.model.fields import INT64_MAX
from raftkafka.model.ids import Offset
from raftkafka.model.slices import sliced
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC

BRAKE_S: Final = 60.0
"""Compaction goes on if the controller asks for nothing for so long."""


class Brake:
    """Holds back the compaction of one log. It stops altogether while the log is being read from the offsets in `readers`."""

    def __init__(self, now: Callable[[], float], patience_s: float) -> None:
        self._now = now
        self._patience_s = patience_s
        self._until = 0.0
        self._ends = INT64_MAX, INT64_MAX
        self.readers: dict[int, float] = {}

    def __call__(self) -> int:
        now = self._now()
        self.readers = {offset: at for offset, at in self.readers.items() if now < at + BRAKE_S}
        return 0 if self.readers else min(self._ends) if now < self._until else INT64_MAX

    def cut(self, end: int) -> None:
        self._ends = self._ends[1] if self._now() < self._until else end, end
        self.renew()

    def renew(self) -> None:
        self._until = self._now() + self._patience_s


class Cutter:
    def __init__(self, services: Services) -> None:
        self._replicas, self._transactions = services.replicas, services.transactions
        self._now = asyncio.get_running_loop().time
        self._patience_s = BRAKE_S + 2 * services.settings.object_store.backup_interval_ms / 1000
        self._cut_id: int | None = None
        self._shards: list[TransactionShard] = []
        self._logs: list[CutLog] = []

    def brake_of(self, partition: Partition) -> Brake:
        if not isinstance(brake := partition.log.cleanup.brake, Brake):
            brake = partition.log.cleanup.brake = Brake(self._now, self._patience_s)
        if partition.leader is not None:
            partition.log.cleanup.copied_until = partition.leader.epoch_start_offset
        return brake

    async def step(self, request: CutLogs) -> CutLogsResponse:
        """A node that has missed a step reports nothing."""
        if request.step is CutStep.HOLD:
            self._transactions.hold.begin(request.hold_ms / 1000)
            self._cut_id, self._logs = request.cut_id, []
            self._shards = [each for each in self._transactions if each.is_loaded]
        elif request.cut_id == self._cut_id and request.step is CutStep.RELEASE:
            return self._release()
        elif request.cut_id == self._cut_id:
            await in_slices(self._note_ends, self._logs, of_offsets=request.step is CutStep.OFFSETS)
        return CutLogsResponse()

    def _note_ends(self, logs: list[CutLog], *, of_offsets: bool) -> None:
        for each in sliced(self._replicas):
            is_due = each.topic != TRANSACTIONS_TOPIC and (each.topic == OFFSETS_TOPIC) == of_offsets
            # Until then, an earlier leader may have confirmed records above this watermark.
            if is_due and each.leader is not None and each.high_watermark >= each.leader.epoch_start_offset:
                if each.log.config.compacts:
                    self.brake_of(each).cut(each.last_stable_offset)
                logs.append(_row(each))

    def _release(self) -> CutLogsResponse:
        logs, shards = self._logs, [each for each in self._shards if each.log.is_led]
        self._cut_id, self._logs, self._shards = None, [], []
        committing = tuple([producer_id for each in shards for producer_id in each.committing.values()])
        held = [_row(each.log.partition) for each in shards] if self._transactions.hold.end() else []
        return CutLogsResponse(logs=(*logs, *held), committing=committing)


def _row(partition: Partition) -> CutLog:
    log, (topic_id, index), end = partition.log, partition.topic_partition, partition.high_watermark
    return CutLog(
        topic_id=topic_id,
        partition=index,
        leader_epoch=partition.leader_epoch,
        start=partition.earliest_offset,
        end=end,
        last_epoch=log.epochs.epoch_at(Offset(end - 1)),
        reach=log.cleanup.reach,
        size_bytes=log.size_bytes,
    )
