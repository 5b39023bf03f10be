"""Has the leaders fill the topics of a restore from the backup, in steps of some seconds. Runs on the controller.

The restore point has a *trail* for each partition, which says where its batches are in the store. In each step, the
controller sends each leader the next *pieces*, or byte ranges, to download and append. The leader reports where its logs end.

Very small tiered segments in a distant store slow a restore, because their indexes are read one by one.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections.abc import Iterable, Mapping, Sequence
from contextlib import aclosing
from dataclasses import replace
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.decide.restoring_topics import NextOffsets
from raftkafka.metadata.image import Image
from raftkafka.model.api.backup_steps import FilledLog, FillJob, FillLogs, FillLogsResponse, Piece
from raftkafka.model.backoff import Backoff
from raftkafka.model.backup import GAP_TOO_SHORT
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NodeId, Offset, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.ports.peer import FILLS
from raftkafka.services.backup.controller import restore_gaps, restore_room
from raftkafka.services.backup.controller.leader_requests import ask, by_leader, partition_name
from raftkafka.services.backup.controller.restore_gaps import Gap
from raftkafka.services.backup.controller.restore_room import Room
from raftkafka.services.backup.downloads import AHEAD_BYTES
from raftkafka.services.backup.reader import BackupReader, LostListingError
from raftkafka.storage.backup.points import Point

_log = logging.getLogger("raftkafka.backup")

STEP_BYTES: Final = 512 << 20
"""About the most that one request asks a leader to download."""
STEP_PIECES: Final = 2_000
"""About the most pieces in one request."""
PAUSES: Final = Backoff(first_s=0.02, max_s=1.0)
"""The pauses after steps in which no log has grown."""


class FillFailure(NamedTuple):
    """Why a partition is not being filled."""

    cause: str
    """A sentence for the operator that names the partition."""
    is_damaged: bool
    """Whether an object of the backup is missing or damaged."""


class Fills:
    """The progress of all partitions of a restore. The caller repeats `step` until it returns True.

    With `accepts_gaps`, the records of missing and damaged objects are left out.
    """

    def __init__(
        self,
        context: ControllerContext,
        reader: BackupReader,
        *,
        prefix: str,
        point: Point,
        saved_partitions: Mapping[TopicIdPartition, TopicIdPartition],
        next_offsets: NextOffsets,
        accepts_gaps: bool,
    ) -> None:
        self._context = context
        self._reader = reader
        self._prefix = prefix
        self._point = point
        self._saved_partitions = saved_partitions
        """For each partition to fill, its id in the restore point."""
        self._final_ends = next_offsets
        self.logs: dict[TopicIdPartition, FilledLog] = {}
        """The last report on each partition."""
        self._ends: dict[TopicIdPartition, int] = {}
        """The last known end of each log. It outlasts a report of a failure, which has none."""
        self._copied_bytes: dict[TopicIdPartition, int] = {}
        self._steps_without_growth = 0
        self._accepts_gaps = accepts_gaps
        self._gaps: dict[TopicIdPartition, Gap] = {}
        """The last gap of each partition that the metadata names."""
        self._held_up: dict[TopicIdPartition, str] = {}
        """Why a partition has got no piece in this step."""

    async def step(self, restore_id: str) -> bool:
        """Send one request to each leader of an unfinished log. True if there was none."""
        image = self._context.store.image
        ends_before = self._ends.copy()
        unfinished = await in_slices(self._unfinished, image)
        # Partitions that fail come last, so that they do not crowd the others out of the requests.
        unfinished.sort(key=self._has_failed)
        leaders = await in_slices(by_leader, image, unfinished)
        room = await restore_room.measure(self._context, unfinished)
        self._held_up = {}
        await asyncio.gather(*[self._ask(restore_id, node_id, keys, room) for node_id, keys in leaders.items()])
        if self._accepts_gaps:
            stuck = [key for key, log in self.logs.items() if log.is_damaged or log.problem == GAP_TOO_SHORT]
            await self._find_gaps(stuck)

        # This pause does not count as idle: logs that stand still for long must raise the runner's alarm.
        if unfinished and self._ends == ends_before:
            self._steps_without_growth += 1
            await sleep(PAUSES.delay_s(self._steps_without_growth))
        else:
            self._steps_without_growth = 0
            await sleep(0)
        return not unfinished

    def copied_bytes(self) -> int:
        return sum(self._copied_bytes.values())

    def finished_count(self) -> int:
        return sum([log.is_done for log in self.logs.values()])

    def worst_failure(self) -> FillFailure | None:
        """The failure of one partition, if any has one. A damaged object comes first, because it needs the operator."""
        failed = [(log.is_damaged, key, log.problem) for key, log in self.logs.items() if log.problem]
        if not failed:
            return None
        is_damaged, key, cause = max(failed)
        name = partition_name(self._context.store.image, key)
        if not cause.startswith(f"{name} "):
            cause = f"{name}: {cause}"
        if is_damaged and not self._accepts_gaps:
            cause = f"{cause}; {restore_gaps.REMEDY}"
        return FillFailure(cause=cause, is_damaged=is_damaged)

    async def _find_gaps(self, stuck: Sequence[TopicIdPartition]) -> None:
        """Record the gaps at which these partitions stand, so that the next step skips them. Raises ApiError, StoreError."""
        if not stuck:
            return
        point_name = self._point.id.name(self._prefix)
        await restore_gaps.confirm_store(self._reader, point_name)
        found = {}
        for key in stuck:
            gap = await self._gap_of(key)
            runner.progressed()
            if gap is not None:
                found[key] = gap
        if not found:
            return
        await restore_gaps.confirm_store(self._reader, point_name)
        await self._context.commit(lambda image: restore_gaps.record(image, found))
        await in_slices(self._take_gaps, found)

    async def _gap_of(self, key: TopicIdPartition) -> Gap | None:
        saved_key = self._saved_partitions[key]
        trail = self._point.trails[saved_key]
        if self.logs[key].problem == GAP_TOO_SHORT:
            return await restore_gaps.widened(self._reader, self._prefix, saved_key, trail, self._gaps[key])
        return await restore_gaps.gap_at(self._reader, self._prefix, saved_key, trail, self._next_offset(key))

    def _take_gaps(self, found: Mapping[TopicIdPartition, Gap]) -> None:
        """May pause."""
        image = self._context.store.image
        for key, gap in sliced(found.items()):
            self.logs[key] = replace(self.logs[key], problem=None, is_damaged=False)
            if restore_gaps.is_recorded(image, key, gap) and self._gaps.get(key) != gap:
                self._gaps[key] = gap
                _log.warning("the restore leaves out %s: %s", gap.text(partition_name(image, key)), gap.cause)

    def _unfinished(self, image: Image) -> list[TopicIdPartition]:
        """May pause."""
        return [key for key in sliced(self._saved_partitions) if not self._is_finished(key, image)]

    def _is_finished(self, key: TopicIdPartition, image: Image) -> bool:
        """Only the current leader's report counts."""
        log = self.logs.get(key)
        state = image.partition(key)
        return log is not None and log.is_done and state is not None and state.leader_epoch == log.leader_epoch

    def _has_failed(self, key: TopicIdPartition) -> bool:
        return key in self.logs and self.logs[key].problem is not None

    async def _ask(self, restore_id: str, node_id: NodeId, keys: Sequence[TopicIdPartition], room: Room) -> None:
        jobs = await self._jobs(keys, room)
        request = FillLogs(
            broker_id=self._context.live.file.node_id,
            restore_id=restore_id,
            jobs=tuple(jobs.values()),
            committing=tuple(self._point.committing),
        )
        # The leader finishes the downloads that it has begun. It probably has the same rate limit as this node.
        throttled_s = AHEAD_BYTES / self._context.live.log.remote_fetch_bytes_per_s
        try:
            response = await ask(self._context, node_id, request, purpose=FILLS, throttled_s=throttled_s)
        except ApiError as error:
            response = FillLogsResponse(logs=(FilledLog(problem=error.message),) * len(jobs))
        await in_slices(self._take_reports, zip(jobs, response.logs, strict=True))

    def _take_reports(self, reports: Iterable[tuple[TopicIdPartition, FilledLog]]) -> None:
        """May pause."""
        for key, log in sliced(reports):
            if log.is_done and log.end < self._final_end(key):
                log = replace(log, is_done=False)  # noqa: PLW2901 - it has its records, and the next job moves its end
            self.logs[key] = log
            if log.problem is None and key in self._held_up:
                self.logs[key] = replace(log, problem=self._held_up[key])
            if log.end < 0:
                continue
            if log.is_done or log.end != self._ends.get(key):
                runner.progressed()
            trail = self._point.trails[self._saved_partitions[key]]
            self._ends[key] = log.end
            self._copied_bytes[key] = trail.size_from(0) - trail.size_from(log.end)

    async def _jobs(self, keys: Sequence[TopicIdPartition], room: Room) -> dict[TopicIdPartition, FillJob]:
        """The jobs for as many of one leader's partitions as fit into a request. Each gets an equal share of the bytes."""
        jobs: dict[TopicIdPartition, FillJob] = {}
        size_bytes = 0
        piece_count = 0
        for key in keys:
            try:
                job = await self._job(key, room, budget_bytes=STEP_BYTES // len(keys))
            except StoreError as error:
                self.logs[key] = FilledLog(problem=str(error), is_damaged=isinstance(error, BadObjectError))
            else:
                jobs[key] = job
                size_bytes += sum([piece.size for piece in job.pieces])
                piece_count += len(job.pieces)
            if size_bytes >= STEP_BYTES or piece_count >= STEP_PIECES:
                break
            await sleep(0)
        return jobs

    def _final_end(self, key: TopicIdPartition) -> Offset:
        return self._final_ends[key.topic_id][key.partition]

    def _next_offset(self, key: TopicIdPartition) -> Offset:
        """The first offset that the log lacks, as far as the controller knows."""
        trail = self._point.trails[self._saved_partitions[key]]
        # The markers that a restore appends may put the log's end beyond the saved one.
        return Offset(max(trail.start, min(self._ends.get(key, 0), trail.saved_end)))

    async def _job(self, key: TopicIdPartition, room: Room, *, budget_bytes: int) -> FillJob:
        """The pieces that follow the log's last known end. Raises StoreError, because a tiered partition's index is read."""
        trail = self._point.trails[self._saved_partitions[key]]
        offset = self._next_offset(key)
        gap = self._gaps.get(key)
        pieces: list[Piece] = []
        is_last = False
        end = trail.saved_end
        if offset >= end:
            # This needs a job of its own, because a piece may have batches beyond the saved end, which must stay out.
            is_last, end = True, self._final_end(key)
        elif gap is not None and gap.start <= offset < gap.end:
            # The leader downloads even a piece without bytes, so it names an object that exists.
            name = self._point.id.name(self._prefix)
            pieces.append(Piece(name=name, position=0, size=0, crc=0, start=gap.start, end=gap.end))
        else:
            try:
                is_last = await self._add_pieces(pieces, key, room, budget_bytes=budget_bytes)
            except LostListingError:
                # It counts only once the log is known to end where the lost listing begins.
                if not pieces and key in self._ends:
                    raise
        return FillJob(
            topic_id=key.topic_id,
            partition=key.partition,
            start=trail.start,
            end=end,
            is_whole=trail.is_whole,
            offset=offset,
            pieces=tuple(pieces),
            is_last=is_last,
        )

    async def _add_pieces(self, pieces: list[Piece], key: TopicIdPartition, room: Room, *, budget_bytes: int) -> bool:
        """Add the next pieces, as far as the budget and the disks allow. True if no other follows. Raises StoreError."""
        saved_key = self._saved_partitions[key]
        trail = self._point.trails[saved_key]
        async with aclosing(self._reader.pieces(self._prefix, saved_key, trail, self._next_offset(key))) as remaining:
            async for piece in remaining:
                if budget_bytes <= 0 or len(pieces) >= STEP_PIECES:
                    return False
                why_not = room.why_not(key, piece.size)
                if why_not is not None:
                    if not pieces:
                        self._held_up[key] = why_not
                    return False
                room.take(key, piece.size)
                pieces.append(piece)
                budget_bytes -= piece.size
        return True
