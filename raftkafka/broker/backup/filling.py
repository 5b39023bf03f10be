"""Fills the logs that this node leads with the batches of a backup. The logs are its only state.

Layer 3. Invariants: batches keep their offsets and bytes, except for the leader epoch. A transaction that is open at the end
is committed only if the point says so (O11).
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections import deque
from collections.abc import Container, Iterator
from contextlib import aclosing, contextmanager
from itertools import zip_longest
from typing import Final

from raftkafka.broker.backup.asking import text_of
from raftkafka.broker.backup.downloads import downloaded
from raftkafka.broker.backup.reader import Reader
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.requests.services import Services
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup_steps import FilledLog, FillJob, FillLogs, FillLogsResponse, Piece
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import NO_EPOCH, Offset
from raftkafka.model.slices import pause, sliced
from raftkafka.ports.clock import Clock
from raftkafka.ports.object_store import BadObjectError, Content, StoreError
from raftkafka.record.copying import SPAN_MAX, filler, pieces
from raftkafka.record.header import iter_headers, read_header

STEP_S: Final = 5.0
UNCOMMITTED_PIECES: Final = 4
"""So far a leader may be ahead of its followers."""


class _Fill:
    """One job. It ends with its first `failure`."""

    def __init__(self, job: FillJob, partition: Partition | None, clock: Clock) -> None:
        self.job, self._found, self._clock = job, partition, clock
        self._epoch = NO_EPOCH if partition is None else partition.leader_epoch
        self._ends: deque[int] = deque(maxlen=UNCOMMITTED_PIECES)
        self.failure: Exception | None = None
        self.left: list[Piece] = []
        self.continues = False
        with self.failing():
            end = self.partition.log.log_end_offset
            # A new leader may lack what the controller has last heard of.
            self.continues = max(end, job.start) >= job.offset
            self.left = [each for each in job.pieces if each.end > end] if self.continues and end < job.end else []

    @property
    def partition(self) -> Partition:
        """Raises ApiError."""
        found = self._found
        if found is None or found.mirror is None or not found.mirror.is_restoring:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        found.check_leader(self._epoch)
        return found

    @contextmanager
    def failing(self) -> Iterator[None]:
        try:
            yield
        except (ApiError, StoreError, CorruptionError) as error:
            self.failure = self.failure or error

    async def take(self, piece: Piece, content: Content | StoreError, deadline: float) -> None:
        if isinstance(content, StoreError):
            raise content
        if len(self._ends) == UNCOMMITTED_PIECES:
            await self.committed(self._ends[0], deadline)
        await in_slices(self._append, piece, content)
        self._ends.append(self.partition.log.log_end_offset)
        self.left.remove(piece)

    async def committed(self, end: int, deadline: float) -> None:
        if self.partition.high_watermark < end:
            done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self.partition.waiting_commits.add(
                self.partition.log.log_end_offset - 1, lambda *_: done.set_result(None), None
            )
            await asyncio.wait([done], timeout=max(0, deadline - asyncio.get_running_loop().time()))

    def _append(self, piece: Piece, content: Content) -> None:
        records, job = memoryview(bytearray(content)), self.job
        offset = max(job.start, self.partition.log.log_end_offset)
        if piece.start < offset or piece.end > job.end or not self._ends:
            heads = sliced(iter_headers(records))
            spans = [
                (at, at + it.batch_size) for at, it in heads if it.next_offset > offset and it.base_offset < job.end
            ]
            records = records[spans[0][0] : spans[-1][1]] if spans else records[:0]
        for run in sliced(pieces(records, self._epoch)):
            self._append_at(read_header(run).base_offset, run)

    def _append_at(self, offset: int, run: Content) -> None:
        """A segment's index cannot span a larger gap, so empty batches bridge it."""
        while True:
            partition = self.partition
            assert partition.mirror is not None
            is_near = offset - (end := partition.log.log_end_offset) <= SPAN_MAX
            batches = run if is_near else filler(end + SPAN_MAX // 2, self._epoch)
            partition.append_copied(batches, mirror=partition.mirror, now_ms=self._clock.now_ms())
            if is_near:
                return
            pause()

    def close_log(self, committing: Container[int]) -> None:
        """Has marks."""
        if self.partition.log.log_end_offset < (end := self.job.end):
            self._append_at(end - 1, filler(end - 1, self._epoch))
        for each in sliced(self.partition.log.producers.open_producers()):
            self.partition.end_copied(each, self._clock.now_ms(), commits=self.job.is_whole and each in committing)

    async def raise_start(self) -> bool:
        """True if the leader has yet to save it."""
        partition, start = self.partition, self.job.start
        if partition.earliest_offset < start <= partition.high_watermark and partition.log.config.is_tiered:
            await partition.remote_tier().raise_start(partition, start)
        elif start <= partition.high_watermark:
            partition.raise_log_start(start)
        return start > 0

    def outcome(self, *, is_closed: bool) -> FilledLog:
        end, is_done = Offset(-1), False
        with self.failing():
            partition, leader = self.partition, self.partition.check_leader(self._epoch)
            end, has_start = partition.log.log_end_offset, not self.job.start
            has_start = has_start or partition.low_watermark(leader.isr.__contains__) >= self.job.start
            is_done = is_closed and self.failure is None and has_start and leader.is_settled()
        problem = None if self.failure is None else text_of(self.failure)
        is_damaged = isinstance(self.failure, BadObjectError | CorruptionError)
        return FilledLog(end=end, leader_epoch=self._epoch, is_done=is_done, problem=problem, is_damaged=is_damaged)


async def fill(services: Services, reader: Reader, request: FillLogs) -> FillLogsResponse:
    now, find, clock = asyncio.get_running_loop().time, services.replicas.find, services.clock
    deadline, committing = now() + STEP_S, set(request.committing)
    fills = await in_slices(
        lambda: [_Fill(it, find((it.topic_id, it.partition)), clock) for it in sliced(request.jobs)]
    )
    # The partitions take turns, so that none waits for its followers.
    turns = zip_longest(*[[(each, piece) for piece in each.left] for each in fills])
    wanted = (row for turn in turns for row in turn if row is not None and row[0].failure is None)
    async with aclosing(downloaded(reader, wanted)) as arriving:
        async for each, piece, content in arriving:
            if each.failure is None:
                with each.failing():
                    await each.take(piece, content, deadline)
            if now() > deadline:
                break
    closing = [it for it in fills if it.job.is_last and it.continues and not it.left and it.failure is None]
    for each in closing:
        with each.failing():
            await in_slices(each.close_log, committing)
    moved, deadline = [], now() + STEP_S
    for each in closing:
        with each.failing():
            await each.committed(each.partition.log.log_end_offset, deadline)
            moved += [each.partition] if await each.raise_start() else []
        await sleep(0)
    try:
        await services.log_dirs.save_log_starts(moved)
    except StorageError:
        closing = []  # the directory has gone offline, and other replicas will lead
    closed = set(closing)
    return FillLogsResponse(
        logs=await in_slices(lambda: tuple([it.outcome(is_closed=it in closed) for it in sliced(fills)]))
    )
