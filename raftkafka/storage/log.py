"""The log of one partition: opens, syncs and closes it, and joins its parts.

Layer 2. Invariants: offsets increase, and only compaction creates gaps. The log never serves damaged bytes or appends
after them (I15).
"""

from __future__ import annotations

from collections.abc import Sequence
from functools import partial

from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import NO_OFFSET, Offset, TimestampMs, TopicIdPartition
from raftkafka.ports.disk import Disk, File
from raftkafka.replica.aborted import AbortedTransactions
from raftkafka.replica.epochs import EpochHistory
from raftkafka.replica.producers import ProducerTable
from raftkafka.storage.append.appender import MalformedMarkerError
from raftkafka.storage.append.appending import Appended
from raftkafka.storage.append.compiled_appender import appender_class
from raftkafka.storage.append.truncation import LogTruncation
from raftkafka.storage.cleanup.compaction import Compactor
from raftkafka.storage.cleanup.log_cleanup import LogCleanup
from raftkafka.storage.cleanup.trimming import LogTrimming
from raftkafka.storage.config import LogConfig
from raftkafka.storage.epoch_file import EpochFile
from raftkafka.storage.journal.layout import ENTRY_KEY
from raftkafka.storage.journal.ring import Journal
from raftkafka.storage.producers import abort_index
from raftkafka.storage.producers.state import ProducerState
from raftkafka.storage.read.log_reads import LogChangedError, LogReads
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.read.reader import LogReader
from raftkafka.storage.recovery.recover import Recovered, recover, restore_cleaned_until
from raftkafka.storage.segment.open_segments import OpenSegments
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import Segments
from raftkafka.storage.steps import RunsSteps, at_once

__all__ = ["Appended", "Log", "LogChangedError", "ReadResult"]


class Log:
    """A partition's records on this node. Its parts `appender`, `reads`, `truncation`, `cleanup` and `trimming` do the work.

    All methods run on the event loop; only the asynchronous ones wait for a device. Attributes are read-only.
    """

    def __init__(
        self,
        disk: Disk,
        directory: str,
        *,
        topic_partition: TopicIdPartition,
        topic: str,
        config: LogConfig,
        recovered: Recovered,
        open_segments: OpenSegments | None = None,
        journal: Journal | None = None,
    ) -> None:
        self.topic_partition = topic_partition
        self.topic = topic
        self.directory = directory
        self.epochs: EpochHistory = recovered.epochs
        self.producers: ProducerTable = recovered.producers
        self.aborted: AbortedTransactions = recovered.aborted
        """The aborted transactions, which `read_committed` consumers skip."""
        segments = self._segments = Segments(
            disk,
            directory,
            config,
            recovered.segments,
            sparse=recovered.sparse,
            has_sparse_mark=recovered.has_sparse_mark,
            open_segments=open_segments,
            journal=journal,
        )
        epoch_file = self._epoch_file = EpochFile(
            disk, directory, self.epochs, unsaved_from=recovered.epochs_unsaved_from
        )
        producers = self._producers = ProducerState(disk, directory, self.producers, recovered.snapshots, self.aborted)
        compactor = self.compactor = Compactor(
            disk,
            directory,
            segments,
            self.epochs,
            config,
            cleaned_until=recovered.cleaned_until,
            aborted=self.aborted,
            before_swap=partial(_before_swap, segments, producers),
        )
        state = self.appender = appender_class()(
            str(self), recovered, config, segments=segments, epoch_file=epoch_file, producer_state=producers
        )
        state.journal_key = ENTRY_KEY.pack(*topic_partition)
        reads = self.reads = LogReads(state, segments=segments, reader=LogReader(disk, segments, self.epochs))
        self.cleanup = LogCleanup(
            state, segments=segments, reads=reads, epoch_file=epoch_file, producers=producers, compactor=compactor
        )
        self.trimming = LogTrimming(state, segments=segments, reads=reads, producers=producers, compactor=compactor)
        self.truncation = LogTruncation(
            state,
            disk=disk,
            directory=directory,
            segments=segments,
            reads=reads,
            epoch_file=epoch_file,
            producers=producers,
            compactor=compactor,
            has_recovery_limit=recovered.has_recovery_limit,
        )
        segments.before_roll = producers.save_aborted
        segments.has_full_abort_index = partial(abort_index.is_full, self.aborted)
        segments.on_replaced = reads.forget

    @classmethod
    async def open(
        cls,
        disk: Disk,
        directory: str,
        *,
        topic_partition: TopicIdPartition,
        topic: str,
        config: LogConfig,
        clean: bool,
        recovery_point: Offset,
        log_start_offset: Offset,
        now_ms: TimestampMs,
        cleaned_until: Offset = NO_OFFSET,
        open_segments: OpenSegments | None = None,
        journal: Journal | None = None,
        run: RunsSteps = at_once,
    ) -> Log:
        """Open the log in `directory`, or create it if the directory is empty.

        A `clean` log was synced and closed, and is trusted. Otherwise all batches from `recovery_point` on are checked.
        A torn tail is truncated. Damage that precedes valid batches is kept and reported in `corruption`.

        Raises:
            StorageError: a disk operation failed.
        """
        recovered = await recover(
            disk,
            directory,
            config=config,
            clean=clean,
            recovery_point=recovery_point,
            log_start_offset=log_start_offset,
            now_ms=now_ms,
            run=run,
        )
        restore_cleaned_until(disk, directory, recovered, cleaned_until)
        return cls(
            disk,
            directory,
            topic_partition=topic_partition,
            topic=topic,
            config=config,
            recovered=recovered,
            open_segments=open_segments,
            journal=journal,
        )

    def __str__(self) -> str:
        return f"{self.topic}-{self.topic_partition.partition}"

    @property
    def config(self) -> LogConfig:
        return self.appender.config

    @property
    def log_start_offset(self) -> Offset:
        return self.appender.log_start_offset

    @property
    def log_end_offset(self) -> Offset:
        return self.appender.log_end_offset

    @property
    def flushed_offset(self) -> Offset:
        return self.appender.flushed_offset

    @property
    def corruption(self) -> CorruptionError | None:
        return self.appender.corruption

    @property
    def size_bytes(self) -> int:
        return self._segments.size_bytes

    @property
    def segment_count(self) -> int:
        return len(self._segments)

    @property
    def last_append_ms(self) -> int:
        """When the active segment was last written, or -1."""
        return self._segments.active.last_append_ms

    @property
    def offline(self) -> StorageError | CorruptionError | None:
        """Why the log refuses appends, None when it does not."""
        return self.appender.failure or self.corruption

    def reconfigure(self, config: LogConfig) -> None:
        """Use `config` from now on. Existing segments do not change."""
        self.appender.configure(config)
        self._segments.reconfigure(config)
        self.compactor.reconfigure(config)

    def append_as_follower(self, records: memoryview | bytes, *, now_ms: TimestampMs) -> Appended:
        """Append the leader's batches with their offsets and epochs. One invalid batch rejects the whole append.

        Raises:
            ApiError: CORRUPT_MESSAGE if the batches are damaged, incomplete or do not continue this log. The local log
                is intact, so the caller fetches again.
            DiskFullError, StorageError: as `Appender.append_produced`.
        """
        offset = self.appender.log_end_offset
        try:
            return self.appender.append_fetched(records, now_ms)
        except MalformedMarkerError as error:
            try:
                self.truncation.truncate_to(offset)
            except StorageError as failure:
                self.appender.failure = failure
                raise
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"the leader sent a malformed marker: {error}") from None

    @property
    def recovery_point(self) -> Offset:
        """The value for `recovery-point-offset-checkpoint`. All records and epochs below it are durable."""
        point: int = self.flushed_offset
        for bound in (self._epoch_file.unsaved_from, self._segments.uncertain_from):
            if bound is not None and bound < point:
                point = bound
        return Offset(point)

    @property
    def is_saved(self) -> bool:
        """True if all records and epochs are durable, though perhaps only in the journal, and so is the active segment.

        An empty one may lack the sync of its name or its truncation. A start after a clean stop relies on both (I1).
        """
        active = self._segments.active
        return self.recovery_point >= self.log_end_offset and active.cut_is_synced and not active.is_new

    def files_to_sync(self) -> tuple[list[File], Offset]:
        """The unsynced files, oldest first, and the log end that their sync covers. Only one sync may run at a time."""
        end = self.appender.syncing_offset = self.appender.log_end_offset
        files = [*self._segments.begin_sync(), *self._epoch_file.begin_sync(), *self._producers.begin_sync()]
        return files, end

    def mark_flushed(self, end: Offset, files: list[File]) -> None:
        """Record that the `files` from `files_to_sync` were synced. Offsets truncated since then do not count."""
        state = self.appender
        state.flushed_offset = max(state.flushed_offset, min(end, state.syncing_offset))
        self._segments.end_sync(files)
        state.wants_sync = self._segments.wants_sync
        self._epoch_file.end_sync(files)
        self._producers.end_sync(files)

    def allow_journal(self) -> None:
        """The names of all files were durable when the log was opened, so its first append needs no sync of its own."""
        self._segments.resume_journal()

    def take_offline(self, error: StorageError) -> None:
        """Refuse further appends after a failed sync in the log directory, because unflushed records may be lost."""
        self.compactor.stop()
        if self.appender.failure is None:
            self.appender.failure = error

    def close(self, *, to_be_deleted: bool = False) -> None:
        """Write indexes, epochs and producer state, and close the files. The caller syncs first (`files_to_sync`).

        With `to_be_deleted` nothing is written, so the call also works on a full disk.

        Raises:
            StorageError: the epochs could not be written, so the shutdown must not be marked as clean.
        """
        self.compactor.stop()
        self.reads.is_closed = True
        self.reads.forget()
        writes = self.offline is None and not to_be_deleted
        try:
            if writes:
                self._epoch_file.save(self.log_end_offset)
                self._producers.save_aborted(self._segments.active)
                self._producers.take_snapshot(self._segments)
        finally:
            self._epoch_file.close()
            self._producers.close()
            self._segments.close(write_indexes=writes)


def _before_swap(segments: Segments, producers: ProducerState, group: Sequence[Segment]) -> None:
    """Called before compaction replaces `group` with one segment."""
    producers.save_aborted(*group)
    segments.allow_gaps()
    segments.void_closed(group)
