"""The aborted transactions of one partition, which `read_committed` consumers skip.

Layer 1, pure. Corresponds to Kafka's TransactionIndex. Invariants: the rows derive only from the log's batches and are
in marker order. Duplicate rows are ignored, so the index may be loaded from overlapping files.
"""

from __future__ import annotations

from array import array
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from raftkafka.model.frozen import frozen_tuple

_COLUMNS: Final = 4


@frozen_tuple
class Aborted(NamedTuple):
    """The offsets of the transaction's first record and of its marker, and the last stable offset after the marker."""

    producer_id: int
    first_offset: int
    last_offset: int
    stable_offset: int


class AbortedTransactions:
    """One array for all rows: an index may have a million of them."""

    __slots__ = ("_rows",)

    def __init__(self) -> None:
        self._rows = array("q")

    def __len__(self) -> int:
        return len(self._rows) // _COLUMNS

    def __iter__(self) -> Iterator[Aborted]:
        return map(self._row, range(len(self)))

    def _row(self, at: int) -> Aborted:
        return Aborted(*self._rows[at * _COLUMNS : (at + 1) * _COLUMNS])

    def add(self, aborted: Aborted) -> None:
        rows = self._rows
        if not rows or rows[-2] < aborted.last_offset:
            rows.extend(aborted)

    def between(self, start: int, end: int) -> list[Aborted]:
        """The transactions that overlap the offsets from `start` to `end`. `end` must not exceed the last stable
        offset.
        """
        found: list[Aborted] = []
        for at in range(self._place(start), len(self)):
            row = self._row(at)
            if row.first_offset < end:
                found.append(row)
            if row.stable_offset >= end:
                break  # all later rows begin at or after `end`
        return found

    def _place(self, offset: int) -> int:
        """The index of the first row whose marker is at or after `offset`."""
        rows, low, high = self._rows, 0, len(self)
        while low < high:
            middle = (low + high) // 2
            if rows[middle * _COLUMNS + 2] < offset:
                low = middle + 1
            else:
                high = middle
        return low

    def copy(self) -> AbortedTransactions:
        other = AbortedTransactions()
        other._rows = self._rows[:]
        return other

    def numbers(self, start: int, end: int) -> array[int]:
        """The fields of the rows whose markers lie in [start, end), one row after another."""
        return self._rows[self._place(start) * _COLUMNS : self._place(end) * _COLUMNS]

    def discard(self, last_offsets: Sequence[int]) -> None:
        """Remove the rows of the markers at these ascending offsets, once the markers and their records leave the log."""
        if not last_offsets:
            return
        first, end = self._place(last_offsets[0]) * _COLUMNS, self._place(last_offsets[-1] + 1) * _COLUMNS
        rows, gone, kept = self._rows, set(last_offsets), array("q")
        for at in range(first, end, _COLUMNS):
            if rows[at + 2] not in gone:
                kept += rows[at : at + _COLUMNS]
        rows[first:end] = kept

    def truncate(self, end: int) -> None:
        """Remove the rows whose markers were lost when the log was truncated at `end`."""
        del self._rows[self._place(end) * _COLUMNS :]

    def drop_below(self, start: int) -> None:
        """Remove the rows whose markers are below the new log start."""
        del self._rows[: self._place(start) * _COLUMNS]
