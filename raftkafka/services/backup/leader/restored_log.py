"""Appends a backup's batches to one log that is being restored, and completes the log once it has them all.

Runs on the partition's leader, where `restore_fill.py` calls it. Invariants: batches keep their offsets and bytes, except
for the leader epoch. A transaction that is open at the end is committed only if the restore point says so (O11).
"""

from __future__ import annotations

import asyncio
from collections.abc import Container, Iterator
from contextlib import contextmanager

from raftkafka.broker.jobs import runner
from raftkafka.broker.partitions.partition import Partition
from raftkafka.handlers.requests.services import Services
from raftkafka.model.api.backup_steps import FilledLog, FillJob, Piece
from raftkafka.model.backup import GAP_TOO_SHORT
from raftkafka.model.encoding.kafka_types import fitted
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, Offset
from raftkafka.model.slices import pause, sliced
from raftkafka.ports.object_store import BadObjectError, Content, StoreError
from raftkafka.record import copying
from raftkafka.record.copying import SPAN_MAX
from raftkafka.record.header import iter_headers, read_header


class LogFill:
    """One partition's job within one request of the controller. A *piece* is a byte range of an object with whole batches.

    The caller runs each method inside `noting_failure`. The job appends nothing after its first failure.
    """

    def __init__(self, job: FillJob, services: Services) -> None:
        self.job = job
        self._clock = services.clock
        self._replica = services.replicas.find((job.topic_id, job.partition))
        self._leader_epoch = NO_EPOCH if self._replica is None else self._replica.leader_epoch
        self.failure: Exception | None = None
        self.missing: list[Piece] = []
        """The job's pieces that the log does not have yet."""
        self._continues_log = False
        """Whether the job's pieces follow the log's end without a gap."""
        with self.noting_failure():
            log_end = self.partition.log.log_end_offset
            # A new leader may lack what the controller has last heard of. It then only reports its end.
            self._continues_log = max(log_end, job.start) >= job.offset
            if self._continues_log and log_end < job.end:
                self.missing = [each for each in job.pieces if each.end > log_end]

    @property
    def partition(self) -> Partition:
        """The partition. Raises ApiError unless it is still being restored, under the leadership that began this job."""
        replica = self._replica
        if replica is None or replica.mirror is None or not replica.mirror.is_restoring:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER)
        replica.check_leader(self._leader_epoch)
        return replica

    @property
    def has_all_batches(self) -> bool:
        """Whether the log has all that the backup has for it."""
        return self.job.is_last and self._continues_log and not self.missing and self.failure is None

    @contextmanager
    def noting_failure(self) -> Iterator[None]:
        """Keep an expected error of the block as the job's failure, so that the other partitions go on."""
        try:
            yield
        except (ApiError, StoreError, CorruptionError) as error:
            if self.failure is None:
                self.failure = error.with_traceback(None)  # Its frames refer to this job, which would be a cycle.

    async def wait_for_followers(self, end: int, deadline: float) -> None:
        """Wait until the records below `end` are committed, but not beyond `deadline` on the loop's clock."""
        partition = self.partition
        end = min(end, partition.log.log_end_offset)
        if partition.high_watermark >= end:
            return
        loop = asyncio.get_running_loop()
        committed: asyncio.Future[None] = loop.create_future()
        partition.waiting_commits.add(end - 1, lambda *_: committed.set_result(None), None)
        await asyncio.wait([committed], timeout=max(0, deadline - loop.time()))

    def append(self, piece: Piece, content: Content | StoreError) -> None:
        """Append a downloaded piece, or raise the failure of its download. May pause."""
        if isinstance(content, StoreError):
            raise content

        # The leader epoch of each batch is overwritten, which needs a writable copy.
        records = self._wanted_batches(piece, memoryview(bytearray(content)))
        # A segment's index spans a limited range of offsets, so batches that are far apart are appended one by one.
        is_wide = piece.end - self.partition.log.log_end_offset > SPAN_MAX
        for run in sliced(copying.pieces(records, self._leader_epoch)):
            # A tiered log waits too: it frees space only as fast as it uploads. On a small disk, a piece may never fit whole.
            if not self.partition.space.takes_copy(len(run)):
                text = "its leader's disk is nearly full, or has replicas to repair"
                raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, text)
            if is_wide:
                for position, header in sliced(iter_headers(run)):
                    self._append_run(run[position : position + header.batch_size])
            else:
                self._append_run(run)
        self.missing.remove(piece)

    def skip(self, gap: Piece) -> None:
        """Move the log's end past offsets that the backup has lost. May pause.

        The marker of an open transaction may be among them. Its producer's next marker would then decide it, and could
        commit aborted records. So all are aborted here, which takes an offset for each.
        """
        log = self.partition.log
        open_producers = log.producers.open_producers()
        # No batch follows the last gap, so its markers may pass its end.
        if gap.end < self.job.end and log.log_end_offset + len(open_producers) > gap.end:
            raise ApiError(ErrorCode.KAFKA_STORAGE_ERROR, GAP_TOO_SHORT)
        for producer_id in sliced(open_producers):
            self.partition.end_copied(producer_id, self._clock.now_ms(), commits=False)
        if self.partition.log.log_end_offset < gap.end:
            self._append_run(copying.filler(gap.end - 1, self._leader_epoch))
        self.missing.remove(gap)

    def _wanted_batches(self, piece: Piece, records: memoryview) -> memoryview:
        """The piece without the batches that the log has already, and those outside the job's range. May pause."""
        offset = max(self.job.start, self.partition.log.log_end_offset)
        if offset <= piece.start and piece.end <= self.job.end:
            return records
        spans = [
            range(position, position + header.batch_size)
            for position, header in sliced(iter_headers(records))
            if header.next_offset > offset and header.base_offset < self.job.end
        ]
        if not spans:
            return records[:0]
        return records[spans[0].start : spans[-1].stop]

    def _append_run(self, run: Content) -> None:
        """Append consecutive batches. May pause.

        Empty batches bridge a gap before them, until a segment's index can span the rest together with the first batch.
        """
        first = read_header(run)
        bridge_until = min(first.base_offset, first.next_offset - SPAN_MAX)
        while self.partition.log.log_end_offset < bridge_until:
            offset = min(self.partition.log.log_end_offset + SPAN_MAX // 2, first.base_offset - 1)
            self._append_run(copying.filler(offset, self._leader_epoch))
            pause()
        partition = self.partition
        assert partition.mirror is not None
        partition.append_copied(run, mirror=partition.mirror, now_ms=self._clock.now_ms())

    def close_log(self, committing: Container[int]) -> None:
        """Give the log the job's end, and end its open transactions. Those of `committing` producers commit. May pause."""
        if self.partition.log.log_end_offset < self.job.end:
            # These offsets must not be used again: their records were compacted, or came after the restore point.
            self._append_run(copying.filler(self.job.end - 1, self._leader_epoch))
        for producer_id in sliced(self.partition.log.producers.open_producers()):
            # A log that is not whole may lack records of the transaction.
            commits = self.job.is_whole and producer_id in committing
            self.partition.end_copied(producer_id, self._clock.now_ms(), commits=commits)

    async def raise_start(self) -> bool:
        """Move the log's start to the saved one, if that is committed. True if the caller must save the start on disk."""
        partition = self.partition
        start = self.job.start
        if start <= partition.high_watermark:
            if partition.log.config.is_tiered and partition.earliest_offset < start:
                await partition.remote_tier().raise_start(partition, start)
            else:
                partition.raise_log_start(start)
        return start > 0

    def outcome(self, *, is_closed: bool) -> FilledLog:
        """The report for the controller. `is_closed` says that the log is closed and its start is saved."""
        end = Offset(-1)
        is_done = False
        with self.noting_failure():
            partition = self.partition
            leader = partition.check_leader(self._leader_epoch)
            end = partition.log.log_end_offset
            start = self.job.start
            all_have_start = start == 0 or partition.low_watermark(leader.isr.__contains__) >= start
            is_done = is_closed and self.failure is None and all_have_start and leader.is_settled()
        return FilledLog(
            end=end,
            leader_epoch=self._leader_epoch,
            is_done=is_done,
            problem=None if self.failure is None else fitted(runner.cause_of(self.failure)),
            is_damaged=isinstance(self.failure, BadObjectError | CorruptionError),
        )
