"""Finds the batches in the bytes that a share-partition has read, and the offsets that have nothing to deliver.

May pause. The read has verified the batches.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Callable, Sequence
from struct import Struct
from typing import Final

from raftkafka.model.slices import pause
from raftkafka.record.header import CONTROL, LENGTH_OVERHEAD, TRANSACTIONAL
from raftkafka.storage.replica.aborted import Aborted

_HEADER: Final = Struct(">qi9xhi16xq6xi").unpack_from
"""Base offset, length, attributes, last offset delta, producer id and record count."""
_BATCHES_PER_MARK: Final = 512
SPARE_BYTES: Final = 2 << 10
SPARE_BYTES_PER_RECORD: Final = 64
"""A batch within one of these limits is sent whole, because cutting it would cost more than it saves."""

Excerpt = Callable[[memoryview, Sequence[tuple[int, int]]], bytes | bytearray]


class Batches:
    """The batches of one read. `stretches` covers the offsets from `first` to the end of the last batch. Each says
    whether it has records to deliver. Markers, `aborted` batches and the gaps that compaction has left have none.
    """

    __slots__ = ("_ends", "_lasts", "_records", "stretches")

    def __init__(self, records: bytes | memoryview, first: int, aborted: Sequence[Aborted]) -> None:
        self._records = memoryview(records)
        self._lasts: list[int] = []
        self._ends: list[int] = [0]
        self.stretches: list[tuple[range, bool]] = []
        of_producer: dict[int, list[Aborted]] = {}
        for each in aborted:
            of_producer.setdefault(each.producer_id, []).append(each)
        lasts, ends, position, size = self._lasts, self._ends, 0, len(records)
        begin = expected = first
        while position < size:
            base, length, attributes, delta, producer_id, count = _HEADER(records, position)
            is_void = not count or (
                attributes & TRANSACTIONAL
                and (
                    attributes & CONTROL
                    or any(each.first_offset <= base <= each.last_offset for each in of_producer.get(producer_id, ()))
                )
            )
            following = base + delta + 1
            if is_void or base > expected:
                self._add(range(begin, expected), has_records=True)
                begin = following if is_void else base
                self._add(range(expected, begin), has_records=False)
            expected, position = following, position + length + LENGTH_OVERHEAD
            lasts.append(following - 1)
            ends.append(position)
            if not len(lasts) % _BATCHES_PER_MARK:
                pause()
        self._add(range(begin, expected), has_records=True)

    def _add(self, offsets: range, *, has_records: bool) -> None:
        if offsets:
            self.stretches.append((offsets, has_records))

    def __len__(self) -> int:
        return len(self._lasts)

    def end_of(self, offset: int) -> int:
        """The last offset of the batch that contains `offset`."""
        return self._lasts[bisect_left(self._lasts, offset)]

    def containing(self, ranges: Sequence[tuple[int, int]], excerpt: Excerpt) -> list[memoryview]:
        """The batches that contain these ascending ranges of offsets. A large one that has other records too is replaced
        by its `excerpt`. May pause.
        """
        ends, lasts, records = self._ends, self._lasts, self._records
        small_bytes = max(SPARE_BYTES, SPARE_BYTES_PER_RECORD * sum([last - first + 1 for first, last in ranges]))
        runs: list[list[int]] = []
        edges: dict[int, list[tuple[int, int]]] = {}
        for first, last in ranges:
            low, high = bisect_left(lasts, first), bisect_left(lasts, last)
            if runs and ends[low] <= runs[-1][1]:
                runs[-1][1] = ends[high + 1]
            else:
                runs.append([ends[low], ends[high + 1]])
            for at in (low, high)[: 1 + (low < high)]:
                if ends[at + 1] - ends[at] > small_bytes and (first > self._base(at) or last < lasts[at]):
                    edges.setdefault(at, []).append((first, last))
        pieces, cuts = [], list(reversed(edges))
        for run in runs:
            begin, end = run
            while cuts and ends[at := cuts[-1]] < end:
                pieces.append(records[begin : ends[at]])
                pieces.append(memoryview(excerpt(records[ends[at] : ends[at + 1]], edges[cuts.pop()])))
                begin = ends[at + 1]
            pieces.append(records[begin:end])
        return [each for each in pieces if len(each)]

    def _base(self, at: int) -> int:
        base: int = _HEADER(self._records, self._ends[at])[0]
        return base
