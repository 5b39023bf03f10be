"""The records that wait in one partition of a schedule, in the order of delivery.

Pure. A record takes 12 bytes, because millions may wait: sorted arrays hold its offset and the low half of its
due time. The arrays are cut into chunks, so that an insertion moves only a few kilobytes.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from typing import Final

from raftkafka.model.slices import sliced

Entry = tuple[int, int]
"""The due time and the offset of a record. Records are delivered in this order."""

CHUNK_MAX: Final = 1_024
_LOW: Final = (1 << 32) - 1


class _Chunk:
    """Consecutive entries whose due times have the same high half, `base_ms`."""

    __slots__ = ("base_ms", "lowest", "offsets", "times")

    def __init__(self, base_ms: int, times: array[int], offsets: array[int]) -> None:
        self.base_ms = base_ms
        self.times = times
        self.offsets = offsets
        self.lowest: int | None = None
        """The lowest offset. Computed on first use after a change."""

    def place_of(self, due_ms: int, offset: int) -> int:
        """The index that this entry has, or would get."""
        time = due_ms & _LOW
        at = bisect_left(self.times, time)
        if at == len(self.times) or self.times[at] != time:
            return at
        return bisect_left(self.offsets, offset, at, bisect_right(self.times, time, at))

    def lowest_offset(self) -> int:
        if self.lowest is None:
            self.lowest = min(self.offsets)
        return self.lowest


class Waiting:
    """A sorted set of entries."""

    def __init__(self) -> None:
        self._chunks: list[_Chunk] = []
        """None of them is empty."""
        self._bounds: list[int] = []
        """For each chunk, a `_key` that is at most its first entry's and above all entries before it."""
        self._count = 0

    def __len__(self) -> int:
        return self._count

    def __iter__(self) -> Iterator[Entry]:
        """The set must not change during the iteration."""
        for chunk in self._chunks:
            yield from zip(map(chunk.base_ms.__add__, chunk.times), chunk.offsets, strict=True)

    def from_entry(self, due_ms: int, offset: int) -> Iterator[Entry]:
        """The entries that are not before this one. The set must not change during the iteration."""
        first = max(0, bisect_right(self._bounds, _key(due_ms, offset)) - 1)
        for index in range(first, len(self._chunks)):
            chunk = self._chunks[index]
            if chunk.base_ms >= due_ms & ~_LOW:
                start = chunk.place_of(due_ms, offset) if index == first and chunk.base_ms <= due_ms else 0
                for at in range(start, len(chunk.times)):
                    yield chunk.base_ms + chunk.times[at], chunk.offsets[at]

    def __contains__(self, entry: Entry) -> bool:
        return self._find(*entry) is not None

    def add(self, due_ms: int, offset: int) -> None:
        """Add an entry that the set does not have."""
        base_ms = due_ms & ~_LOW
        index = bisect_right(self._bounds, _key(due_ms, offset)) - 1
        if index < 0 or self._chunks[index].base_ms != base_ms:
            index += 1
            self._chunks.insert(index, _Chunk(base_ms, array("I"), array("q")))
            self._bounds.insert(index, _key(base_ms, 0))
        chunk = self._chunks[index]
        at = chunk.place_of(due_ms, offset)
        chunk.times.insert(at, due_ms & _LOW)
        chunk.offsets.insert(at, offset)
        if chunk.lowest is not None and offset < chunk.lowest:
            chunk.lowest = offset
        self._count += 1
        if len(chunk.times) >= CHUNK_MAX:
            self._split(index)

    def discard(self, due_ms: int, offset: int) -> None:
        found = self._find(due_ms, offset)
        if found is None:
            return
        index, at = found
        chunk = self._chunks[index]
        del chunk.times[at], chunk.offsets[at]
        chunk.lowest = None
        self._count -= 1
        if not chunk.times:
            del self._chunks[index], self._bounds[index]

    def discard_below(self, start: int) -> None:
        """Remove the entries with a lower offset. May pause, and nothing else may change the set meanwhile."""
        for index in sliced(range(len(self._chunks) - 1, -1, -1)):
            chunk = self._chunks[index]
            if chunk.lowest_offset() >= start:
                continue
            kept = [at for at, offset in enumerate(chunk.offsets) if offset >= start]
            self._count -= len(chunk.offsets) - len(kept)
            if kept:
                times, offsets = [chunk.times[at] for at in kept], [chunk.offsets[at] for at in kept]
                self._chunks[index] = _Chunk(chunk.base_ms, array("I", times), array("q", offsets))
            else:
                del self._chunks[index], self._bounds[index]

    def lowest_offset(self) -> int | None:
        return min(map(_Chunk.lowest_offset, self._chunks), default=None)

    def _find(self, due_ms: int, offset: int) -> tuple[int, int] | None:
        """The index of the entry's chunk, and its index there."""
        index = bisect_right(self._bounds, _key(due_ms, offset)) - 1
        if index < 0:
            return None
        chunk = self._chunks[index]
        at = chunk.place_of(due_ms, offset)
        if at < len(chunk.times) and (chunk.base_ms + chunk.times[at], chunk.offsets[at]) == (due_ms, offset):
            return index, at
        return None

    def _split(self, index: int) -> None:
        whole, half = self._chunks[index], CHUNK_MAX // 2
        first = _Chunk(whole.base_ms, whole.times[:half], whole.offsets[:half])
        second = _Chunk(whole.base_ms, whole.times[half:], whole.offsets[half:])
        first.lowest_offset()  # Retention asks all chunks in one turn, so none may leave that work to it.
        second.lowest_offset()
        self._chunks[index : index + 1] = first, second
        self._bounds.insert(index + 1, _key(second.base_ms + second.times[0], second.offsets[0]))


def _key(due_ms: int, offset: int) -> int:
    """It sorts as the entry does, and compares faster."""
    return due_ms << 64 | offset
