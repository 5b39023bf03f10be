"""The work of a tiered partition's leader: retention, and the upload of closed segments.

Layer 3. A few workers take the partitions in turn, so one with a long backlog does not hold up the others. A failure stops
only its partition, until the next round (O7, O13).
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from contextlib import suppress
from random import Random
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.object_store.objects import Objects
from raftkafka.broker.object_store.ownership import Owner
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.tiering import expiry
from raftkafka.broker.tiering.heads import HeadCommits
from raftkafka.broker.tiering.upload import Upload
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.ports.clock import Clock
from raftkafka.ports.object_store import StoreError
from raftkafka.storage.cleanup.tiered import Closed
from raftkafka.storage.log import LogChangedError

WORKERS: Final = 4
PUTS: Final = 8
"""Each put and each worker holds at most one part, of 8 MB."""
SEGMENTS_AT_ONCE: Final = 32
BYTES_AT_ONCE: Final = 128 << 20
"""One commit ends with the segment that reaches one of these limits."""


class Leaders:
    """`waiting_since` has the partitions with segments to upload, and the time of their last progress. Read-only."""

    def __init__(self, *, objects: Objects, heads: HeadCommits, owner: Owner, clock: Clock, random: Random) -> None:
        self._objects = objects
        self._heads = heads
        self._owner = owner
        self._problems = node_problems()
        self._clock = clock
        self._random = random
        self._now = asyncio.get_running_loop().time
        self._queue: OrderedDict[Partition, bool] = OrderedDict()
        self._busy: set[Partition] = set()
        self._places = asyncio.Semaphore(PUTS)
        self._workers = [background.Single(TaskKind.TIER_UPLOAD, self._work) for _ in range(WORKERS)]
        self.waiting_since: dict[Partition, float] = {}

    def visit(self, partition: Partition, *, hurries: bool = False) -> None:
        """Queue the partition. If it `hurries`, its disk is filling up, and `remote.copy.lag.*` does not apply."""
        if partition.leader is None:
            return
        if self._due(partition, hurries):
            self.waiting_since.setdefault(partition, self._now())
        else:
            self.waiting_since.pop(partition, None)
        if partition not in self._busy:
            self._queue[partition] = hurries or self._queue.get(partition, False)
            for worker in self._workers[: len(self._queue) + len(self._busy)]:
                worker.start()

    def forget(self, partition: Partition) -> None:
        self._queue.pop(partition, None)
        self.waiting_since.pop(partition, None)
        self._problems.forget(ProblemKey(TaskKind.TIER_RETENTION, partition))
        self._problems.forget(ProblemKey(TaskKind.TIER_UPLOAD, partition))

    async def stop(self) -> None:
        self._queue.clear()
        for worker in self._workers:
            await worker.stop()

    def _due(self, partition: Partition, hurries: bool) -> list[Closed]:
        due, size = list[Closed](), 0
        if partition.log.config.uploads:
            for each in partition.log.cleanup.unsent(stable=partition.last_stable_offset, now_ms=self._clock.now_ms()):
                if not (each.is_due or hurries) or size >= BYTES_AT_ONCE or len(due) == SEGMENTS_AT_ONCE:
                    break
                due.append(each)
                size += each.size
        return due

    async def _work(self) -> None:
        while self._queue:
            partition, hurries = self._queue.popitem(last=False)
            self._busy.add(partition)
            has_advanced = False
            try:
                with background.contained(TaskKind.TIER_UPLOAD, of=partition):
                    has_advanced = await self._serve(partition, hurries)
            finally:
                self._busy.remove(partition)
            runner.progressed()
            if has_advanced:
                self.waiting_since.pop(partition, None)
                if self._due(partition, hurries):
                    self.visit(partition, hurries=hurries)

    async def _serve(self, partition: Partition, hurries: bool) -> bool:
        """True if the head has grown."""
        work, end = TaskKind.TIER_RETENTION, partition.head.end
        try:
            is_stale = await self._expire(partition)
            self._problems.solve(ProblemKey(work, partition))
            work = TaskKind.TIER_UPLOAD
            if is_stale or self._due(partition, hurries):
                await self._owner.check_store()
                await self._upload(partition, self._due(partition, hurries))
            self._problems.solve(ProblemKey(work, partition))
        except (CorruptionError, StorageError) as error:
            partition.take_offline(error)
        except (StoreError, ApiError) as error:
            # Any other refusal means that the leader or the start of the log has changed.
            is_lasting = not isinstance(error, ApiError) or error.code is ErrorCode.REQUEST_TIMED_OUT
            if is_lasting and partition.leader is not None and partition.log.config.is_tiered:
                self._problems.note(ProblemKey(work, partition), runner.cause_of(error))
        return partition.head.end > end

    async def _expire(self, partition: Partition) -> bool:
        """Raise the start. True if the manifest should be written again."""
        epoch = partition.check_leader(partition.leader_epoch).leader_epoch
        start, is_stale = await expiry.retained_from(partition, self._objects, self._clock.now_ms())
        partition.check_leader(epoch)
        if start > partition.head.start and partition.remote is not None:
            await partition.remote.raise_start(partition, start)
        return is_stale

    async def _upload(self, partition: Partition, segments: list[Closed]) -> None:
        if not partition.log.config.is_tiered:
            return
        upload = Upload(partition, self._objects, self._places, self._random)
        with suppress(LogChangedError):
            if (head := await upload.run(segments)) is not None:
                await self._heads.commit(
                    partition,
                    upload.epoch,
                    head,
                    lambda now: now.generation >= head.generation or now.start >= head.end,
                )
