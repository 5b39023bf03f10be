"""The aborted transactions of one partition, which `read_committed` consumers skip.

Pure. Corresponds to Kafka's TransactionIndex. Invariants: the rows derive only from the log's batches and are
in marker order. Duplicate rows are ignored, so the index may be loaded from overlapping files.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import pairwise
from operator import attrgetter
from struct import Struct
from typing import Final, NamedTuple

ROW: Final = Struct(">2xqqqq")
"""A row of Kafka's `.txnindex` file: the version 0 in two bytes, then the fields of `Aborted`."""
LONG_ROWS: Final = 256
"""A transaction is long if this many others were aborted while it was open."""

_FIRST_OFFSET: Final = Struct(">10xq16x")
_LAST_OFFSET: Final = attrgetter("last_offset")


class Aborted(NamedTuple):
    """The offsets of the transaction's first record and of its marker, and the last stable offset after the marker."""

    producer_id: int
    first_offset: int
    last_offset: int
    stable_offset: int


class AbortedTransactions:
    """One buffer for all rows, in the format of their files: an index may have a million of them."""

    __slots__ = ("_long", "_rows")

    def __init__(self) -> None:
        self._rows = bytearray()
        self._long: list[Aborted] = []
        """The long transactions once more, so that a read need not scan all rows up to their markers."""

    def __len__(self) -> int:
        return len(self._rows) // ROW.size

    def __iter__(self) -> Iterator[Aborted]:
        return map(self._row, range(len(self)))

    def _row(self, at: int) -> Aborted:
        return Aborted(*ROW.unpack_from(self._rows, at * ROW.size))

    def add(self, aborted: Aborted) -> None:
        rows = self._rows
        if not rows or ROW.unpack_from(rows, -ROW.size)[2] < aborted.last_offset:
            if len(self) >= LONG_ROWS and aborted.first_offset < ROW.unpack_from(rows, -LONG_ROWS * ROW.size)[2]:
                self._long.append(aborted)
            rows += ROW.pack(*aborted)

    def between(self, start: int, end: int) -> list[Aborted]:
        """The transactions that overlap the offsets from `start` to `end`. `end` must not exceed the last stable
        offset.
        """
        if not self._rows:
            return []
        first = self._place(start)
        # All rows after the first one with a stable offset at or after `end` begin there or later.
        stop = bisect_left(range(len(self)), end, first, key=lambda at: ROW.unpack_from(self._rows, at * ROW.size)[3])
        near = min(stop + 1, self._place(end) + LONG_ROWS) if stop > first else first + 1
        begun = _FIRST_OFFSET.iter_unpack(self._rows[first * ROW.size : near * ROW.size])
        found = [self._row(at) for at, (offset,) in enumerate(begun, first) if offset < end]
        if near <= (last := min(stop, len(self) - 1)):
            far = self._long_span(max(start, self._row(near).last_offset), self._row(last).last_offset + 1)
            found += [each for each in self._long[far] if each.first_offset < end]
        return found

    def _long_span(self, start: int, end: int) -> slice:
        return slice(bisect_left(self._long, start, key=_LAST_OFFSET), bisect_left(self._long, end, key=_LAST_OFFSET))

    def _place(self, offset: int) -> int:
        """The index of the first row whose marker is at or after `offset`."""
        return bisect_left(range(len(self)), offset, key=lambda at: ROW.unpack_from(self._rows, at * ROW.size)[2])

    def count(self, start: int, end: int) -> int:
        """The number of markers in [start, end)."""
        return self._place(end) - self._place(start) if self._rows else 0

    def encode(self, start: int, end: int) -> bytearray:
        """The rows whose markers lie in [start, end)."""
        return self._rows[self._place(start) * ROW.size : self._place(end) * ROW.size]

    def overlapping(self, start: int, end: int) -> bytes:
        """The rows of `between`, encoded."""
        later = [ROW.pack(*each) for each in self.between(end - 1, end) if each.last_offset >= end]
        return b"".join([self.encode(start, end), *later])

    def rows_from(self, start: int, most: int) -> list[Aborted]:
        """The first rows whose markers are at or after `start`."""
        first = self._place(start)
        return [self._row(at) for at in range(first, min(first + most, len(self)))]

    def discard(self, last_offsets: Sequence[int]) -> None:
        """Remove the rows of the markers at these ascending offsets, once their records have left the log."""
        places = [at for each in last_offsets if (at := self._place(each)) < len(self) and self._row(at)[2] == each]
        if places:
            rows, size = self._rows, ROW.size
            kept = [rows[(before + 1) * size : after * size] for before, after in pairwise(places)]
            rows[places[0] * size : (places[-1] + 1) * size] = b"".join(kept)
            span, gone = self._long_span(last_offsets[0], last_offsets[-1] + 1), set(last_offsets)
            self._long[span] = [each for each in self._long[span] if each.last_offset not in gone]

    def truncate(self, end: int) -> None:
        """Remove the rows whose markers were lost when the log was truncated at `end`."""
        del self._rows[self._place(end) * ROW.size :]
        del self._long[self._long_span(0, end).stop :]

    def drop_below(self, start: int) -> None:
        """Remove the rows whose markers are below the new log start."""
        del self._rows[: self._place(start) * ROW.size]
        del self._long[self._long_span(0, start)]
