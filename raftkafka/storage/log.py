"""The log of one partition: segments, epochs, and how far it is durable.

This module opens, syncs and closes a log. The modules `log_*` have its other methods. Layer 2. Invariants:
- Offsets increase, and only compaction creates gaps.
- One append is one write, and a failed append leaves the log unchanged.
- `flushed_offset` never exceeds the log end, even if a sync completes after a truncation (I1).
- The log never serves damaged bytes or appends after them (I15).
"""

from __future__ import annotations

from raftkafka.model.errors import StorageError
from raftkafka.model.ids import NO_OFFSET, Offset, TimestampMs, TopicIdPartition
from raftkafka.ports.disk import Disk, File
from raftkafka.storage.append.appending import Appended
from raftkafka.storage.config import LogConfig
from raftkafka.storage.log_appends import LogAppends
from raftkafka.storage.log_cleanup import LogCleanup
from raftkafka.storage.log_reads import LogChangedError
from raftkafka.storage.log_state import NO_SYNC_LIMIT
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.recovery.recover import drop_recovery_limit, recover
from raftkafka.storage.segment.open_segments import OpenSegments
from raftkafka.storage.steps import RunsSteps, at_once

__all__ = ["Appended", "Log", "LogChangedError", "ReadResult"]


class Log(LogAppends, LogCleanup):
    """All methods run on the event loop; only the asynchronous ones wait for a device."""

    # Compiled code uses these for each batch. Slots lie together and need no search, but it finds no inherited ones.
    __slots__ = (
        "_failure", "_segments", "corruption", "epochs", "log_end_offset", "log_start_offset", "producers", "tail",
        "wants_sync",
    )  # fmt: skip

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

    def recovery_point_saved(self) -> None:
        """Call once a recent `recovery_point` is durable in the checkpoint, so an older, higher one cannot return."""
        if self._has_recovery_limit:
            drop_recovery_limit(self._disk, self.directory)
            self._has_recovery_limit = False

    def files_to_sync(self) -> tuple[list[File], Offset]:
        """The unsynced files, oldest first, and the log end that their sync covers. Only one sync may run at a time."""
        self._sync_limit = NO_SYNC_LIMIT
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
