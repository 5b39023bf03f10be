"""The log of one partition: segments, epochs, and how far it is durable.

Layer 2. Invariants:
- Offsets increase, and only compaction creates gaps.
- One append is one write, and a failed append leaves the log unchanged.
- `flushed_offset` never exceeds the log end, even if a sync completes after a truncation (I1).
- The log never serves damaged bytes or appends after them (I15).
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from typing import Final

from raftkafka.model.errors import (
    ApiError,
    CorruptionError,
    DiskFullError,
    ErrorCode,
    InvariantViolationError,
    StorageError,
)
from raftkafka.model.ids import NO_OFFSET, NO_TIMESTAMP, LeaderEpoch, Offset, TimestampMs, TopicIdPartition
from raftkafka.model.slices import pause
from raftkafka.ports.disk import Bytes, Disk, File
from raftkafka.record.build import encode_records
from raftkafka.record.header import TRANSACTIONAL, read_header, set_attributes
from raftkafka.record.layout import RecordFields
from raftkafka.record.markers import Marker, encode_marker
from raftkafka.record.produced import check_produced
from raftkafka.replica.aborted import AbortedTransactions
from raftkafka.replica.epochs import EpochHistory
from raftkafka.replica.producers import ProducerTable
from raftkafka.storage import abort_index, kernels, lookup, producer_replay, retention, times
from raftkafka.storage.appending import Appended, check_fetched, headers_of, stamp_produced
from raftkafka.storage.batches import BATCH_BYTES_MAX
from raftkafka.storage.cleanable import Cleanable
from raftkafka.storage.cleaning_reader import Workers
from raftkafka.storage.compaction import Cleaned, Compactor
from raftkafka.storage.config import LogConfig
from raftkafka.storage.epoch_file import EpochFile
from raftkafka.storage.index import RELATIVE_MAX
from raftkafka.storage.open_segments import OpenSegments
from raftkafka.storage.planned_read import PlannedRead, ReadResult
from raftkafka.storage.producer_state import ProducerState
from raftkafka.storage.reading import LogReader
from raftkafka.storage.recovery import (
    Recovered,
    drop_recovery_limit,
    recover,
    save_recovery_limit,
    save_sparse_mark,
)
from raftkafka.storage.segment import Segment
from raftkafka.storage.segments import Segments
from raftkafka.storage.steps import RunsSteps, at_once
from raftkafka.storage.tail import LogTail

__all__ = ["Appended", "Log", "LogChangedError", "ReadResult"]

_NO_LIMIT: Final = 1 << 63


class LogChangedError(Exception):
    """Segments were truncated, replaced or removed while a search had paused. The caller starts again."""


class Log:
    """All methods run on the event loop; only the asynchronous ones wait for a device."""

    # `broker.partitions.rows` uses these for each batch. Slots lie together, and need no search.
    __slots__ = (
        "__dict__", "_failure", "_segments", "corruption", "epochs", "log_end_offset", "log_start_offset", "producers",
        "tail", "wants_sync",
    )  # fmt: skip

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
    ) -> None:
        self.topic_partition = topic_partition
        self.topic = topic
        self.directory = directory
        self.config = config
        self.epochs: EpochHistory = recovered.epochs
        self.log_start_offset: Offset = recovered.log_start_offset
        self.flushed_offset: Offset = recovered.flushed_offset
        self.corruption: CorruptionError | None = recovered.corruption
        self._corrupt_from: int = recovered.corrupt_from
        self._disk = disk
        self._segments = Segments(
            disk, directory, config, recovered.segments, sparse=recovered.sparse, open_segments=open_segments
        )
        self._has_sparse_mark = recovered.has_sparse_mark
        self.log_end_offset: Offset = Offset(self._segments.active.next_offset)
        """The offset of the next record. Read-only. It is an attribute because every request reads it several times."""
        self.wants_sync = self._segments.wants_sync
        """True if, as of the last append or sync, the log should be synced even though no request waits for it."""
        self.tail: LogTail | None = None
        """It gets a copy of each append. The partition sets it while it leads followers, so it never sees a truncation."""
        self._sync_limit = _NO_LIMIT
        self._has_recovery_limit = recovered.has_recovery_limit
        self._epoch_file = EpochFile(disk, directory, recovered.epochs, unsaved_from=recovered.epochs_unsaved_from)
        self._producers = ProducerState(disk, directory, recovered.producers, recovered.snapshots, recovered.aborted)
        self.producers: ProducerTable = recovered.producers
        """The state of the idempotent producers of this log. Read-only."""
        self._kernels = kernels.chosen()
        self._segments.before_roll = self._save_aborted
        self._segments.has_full_abort_index = partial(abort_index.is_full, recovered.aborted)
        self._failure: StorageError | None = None
        self._half_cut = False
        self._is_closed = False
        self._prepared: tuple[Offset, ProducerTable] | None = None
        """The offset of the next truncation, and the producers below it."""
        self._reader = LogReader(disk, self._segments, self.epochs)
        self._segments.on_replaced = self._reader.forget
        self.is_retention_put_off = False
        """A retention check has met a running compaction."""
        self.compactor = Compactor(
            disk,
            directory,
            self._segments,
            self.epochs,
            config,
            cleaned_until=recovered.cleaned_until,
            aborted=recovered.aborted,
            before_swap=self._before_swap,
        )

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
            cleaned_until=cleaned_until,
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
        )

    def __str__(self) -> str:
        return f"{self.topic}-{self.topic_partition.partition}"

    @property
    def size_bytes(self) -> int:
        return self._segments.size_bytes

    @property
    def segment_count(self) -> int:
        return len(self._segments)

    @property
    def aborted(self) -> AbortedTransactions:
        """The aborted transactions, which `read_committed` consumers skip. Read-only."""
        return self._producers.aborted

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
        """True if all records and epochs are durable, so closing the log does not wait for the disk."""
        return self.recovery_point >= self.log_end_offset

    @property
    def offline(self) -> StorageError | CorruptionError | None:
        """Why the log refuses appends, None when it does not."""
        return self._failure or self.corruption

    def reconfigure(self, config: LogConfig) -> None:
        """Use `config` from now on. Existing segments do not change."""
        self.config = config
        self._segments.reconfigure(config)
        self.compactor.reconfigure(config)

    # Appending

    def append_as_leader(
        self, records: memoryview, leader_epoch: LeaderEpoch, now_ms: TimestampMs, is_checked: bool = False
    ) -> Appended:
        """Validate what a producer sent, stamp it in place and append it with one write.

        With `is_checked`, `records` is a result of `check_produced`.

        Raises:
            ApiError: the batches were refused, see `record.produced.check_produced` and `ProducerTable.check`.
            DiskFullError: nothing was appended; a later append may succeed.
            StorageError: the disk failed, now or before; the log takes no more appends.
        """
        if leader_epoch == self.epochs.latest and self._failure is None and self.corruption is None:
            segments, offset, append = self._segments, self.log_end_offset, self._kernels.append_produced
            try:
                appended = append(
                    segments.active, segments.room, self.producers, records, now_ms, offset, leader_epoch, is_checked
                )
            except StorageError as error:
                self.note_failed_write(error)
                raise
            if appended is not None:
                self.log_end_offset = segments.active.next_offset  # type: ignore[assignment]
                if self.tail is not None:
                    self.tail.add(records, offset, self.log_end_offset)
                return appended
        records, headers = (
            (records, headers_of(records)) if is_checked else check_produced(records, self.config, now_ms)
        )
        if self._failure is not None or self.corruption is not None:
            raise self._refusal()
        if len(records) > BATCH_BYTES_MAX and max([each.batch_size for each in headers]) > BATCH_BYTES_MAX:
            raise ApiError(ErrorCode.MESSAGE_TOO_LARGE, f"a log stores no batch of more than {BATCH_BYTES_MAX} bytes")
        if len(records) > self.config.segment_bytes:
            raise ApiError(
                ErrorCode.RECORD_LIST_TOO_LARGE,
                f"{len(records)} bytes in one append exceed segment.bytes={self.config.segment_bytes}",
            )
        duplicate = self.producers.check(headers)
        if duplicate is not None:
            stamped = duplicate.timestamp_ms if self.config.stamps_append_time else NO_TIMESTAMP
            return Appended(
                first_offset=Offset(duplicate.first_offset),
                last_offset=Offset(duplicate.last_offset),
                log_append_time_ms=TimestampMs(stamped),
                max_timestamp=TimestampMs(duplicate.timestamp_ms),
                records=0,
                bytes=0,
            )
        if leader_epoch != self.epochs.latest:
            self.begin_epoch(leader_epoch)
        appended = stamp_produced(
            records,
            headers,
            offset=self.log_end_offset,
            leader_epoch=leader_epoch,
            append_time_ms=now_ms if self.config.stamps_append_time else NO_TIMESTAMP,
        )
        return self._append(records, appended, now_ms)

    def append_marker(
        self,
        marker: Marker,
        *,
        producer_id: int,
        producer_epoch: int,
        leader_epoch: LeaderEpoch,
        now_ms: TimestampMs,
        raises_epoch: bool = False,
    ) -> Appended:
        """End the open transaction of a producer.

        Raises:
            ApiError: see `ProducerTable.check_marker`.
            DiskFullError, StorageError: as `append_as_leader`.
        """
        if self._failure is not None or self.corruption is not None:
            raise self._refusal()
        self.producers.check_marker(producer_id, producer_epoch, marker.coordinator_epoch, raises_epoch=raises_epoch)
        return self._append_own(
            encode_marker(marker, producer_id=producer_id, producer_epoch=producer_epoch, timestamp_ms=now_ms),
            leader_epoch=leader_epoch,
            now_ms=now_ms,
        )

    def append_in_transaction(
        self,
        records: Sequence[RecordFields],
        producer: tuple[int, int],
        *,
        leader_epoch: LeaderEpoch,
        now_ms: TimestampMs,
    ) -> Appended:
        """Append records generated by the broker to a producer's transaction. They have no sequence numbers.

        Raises:
            ApiError: INVALID_PRODUCER_EPOCH, TRANSACTION_ABORTABLE.
            DiskFullError, StorageError: as `append_as_leader`.
        """
        if self._failure is not None or self.corruption is not None:
            raise self._refusal()
        producer_id, producer_epoch = producer
        self.producers.check_epoch(producer_id, producer_epoch)
        self.producers.check_transaction(producer_id, producer_epoch)
        batch = encode_records(records, producer_id=producer_id, producer_epoch=producer_epoch, base_sequence=0)
        set_attributes(batch, 0, TRANSACTIONAL)
        return self._append_own(batch, leader_epoch=leader_epoch, now_ms=now_ms)

    def _append_own(self, records: bytearray, *, leader_epoch: LeaderEpoch, now_ms: TimestampMs) -> Appended:
        if leader_epoch != self.epochs.latest:
            self.begin_epoch(leader_epoch)
        appended = stamp_produced(
            memoryview(records),
            [read_header(records)],
            offset=self.log_end_offset,
            leader_epoch=leader_epoch,
            append_time_ms=NO_TIMESTAMP,
        )
        return self._append(records, appended, now_ms)

    def append_as_follower(self, records: memoryview | bytes, *, now_ms: TimestampMs) -> Appended:
        """Append the leader's batches with their offsets and epochs. One invalid batch rejects the whole append.

        Raises:
            ApiError: CORRUPT_MESSAGE if the batches are damaged, incomplete or do not continue this log. The local log
                is intact, so the caller fetches again.
            DiskFullError, StorageError: as `append_as_leader`.
        """
        if self._failure is not None or self.corruption is not None:
            raise self._refusal()
        segments, offset = self._segments, self.log_end_offset
        try:
            appended = self._kernels.append_fetched(
                segments.active, segments.room, self.producers, records, now_ms, offset, self.epochs.latest
            )
        except StorageError as error:
            self.note_failed_write(error)
            raise
        if appended is None:
            return self._append_fetched(records, now_ms)
        self.log_end_offset = segments.active.next_offset  # type: ignore[assignment]
        if self.producers.end < self.log_end_offset:
            self._note_producers(records, offset)
        return appended

    def _append_fetched(self, records: memoryview | bytes, now_ms: int) -> Appended:
        # Compare with the epoch of the last record. This replica may have led a newer epoch without writing anything.
        offset = self.log_end_offset
        epoch = self.epochs.epoch_at(Offset(offset - 1))
        appended = self._kernels.admit_fetched(records, offset, epoch) if epoch == self.epochs.latest else None
        starts: dict[int, int] = {}
        if appended is None:
            appended, starts = check_fetched(records, offset=offset, epoch=epoch)
        if appended.last_offset - offset > RELATIVE_MAX:
            # A new segment begins at the log end, and its index cannot hold an offset so far above.
            raise ApiError(
                ErrorCode.CORRUPT_MESSAGE, f"the leader sent offset {appended.last_offset} where {offset} is next"
            )
        if appended.records <= appended.last_offset - offset:
            self._allow_gaps()
        self._append(records, appended, now_ms)
        for epoch_number, start in starts.items():
            if epoch_number != self.epochs.latest:
                self._epoch_file.assign(LeaderEpoch(epoch_number), Offset(start))
        return appended

    def begin_epoch(self, leader_epoch: LeaderEpoch) -> None:
        """This replica leads in `leader_epoch` from the log end on (KIP-101)."""
        if leader_epoch < self.epochs.latest:
            raise InvariantViolationError(f"{self}: epoch {leader_epoch} after epoch {self.epochs.latest}")
        self._epoch_file.assign(leader_epoch, self.log_end_offset)

    def recovery_point_saved(self) -> None:
        """Call once a recent `recovery_point` is durable in the checkpoint, so an older, higher one cannot return."""
        if self._has_recovery_limit:
            drop_recovery_limit(self._disk, self.directory)
            self._has_recovery_limit = False

    def _append(self, records: Bytes, appended: Appended, now_ms: int) -> Appended:
        segments = self._segments
        active = segments.active
        try:
            segments.append(records, appended, now_ms)
            if segments.active is not active:
                self._take_snapshot()
        except StorageError as error:
            self.note_failed_write(error)
            raise
        self.wants_sync = segments.wants_sync
        self.log_end_offset = appended.last_offset + 1  # type: ignore[assignment]
        self._note_producers(records, appended.first_offset)
        if self.tail is not None:
            self.tail.add(records, appended.first_offset, self.log_end_offset)
        return appended

    def _note_producers(self, records: Bytes, first_offset: Offset) -> None:
        """Apply the newest append. If it has a marker that cannot be decoded, remove it: recovery could not pass it.

        Decoding markers before the write would take a pass in Python over every run of batches.
        """
        try:
            self._producers.note(records, self._kernels.note)
        except (CorruptionError, ApiError) as error:  # the second: an unknown codec, or too many bytes
            try:
                self.truncate_to(first_offset)
            except StorageError as failure:
                self._failure = failure
                raise
            raise ApiError(ErrorCode.CORRUPT_MESSAGE, f"the leader sent a malformed marker: {error}") from None

    def note_failed_write(self, error: StorageError) -> None:
        """Refuse further appends, unless the disk was only full."""
        if not isinstance(error, DiskFullError):
            self._failure = error

    def _take_snapshot(self) -> None:
        self._producers.take_snapshot([segment.base_offset for segment in self._segments])

    def _save_aborted(self, segment: Segment) -> None:
        abort_index.save(
            self._disk, self.directory, self.aborted, base_offset=segment.base_offset, next_offset=segment.next_offset
        )

    def _before_swap(self, group: Sequence[Segment]) -> None:
        """Called before compaction replaces `group` with one segment."""
        abort_index.save(
            self._disk,
            self.directory,
            self.aborted,
            base_offset=group[0].base_offset,
            next_offset=group[-1].next_offset,
        )
        self._allow_gaps()

    def _allow_gaps(self) -> None:
        """Durably mark the log as sparse before its first gap, so recovery accepts gaps under any cleanup policy."""
        if not self._has_sparse_mark:
            save_sparse_mark(self._disk, self.directory)
            self._has_sparse_mark = True
        self._segments.sparse = True

    def _refusal(self) -> StorageError:
        return StorageError(f"{self} takes no appends: {self.offline}")

    # Reading

    def read(self, offset: Offset, *, max_bytes: int, end: Offset, min_one: bool = True) -> ReadResult | None:
        """Read whole batches, starting with the one that contains `offset` and ending below `end`.

        Return at most `max_bytes`, but at least one batch if `min_one` is set. Return None on a page cache miss. The
        caller then awaits `read_cold` with the same arguments.

        Raises:
            ApiError: OFFSET_OUT_OF_RANGE outside [log start, log end].
            CorruptionError: the bytes on disk are damaged.
            StorageError: a disk operation failed.
        """
        planned = self.plan_read(offset, end)
        read = None if planned is None else planned.read_cached(max_bytes)
        if planned is not None and read is not None and read.unfit_bytes and min_one:
            return planned.read_cached(read.unfit_bytes)
        return read

    def plan_read(self, offset: Offset, end: Offset) -> PlannedRead | None:
        """Locate the batches that `read` would return. None if that needs the device. Raises as `read`."""
        return self._reader.plan(offset, self._check_range(offset, end))

    async def read_cold(self, offset: Offset, *, max_bytes: int, end: Offset, min_one: bool = True) -> ReadResult:
        """Like `read`, but wait for the disk off the event loop. Retry if the log is truncated meanwhile."""
        while True:
            if self._is_closed:
                raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, f"{self} is closed")
            below = self._check_range(offset, end)
            changes = self._reader.changes
            try:
                result = await self._reader.read_cold(offset, max_bytes=max_bytes, end=below, min_one=min_one)
            except (StorageError, CorruptionError):
                # If the log changed during the read, the error does not indicate a disk failure.
                if changes == self._reader.changes:
                    raise
                continue
            if result is not None and changes == self._reader.changes:
                return result

    def _check_range(self, offset: Offset, end: Offset) -> Offset:
        if not self.log_start_offset <= offset <= self.log_end_offset:
            raise ApiError(
                ErrorCode.OFFSET_OUT_OF_RANGE,
                f"{self}: {offset} is not in [{self.log_start_offset}, {self.log_end_offset}]",
            )
        if self.corruption is not None and end > self._corrupt_from:
            if offset >= self._corrupt_from:
                raise self.corruption
            return Offset(self._corrupt_from)
        return min(end, self.log_end_offset)

    def offset_for_timestamp(self, timestamp_ms: TimestampMs, *, end: Offset) -> lookup.Found | None:
        """The first record below `end` whose timestamp is >= `timestamp_ms`; None when there is none.

        Raises:
            CorruptionError, StorageError: as `read`.
            LogChangedError: the search may pause (`model.slices`), and the log has changed meanwhile.
            ApiError: NOT_LEADER_OR_FOLLOWER if it was closed meanwhile.
        """
        with lookup.pausing(partial(self._pause_search, self._reader.changes)):
            return times.first_since(
                self._segments, timestamp_ms, start=self.log_start_offset, end=min(end, self.log_end_offset)
            )

    def max_timestamp_offset(self, end: Offset) -> lookup.Found | None:
        """The first record below `end` with the largest timestamp (KIP-734), or None. Raises as `offset_for_timestamp`."""
        with lookup.pausing(partial(self._pause_search, self._reader.changes)):
            return times.newest(self._segments, start=self.log_start_offset, end=min(end, self.log_end_offset))

    def _pause_search(self, changes: int, segment: Segment) -> None:
        pause()
        if self._is_closed:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, f"{self} is closed")
        if changes != self._reader.changes:
            raise LogChangedError
        self._segments.touch(segment)

    # Durability

    def files_to_sync(self) -> tuple[list[File], Offset]:
        """The unsynced files, oldest first, and the log end that their sync covers. Only one sync may run at a time."""
        self._sync_limit = _NO_LIMIT
        files = [*self._segments.begin_sync(), *self._epoch_file.begin_sync(), *self._producers.begin_sync()]
        return files, self.log_end_offset

    def mark_flushed(self, end: Offset, files: list[File]) -> None:
        """Record that the `files` from `files_to_sync` were synced. Offsets truncated since then do not count."""
        flushed = min(end, self._sync_limit, self.log_end_offset)
        if flushed > self.flushed_offset:
            self.flushed_offset = Offset(flushed)
        self._segments.end_sync(files)
        self.wants_sync = self._segments.wants_sync
        self._epoch_file.end_sync(files)
        self._producers.end_sync(files)

    def take_offline(self, error: StorageError) -> None:
        """Refuse further appends after a failed sync in the log directory, because unflushed records may be lost."""
        self.compactor.stop()
        if self._failure is None:
            self._failure = error

    # Compaction

    def cleanable(self, *, high_watermark: Offset, now_ms: TimestampMs) -> Cleanable | None:
        """The range to compact, or None if nothing is dirty or the log must not be changed."""
        if self.offline is not None or self._is_closed:
            return None
        return self.compactor.cleanable(limit=self._clean_limit(high_watermark), now_ms=now_ms)

    async def clean(
        self, *, high_watermark: Offset, now_ms: TimestampMs, workers: Workers, key_map_bytes: int
    ) -> Cleaned | None:
        """Compact the dirty range below `high_watermark`. See `Compactor.clean`.

        Raises:
            CorruptionError, StorageError: as `Compactor.clean`.
        """
        if self.offline is not None or self._is_closed:
            return None
        return await self.compactor.clean(
            limit=self._clean_limit(high_watermark), now_ms=now_ms, workers=workers, key_map_bytes=key_map_bytes
        )

    def _clean_limit(self, high_watermark: Offset) -> Offset:
        """A record may supersede an older one only if it is durable and not in an open transaction."""
        return Offset(min(self.producers.stable_below(high_watermark), self.flushed_offset))

    # Truncation

    def step_towards(self, offset: Offset, *, most: int) -> Offset:
        """`offset`, or a higher offset to truncate at first, which removes only `most` segments."""
        if len(self._segments) <= most:
            return offset
        base = Offset(self._segments[-most].base_offset)
        return base if max(offset, self.log_start_offset) < base < self.log_end_offset else offset

    def discard_oldest(self, *, now_ms: TimestampMs, most: int) -> int:
        """Remove `most` segments from the start of a longer log, whatever its retention. Return the number removed.

        Raises:
            CorruptionError, StorageError: as `delete_old_segments`.
        """
        if len(self._segments) <= most:
            return 0
        self.compactor.stop()
        start = Offset(self._segments[most].base_offset)
        self.advance_log_start(start)
        return self.delete_old_segments(now_ms=now_ms, high_watermark=start, most=most)

    def is_ready_to_truncate(self, offset: Offset) -> bool:
        """Whether `truncate_to` can restore the producer state without reading the log. See `prepare_truncation`."""
        if not self.log_start_offset < offset < self.log_end_offset:
            return True
        return self.producers.can_undo(offset) or (self._prepared is not None and self._prepared[0] == offset)

    async def prepare_truncation(self, offset: Offset, in_slices: producer_replay.InSlices) -> None:
        """Rebuild the producer state below `offset` for `truncate_to`. Give up if segments change meanwhile.

        Raises:
            CorruptionError, StorageError: as `read`.
        """
        changes = self._reader.changes

        def is_stale() -> bool:
            return self._is_closed or changes != self._reader.changes

        if is_stale() or self.is_ready_to_truncate(offset):
            return
        try:
            table = await in_slices(partial(self._producers.newest_table, offset, may_pause=True))
            if not is_stale():
                await producer_replay.replay_in_slices(
                    self._disk, self._segments, table, offset, in_slices=in_slices, is_stale=is_stale
                )
        except (CorruptionError, StorageError):
            # If the log changed during a read, the error does not indicate a disk failure.
            if not is_stale():
                raise
        if not is_stale():
            self._prepared = offset, table

    def truncate_to(self, offset: Offset) -> None:
        """Remove everything from `offset` on; the log end becomes `offset`, or the start of the batch it lies in.

        Raises:
            DiskFullError: nothing was changed, unless the log is `offline` now.
            StorageError: a disk operation failed, and the log takes no more appends.
        """
        if offset <= self.log_start_offset and offset < self.log_end_offset:
            self.truncate_fully_and_start_at(offset)
            return
        with self._changing_whole():
            if offset < self.log_end_offset:
                self._cut(offset)
            else:
                self._epoch_file.cut(self.log_end_offset)

    @contextmanager
    def _changing_whole(self) -> Iterator[None]:
        """Guard a change of several steps: a disk error in the middle leaves the log inconsistent."""
        self._half_cut = False
        try:
            yield
        except StorageError as error:
            if self._half_cut or not isinstance(error, DiskFullError):
                self._failure = error
            raise

    def _cut(self, offset: int) -> None:
        self.compactor.stop()
        self._reader.forget()
        prepared, self._prepared = self._prepared, None
        segment = self._segments.covering(offset)
        lookup.require_indexes(segment)
        found = lookup.locate(segment, offset)
        position, end = (segment.size, segment.next_offset) if found is None else found
        # Lower the recovery limit first, so a restart does not trust new bytes at previously synced positions. Steps
        # that need space also come first, so a full disk changes nothing. Recovery restores epochs that were dropped
        # too early.
        self._limit_recovery(segment.base_offset)
        self._epoch_file.cut(Offset(end))
        self._half_cut = True
        self._producers.drop_above(end)
        self._segments.cut(segment, position, end)
        self.log_end_offset = Offset(end)
        if not self.producers.truncate(end):
            self._rebuild_producers(prepared[1] if prepared is not None and prepared[1].end <= end else None)
        self.aborted.truncate(end)
        self.flushed_offset = Offset(min(self.flushed_offset, end))
        self._sync_limit = min(self._sync_limit, end)
        self.compactor.cut(Offset(end))
        if end <= self._corrupt_from:
            self.corruption = None

    def _rebuild_producers(self, prepared: ProducerTable | None) -> None:
        """After a deep truncation, replay the headers that `prepare_truncation` has not read. The next append needs them."""
        table = prepared or self._producers.newest_table(self.log_end_offset)
        producer_replay.replay(self._segments, table, self.log_end_offset)
        table.end = self.log_end_offset
        self.producers.restore(table)

    def _limit_recovery(self, offset: int) -> None:
        save_recovery_limit(self._disk, self.directory, Offset(offset))
        self._has_recovery_limit = True

    def truncate_fully_and_start_at(self, offset: Offset) -> None:
        """Remove all records; the log then starts and ends at `offset` (a follower behind the leader's log start)."""
        self.compactor.stop()
        self._reader.forget()
        self._prepared = None
        with self._changing_whole():
            self._limit_recovery(min(offset, self.log_start_offset))
            self._epoch_file.clear()
            self._half_cut = True
            self._producers.clear(offset)
            self._segments.begin_anew(offset)
            self._disk.sync_dir(self.directory)
            self.log_start_offset = offset
            self.log_end_offset = offset
            self.flushed_offset = offset
            self._sync_limit = offset
            self.corruption = None
            self.compactor.cut(Offset(0))

    def advance_log_start(self, offset: Offset) -> bool:
        """Raise the log start to `offset`, at most the log end (I13: it never goes back); True when it moved."""
        offset = Offset(min(offset, self.log_end_offset))
        if offset <= self.log_start_offset:
            return False
        self.log_start_offset = offset
        self._epoch_file.truncate_from_start(offset)
        return True

    def prepare_retention(self, *, now_ms: TimestampMs, most: int) -> None:
        """Rebuild, with pauses, the damaged indexes that `delete_old_segments` would have to rebuild without any.

        Raises:
            CorruptionError, StorageError: as `read`.
        """
        if timed := retention.to_verify(self._segments, self.config, now_ms=now_ms, most=most):
            with suppress(LogChangedError, ApiError), lookup.pausing(partial(self._pause_search, self._reader.changes)):
                for segment in timed:
                    lookup.between_reads(segment)
                    lookup.newest_is_true(segment)

    def delete_old_segments(self, *, now_ms: TimestampMs, high_watermark: Offset, most: int | None = None) -> int:
        """Remove whole segments that are past retention, oldest first and at most `most`. Return their number.

        Only segments below `high_watermark` qualify, because a follower may still need uncommitted records.

        Raises:
            StorageError: a disk operation failed.
        """
        segments, config = self._segments, self.config
        self.is_retention_put_off = self.compactor.is_running
        if self.is_retention_put_off:
            return 0
        count = retention.removable(
            segments,
            config,
            now_ms=now_ms,
            high_watermark=high_watermark,
            log_start_offset=self.log_start_offset,
            most=most,
        )
        if count == len(segments):
            count -= 1
            # Retention must work on a full disk. Closed segments can be deleted even if the roll fails.
            with suppress(DiskFullError):
                segments.roll()
                self._take_snapshot()
                count += 1
        elif segments.first.max_timestamp > now_ms:
            # The segment has not expired. Verify its timestamp, so that the next check is correct if the index was
            # damaged.
            lookup.newest_is_true(segments.first)
        for removed in range(count):
            oldest = segments.first
            following = segments.after(oldest)
            assert following is not None
            if retention.is_expired(oldest, config, now_ms) and not lookup.newest_is_true(oldest):
                return removed
            self._reader.forget()
            self.advance_log_start(Offset(following.base_offset))
            segments.remove_first()
            self._producers.drop_below(segments.first.base_offset)
            self.aborted.drop_below(segments.first.base_offset)
        return count

    def expire_producers(self, *, now_ms: TimestampMs, expiration_ms: int) -> int:
        """Remove the idempotent producers that have been idle for `expiration_ms`. Return their number."""
        return self.producers.expire(now_ms=now_ms, expiration_ms=expiration_ms)

    def close(self, *, to_be_deleted: bool = False) -> None:
        """Write indexes, epochs and producer state, and close the files. The caller syncs first (`files_to_sync`).

        With `to_be_deleted` nothing is written, so the call also works on a full disk.

        Raises:
            StorageError: the epochs could not be written, so the shutdown must not be marked as clean.
        """
        self.compactor.stop()
        self._is_closed = True
        self._reader.forget()
        writes = self.offline is None and not to_be_deleted
        try:
            if writes:
                self._epoch_file.save(self.log_end_offset)
                self._save_aborted(self._segments.active)
                self._take_snapshot()
        finally:
            self._epoch_file.close()
            self._producers.close()
            self._segments.close(write_indexes=writes)
