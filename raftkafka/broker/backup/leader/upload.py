"""Uploads the batches that the controller asks a leader for. The node keeps no state of the backup.

Layer 3. Invariants: only committed, verified batches are uploaded (O1). The small extents of all partitions share objects,
so the requests grow with the bytes and not with the partitions (O12).
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from functools import partial
from typing import Final

from crc32c import crc32c

from raftkafka.broker.backup.leader.cut import Cutter
from raftkafka.broker.object_store.puts import Puts
from raftkafka.broker.object_store.service import StoreService
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.requests.services import Services
from raftkafka.model.api.backup_steps import SavedLog, SaveJob, SaveLogs, SaveLogsResponse
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import NO_EPOCH, Offset
from raftkafka.ports.object_store import Content, StoreError
from raftkafka.storage.backup.names import name_of
from raftkafka.storage.backup.trail import ROW
from raftkafka.storage.tier.blocks import PART_BYTES

OWN_BYTES: Final = 1 << 20
"""A job of at least this size gets objects of its own, which go when its records do."""
CACHED_BYTES: Final = 128 << 10
"""A job of at most this size is read on the event loop, if it is cached."""
STEP_S: Final = 5.0
PUTS: Final = 6
JOBS_AT_ONCE: Final = 16


class Saver:
    def __init__(self, services: Services, object_store: StoreService, cutter: Cutter) -> None:
        self.services, self.object_store, self.cutter = services, object_store, cutter
        self._places = asyncio.Semaphore(PUTS)

    async def save(self, request: SaveLogs) -> SaveLogsResponse:
        if not 0 <= request.generation < 1 << 32:
            return SaveLogsResponse(problem="the generation does not fit into an extent")
        try:
            await self.object_store.owner.check_store()
            async with Puts(self.object_store.objects, self._places) as puts:
                return SaveLogsResponse(logs=await _Step(self, puts, request.generation).run(request.jobs))
        except StoreError as error:
            return SaveLogsResponse(problem=str(error))


class _Step:
    def __init__(self, saver: Saver, puts: Puts, generation: int) -> None:
        self._replicas, self._brake_of = saver.services.replicas, saver.cutter.brake_of
        self._prefix = saver.object_store.objects.prefix()
        self._puts, self._generation = puts, generation
        self._new_token = partial(saver.services.random.getrandbits, 64)
        self._written_s = max(0, saver.services.clock.now_ms() // 1000) & 0xFFFF_FFFF
        self._now = asyncio.get_running_loop().time
        self._began = self._now()
        self._pack, self._pack_token = bytearray(), self._new_token()

    async def run(self, jobs: tuple[SaveJob, ...]) -> tuple[SavedLog, ...]:
        logs: list[SavedLog] = []
        for job in jobs:
            partition = None
            try:
                partition = self._replicas.require(job.topic_id, job.partition)
                logs.append(await self._save(partition, job))
            except ApiError as error:
                logs.append(SavedLog(problem=error.message))
            except (CorruptionError, StorageError) as error:
                assert partition is not None
                partition.take_offline(error)
                logs.append(SavedLog(problem=str(error)))
            if self._now() > self._began + STEP_S:
                break
            if not len(logs) % JOBS_AT_ONCE:
                await sleep(0)
        await self._put_pack()
        return tuple(logs)

    async def _save(self, partition: Partition, job: SaveJob) -> SavedLog:
        log, epoch = partition.log, partition.check_leader(NO_EPOCH).leader_epoch
        if job.offset < log.log_start_offset:
            raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE, "its records were deleted before they could be saved")
        if job.end > log.log_end_offset or log.epochs.epoch_at(Offset(job.end - 1)) != job.last_epoch:
            raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE, "its log was truncated")
        last = Offset(job.offset - 1)
        if job.epoch >= 0 and last >= log.log_start_offset and log.epochs.epoch_at(last) != job.epoch:
            _, end = log.epochs.end_offset_for(job.epoch, log.log_end_offset)
            return SavedLog(valid_until=Offset(max(0, min(end, last))))
        if not log.config.compacts:
            return SavedLog(extents=(await self._extents(partition, epoch, job))[0])
        # A tombstone stays for `delete.retention.ms`. Without it, a restore would bring back a value that is saved already.
        brake, age_ms = self._brake_of(partition), job.age_ms + 1000 * (self._now() - self._began)
        brake()
        is_exact = job.is_first or job.offset in brake.readers or log.cleanup.reach <= job.offset
        if not is_exact and age_ms >= log.config.delete_retention_ms:
            return SavedLog(valid_until=Offset(0))
        brake.renew()
        brake.readers[job.offset] = self._now()
        try:
            extents, offset = await self._extents(partition, epoch, job)
        finally:
            brake.readers.pop(job.offset, None)
        if offset < job.end:
            brake.readers[offset] = self._now()
        return SavedLog(extents=extents, reach=log.cleanup.reach)

    async def _extents(self, partition: Partition, epoch: int, job: SaveJob) -> tuple[bytes, Offset]:
        """The rows of what was read in time, and where they end."""
        log, offset, rows = partition.log, job.offset, list[bytes]()
        while offset < job.end and not (rows and self._now() > self._began + STEP_S):
            start, parts, size = offset, list[Content](), 0
            while offset < job.end and size < OWN_BYTES:
                read = None if rows or parts else log.reads.read(offset, max_bytes=CACHED_BYTES, end=job.end)
                if read is None or read.next_offset < job.end:  # joining two reads would copy the large one
                    read = await log.reads.read_cold(offset, max_bytes=PART_BYTES - size, end=job.end)
                if partition.leader_epoch != epoch:
                    raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
                parts.append(read.records)
                size += len(read.records)
                offset = read.next_offset if len(read.records) else job.end
            last_epoch = log.epochs.epoch_at(Offset(offset - 1))
            content = parts[0] if len(parts) == 1 else b"".join(parts)
            is_shared, crc = not rows and 0 < size < OWN_BYTES, crc32c(content)
            token, position = await (self._add(content) if is_shared else self._put(content, self._new_token()))
            where = self._generation, token, self._written_s, position, size, crc
            rows.append(ROW.pack(is_shared, *where, start, offset, last_epoch))
        return b"".join(rows), offset

    async def _add(self, content: Content) -> tuple[int, int]:
        if len(self._pack) + len(content) > PART_BYTES:
            await self._put_pack()
        self._pack += content
        return self._pack_token, len(self._pack) - len(content)

    async def _put_pack(self) -> None:
        await self._put(memoryview(self._pack), self._pack_token)
        self._pack, self._pack_token = bytearray(), self._new_token()

    async def _put(self, content: Content, token: int) -> tuple[int, int]:
        if len(content):
            await self._puts.begin(name_of(self._prefix, (self._generation, token)), content)
        return token, 0
