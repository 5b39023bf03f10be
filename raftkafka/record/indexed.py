"""Finds a record in a batch of any size, without making objects of the records before it.

Pure; may pause. As in `walk`, a batch that has a record for each of its offsets is numbered by position.
The functions raise IndexError or ValueError for malformed records.
"""

from __future__ import annotations

from array import array
from bisect import bisect_right
from typing import Final

from raftkafka.model.slices import pause
from raftkafka.record.header import BatchHeader
from raftkafka.record.varint import VARINT_BYTES_MAX, VARLONG_BYTES_MAX, decode_varint

STRIDE: Final = 256
"""The records between two entries of an index."""

_SHORT_SIZES: Final = tuple([1 + (low >> 1) if 12 <= low < 0x80 and not low & 1 else 0 for low in range(256)])
"""The size of a record by its first byte, if that is a valid length."""


class RecordIndex:
    """The position and offset of every `STRIDE`th record of one batch, as far as readers have come.

    It does not refer to the records, so it may outlive them. Several readers may share it: it grows between yield points.
    """

    __slots__ = ("_deltas", "_header", "_is_full", "_starts")

    def __init__(self, header: BatchHeader) -> None:
        self._header = header
        self._is_full = header.records_count > header.last_offset_delta
        self._starts = array("q", [0])
        self._deltas = array("q", [-1])

    def find(self, section: memoryview, offset: int) -> tuple[int, int]:
        """The number and position of the first record from `offset` on; without one, the count and the end."""
        starts, deltas, count = self._starts, self._deltas, self._header.records_count
        wanted = offset - self._header.base_offset
        if wanted <= 0:
            return 0, 0
        while deltas[-1] < wanted and len(starts) * STRIDE < count:
            at = passed(section, starts[-1], STRIDE)
            deltas.append(self.delta_of(section, len(starts) * STRIDE, at))
            starts.append(at)
            pause()
        entry = bisect_right(deltas, wanted) - 1
        number, at = entry * STRIDE, starts[entry]
        if self._is_full:
            found = min(wanted, count)
            return found, passed(section, at, found - number)
        last = min(count, number + STRIDE)
        while number < last and self.delta_of(section, number, at) < wanted:
            number, at = number + 1, passed(section, at, 1)
        return number, at

    def delta_of(self, section: memoryview, number: int, at: int) -> int:
        """The offset delta of the record with this number and position."""
        if self._is_full:
            return number
        _, at = decode_varint(section, at, VARINT_BYTES_MAX)
        _, at = decode_varint(section, at + 1, VARLONG_BYTES_MAX)
        delta, _ = decode_varint(section, at, VARINT_BYTES_MAX)
        if not number <= delta <= self._header.last_offset_delta:
            raise ValueError(f"record {number} has the offset delta {delta}")
        return delta


def passed(section: memoryview, at: int, count: int) -> int:
    """The position `count` records after the one at `at`."""
    sizes = _SHORT_SIZES
    for _ in range(count):
        if size := sizes[section[at]]:
            at += size
        else:
            length, at = decode_varint(section, at, VARINT_BYTES_MAX)
            if length < 6:
                raise ValueError(f"a record of {length} bytes")
            at += length
    if at > len(section):
        raise ValueError("a record ends after its batch")
    return at
