"""Removes the records below a mirror's log start from the segment that they share with later ones.

The source deletes whole segments, but these need not end where a mirror's do. The first segment is therefore
copied without the deleted records, in the steps of a compaction. Markers and producers' batch headers stay, so a replay
of the segment gives the same producer state.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.ids import Offset
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.cleanup.cleaning_reader import Workers
from raftkafka.storage.cleanup.compaction import Compactor
from raftkafka.storage.producers.state import ProducerState
from raftkafka.storage.read.log_reads import LogReads
from raftkafka.storage.segment import rolling
from raftkafka.storage.segment.segments import Segments

BYTES_PER_MS: Final = 64
"""Over time, a log copies only this much more than it frees. A segment of 1 GiB waits at most five hours."""
HEAD_START_MS: Final = 300_000
"""A small segment is trimmed at the first look."""


class LogTrimming:
    """The trimming of one log. Its methods raise CorruptionError and StorageError."""

    def __init__(
        self, state: Appender, *, segments: Segments, reads: LogReads, producers: ProducerState, compactor: Compactor
    ) -> None:
        self._state = state
        self._segments = segments
        self._reads = reads
        self._producers = producers
        self._compactor = compactor
        self._trimmed_ms: int | None = None
        self._left = (-1, 0)
        """The base offset of the segment that was trimmed last, and the bytes that have stayed below the log start."""

    @property
    def _may_change(self) -> bool:
        state = self._state
        return state.config.is_mirror and not (state.failure or state.corruption or self._reads.is_closed)

    def roll_if_overdue(self) -> bool:
        """One append may span several of the source's segments. Compaction would never reach the older ones."""
        if is_overdue := self._may_change and rolling.is_overdue(self._segments.active, self._state.config):
            self._roll()
        return is_overdue

    async def due_bytes(self, now_ms: int) -> int:
        """The bytes that a trim would copy, or 0 if none is due."""
        state, first = self._state, self._segments.first
        start = state.log_start_offset
        is_deleted = not state.tier_start < start <= state.tier_end  # or else local retention has moved the start
        if not (self._may_change and is_deleted and first.base_offset < start < first.next_offset):
            return 0
        if self._reads.plan_read(start, state.log_end_offset) is None:
            await self._reads.read_cold(start, max_bytes=1, end=state.log_end_offset, min_one=False)
        if (position := self._start_position()) is None:
            return 0
        if self._trimmed_ms is None:
            self._trimmed_ms = now_ms - HEAD_START_MS
        first = self._segments.first
        freed = position - (self._left[1] if self._left[0] == first.base_offset else 0)
        allowed = freed + BYTES_PER_MS * abs(now_ms - self._trimmed_ms)
        return first.size - freed if freed > 0 and first.size - position <= allowed else 0

    def close_first(self) -> None:
        """Roll the first segment if it is the active one. It must be synced before `trim`."""
        if self._may_change and self._segments.first is self._segments.active:
            self._roll()

    async def trim(self, *, high_watermark: Offset, now_ms: int, workers: Workers) -> int:
        """Return the bytes freed. Nothing changes unless the first segment is closed, synced and committed."""
        first, start = self._segments.first, self._state.log_start_offset
        is_settled = first is not self._segments.active and not first.is_dirty and first.next_offset <= high_watermark
        if not (self._may_change and is_settled) or (position := self._start_position()) is None:
            return 0
        if (cleaned := await self._compactor.trim(below=start, now_ms=now_ms, workers=workers)) is None:
            return 0
        freed = cleaned.bytes_before - cleaned.bytes_after
        self._trimmed_ms, self._left = now_ms, (first.base_offset, position - freed)
        return freed

    def _start_position(self) -> int | None:
        """Where the log start lies in the first segment. None if it lies in another one, or is not in the page cache."""
        state = self._state
        planned = self._reads.plan_read(state.log_start_offset, state.log_end_offset) if self._may_change else None
        return planned.position if planned is not None and planned.segment is self._segments.first else None

    def _roll(self) -> None:
        self._segments.roll()
        self._producers.take_snapshot(self._segments)
