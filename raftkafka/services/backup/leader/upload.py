"""A leader's part in a backup's uploads: it copies ranges of its logs to the store, as the controller asks.

Each request is one *step* of a few seconds. The response lists the new *extents*: which offsets are now at which position
of which object. The node keeps no state of the backup, except that compaction waits for a log that is being read.

Invariants: only committed, verified batches are uploaded (O1): a range ends at a cut's high watermark, and
the log's reads verify checksums. The small extents of all partitions share objects,
so the number of requests to the store grows with the bytes and not with the partitions (O12).
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Sequence
from random import Random
from typing import Final, NamedTuple

from crc32c import crc32c

from raftkafka.broker.partitions.follower_copies import oldest_copy
from raftkafka.broker.partitions.partition import Partition
from raftkafka.handlers.requests.services import Services
from raftkafka.model.api.backup_steps import SavedLog, SaveJob, SaveLogs, SaveLogsResponse
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import NO_EPOCH, LeaderEpoch, Offset
from raftkafka.ports.object_store import Content, StoreError
from raftkafka.services.backup.leader.compaction_brake import Brakes
from raftkafka.services.backup.repair_requests import BeginRepair, asks_for_repair
from raftkafka.services.object_store.parallel_puts import Puts
from raftkafka.services.object_store.service import StoreService
from raftkafka.storage.backup.names import name_of
from raftkafka.storage.backup.trail import OWN_BYTES, ROW, Extent
from raftkafka.storage.tier.blocks import PART_BYTES

CACHED_BYTES: Final = 128 << 10
"""A job of at most this size is read on the event loop, if it is cached."""
STEP_S: Final = 5.0
"""A step begins no further job or extent after this time."""
PUTS_MAX: Final = 6
"""The requests to the store that all steps together may have open."""
JOBS_AT_ONCE: Final = 16
"""After so many jobs, a step yields to the event loop."""
_UINT32_MAX: Final = 0xFFFF_FFFF


class Uploader:
    """Answers the controller's `SaveLogs` requests."""

    def __init__(
        self, services: Services, object_store: StoreService, brakes: Brakes, begin_repair: BeginRepair
    ) -> None:
        self._services = services
        self._object_store = object_store
        self._begin_repair = begin_repair
        self._brakes = brakes
        self._put_slots = asyncio.Semaphore(PUTS_MAX)

    async def save(self, request: SaveLogs) -> SaveLogsResponse:
        """Take one step. The response has extents only if all of the step's objects are in the store."""
        if not 0 <= request.generation <= _UINT32_MAX:
            return SaveLogsResponse(problem="the generation does not fit into an extent")
        objects = self._object_store.objects
        try:
            await self._object_store.owner.check_store()
            if len(request.jobs) == 1 and asks_for_repair(request.jobs[0]):
                return await self._repair(request.jobs[0])
            async with Puts(objects, self._put_slots) as puts:
                writer = _ObjectWriter(
                    puts, prefix=objects.prefix(), generation=request.generation, random=self._services.random
                )
                logs = await _Step(self._services, self._brakes, writer).run(request.jobs)
        except StoreError as error:
            return SaveLogsResponse(problem=str(error))
        return SaveLogsResponse(logs=logs)

    async def _repair(self, job: SaveJob) -> SaveLogsResponse:
        try:
            partition = self._services.replicas.require(job.topic_id, job.partition)
            partition.check_leader(NO_EPOCH)
        except ApiError as error:
            return SaveLogsResponse(problem=error.message)
        copy = oldest_copy(partition)
        await self._begin_repair(partition)
        return SaveLogsResponse(logs=(SavedLog() if copy is None else SavedLog(reach=copy.start, problem=copy.remedy),))


class _Location(NamedTuple):
    """Where an extent's bytes are: the random part of the object's name, and the position within the object."""

    token: int
    position: int


class _ObjectWriter:
    """Writes the objects of one step. Its methods return once a request has begun; `Puts` waits for the ends."""

    def __init__(self, puts: Puts, *, prefix: str, generation: int, random: Random) -> None:
        self.generation = generation
        self._puts = puts
        self._prefix = prefix
        self._random = random
        self._shared = bytearray()
        """The small extents that wait for their common object."""
        self._shared_token = self._new_token()

    async def add_own(self, content: Content) -> _Location:
        """Write `content` as an object of its own."""
        token = self._new_token()
        await self._put(content, token)
        return _Location(token=token, position=0)

    async def add_shared(self, content: Content) -> _Location:
        """Append `content` to the object that the partitions share."""
        if len(self._shared) + len(content) > PART_BYTES:
            await self.flush_shared()
        location = _Location(token=self._shared_token, position=len(self._shared))
        self._shared += content
        return location

    async def flush_shared(self) -> None:
        """Write the shared object, and begin a new one."""
        await self._put(memoryview(self._shared), self._shared_token)
        self._shared = bytearray()
        self._shared_token = self._new_token()

    async def _put(self, content: Content, token: int) -> None:
        if len(content):
            await self._puts.begin(name_of(self._prefix, (self.generation, token)), content)

    def _new_token(self) -> int:
        return self._random.getrandbits(64)


class _Step:
    """The work for one request. Each of its jobs is a range of one partition's log."""

    def __init__(self, services: Services, brakes: Brakes, writer: _ObjectWriter) -> None:
        self._replicas = services.replicas
        self._brakes = brakes
        self._writer = writer
        self._written_s = max(0, services.clock.now_ms() // 1000) & _UINT32_MAX
        self._now = asyncio.get_running_loop().time
        self._began = self._now()

    async def run(self, jobs: Sequence[SaveJob]) -> tuple[SavedLog, ...]:
        """The outcomes of as many jobs as fit into the step, and of one at least."""
        logs: list[SavedLog] = []
        for job in jobs:
            logs.append(await self._outcome_of(job))
            if self._is_overdue():
                break
            if len(logs) % JOBS_AT_ONCE == 0:
                await sleep(0)
        await self._writer.flush_shared()
        return tuple(logs)

    def _is_overdue(self) -> bool:
        return self._now() > self._began + STEP_S

    async def _outcome_of(self, job: SaveJob) -> SavedLog:
        """One partition's failure does not stop the other jobs. Only a StoreError does."""
        partition = None
        try:
            partition = self._replicas.require(job.topic_id, job.partition)
            return await self._save(partition, job)
        except ApiError as error:
            return SavedLog(problem=error.message)
        except (CorruptionError, StorageError) as error:
            assert partition is not None
            partition.take_offline(error)
            return SavedLog(problem=str(error))

    async def _save(self, partition: Partition, job: SaveJob) -> SavedLog:
        """Upload the job's range, if the log still has it and continues what the backup has already."""
        log = partition.log
        leader_epoch = partition.check_leader(NO_EPOCH).leader_epoch
        if job.offset < log.log_start_offset:
            raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE, "its records were deleted before they could be saved")
        if job.end > log.log_end_offset or log.epochs.epoch_at(Offset(job.end - 1)) != job.last_epoch:
            raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE, "its log was truncated")

        last_saved = Offset(job.offset - 1)
        can_compare = job.epoch >= 0 and last_saved >= log.log_start_offset
        if can_compare and log.epochs.epoch_at(last_saved) != job.epoch:
            # An unclean election has replaced saved records. The controller drops them, and asks again.
            _, epoch_end = log.epochs.end_offset_for(job.epoch, log.log_end_offset)
            return SavedLog(valid_until=Offset(max(0, min(epoch_end, last_saved))))

        if log.config.compacts:
            return await self._save_compacted(partition, leader_epoch, job)
        extents, _ = await self._upload(partition, leader_epoch, job)
        return SavedLog(extents=extents)

    async def _save_compacted(self, partition: Partition, leader_epoch: LeaderEpoch, job: SaveJob) -> SavedLog:
        """Upload with compaction stopped, or ask for a new copy of the whole log if a tombstone may be lost."""
        log = partition.log
        brake = self._brakes.of(partition)
        brake.drop_silent_readers()

        # A tombstone stays for `delete.retention.ms`. Without it, a restore would bring back a value that is saved already.
        was_braked = job.offset in brake.readers
        is_uncompacted = log.cleanup.reach <= job.offset
        age_ms = job.age_ms + 1000 * (self._now() - self._began)
        is_recent = age_ms < log.config.delete_retention_ms
        if not (job.is_first or was_braked or is_uncompacted or is_recent):
            return SavedLog(valid_until=Offset(0))

        brake.renew()
        brake.readers[job.offset] = self._now()
        try:
            extents, end = await self._upload(partition, leader_epoch, job)
        finally:
            brake.readers.pop(job.offset, None)
        if end < job.end:
            brake.readers[end] = self._now()  # The next step continues here.
        return SavedLog(extents=extents, reach=log.cleanup.reach)

    async def _upload(self, partition: Partition, leader_epoch: LeaderEpoch, job: SaveJob) -> tuple[bytes, Offset]:
        """Upload as much of the job as the time allows, and one extent at least. Return the packed extents and their end."""
        rows: list[bytes] = []
        start = job.offset
        while start < job.end:
            is_first = not rows
            content, end = await self._read(partition, leader_epoch, start, job.end, tries_cache=is_first)
            last_epoch = partition.log.epochs.epoch_at(Offset(end - 1))
            crc = crc32c(content)
            # The small remainder of a large job shares no object, so that it goes with the job's other records.
            is_shared = is_first and 0 < len(content) < OWN_BYTES
            if is_shared:
                location = await self._writer.add_shared(content)
            else:
                location = await self._writer.add_own(content)
            extent = Extent(
                is_shared=is_shared,
                generation=self._writer.generation,
                token=location.token,
                written_s=self._written_s,
                position=location.position,
                size=len(content),
                crc=crc,
                start=start,
                end=end,
                epoch=last_epoch,
            )
            rows.append(ROW.pack(*extent))
            start = end
            if self._is_overdue():
                break
        return b"".join(rows), start

    async def _read(
        self, partition: Partition, leader_epoch: LeaderEpoch, offset: Offset, end: Offset, *, tries_cache: bool
    ) -> tuple[Content, Offset]:
        """The batches for one extent, and the offset after them. They reach `end`, or have at least OWN_BYTES."""
        reads = partition.log.reads
        parts: list[Content] = []
        size = 0
        while offset < end and size < OWN_BYTES:
            read = None
            if tries_cache and not parts:
                read = reads.read(offset, max_bytes=CACHED_BYTES, end=end)
            # A cached read counts only if it has everything, because joining two reads would copy the large one.
            if read is None or read.next_offset < end:
                read = await reads.read_cold(offset, max_bytes=PART_BYTES - size, end=end)
            if partition.leader_epoch != leader_epoch:
                raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
            parts.append(read.records)
            size += len(read.records)
            # An empty read means that compaction has left no batch in the rest.
            offset = read.next_offset if len(read.records) else end
        if len(parts) == 1:
            return parts[0], offset
        return b"".join(parts), offset
