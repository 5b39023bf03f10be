"""Cuts records out of a batch, as a batch of their own.

Pure; may pause. An excerpt has the form that compaction gives a batch: it keeps the header's offsets, times and
producer, and its records are copied byte for byte. It is not compressed.
"""

from __future__ import annotations

from array import array
from bisect import bisect_left
from collections.abc import Sequence
from typing import Final

from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.model.slices import pause, sliced_sparsely
from raftkafka.record.compression import decompress
from raftkafka.record.header import COMPRESSION_MASK, HEADER_BYTES, read_header
from raftkafka.record.rewrite import rebuild
from raftkafka.record.varint import VARINT_BYTES_MAX, VARLONG_BYTES_MAX, decode_varint

UNFOLDED_BYTES_MAX: Final = 4 << 20
"""A few bytes may unfold to this much without a pause, so a batch that unfolds to more has no excerpts."""


class IndexedBatch:
    """A verified batch, with the position of each record. One whose records are malformed has no excerpts."""

    __slots__ = ("_deltas", "_section", "_starts", "batch", "header", "size_bytes")

    def __init__(self, batch: bytes) -> None:
        self.batch = batch
        self.header = header = read_header(batch)
        self._deltas: Sequence[int] = range(header.records_count)
        self._section = batch
        try:
            if header.compression:
                packed = memoryview(batch)[HEADER_BYTES:]
                self._section = decompress(header.compression, packed, max_bytes=UNFOLDED_BYTES_MAX, between=pause)
            self._starts = _starts(self._section, 0 if header.compression else HEADER_BYTES, header.records_count)
            if header.records_count <= header.last_offset_delta:
                self._deltas = array("q", [self._delta(each) for each in sliced_sparsely(self._deltas)])
        except ApiError, CorruptionError, IndexError, ValueError:
            self._section, self._starts = batch, array("q")
        self.size_bytes = len(batch) + 16 * len(self._starts) + (len(self._section) if header.compression else 0)
        """The memory that it takes, at most."""

    def excerpt(self, ranges: Sequence[tuple[int, int]]) -> bytes | bytearray:
        """The records in these ascending ranges of offsets. It is the whole batch if no excerpt would be smaller."""
        header, deltas, starts = self.header, self._deltas, self._starts
        parts, count = [], 0
        try:
            for first, last in sliced_sparsely(ranges):
                begin = bisect_left(deltas, first - header.base_offset)
                end = bisect_left(deltas, last + 1 - header.base_offset)
                if begin < end:
                    # A full batch is numbered by position even if its deltas differ, but an excerpt is not.
                    if (self._delta(begin), self._delta(end - 1)) != (deltas[begin], deltas[end - 1]):
                        return self.batch
                    parts.append(memoryview(self._section)[starts[begin] : starts[end]])
                    count += end - begin
        except CorruptionError, IndexError, ValueError:
            return self.batch
        if not count or HEADER_BYTES + sum(map(len, parts)) >= len(self.batch):
            return self.batch
        plain = header._replace(attributes=header.attributes & ~COMPRESSION_MASK)
        return rebuild(plain, b"".join(parts), count, header.max_timestamp, None)

    def _delta(self, number: int) -> int:
        section = self._section
        _, at = decode_varint(section, self._starts[number], VARINT_BYTES_MAX)
        _, at = decode_varint(section, at + 1, VARLONG_BYTES_MAX)
        return decode_varint(section, at, VARINT_BYTES_MAX)[0]


def _starts(section: bytes, at: int, count: int) -> array[int]:
    """The position of each record, and the end of the last. Raises IndexError, ValueError."""
    starts = array("q", [at])
    for _ in sliced_sparsely(range(count)):
        if (low := section[at]) < 0x80:
            at += 1 + (low >> 1)
        elif (high := section[at + 1]) < 0x80:
            at += 2 + ((low & 0x7E | high << 7) >> 1)
        else:
            length, at = decode_varint(section, at, VARINT_BYTES_MAX)
            at += length
        if low & 1:
            raise ValueError("a record has a negative length")
        starts.append(at)
    if at != len(section):
        raise ValueError("the records do not fill the batch")
    return starts
