"""Appends the batches of schedules at the leader of their target, each at most once.

Invariant (D2): a batch is appended only if the log does not have it. The table of producers forgets an id after
a day, or when many others have written. So unless the table expects this very batch, the log itself is searched.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from typing import Final

from raftkafka.broker.partitions.either_tier import read_cold
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.partitions.replicas import ReplicaTable
from raftkafka.broker.produce.commits import UNKNOWN_OUTCOME, PendingProduces
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.schedules import DeliverScheduled, DeliverScheduledResponse
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import NO_EPOCH, LeaderEpoch, Offset
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.record.header import BatchHeader, iter_headers, read_header
from raftkafka.storage.replica.append_rules import check_writer
from raftkafka.storage.replica.producer_entry import SEQUENCE_MAX, newest_of

COMMIT_TIMEOUT_S: Final = 25.0
SEARCH_BYTES: Final = 1 << 20
SEARCHES_MAX: Final = 1_024
_ON_LOOP_BYTES: Final = 64 << 10


class Receiver:
    def __init__(self, *, replicas: ReplicaTable, clock: Clock, has_lease: Callable[[], bool]) -> None:
        self._replicas = replicas
        self._clock = clock
        self._commits = PendingProduces(has_lease)
        self._searched: dict[tuple[Partition, LeaderEpoch, int, int], int] = {}
        """How far the search for a batch has come, so that a long one continues in the sender's next attempt."""

    async def receive(self, request: DeliverScheduled) -> DeliverScheduledResponse:
        try:
            partition = self._replicas.require(request.topic_id, request.partition)
            epoch = partition.leader_epoch
            self._check_writer(partition, epoch)
            batch = await self._checked(partition, request.records)
            if request.since >= 0:
                await self._append_once(partition, epoch, batch, request.since)
                await self._await_commit(partition)
        except ApiError as error:
            return DeliverScheduledResponse(error_code=error.code, error_message=error.message)
        return DeliverScheduledResponse(high_watermark=partition.high_watermark)

    def _check_writer(self, partition: Partition, epoch: LeaderEpoch) -> None:
        """The write counts as a client's, so it reaches no internal, mirrored or half restored topic."""
        check_writer(partition.appender, epoch, True, True)
        if not self._commits.has_lease():
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "this broker has lost touch with the controller")
        if partition.log.config.is_schedule:
            # The writer's ACLs were checked for this topic, but not for its target (D5).
            raise ApiError(ErrorCode.POLICY_VIOLATION, "it is a schedule itself")

    async def _checked(self, partition: Partition, records: bytes) -> memoryview:
        """The batch as the log stores it. Raises what a producer would get."""
        config = partition.log.config
        check = partial(partition.appender.check.checked, memoryview(bytearray(records)), self._clock.now_ms())
        try:
            is_heavy = read_header(records).compression or (config.repacks_by and len(records) > _ON_LOOP_BYTES)
        except CorruptionError as error:
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, str(error)) from None
        batch = await asyncio.get_running_loop().run_in_executor(None, check) if is_heavy else check()
        partition.appender.check_size(len(batch))
        return batch

    async def _append_once(self, partition: Partition, epoch: LeaderEpoch, batch: memoryview, since: int) -> None:
        header = read_header(batch)
        key = partition, epoch, header.producer_id, header.base_sequence
        offset, has_it = self._searched.pop(key, since), False
        end = partition.log.log_end_offset
        try:
            # A busy log grows during every read, so the search ends where the log ended before its last read. If another
            # attempt has appended the batch since, the table of producers knows that.
            while not has_it and not _is_expected(partition, header) and offset < end:
                end = partition.log.log_end_offset
                following = await _search(partition, header, max(offset, partition.earliest_offset), end)
                has_it, offset = following is None, following or offset
        except BaseException:
            self._searched[key] = offset
            if len(self._searched) > SEARCHES_MAX:
                del self._searched[next(iter(self._searched))]
            raise
        self._check_writer(partition, epoch)
        if not has_it:
            partition.append(batch, NO_EPOCH, True, self._clock.now_ms(), is_checked=True, is_client=True)

    async def _await_commit(self, partition: Partition) -> None:
        """Wait for the whole log, because an earlier attempt may have appended the batch."""
        if code := await self._commits.commit_of(partition, partition.log.log_end_offset, COMMIT_TIMEOUT_S):
            raise ApiError(code, UNKNOWN_OUTCOME)


def _is_expected(partition: Partition, header: BatchHeader) -> bool:
    """Whether the log's last batch of this producer is the one before."""
    entry = partition.log.producers.packed.get(header.producer_id)
    newest = None if entry is None else newest_of(entry)
    return newest is not None and (newest[1] + 1) & SEQUENCE_MAX == header.base_sequence


async def _search(partition: Partition, wanted: BatchHeader, offset: int, end: Offset) -> int | None:
    """Read some batches from `offset` on. Return None if the wanted one is among them, and else the next offset."""
    try:
        read = await read_cold(partition, offset, max_bytes=SEARCH_BYTES, end=end)
    except (CorruptionError, StorageError) as error:
        partition.take_offline(error)
        raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, str(error)) from None

    def has_it() -> bool:
        return any(
            each.producer_id == wanted.producer_id and each.base_sequence == wanted.base_sequence
            for _, each in sliced(iter_headers(read.records))
        )

    if await in_slices(has_it):
        return None
    return read.next_offset if read.next_offset > offset else end
