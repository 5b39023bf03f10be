"""Selects the records of batches: by key for compaction, and by time for ListOffsets.

Layer 1, pure. `_sift.c` returns the same results for every input, and is used if it was compiled. Invariant (I14): keys
are stored and compared in full. Kafka's cleaner compares digests, and loses one of two keys that collide.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, Protocol

from raftkafka.compiled import load
from raftkafka.model.slices import sliced
from raftkafka.record.header import BatchHeader, Buffer
from raftkafka.record.rewrite import RawRecord, delete_horizon_ms, raw_records
from raftkafka.record.scanning import TIME_MAX, TIME_MIN, outline
from raftkafka.record.varint import encode_varint

TIME_MAX_MS: Final = (1 << 62) - 1
"""A batch with a timestamp further from 1970 is kept unchanged, because deltas from a delete horizon could exceed 64
bits. A topic may accept any timestamp.
"""
LIMIT_BYTES_MAX: Final = (1 << 31) - 1
COMPILED_ENTRY_BYTES: Final = 48
"""Memory for a key besides its own bytes: its offset, its length, and up to four slots."""
PYTHON_ENTRY_BYTES: Final = 176
"""The same in Python: a slot in a dict that is two thirds full, a `bytes` object and an int."""

Plain = tuple[BatchHeader, Buffer | None]
"""A header and the decompressed records, or None if they cannot be decompressed."""
Reduced = tuple[bytes, int, int, bool]
"""The records that stay, their number, their largest timestamp, and whether their times now count from the horizon."""
Sifted = Reduced | bool | None
"""True if the batch stays as it is, False if no record stays, and None if the records cannot be read."""


class KeyMap(Protocol):
    """The last offset of each key, in bounded memory. One thread uses it at a time."""

    def add(self, batches: Sequence[Plain], /) -> int:
        """Note the keys of the batches, which ascend by offset, until the map is full. Return how many were taken."""
        ...

    def is_superseded(self, header: BatchHeader, /) -> bool:
        """True if `add` has seen that no record of this batch stays, so that it need not be decompressed again.

        The map keeps one bit per offset for this, for as many offsets as its limit has bytes. False means unknown.
        """
        ...

    def sift(self, batches: Sequence[Plain], now_ms: int, horizon_ms: int, keeps_tombstones: bool, /) -> list[Sifted]:
        """What stays of each batch without superseded records, records without a key, and expired tombstones.

        A batch that keeps a tombstone gets `horizon_ms` unless it has a delete horizon. No tombstone expires after an
        unreadable batch, which may hold the deleted value.
        """
        ...


class PythonKeyMap:
    """The reference for the compiled `KeyMap`. It may pause between two records."""

    def __init__(self, limit_bytes: int, entry_bytes: int) -> None:
        self._left_bytes = self._marks_max = max(1, min(limit_bytes, LIMIT_BYTES_MAX))
        self._entry_bytes = entry_bytes
        self._last: dict[bytes, int] = {}
        self._marks = bytearray()
        self._first_offset = 0
        self._added_offset: int | None = None

    def add(self, batches: Sequence[Plain], /) -> int:
        for taken, (header, section) in enumerate(batches):
            if self._left_bytes <= 0:
                return taken
            if self._added_offset is None:
                self._first_offset = header.base_offset
            elif header.base_offset <= self._added_offset:
                self._give_up_marks()
            content = _readable(header, section)
            self._added_offset = header.base_offset if content is None else header.last_offset
            if content is not None:
                self._add(header, content)
        return len(batches)

    def _add(self, header: BatchHeader, content: bytes) -> None:
        for record in sliced(raw_records(content, header)):
            if abs(header.base_timestamp + record.time_delta) > TIME_MAX_MS:
                self._give_up_marks()  # this batch stays even if all its records are superseded
            if (key := record.key) is not None:
                if (before := self._last.get(key)) is None:
                    self._left_bytes -= self._entry_bytes + len(key)
                elif 0 <= (place := before - self._first_offset) < self._marks_max:
                    self._marks += bytes(max(0, place // 8 + 1 - len(self._marks)))
                    self._marks[place // 8] |= 1 << place % 8
                self._last[key] = header.base_offset + record.offset_delta

    def _give_up_marks(self) -> None:
        self._marks, self._marks_max = bytearray(), 0

    def is_superseded(self, header: BatchHeader, /) -> bool:
        first, count = header.base_offset - self._first_offset, header.records_count
        if first < 0 or not 0 < count == header.last_offset_delta + 1 or first + count > 8 * len(self._marks):
            return False
        bits = int.from_bytes(self._marks[first // 8 : (first + count + 7) // 8], "little") >> first % 8
        return ~bits & ((1 << count) - 1) == 0

    def sift(self, batches: Sequence[Plain], now_ms: int, horizon_ms: int, keeps_tombstones: bool, /) -> list[Sifted]:
        results: list[Sifted] = []
        for header, section in batches:
            content, own = _readable(header, section), delete_horizon_ms(header)
            expired = own is not None and now_ms >= own and not keeps_tombstones
            results.append(None if content is None else self._sift(header, content, horizon_ms, expired=expired))
            keeps_tombstones = keeps_tombstones or results[-1] is None
        return results

    def _sift(self, header: BatchHeader, content: bytes, horizon_ms: int, *, expired: bool) -> Sifted:
        kept: list[RawRecord] = []
        newest_ms, retimes = -TIME_MAX_MS, False
        for record in sliced(raw_records(content, header)):
            time_ms = header.base_timestamp + record.time_delta
            if abs(time_ms) > TIME_MAX_MS:
                return None
            if record.key is None or (record.is_tombstone and expired):
                continue
            if self._last.get(record.key, -1) <= header.base_offset + record.offset_delta:
                kept.append(record)
                newest_ms = max(newest_ms, time_ms)
                retimes = retimes or (record.is_tombstone and delete_horizon_ms(header) is None)
        if not kept or (len(kept) == header.records_count and not retimes):
            return bool(kept)
        shift_ms = header.base_timestamp - horizon_ms
        parts = [
            _retimed(content, each, shift_ms) if retimes else content[each.start : each.stop] for each in sliced(kept)
        ]
        return b"".join(parts), len(kept), newest_ms, retimes


def with_horizon(header: BatchHeader, section: Buffer, horizon_ms: int) -> Reduced | None:
    """All records of a control batch, with times that count from `horizon_ms`. None if they cannot be read."""
    content = _readable(header, section)
    records = [] if content is None else list(raw_records(content, header))
    times = [header.base_timestamp + each.time_delta for each in records]
    if content is None or not records or max(map(abs, times)) > TIME_MAX_MS:
        return None
    shift_ms = header.base_timestamp - horizon_ms
    return b"".join([_retimed(content, each, shift_ms) for each in records]), len(records), max(times), True


def find_time_in_python(
    header: BatchHeader, section: Buffer, from_delta: int, since_ms: int, /
) -> tuple[int, int] | None:
    """The time and offset delta of the first record with a time >= `since_ms`, or else of the first newest record.

    Only records from `from_delta` on count, and the delta is -1 if there is none. Return None for malformed records. As
    in `walk`, a batch with a record for each offset is numbered by position. This function never pauses.
    """
    content = bytes(section)
    at, previous, best = 0, -1, (0, -1)
    for index in range(header.records_count):
        try:
            at, time_delta, delta, _ = outline(content, at)
        except IndexError, ValueError:
            return None
        if header.records_count > header.last_offset_delta:
            delta = index
        elif not previous < delta <= header.last_offset_delta:
            return None
        previous = delta
        time_ms = max(TIME_MIN, min(header.base_timestamp + time_delta, TIME_MAX))
        if delta >= from_delta and (best[1] < 0 or best[0] < min(since_ms, time_ms)):
            best = time_ms, delta
    return best if at == len(content) and header.records_count >= 0 else None


def _readable(header: BatchHeader, section: Buffer | None) -> bytes | None:
    """The section, if it holds exactly the stated number of records, with ascending offsets that fit into 64 bits."""
    if section is None or header.records_count < 0 or header.last_offset > TIME_MAX:
        return None
    content = bytes(section)
    at, previous = 0, -1
    for _index in sliced(range(header.records_count)):
        try:
            at, _, delta, _ = outline(content, at)
        except IndexError, ValueError:
            return None
        if not previous < delta <= header.last_offset_delta:
            return None
        previous = delta
    return content if at == len(content) else None


def _retimed(content: bytes, record: RawRecord, shift_ms: int) -> bytes:
    # The attributes are the byte before the time delta, and unused: zero.
    body = b"\0" + encode_varint(record.time_delta + shift_ms) + content[record.rest : record.stop]
    return encode_varint(len(body)) + body


IS_COMPILED: Final = load("records._sift")
if IS_COMPILED:
    from raftkafka.compiled.records._sift import KeyMap as CompiledKeyMap
    from raftkafka.compiled.records._sift import find_time
else:
    find_time = find_time_in_python


def key_map(limit_bytes: int, *, compiled: bool) -> KeyMap:
    """A map that is full once its keys take `limit_bytes` (`log.cleaner.dedupe.buffer.size`)."""
    if compiled:
        return CompiledKeyMap(limit_bytes, COMPILED_ENTRY_BYTES)
    return PythonKeyMap(limit_bytes, PYTHON_ENTRY_BYTES)


__all__ = ["IS_COMPILED", "TIME_MAX_MS", "KeyMap", "Plain", "Reduced", "Sifted", "find_time", "key_map", "with_horizon"]
