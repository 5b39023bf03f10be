"""Reads the newest batches of a log from the page cache, for plain fetches.

Layer 2. It uses only the append state and keeps nothing, so a truncation or a roll has nothing to invalidate.
Invariant (I15): every batch that it returns is verified in this very call. It never reports damage: in any doubt it
returns None, and the general read decides.
"""

from __future__ import annotations

from bisect import bisect_left
from struct import Struct
from typing import Final

from raftkafka.ports.disk import Bytes
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.batches import walk
from raftkafka.storage.read.runs import run_in
from raftkafka.storage.segment.segment_end import SegmentEnd

SKIPPED_MAX_BYTES: Final = 72 << 10
"""How much a read may take in besides its records. It begins at an indexed batch, which is usually an earlier one."""

_ENTRY: Final = Struct(">II")
_RULES: Final = Struct("=4q").pack
_INT32_MAX: Final = 2**31 - 1


def read_tail(state: Appender, offset: int, end: int, max_bytes: int, /) -> bytes | None:
    """All batches from the one with `offset` up to `end`.

    None unless they are cached, fit into `max_bytes`, and are in the active segment and its latest epoch. They must also
    have records and no gaps.

    Raises:
        StorageError: the read has failed.
    """
    segment = state.segment
    # Only the active segment has room, and a truncation ends it.
    if segment.room_size <= 0 or state.corruption is not None or segment.file is None:
        return None
    if (
        segment.offset_entries is None
        or max_bytes <= 0
        or not segment.base_offset <= offset < end <= segment.next_offset
    ):
        return None
    start, stop, indexed = _window_of(segment, segment.offset_entries, offset, end)
    if not 0 < stop - start <= max_bytes + SKIPPED_MAX_BYTES:
        return None
    chunk = segment.file.read_cached(start, stop - start)
    if chunk is None or (found := _first_in(chunk, indexed, segment.base_offset, offset)) is None:
        return None
    position, base_offset = found
    records = memoryview(chunk)[position : position + max_bytes]
    size, _, next_offset, _, empty = run_in(records, _RULES(base_offset, end, 0, segment.room_epoch))
    return bytes(records[:size]) if size and next_offset == end and not empty else None


def backlog_bytes(state: Appender, offset: int, end: int) -> int:
    """At most what the general way counts toward `min_bytes` for the batches from `offset` up to `end`. It reads no file."""
    segment = state.segment
    if end <= segment.base_offset:
        return 0
    if offset < segment.base_offset:
        return _INT32_MAX  # A read ends with its segment, so waiting would not add to it.
    if (entries := segment.offset_entries) is None:
        return 0
    first = _entries_below(entries, offset - segment.base_offset)
    last = _entries_below(entries, end - segment.base_offset) - 1
    return _entry(entries, last)[1] - _entry(entries, first)[1] if first < last else 0


def _window_of(segment: SegmentEnd, entries: bytearray, offset: int, end: int) -> tuple[int, int, int]:
    """The positions between which the batches lie, and the last offset of the batch at the first position, or -1."""
    first = _entries_below(entries, offset - segment.base_offset + 1) - 1
    following = _entries_below(entries, end - segment.base_offset)
    stop = _entry(entries, following)[1] if following < len(entries) // _ENTRY.size else segment.size
    if first < 0:
        return 0, stop, -1
    relative, start = _entry(entries, first)
    return start, stop, segment.base_offset + relative


def _entries_below(entries: bytearray, relative: int) -> int:
    return bisect_left(range(len(entries) // _ENTRY.size), relative, key=lambda at: _entry(entries, at)[0])


def _entry(entries: bytearray, at: int) -> tuple[int, int]:
    """The last offset of a batch, relative to the segment, and its position."""
    return _ENTRY.unpack_from(entries, at * _ENTRY.size)


def _first_in(chunk: Bytes, indexed: int, expected: int, offset: int) -> tuple[int, int] | None:
    """The position and the base offset of the batch with `offset`, if the batches up to it continue the index entry."""
    for batch in walk(chunk):
        is_indexed = not batch.position and indexed >= 0
        if batch.last_offset != indexed if is_indexed else batch.base_offset != expected:
            break
        if batch.last_offset >= offset:
            return batch.position, batch.base_offset
        expected = batch.last_offset + 1
    return None
