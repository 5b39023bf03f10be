"""A partition's *trail*: the *extents* that hold its batches in a backup, in the order of their offsets.

Layer 2, pure. The extents are packed rows, so a long trail is cheap to keep, compare and store. Invariant: they have no gap or
overlap, and the first one begins no later than the trail's `needed_from`.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from struct import Struct
from typing import Final, NamedTuple

from raftkafka.model.ids import LeaderEpoch, Offset
from raftkafka.model.slices import sliced
from raftkafka.model.tiers import NO_HEAD, Head

ROW: Final = Struct(">?IQIIIIqqi")


class Extent(NamedTuple):
    """The batches from `start` to `end`, of which the last is from `epoch`. They lie at `position` in an object, which
    `is_shared` with other partitions. An extent of size 0 has no object, because compaction has left no batch there.
    """

    is_shared: bool
    generation: int
    token: int
    written_s: int
    position: int
    size: int
    crc: int
    start: Offset
    end: Offset
    epoch: LeaderEpoch


class Trail(NamedTuple):
    """The partition had the records from `start` to `end`. Those that `head` covers are in its tier. A trail that is not
    `is_whole` may end earlier. Its extents miss no tombstone that was committed before `since_ms`.
    """

    start: Offset = Offset(0)
    end: Offset = Offset(0)
    is_whole: bool = False
    since_ms: int = 0
    head: Head = NO_HEAD
    rows: bytes = b""

    @property
    def needed_from(self) -> Offset:
        return max(self.start, self.head.end)

    @property
    def saved_end(self) -> Offset:
        """Up to where a restore gets records."""
        return min(self.end, self.extent(-1).end if self.rows else self.needed_from)

    @property
    def length(self) -> int:
        return len(self.rows) // ROW.size

    def extent(self, at: int) -> Extent:
        return Extent(*ROW.unpack_from(self.rows, at * ROW.size))

    def extents(self, first: int = 0) -> Iterator[Extent]:
        """May pause."""
        return map(Extent._make, sliced(ROW.iter_unpack(memoryview(self.rows)[first * ROW.size :])))

    def count_until(self, offset: int) -> int:
        """How many extents end at or before `offset`."""
        return bisect_right(range(self.length), offset, key=lambda at: self.extent(at).end)

    def first_shared(self, first: int = 0) -> int:
        """The first extent from `first` on that shares its object, or else `length`."""
        at = self.rows[:: ROW.size].find(1, first)
        return at if at >= 0 else self.length

    def between(self, first: int, last: int) -> bytes:
        """The rows from `first` up to `last`, without that one."""
        return self.rows[first * ROW.size : last * ROW.size]

    def until(self, offset: int) -> Trail:
        """Without the extents that end after `offset`. What was read after the others is then unknown."""
        kept = self.count_until(offset)
        return self if kept == self.length else self._replace(since_ms=0, rows=self.between(0, kept))

    def trimmed(self) -> Trail:
        """With only the extents from `needed_from` to `end`."""
        first = self.count_until(self.needed_from)
        if first == self.length or self.extent(first).start > self.needed_from:
            return self._replace(rows=b"")
        return self._replace(rows=self.between(first, self.length)).until(self.end)

    def size_from(self, offset: int) -> int:
        """About how many bytes follow `offset`, with those in the tier. May pause."""
        head = self.head
        tiered = head.size_bytes * max(0, head.end - max(offset, head.start)) // max(1, head.end - head.start)
        return tiered + sum([each.size for each in self.extents(self.count_until(offset))])


def overlap(base: bytes, rows: bytes) -> tuple[int, int]:
    """The range of rows in `base` with which `rows` begins."""
    at, view = base.find(rows[: ROW.size]), memoryview(rows)
    if at < 0 or at % ROW.size:
        return 0, 0
    counts = range(1, len(rows) // ROW.size + 1)
    count = bisect_left(counts, True, key=lambda each: not base.startswith(view[: each * ROW.size], at))
    return at // ROW.size, at // ROW.size + count
