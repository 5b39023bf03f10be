"""The log of one partition: opens, syncs and closes it, and joins its parts.

Invariants: offsets increase, and only compaction creates gaps. The log never serves damaged bytes or appends
after them (I15).
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import suppress
from functools import partial

from crc32c import crc32c

from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import Offset, TimestampMs, TopicIdPartition
from raftkafka.ports.disk import Disk, File
from raftkafka.storage.append.appended import Appended
from raftkafka.storage.append.appender import Appender, MalformedMarkerError
from raftkafka.storage.append.truncation import LogTruncation
from raftkafka.storage.cleanup.compaction import Compactor
from raftkafka.storage.cleanup.expiry import Expiry
from raftkafka.storage.cleanup.log_cleanup import LogCleanup
from raftkafka.storage.cleanup.trimming import LogTrimming
from raftkafka.storage.config import LogConfig
from raftkafka.storage.directory.state import LogState, SegmentState
from raftkafka.storage.directory.state_file import StateFile
from raftkafka.storage.epoch_file import EpochFile
from raftkafka.storage.journal.layout import ENTRY_KEY, Head
from raftkafka.storage.journal.ring import Journal
from raftkafka.storage.journal.voids import load_voids
from raftkafka.storage.producers import abort_index
from raftkafka.storage.producers.state import ProducerState
from raftkafka.storage.read.log_reads import LogChangedError, LogReads
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.read.reader import LogReader
from raftkafka.storage.recovery.recover import SPARSE_FILE, Recovered, recover
from raftkafka.storage.replica.aborted import AbortedTransactions
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.saved_log import SavedLog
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
        self.name = (topic, int(topic_partition.partition))
        self.directory = directory
        self._disk = disk
        self.saved = SavedLog(disk, directory, self.name, recovered.names)
        self.epochs: EpochHistory = recovered.epochs
        self.producers: ProducerTable = recovered.producers
        self.aborted: AbortedTransactions = recovered.aborted
        """The aborted transactions, which `read_committed` consumers skip."""
        segments = self._segments = Segments(
            disk,
            directory,
            config,
            recovered.segments,
            saved=self.saved,
            sparse=recovered.sparse,
            has_sparse_mark=SPARSE_FILE in recovered.names,
            open_segments=open_segments,
            journal=journal,
        )
        epoch_file = self._epoch_file = EpochFile(
            disk, directory, self.epochs, unsaved_from=recovered.epochs_unsaved_from
        )
        producers = self._producers = ProducerState(disk, directory, self.producers, recovered.snapshots, self.aborted)
        was_compacted = segments.has_sparse_mark and (config.compacts or recovered.cleaned_until > 0)
        unknown_until = segments.active.next_offset if was_compacted else 0
        self.expiry = Expiry(disk, directory, recovered.names, unknown_until=unknown_until)
        compactor = self.compactor = Compactor(
            disk,
            directory,
            segments,
            self.epochs,
            config,
            cleaned_until=recovered.cleaned_until,
            aborted=self.aborted,
            producers=self.producers,
            expiry=self.expiry,
            before_swap=partial(_before_swap, segments, producers),
            saved=self.saved,
        )
        state = self.appender = Appender(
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
            saved=self.saved,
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
        saved: LogState,
        now_ms: TimestampMs,
        acknowledges_unsynced: bool = False,
        open_segments: OpenSegments | None = None,
        journal: Journal | None = None,
        run: RunsSteps = at_once,
    ) -> Log:
        """Open the log in `directory`, or create it if the directory is empty.

        A `clean` log was synced and closed. Otherwise all batches from the recovery point on are checked, and a torn
        tail is truncated. Damage is kept and reported in `corruption`. With `acknowledges_unsynced`, there may be
        acknowledged records after the durable end.

        Raises:
            StorageError: a disk operation failed.
        """
        recovered = await recover(
            disk,
            directory,
            config=config,
            clean=clean,
            saved=saved,
            acknowledges_unsynced=acknowledges_unsynced,
            now_ms=now_ms,
            run=run,
        )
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
        """All records below it are durable, and so are their epochs once the state has this value."""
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
        are_files_durable = active.cut_is_synced and not active.is_new and self._segments.are_closed_ones_synced
        return are_files_durable and self.recovery_point >= self.log_end_offset

    def keep_state_in(self, file: StateFile, journal: Head | None) -> None:
        """Describe this log in `file` from now on. Raises as `load_voids`."""
        before = file.logs[self.name]
        if before.is_final:
            file.set_now(self.name, before._replace(is_final=False))
        if before.durable_end is None and journal is not None:
            voids = load_voids(self._disk, self.directory, journal)
            before = before._replace(voids=tuple(voids), voided_journal=journal.journal_id if voids else b"")
        self.saved.file = file
        self._epoch_file.retire()
        if before.durable_end is None:
            file.set(self.name, self.describe(before._replace(durable_end=Offset(0)), with_segments=True))

    def describe(self, before: LogState, *, with_segments: bool = False) -> LogState:
        """The state to save in place of `before`."""
        state = self.appender
        durable_end = None if before.durable_end is None else max(before.durable_end, state.flushed_offset)
        if state.corruption is not None and self.saved.file is None:
            return before  # the next start must find the same damage
        if self.offline is not None or state.offline is not None:
            return before._replace(durable_end=durable_end)
        has_state_file = durable_end is not None
        epochs = self._epoch_file.entries if has_state_file else ()
        if epochs and epochs[-1].start_offset >= state.log_end_offset:
            epochs = epochs[:-1]  # it has no records, so a change of leader need not rewrite the state of idle logs
        # A running compaction has withdrawn the segments that it replaces.
        with_segments = with_segments and has_state_file and not self.compactor.is_running
        return LogState(
            topic_id=before.topic_id,
            since=before.since,
            start=state.log_start_offset,
            recovery_point=self.recovery_point,
            high_watermark=state.high_watermark,
            cleaned_until=self.compactor.cleaned_until,
            durable_end=durable_end,
            epochs=epochs,
            segments=self._describe_segments() if with_segments else before.segments,
            is_sparse=before.is_sparse or self._segments.has_sparse_mark,
            voids=before.voids,
            voided_journal=before.voided_journal,
            doubt=before.doubt,
        )

    def has_moved_since(self, saved: LogState) -> bool:
        """Whether the start, the flushed offset or the high watermark differs from `saved`, or a file waits for a save.

        It costs far less than `describe`. A fact that changes without these, such as `cleaned_until`, needs its own save.
        """
        state = self.appender
        return (
            state.high_watermark != saved.high_watermark
            or state.flushed_offset != saved.recovery_point
            or state.log_start_offset != saved.start
            or self.saved.awaits_save
        )

    def _describe_segments(self) -> tuple[SegmentState, ...]:
        """The active segment gets its index files only when the log is closed."""
        described = []
        for each in self._segments:
            if self.reads.is_closed or not (each.is_dirty or each is self._segments.active):
                start, end = each.base_offset, each.next_offset
                aborted_crc = crc32c(self.aborted.encode(start, end)) if self.aborted else 0
                described.append(SegmentState(start, end, each.size, each.max_timestamp, aborted_crc))
        return tuple(described)

    def files_to_sync(self) -> tuple[list[File], Offset]:
        """The unsynced files, oldest first, and the log end that their sync covers. Only one sync may run at a time."""
        end = self.appender.syncing_offset = self.appender.log_end_offset
        files = self._segments.begin_sync()
        if self.appender.failure is None:
            files += [*self._epoch_file.begin_sync(), *self._producers.begin_sync()]
        return files, end

    def mark_flushed(self, end: Offset, files: list[File]) -> None:
        """Record that the `files` from `files_to_sync` were synced. Offsets truncated since then do not count."""
        state = self.appender
        before = state.flushed_offset
        state.flushed_offset = max(before, min(end, state.syncing_offset))
        self._segments.end_sync(files)
        state.wants_sync = self._segments.wants_sync
        self._epoch_file.end_sync(files)
        self._producers.end_sync(files)
        if (file := self.saved.file) is not None:
            file.set(self.name, self.describe(file.logs[self.name]))
            if state.flushed_offset > before:
                file.write_ahead()  # the journal knows nothing of these records, and they are about to be acknowledged

    def allow_journal(self) -> None:
        """The names of all files were durable when the log was opened, so its first append needs no sync of its own."""
        self._segments.resume_journal()

    def take_offline(self, error: StorageError) -> None:
        """Refuse further appends after a failed sync in the log directory, because unflushed records may be lost."""
        with suppress(StorageError):  # the next start removes the files of a compaction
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
        self.saved.file = None
        self.reads.is_closed = True
        self.reads.forget()
        writes = self.offline is None and self.appender.offline is None and not to_be_deleted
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
