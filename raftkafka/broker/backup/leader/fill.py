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
from itertools import takewhile, zip_longest
from typing import Final

from raftkafka.broker.backup.controller.leader_requests import text_of
from raftkafka.broker.backup.downloads import downloaded
from raftkafka.broker.backup.reader import Reader
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.requests.services import Services
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.backup_steps import FilledLog, FillJob, FillLogs, FillLogsResponse, Piece
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.fields import INT64_MAX
from raftkafka.model.ids import NO_EPOCH, Offset
from raftkafka.model.slices import pause, sliced
from raftkafka.ports.object_store import BadObjectError, Content, StoreError
from raftkafka.record.copying import SPAN_MAX, filler, pieces
from raftkafka.record.header import iter_headers, read_header

STEP_S, FOLLOWERS_S = 5.0, 20.0
UNCOMMITTED_BYTES: Final = 64 << 20
"""A node that is further ahead of its followers waits up to FOLLOWERS_S, so that they stay in the ISR."""


class _Fill:
    """One job. It ends with its first `failure`."""

    def __init__(self, job: FillJob, services: Services) -> None:
        self.job, self._found, self._clock = job, services.replicas.find((job.topic_id, job.partition)), services.clock
        self._epoch = NO_EPOCH if self._found is None else self._found.leader_epoch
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
            self.failure = self.failure or error.with_traceback(None)  # its frames refer to this job

    async def committed(self, end: int, deadline: float) -> None:
        if self.partition.high_watermark < (end := min(end, self.partition.log.log_end_offset)):
            done: asyncio.Future[None] = asyncio.get_running_loop().create_future()
            self.partition.waiting_commits.add(end - 1, lambda *_: done.set_result(None), None)
            await asyncio.wait([done], timeout=max(0, deadline - asyncio.get_running_loop().time()))

    def append(self, piece: Piece, content: Content | StoreError) -> None:
        """May pause."""
        if isinstance(content, StoreError):
            raise content
        # A tiered log makes room by itself.
        if not (self.partition.log.config.is_tiered or self.partition.space.takes_copy(piece.size)):
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, "its leader's disk is nearly full, or has replicas to mend")
        records, job = memoryview(bytearray(content)), self.job
        offset = max(job.start, self.partition.log.log_end_offset)
        if piece.start < offset or piece.end > job.end:
            heads = ((at, it) for at, it in sliced(iter_headers(records)) if it.base_offset < job.end)
            spans = [(at, at + it.batch_size) for at, it in heads if it.next_offset > offset]
            records = records[spans[0][0] : spans[-1][1]] if spans else records[:0]
        is_wide = piece.end - self.partition.log.log_end_offset > SPAN_MAX
        for run in sliced(pieces(records, self._epoch)):
            for each in (run[at:][: it.batch_size] for at, it in sliced(iter_headers(run))) if is_wide else [run]:
                self._append_run(each)
        self.left.remove(piece)

    def _append_run(self, run: Content) -> None:
        """Empty batches bridge a gap until a segment's index can span the rest, together with the first batch."""
        first = read_header(run)
        while (end := self.partition.log.log_end_offset) < min(first.base_offset, first.next_offset - SPAN_MAX):
            self._append_run(filler(min(end + SPAN_MAX // 2, first.base_offset - 1), self._epoch))
            pause()
        assert self.partition.mirror is not None
        self.partition.append_copied(run, mirror=self.partition.mirror, now_ms=self._clock.now_ms())

    def close_log(self, committing: Container[int]) -> None:
        """May pause."""
        if self.partition.log.log_end_offset < (end := self.job.end):
            self._append_run(filler(end - 1, self._epoch))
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
    now, committing = asyncio.get_running_loop().time, set(request.committing)
    fills = await in_slices(lambda: [_Fill(it, services) for it in sliced(request.jobs)])
    # The partitions take turns, because a follower fetches only so much of each at once.
    turns = zip_longest(*[[(each, piece) for piece in each.left] for each in fills])
    wanted = (row for turn in turns for row in turn if row is not None and row[0].failure is None)
    uncommitted, size, deadline = deque[tuple[_Fill, Piece]](), 0, now() + STEP_S
    # Downloads that have begun are used: on a slow network, none may have ended by the deadline.
    async with aclosing(downloaded(reader, takewhile(lambda _: now() < deadline, wanted))) as arriving:
        async for each, piece, content in arriving:
            if each.failure is None:
                with each.failing():
                    await in_slices(each.append, piece, content)
                    uncommitted.append((each, piece))
                    size += piece.size
            while size > UNCOMMITTED_BYTES:
                oldest, early = uncommitted.popleft()
                size -= early.size
                with oldest.failing():
                    await oldest.committed(early.end, deadline + FOLLOWERS_S)
    closing = [it for it in fills if it.job.is_last and it.continues and not it.left and it.failure is None]
    for each in closing:
        with each.failing():
            await in_slices(each.close_log, committing)
    moved, deadline = [], now() + STEP_S
    for each in closing:
        with each.failing():
            await each.committed(INT64_MAX, deadline)
            moved += [each.partition] if await each.raise_start() else []
        await sleep(0)
    try:
        await services.log_dirs.save_log_starts(moved)
    except StorageError:
        closing = []  # the directory has gone offline, and other replicas will lead
    closed = set(closing)
    logs = await in_slices(lambda: [it.outcome(is_closed=it in closed) for it in sliced(fills)])
    return FillLogsResponse(logs=tuple(logs))
