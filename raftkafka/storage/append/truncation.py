"""Removes the end of a log.

Invariant: a disk error in the middle of a truncation takes the log offline.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from raftkafka.model.errors import CorruptionError, DiskFullError, StorageError
from raftkafka.model.ids import Offset
from raftkafka.ports.disk import Disk
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.cleanup.compaction import Compactor
from raftkafka.storage.epoch_file import EpochFile
from raftkafka.storage.producers import replay as producer_replay
from raftkafka.storage.producers.state import ProducerState, encode
from raftkafka.storage.read import lookup
from raftkafka.storage.read.log_reads import LogChangedError, LogReads
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.saved_log import SavedLog
from raftkafka.storage.segment.segments import Segments


class LogTruncation:
    """Moves the end of one log back, or restarts the log at an offset."""

    def __init__(
        self,
        state: Appender,
        *,
        disk: Disk,
        directory: str,
        segments: Segments,
        reads: LogReads,
        epoch_file: EpochFile,
        producers: ProducerState,
        compactor: Compactor,
        saved: SavedLog,
    ) -> None:
        self._state = state
        self._disk = disk
        self._directory = directory
        self._segments = segments
        self._reads = reads
        self._epoch_file = epoch_file
        self._producers = producers
        self._compactor = compactor
        self._saved = saved
        self._half_cut = False
        self._prepared: tuple[Offset, ProducerTable] | None = None
        """The offset of the next truncation, and the producers below it."""

    def step_towards(self, offset: Offset, *, most: int) -> Offset:
        """`offset`, or a higher offset to truncate at first, which removes only `most` segments."""
        if len(self._segments) <= most:
            return offset
        base = Offset(self._segments[-most].base_offset)
        return base if max(offset, self._state.log_start_offset) < base < self._state.log_end_offset else offset

    def _lowest_cut(self) -> int:
        """Below it, the log starts again. A cut at the log start keeps the producers of the records before it."""
        return self._state.log_start_offset or int(not self._state.config.is_tiered)

    def is_ready_to_truncate(self, offset: Offset) -> bool:
        """Whether `truncate_to` can restore the producer state without reading the log. See `prepare_truncation`."""
        if not self._lowest_cut() <= offset < self._state.log_end_offset:
            return True
        return self._state.producers.can_undo(offset) or (self._prepared is not None and self._prepared[0] == offset)

    async def prepare_truncation(self, offset: Offset, in_slices: producer_replay.InSlices) -> None:
        """Rebuild the producer state below `offset` for `truncate_to`. Give up if segments change meanwhile.

        Raises:
            CorruptionError, StorageError: as `LogReads.read`.
        """
        if not self.is_ready_to_truncate(offset) and (table := await self._table_at(offset, in_slices)) is not None:
            self._prepared = offset, table

    async def snapshot_at(self, offset: Offset, in_slices: producer_replay.InSlices) -> bytes:
        """The producers below `offset`, encoded. Raises LogChangedError, or as `LogReads.read`."""
        if not self._reads.is_closed and (content := self._producers.snapshot_at(offset)) is not None:
            return content
        if (table := await self._table_at(offset, in_slices)) is None:
            raise LogChangedError
        return await in_slices(partial(encode, table, may_pause=True))

    async def _table_at(self, offset: Offset, in_slices: producer_replay.InSlices) -> ProducerTable | None:
        changes = self._reads.changes

        def is_stale() -> bool:
            return self._reads.is_closed or changes != self._reads.changes

        if is_stale():
            return None
        try:
            table = await in_slices(partial(self._producers.newest_table, offset, may_pause=True))
            if not is_stale():
                await producer_replay.replay_in_slices(
                    self._disk, self._segments, table, offset, in_slices=in_slices, is_stale=is_stale
                )
        except CorruptionError, StorageError:
            # If the log changed during a read, the error does not indicate a disk failure.
            if not is_stale():
                raise
        return None if is_stale() else table

    def truncate_to(self, offset: Offset) -> None:
        """Remove everything from `offset` on, and a batch in which it lies. The log then ends with its last batch.

        Raises:
            DiskFullError: nothing was changed, unless the log is `offline` now.
            StorageError: a disk operation failed, and the log takes no more appends.
        """
        if offset < min(self._lowest_cut(), self._state.log_end_offset):
            self.truncate_fully_and_start_at(offset)
            return
        splits_batch = False
        with self._changing_whole():
            if offset < self._state.log_end_offset:
                splits_batch = self._cut(offset)
            else:
                self._epoch_file.cut(self._state.log_end_offset)
        if self._state.log_end_offset < self._state.log_start_offset:
            # The log began within the batch that was removed, or in a gap, which has no batch that the producers lack.
            kept = None if splits_batch else ProducerTable(offset, self._state.producers.packed.items())
            self.truncate_fully_and_start_at(offset, kept)

    @contextmanager
    def _changing_whole(self) -> Iterator[None]:
        """Guard a change of several steps: a disk error in the middle leaves the log inconsistent."""
        self._half_cut = False
        try:
            yield
        except StorageError as error:
            if self._half_cut or not isinstance(error, DiskFullError):
                self._state.failure = error
            raise

    def _cut(self, offset: int) -> bool:
        """Returns whether `offset` lay behind the start of a batch."""
        self._compactor.stop()
        self._reads.forget()
        prepared, self._prepared = self._prepared, None
        segment = self._segments.covering(offset)
        lookup.require_indexes(segment)
        found = lookup.locate(segment, offset)
        position, end = (segment.size, segment.next_offset) if found is None else found
        splits_batch = found is not None and next(lookup.headers_from(segment, position))[1].base_offset < offset
        # Lower the durable end first, so a restart does not trust new bytes at previously synced positions. Steps
        # that need space also come first, so a full disk changes nothing. Recovery restores epochs that were dropped
        # too early.
        self._saved.before_cut(segment.base_offset, end)
        if self._segments.void_from(segment, position):
            self._state.limit_durable(Offset(end))  # the next step may fail
        self._epoch_file.cut(Offset(end))
        self._half_cut = True
        self._state.limit_durable(Offset(end))
        self._producers.drop_above(end)
        self._segments.cut(segment, position, end)
        self._state.log_end_offset = Offset(end)
        if not self._state.producers.truncate(end):
            self._rebuild_producers(prepared[1] if prepared is not None and prepared[1].end <= end else None)
        self._producers.aborted.truncate(end)
        self._compactor.cut(Offset(end))
        if end <= self._state.corrupt_from:
            self._state.corruption = None
        return splits_batch

    def _rebuild_producers(self, prepared: ProducerTable | None) -> None:
        """After a deep truncation, replay the headers that `prepare_truncation` has not read. The next append needs them."""
        table = prepared or self._producers.newest_table(self._state.log_end_offset)
        producer_replay.replay(self._segments, table, self._state.log_end_offset)
        table.end = self._state.log_end_offset
        self._state.producers.restore(table)

    def truncate_fully_and_start_at(
        self, offset: Offset, producers: ProducerTable | None = None, *, keep_from: Offset | None = None
    ) -> None:
        """Remove all records; the log then starts and ends at `offset` (a follower behind the leader's log start).

        `producers` are those of the records below, if the object store has them. For `keep_from`, see `Segments.begin_anew`.
        """
        self._compactor.stop()
        self._reads.forget()
        self._prepared = None
        with self._changing_whole():
            # A crash may leave only the oldest segments, which can end below the log start.
            self._saved.before_cut(0, 0)
            self._segments.void_all()
            self._state.limit_durable(min(offset, self._state.log_start_offset))  # the next step may fail
            if producers is not None:
                self._producers.save(producers)
            self._epoch_file.clear()
            self._half_cut = True
            # A crash may leave the old segments, and those of a tiered log need their snapshots.
            self._producers.drop_above(-1 if producers is None else offset)
            self._segments.begin_anew(offset, keep_from)
            self._producers.clear(offset, producers)
            self._disk.sync_dir(self._directory)
            self._saved.after_restart(offset)
            self._state.log_start_offset = offset
            self._state.log_end_offset = offset
            self._state.flushed_offset = offset
            self._state.syncing_offset = offset
            self._state.corruption = None
            self._compactor.cut(Offset(0))
