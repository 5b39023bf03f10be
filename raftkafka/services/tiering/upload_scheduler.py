"""Schedules the work of the leaders of tiered partitions: retention, and then the upload of closed segments.

A few workers take the partitions in turn, so one with a long backlog does not hold up the others. A failure stops
only its partition, until that is queued again (O7, O13). A partition's *head* is what the metadata knows of its records in
the store: their offsets, and the manifest object that lists them. Both kinds of work end with the commit of a new head.
"""

from __future__ import annotations

import asyncio
from collections import OrderedDict
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial
from random import Random
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.partition import Partition
from raftkafka.coordinators.shares.holds import Holds
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import LeaderEpoch
from raftkafka.model.tiers import Head
from raftkafka.ports.clock import Clock
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.object_store.ownership import Owner
from raftkafka.services.tiering.head_commits import HeadCommits
from raftkafka.services.tiering.leader_retention import LeaderRetention
from raftkafka.services.tiering.repair import Repair
from raftkafka.services.tiering.segment_upload import Upload
from raftkafka.services.tiering.stored_copies import Loss
from raftkafka.storage.cleanup.local_retention import Closed
from raftkafka.storage.log import LogChangedError
from raftkafka.storage.tier.formats import Entry

WORKERS: Final = 4
PUTS: Final = 8
"""The running writes of all workers. Each write and each worker holds at most one object in memory, of 8 MB."""
SEGMENTS_AT_ONCE: Final = 32
BYTES_AT_ONCE: Final = 128 << 20
"""One upload ends with the segment that reaches one of these limits. The partition then queues up again."""


class LeaderWork:
    """The queue of the tiered partitions that this node leads, and the workers that serve it."""

    def __init__(
        self,
        *,
        objects: Objects,
        head_commits: HeadCommits,
        owner: Owner,
        clock: Clock,
        random: Random,
        group_holds: Holds,
        hold_ms: int = 0,
    ) -> None:
        self._objects = objects
        self._head_commits = head_commits
        self._owner = owner
        self._clock = clock
        self.retention = LeaderRetention(objects, clock, group_holds, hold_ms=hold_ms)
        self._random = random
        self._problems = node_problems()
        self._now = asyncio.get_running_loop().time
        self._queue: OrderedDict[Partition, bool] = OrderedDict()
        """The partitions that wait for a worker, and whether each is urgent."""
        self._busy: set[Partition] = set()
        """The partitions that a worker serves now. They are not queued, so no partition has two uploads at once."""
        self._losses: dict[Partition, Loss] = {}
        """What the store has lost, and the next upload replaces."""
        self._uncommitted: dict[Partition, tuple[LeaderEpoch, Head]] = {}
        """Finished uploads that wait for their commit. It is asked for again, so their records are stored only once."""
        self._put_slots = asyncio.Semaphore(PUTS)
        self._workers = [background.Single(TaskKind.TIER_UPLOAD, self._work) for _ in range(WORKERS)]
        self.waiting_since: dict[Partition, float] = {}
        """The partitions with segments to upload, and the loop's time of their last progress. Read-only."""

    def queue(self, partition: Partition, *, is_urgent: bool = False) -> None:
        """Have a worker serve the partition, if this node leads it.

        `is_urgent` means that a disk is filling up, so that uploads do not wait for `remote.copy.lag.*`.
        """
        if partition.leader is None:
            return
        if self._due_segments(partition, is_urgent):
            self.waiting_since.setdefault(partition, self._now())
        else:
            self.waiting_since.pop(partition, None)
        if partition in self._busy:
            return
        self._queue[partition] = is_urgent or self._queue.get(partition, False)
        workers_needed = len(self._queue) + len(self._busy)
        for worker in self._workers[:workers_needed]:
            worker.start()

    def repair(self, partition: Partition, loss: Loss) -> None:
        """Have lost objects uploaded again from the disk, if this node leads the partition."""
        if partition.leader is not None:
            self._losses[partition] = loss
            self.queue(partition)

    def forget(self, partition: Partition) -> None:
        """This node no longer leads the partition, or it is no longer tiered. A running upload notices that itself."""
        self._queue.pop(partition, None)
        self._losses.pop(partition, None)
        self._uncommitted.pop(partition, None)
        self.waiting_since.pop(partition, None)
        self.retention.hold.forget(partition.topic_partition)
        self._problems.forget(ProblemKey(TaskKind.TIER_RETENTION, partition))
        self._problems.forget(ProblemKey(TaskKind.TIER_UPLOAD, partition))

    async def stop(self) -> None:
        self._queue.clear()
        for worker in self._workers:
            await worker.stop()

    def _due_segments(self, partition: Partition, is_urgent: bool) -> list[Closed]:
        """The segments for the partition's next upload, oldest first."""
        if not partition.log.config.uploads:
            return []
        due: list[Closed] = []
        size_bytes = 0
        for segment in partition.log.cleanup.unsent(stable=partition.last_stable_offset, now_ms=self._clock.now_ms()):
            if not (segment.is_due or is_urgent):
                break
            if size_bytes >= BYTES_AT_ONCE or len(due) == SEGMENTS_AT_ONCE:
                break
            due.append(segment)
            size_bytes += segment.size
        return due

    async def _work(self) -> None:
        """One worker. It ends when the queue is empty."""
        while self._queue:
            partition, is_urgent = self._queue.popitem(last=False)
            self._busy.add(partition)
            has_advanced = False
            try:
                with background.contained(TaskKind.TIER_UPLOAD, of=partition):
                    has_advanced = await self._serve(partition, is_urgent)
            finally:
                self._busy.remove(partition)
            runner.progressed()

            # Only progress queues the partition again at once, so a failing one does not spin.
            if has_advanced:
                self.waiting_since.pop(partition, None)
                if self._due_segments(partition, is_urgent):
                    self.queue(partition, is_urgent=is_urgent)

    async def _serve(self, partition: Partition, is_urgent: bool) -> bool:
        """Apply retention, and then upload. True if the partition's head ends later than before."""
        end_before = partition.head.end
        is_manifest_stale = False
        with self._step(TaskKind.TIER_RETENTION, partition):
            is_manifest_stale = await self._apply_retention(partition)
        if partition.leader is None or partition.offline is not None:
            return False

        with self._step(TaskKind.TIER_UPLOAD, partition):
            await self._commit(partition)
            beyond_repair = await self._repair(partition)
            if is_manifest_stale or self._due_segments(partition, is_urgent):
                await self._owner.check_store()
                # The check may have taken long, so the segments are chosen again.
                await self._upload(partition, self._due_segments(partition, is_urgent))
            if beyond_repair is not None:
                raise beyond_repair
        return partition.head.end > end_before

    @contextmanager
    def _step(self, kind: TaskKind, partition: Partition) -> Iterator[None]:
        """Contain the failure of one kind of work, and keep its problem current."""
        key = ProblemKey(kind, partition)
        try:
            yield
        except (CorruptionError, StorageError) as error:
            partition.take_offline(error)  # These come from the local log, never from the store.
        except (StoreError, ApiError) as error:
            if _is_problem(partition, error):
                self._problems.note(key, runner.cause_of(error))
        else:
            self._problems.solve(key)

    async def _apply_retention(self, partition: Partition) -> bool:
        """Raise the partition's start in both tiers. True if its manifest should be written again."""
        try:
            return await self.retention.apply(partition)
        except BadObjectError:
            await self._note_lost_listing(partition)
            raise

    async def _note_lost_listing(self, partition: Partition) -> None:
        """Find the manifest or the first page that retention could not read, for a repair."""
        head = partition.head
        if not head.manifest:
            return
        pages: list[Entry] = []
        try:
            directory = self._objects.directory(partition.topic_partition)
            async for entry in self._objects.walk(directory, head.manifest, head.start):
                pages = [entry]  # A page is read right after it is yielded.
        except BadObjectError:
            self._losses.setdefault(partition, Loss(manifest=head.manifest, entries=pages))

    async def _repair(self, partition: Partition) -> BadObjectError | None:
        """Replace what the store has lost. It returns why the disk cannot do that, which need not stop other uploads."""
        loss = self._losses.pop(partition, None)  # If it lasts, the next search or retention meets it again.
        if loss is None or not partition.log.config.uploads:
            return None
        await self._owner.check_store()
        head = partition.head
        if not head.manifest or partition.last_stable_offset < head.end:
            return None
        if not loss.entries and head.manifest != loss.manifest:
            return None  # An upload has replaced the manifest.
        repair = Repair(partition, self._objects, self._put_slots, self._random)
        try:
            self._uncommitted[partition] = (repair.epoch, await repair.replace(loss.entries))
        except LogChangedError:
            return None
        except BadObjectError as error:
            if not loss.entries:
                raise  # No upload can continue a lost manifest.
            return error
        await self._commit(partition)
        return None

    async def _upload(self, partition: Partition, segments: list[Closed]) -> None:
        """Upload the segments and commit the new head. Without segments, only the manifest is written again."""
        if not partition.log.config.is_tiered:
            return
        upload = Upload(partition, self._objects, self._put_slots, self._random)
        try:
            head = await upload.run(segments)
        except LogChangedError:
            return  # The log has lost these records meanwhile. The next round starts from what it has then.
        if head is not None:
            self._uncommitted[partition] = (upload.epoch, head)
            await self._commit(partition)

    async def _commit(self, partition: Partition) -> None:
        """Commit the partition's finished upload, if it has one. Only a timeout keeps it for another attempt."""
        if partition not in self._uncommitted:
            return
        epoch, head = self._uncommitted.pop(partition)
        try:
            await self._head_commits.commit(partition, epoch, head, until=partial(_is_settled, head))
        except ApiError as error:
            if error.code is ErrorCode.REQUEST_TIMED_OUT and partition.leader is not None:
                self._uncommitted[partition] = (epoch, head)
            raise


def _is_settled(head: Head, current: Head) -> bool:
    """Whether `head` or another has taken its generation, or all its records are deleted."""
    return current.generation >= head.generation or current.start >= head.end


def _is_problem(partition: Partition, error: StoreError | ApiError) -> bool:
    """Whether the operator should learn of this failure."""
    if partition.leader is None or not partition.log.config.is_tiered:
        return False
    if isinstance(error, ApiError):
        # Any other refusal means that the leader or the start of the log has changed.
        return error.code is ErrorCode.REQUEST_TIMED_OUT
    return True
