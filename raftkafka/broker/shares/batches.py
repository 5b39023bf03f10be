"""Finds the batches in the bytes that a share-partition has read, and the offsets that have nothing to deliver.

Layer 3; may pause. The read has verified the batches.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Sequence
from struct import Struct
from typing import Final

from raftkafka.model.slices import pause
from raftkafka.record.header import CONTROL, LENGTH_OVERHEAD, TRANSACTIONAL
from raftkafka.replica.aborted import Aborted

_HEADER: Final = Struct(">qi9xhi16xq6xi").unpack_from
"""Base offset, length, attributes, last offset delta, producer id and record count."""
_BATCHES_PER_MARK: Final = 512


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

    def containing(self, ranges: Sequence[Sequence[int]]) -> list[memoryview]:
        """The batches that contain these ascending ranges. Each range begins with its first and its last offset."""
        pieces: list[list[int]] = []
        for first, last, *_ in ranges:
            begin, end = self._ends[bisect_left(self._lasts, first)], self._ends[bisect_left(self._lasts, last) + 1]
            if pieces and begin <= pieces[-1][1]:
                pieces[-1][1] = end
            else:
                pieces.append([begin, end])
        return [self._records[begin:end] for begin, end in pieces]
