"""Reads and searches a log. Invariant: it never serves damaged bytes (I15)."""

from __future__ import annotations

from contextlib import AbstractContextManager
from functools import partial
from typing import NamedTuple

from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, StorageError
from raftkafka.model.ids import Offset, TimestampMs
from raftkafka.model.slices import pause
from raftkafka.ports.disk import File
from raftkafka.record.header import HEADER_BYTES, BatchHeader, read_header
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.read import lookup, times
from raftkafka.storage.read.planned_read import PlannedRead, ReadResult
from raftkafka.storage.read.reader import LogReader
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import Segments


class LogChangedError(Exception):
    """Segments were truncated, replaced or removed while a search had paused. The caller starts again."""


class EmptyTail(NamedTuple):
    """Offsets without a record, with which the readable part of a log has ended."""

    start: Offset
    end: Offset
    last_batch: bytes


class LogReads:
    """The reads of one log. They stay within its offsets, and notice if it changes while they wait."""

    def __init__(self, state: Appender, *, segments: Segments, reader: LogReader) -> None:
        self._state = state
        self._segments = segments
        self._reader = reader
        self.is_closed = False
        self.empty_tail: EmptyTail | None = None
        """A note of the last fetch that has found one. `forget` drops it."""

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
            if self.is_closed:
                raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, f"{self._state} is closed")
            below = self._check_range(offset, end)
            changes = self._reader.changes
            try:
                result = await self._reader.read_cold(offset, max_bytes=max_bytes, end=below, min_one=min_one)
            except StorageError, CorruptionError:
                # If the log changed during the read, the error does not indicate a disk failure. A raised start counts
                # too, because the epochs below it are forgotten before their segments go.
                if changes == self._reader.changes and offset >= self._state.log_start_offset:
                    raise
                continue
            if result is not None and changes == self._reader.changes:
                return result

    def read_part(self, offset: Offset, position: int, size: int) -> bytes | memoryview | None:
        """Bytes of the segment that has `offset`. None on a page cache miss. Raises as `read`.

        They are not verified, so the caller needs a checksum of its own from an earlier read.
        """
        return self._file_with(offset).read_cached(position, size)

    async def read_part_cold(self, offset: Offset, position: int, size: int) -> bytes:
        """Like `read_part`, but wait for the disk off the event loop."""
        return await self._reader.disk.read_cold(self._file_with(offset), position, size)

    def _file_with(self, offset: Offset) -> File:
        if self.is_closed:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, f"{self._state} is closed")
        self._check_range(offset, Offset(offset + 1))
        segment = self._segments.covering(offset)
        self._segments.touch(segment)
        return segment.opened()

    def header_at(self, offset: Offset) -> BatchHeader | None:
        """The header of the batch with this offset, or of the next one. It may wait for the device. Raises as `read`."""
        if not self._state.log_start_offset <= offset < self._state.log_end_offset:
            return None
        segment = self._segments.covering(offset)
        self._segments.touch(segment)
        lookup.require_indexes(segment)
        found = lookup.locate(segment, offset)
        return None if found is None else read_header(segment.opened().read(found[0], HEADER_BYTES))

    def _check_range(self, offset: Offset, end: Offset) -> Offset:
        log_start, log_end = self._state.log_start_offset, self._state.log_end_offset
        if not log_start <= offset <= log_end:
            raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE, f"{self._state}: {offset} is not in [{log_start}, {log_end}]")
        if self._state.corruption is not None and end > self._state.corrupt_from:
            if offset >= self._state.corrupt_from:
                raise self._state.corruption
            return Offset(self._state.corrupt_from)
        return end if end < log_end else log_end  # noqa: FURB136 - `min` is five times slower

    def offset_for_timestamp(self, timestamp_ms: TimestampMs, *, end: Offset) -> lookup.Found | None:
        """The first record below `end` whose timestamp is >= `timestamp_ms`; None when there is none.

        Raises:
            CorruptionError, StorageError: as `read`.
            LogChangedError: the search may pause (`model.slices`), and the log has changed meanwhile.
            ApiError: NOT_LEADER_OR_FOLLOWER if it was closed meanwhile.
        """
        with self.searching():
            return times.first_since(
                self._segments,
                timestamp_ms,
                start=self._state.log_start_offset,
                end=min(end, self._state.log_end_offset),
            )

    def max_timestamp_offset(self, end: Offset) -> lookup.Found | None:
        """The first record below `end` with the largest timestamp (KIP-734), or None. Raises as `offset_for_timestamp`."""
        with self.searching():
            return times.newest(
                self._segments, start=self._state.log_start_offset, end=min(end, self._state.log_end_offset)
            )

    @property
    def changes(self) -> int:
        return self._reader.changes

    def forget(self) -> None:
        """Invalidate the reads in progress, because segments are truncated or removed."""
        self._reader.forget()
        self.empty_tail = None

    def searching(self) -> AbstractContextManager[None]:
        """Within this block, `lookup` may pause. It then raises as `offset_for_timestamp`."""
        return lookup.pausing(partial(self._pause_search, self._reader.changes))

    def _pause_search(self, changes: int, segment: Segment) -> None:
        pause()
        if self.is_closed:
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, f"{self._state} is closed")
        if changes != self._reader.changes:
            raise LogChangedError
        self._segments.touch(segment)
