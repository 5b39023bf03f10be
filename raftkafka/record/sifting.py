"""Selects the records that compaction keeps.

Pure. Compiled, a call releases the GIL once, however many batches it has: each time that a thread takes the GIL back, it
waits for the event loop. Invariant (I14): a batch that cannot be read completely is neither mapped nor changed.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from raftkafka.model.compiled import memory
from raftkafka.model.slices import PAUSE
from raftkafka.record.header import DELETE_HORIZON, BatchHeader, Buffer
from raftkafka.record.kept import KeptRecords
from raftkafka.record.key_map import KeyMap, Keys
from raftkafka.record.outline import Outline

try:
    import cython  # type: ignore[import-untyped]
except ModuleNotFoundError:
    from raftkafka.model.compiled import cython

TIME_MAX_MS: Final = (1 << 62) - 1
"""A batch with a timestamp further from 1970 is kept unchanged, because deltas from a delete horizon could exceed 64
bits. A topic may accept any timestamp.
"""
_TIME_MAX_MS: Final = TIME_MAX_MS
_OFFSET_MAX: Final = 0x7FFF_FFFF_FFFF_FFFF
_RECORD_BYTES_MIN: Final = 7
_AHEAD_BYTES: Final = 2048

Plain = tuple[BatchHeader, Buffer | None]
"""A header and the decompressed records, or None if they cannot be decompressed."""
Reduced = tuple[bytes, int, int, bool]
"""The records that stay, their number, their largest timestamp, and whether their times count from the horizon."""
Sifted = Reduced | bool | None
"""True if the batch stays as it is, False if no record stays, and None if the records cannot be read."""


class _Batch:
    """A batch of one call, and what stays of it.

    Code without the GIL can follow fields, but cannot take items from a list. So the batches form a balanced tree.
    """

    def __init__(self, header: BatchHeader, section: Buffer | None) -> None:
        self.earlier: _Batch | None = None
        self.later: _Batch | None = None
        self.records = Outline(b"" if section is None else section)
        self.base_offset, _, _, _, _, attributes, self.last_delta, self.base_ms, _, _, _, _, self.count = header
        self.has_horizon = attributes & DELETE_HORIZON != 0
        self.is_readable = (
            section is not None
            and 0 <= self.count <= self.records.end // _RECORD_BYTES_MIN
            and 0 <= self.base_offset <= _OFFSET_MAX - max(self.last_delta, 0)
        )
        self.has_odd_time = self.is_retimed = False
        self.kept = self.kept_at = self.kept_end = 0
        self.newest_ms = -_TIME_MAX_MS


class Sifter:
    """The two passes of one cleaning. Its key map is full at `limit_bytes` (`log.cleaner.dedupe.buffer.size`).

    Both passes get the batches of one log, whose offsets do not overlap. One thread uses it at a time. It may pause.
    """

    def __init__(self, limit_bytes: int) -> None:
        self._map = KeyMap(limit_bytes)
        self._keys = Keys(1)
        self._kept = KeptRecords()
        self._now_ms = self._horizon_ms = 0
        self._added_offset = -1
        self._keeps_tombstones = self._is_busy = False

    def add(self, batches: Sequence[Plain]) -> int:
        """Note the keys of the batches, which ascend by offset, until the map is full. Return how many were taken."""
        root = _tree(self._begin(batches), 0, len(batches))
        try:
            with cython.nogil:
                taken = self._add_all(root)
        finally:
            self._is_busy = False
        return taken

    def is_superseded(self, header: BatchHeader) -> bool:
        """True if `add` has seen that no record of this batch stays, so that it need not be decompressed again."""
        first, count = header.base_offset, header.records_count
        if not 0 < count == header.last_offset_delta + 1 or not 0 <= first <= _OFFSET_MAX - count:
            return False
        offset = first
        while offset < first + count and self._map.is_marked(offset):
            offset += 1
        return offset == first + count

    def sift(self, batches: Sequence[Plain], now_ms: int, horizon_ms: int, keeps_tombstones: bool) -> list[Sifted]:
        """What stays of each batch without superseded records, records without a key, and expired tombstones.

        A batch that keeps a tombstone gets `horizon_ms` unless it has a delete horizon. No tombstone expires after an
        unreadable batch, which may hold the deleted value.
        """
        listed = self._begin(batches)
        try:
            root = _tree(listed, 0, len(listed))
            self._now_ms, self._horizon_ms, self._keeps_tombstones = now_ms, _within_range(horizon_ms), keeps_tombstones
            with cython.nogil:
                self._sift_all(root)
            return [self._result(batch) for batch in listed]
        finally:
            self._is_busy = False

    def with_horizon(self, header: BatchHeader, section: Buffer, horizon_ms: int) -> Sifted:
        """All records of a control batch, with times that count from `horizon_ms`."""
        batch = self._begin([(header, section)])[0]
        try:
            self._horizon_ms = _within_range(horizon_ms)
            self._read(batch, False)
            batch.is_retimed = True
            batch.records.at = 0
            while batch.is_readable and not batch.has_odd_time and batch.kept < batch.count:
                self._keep_next(batch)
            return self._result(batch)
        finally:
            self._is_busy = False

    def _begin(self, batches: Sequence[Plain]) -> list[_Batch]:
        """Reserve the sifter for this thread, and the memory that the batches can need."""
        listed = [_Batch(header, section) for header, section in batches]
        if self._is_busy:
            raise RuntimeError("another thread uses the key map")
        self._is_busy = True
        count_max = count = size_bytes = 0
        for batch in listed:
            if batch.is_readable:
                count_max = max(count_max, batch.count)
                count += batch.count
                size_bytes += batch.records.end
        if count_max > self._keys.capacity:
            self._keys = Keys(max(count_max, 2 * self._keys.capacity))
        self._kept.clear(count, size_bytes)
        self._map.if_due = PAUSE.get()
        return listed

    def _read(self, batch: _Batch, skips_marked: bool) -> None:
        """List the keys of the batch.

        The batch is unreadable unless it holds exactly the stated number of records, with ascending offsets.
        """
        previous = -1
        self._keys.count = 0
        # The first pass has checked a marked record. Without gaps, its offset is known before it is read.
        skips_marked = skips_marked and batch.count == batch.last_delta + 1
        for index in range(batch.count if batch.is_readable else 0):
            # Each record's length leads to the next one, so the processor would wait for one cache miss after another.
            memory.prefetch(batch.records.data, batch.records.at + _AHEAD_BYTES)
            memory.prefetch(batch.records.data, batch.records.at + _AHEAD_BYTES + 64)
            if index & 63 == 0:
                self._map.pause()
            if skips_marked and self._map.is_marked(batch.base_offset + index):
                batch.records.field()
                previous = index
                continue
            if not batch.records.advance() or not previous < batch.records.offset_delta <= batch.last_delta:
                batch.is_readable = False
                break
            previous = batch.records.offset_delta
            if not -_TIME_MAX_MS <= batch.records.time_ms(batch.base_ms) <= _TIME_MAX_MS:
                batch.has_odd_time = True
            if batch.records.key_size >= 0:
                self._keys.append(batch.records, batch.base_offset + previous)
        if batch.records.at != batch.records.end:
            batch.is_readable = False

    # First pass

    def _add_all(self, batch: _Batch | None) -> int:
        if batch is None:
            return 0
        taken = self._add_all(batch.earlier)
        if self._map.left_bytes <= 0:
            return taken
        self._add(batch)
        return taken + 1 + self._add_all(batch.later)

    def _add(self, batch: _Batch) -> None:
        if self._added_offset < 0:
            self._map.first_offset = max(batch.base_offset, 0)
        elif batch.base_offset <= self._added_offset:
            self._map.give_up_marks()  # an offset may stand for two records
        self._added_offset = max(batch.base_offset, 0)
        self._read(batch, False)
        if batch.is_readable:
            if batch.has_odd_time:
                self._map.give_up_marks()  # this batch stays even if all its records are superseded
            self._added_offset += max(batch.last_delta, 0)
            self._map.put(self._keys, batch.records)

    # Second pass

    def _sift_all(self, batch: _Batch | None) -> None:
        if batch is not None:
            self._sift_all(batch.earlier)
            self._read(batch, True)
            if batch.is_readable and not batch.has_odd_time:
                self._sift(batch)
            else:
                self._keeps_tombstones = True
            self._sift_all(batch.later)

    def _sift(self, batch: _Batch) -> None:
        self._map.find_last(self._keys, batch.records)
        chosen = self._choose(batch, self._keys)
        if chosen == batch.count and not batch.is_retimed:
            batch.kept = chosen
        else:
            batch.kept_at = self._kept.end
            for index in range(chosen):
                batch.records.at = self._keys.record_at[index]
                self._keep_next(batch)

    def _choose(self, batch: _Batch, keys: Keys) -> int:
        """Move the positions of the records that stay to the front of their column. Return their number."""
        is_expired = batch.has_horizon and self._now_ms >= batch.base_ms and not self._keeps_tombstones
        chosen = 0
        for index in range(keys.count):
            if keys.is_last[index] and not (keys.is_tombstone[index] and is_expired):
                if keys.is_tombstone[index] and not batch.has_horizon:
                    batch.is_retimed = True
                keys.record_at[chosen] = keys.record_at[index]
                chosen += 1
        return chosen

    def _keep_next(self, batch: _Batch) -> None:
        is_sound = batch.records.advance()
        time_ms = batch.records.time_ms(batch.base_ms)
        if not is_sound or not -_TIME_MAX_MS <= time_ms <= _TIME_MAX_MS:
            raise RuntimeError("the records have changed since they were read")
        if batch.is_retimed:
            self._kept.add_retimed(batch.records, time_ms - self._horizon_ms)
        else:
            self._kept.add(batch.records)
        batch.kept_end = self._kept.end
        batch.newest_ms = max(batch.newest_ms, time_ms)
        batch.kept += 1
        self._map.pause()

    def _result(self, batch: _Batch) -> Sifted:
        if not batch.is_readable or batch.has_odd_time:
            return None
        if not batch.kept or (batch.kept == batch.count and not batch.is_retimed):
            return batch.kept != 0
        return self._kept.part(batch.kept_at, batch.kept_end), batch.kept, batch.newest_ms, batch.is_retimed


def _within_range(horizon_ms: int) -> int:
    if abs(horizon_ms) > TIME_MAX_MS:
        raise ValueError(f"the deltas from the delete horizon {horizon_ms} could exceed 64 bits")
    return horizon_ms


def _tree(batches: list[_Batch], start: int, end: int) -> _Batch | None:
    if start == end:
        return None
    middle = (start + end) // 2
    root = batches[middle]
    root.earlier, root.later = _tree(batches, start, middle), _tree(batches, middle + 1, end)
    return root
