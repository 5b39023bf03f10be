"""Reads fetched batches in *portions*: a bounded number of records, whatever the size of their batch.

Pure; may pause. Invariants: only the records of a portion become objects, and consecutive portions have every
record from the cursor's first offset on, once and in order.

The console reads portions of at most 200 records or 256 KiB, and decompresses large batches in a thread.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, NamedTuple

from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.model.slices import pause, sliced_rows
from raftkafka.record.header import HEADER_BYTES, BatchHeader, crc_ok, iter_headers
from raftkafka.record.indexed import RecordIndex, passed
from raftkafka.record.iterate import Record, records_in
from raftkafka.record.large import HeaderLimit, large_record
from raftkafka.record.unfolding import LIGHT_BYTES, light_section

PORTION_BYTES: Final = 256 << 10
"""A portion ends with the step in which its `weight` reaches this."""
STEP_BYTES: Final = 32 << 10
"""So many bytes of records are decoded at once. They hold at most 16,384 headers."""
HEADER_WEIGHT: Final = 100
"""About the bytes that the objects of a header take."""


def weight(record: Record) -> int:
    """About the bytes that a record's contents take in memory. May pause."""
    size = len(record.key or b"") + len(record.value or b"")
    for name, content in sliced_rows(record.headers):
        size += HEADER_WEIGHT + len(name) + len(content or b"")
    return size


class Portion:
    """`omitted_headers` counts by offset the headers that a `HeaderLimit` has left out."""

    __slots__ = ("omitted_headers", "records", "weight")

    def __init__(self) -> None:
        self.records: list[Record] = []
        self.omitted_headers: dict[int, int] = {}
        self.weight = 0

    def add(self, records: Sequence[Record]) -> None:
        self.records += records
        self.weight += sum(map(weight, records))


class Wanted(NamedTuple):
    """Up to `most` records, of those below the offset `below`."""

    most: int
    below: int = 1 << 63
    headers: HeaderLimit | None = None


class Cursor:
    """A place in the batches of one fetch. `offset` is the next offset to read.

    `batch` has the header and the stored records of the batch to read next, or is None at the end. Batches without
    visible records are passed. The methods raise CorruptionError.
    """

    def __init__(self, batches: bytes | memoryview, offset: int, *, check_crcs: bool = False) -> None:
        self.offset = offset
        self.batch: tuple[BatchHeader, memoryview] | None = None
        self._buffer = memoryview(batches)
        self._headers = iter_headers(batches)
        self._check_crcs = check_crcs
        self._advance()

    def take(self, section: memoryview, index: RecordIndex, wanted: Wanted) -> Portion:
        """The next portion. `section` and `index` are those of `batch`; further batches are read only if they are light."""
        portion = Portion()
        self._read(section, index, wanted, portion)
        unfolded = 0
        while self.batch is not None and self._has_room(portion, wanted) and unfolded < PORTION_BYTES:
            pause()
            header, packed = self.batch
            try:
                following = light_section(header.compression, packed)
            except ApiError, CorruptionError:
                break  # the next portion begins with this batch, and raises the error
            if following is None or len(following) > LIGHT_BYTES:
                break
            unfolded += len(following)
            self._read(following, RecordIndex(header), wanted, portion)
        return portion

    def _has_room(self, portion: Portion, wanted: Wanted) -> bool:
        return len(portion.records) < wanted.most and portion.weight < PORTION_BYTES and self.offset < wanted.below

    def _read(self, section: memoryview, index: RecordIndex, wanted: Wanted, portion: Portion) -> None:
        assert self.batch is not None
        header = self.batch[0]
        try:
            number, at = index.find(section, self.offset)
            while number < header.records_count:
                offset = header.base_offset + index.delta_of(section, number, at)
                if offset < self.offset:
                    raise ValueError(f"offset {offset} after {self.offset - 1}")
                if offset >= wanted.below:
                    self.offset = max(self.offset, wanted.below)
                if not self._has_room(portion, wanted):
                    return
                most = min(header.records_count - number, wanted.most - len(portion.records), wanted.below - offset)
                count, end = _step(section, at, most)
                if number + count == header.records_count and end != len(section):
                    raise ValueError(f"{len(section) - end} bytes after the last record")
                if end - at > STEP_BYTES:
                    record, omitted = large_record(section[at:end], header, offset, wanted.headers)
                    records = [record]
                    portion.omitted_headers |= {offset: omitted} if omitted else {}
                else:
                    records = records_in(section[at:end], 0, end - at, _part_of(header, number, count))
                    records = [each for each in records if each.offset < wanted.below]
                portion.add(records)
                self.offset = records[-1].offset + 1
                number, at = number + len(records), end if len(records) == count else passed(section, at, len(records))
                pause()
        except (IndexError, ValueError) as error:
            raise CorruptionError(f"malformed record in the batch at offset {header.base_offset}: {error}") from error
        self.offset = max(self.offset, header.next_offset)
        self._advance()

    def _advance(self) -> None:
        self.batch = None
        for position, header in self._headers:
            if header.next_offset <= self.offset:
                continue
            if header.records_count and not header.is_control:
                if self._check_crcs and not crc_ok(self._buffer, position, header.batch_size):
                    raise CorruptionError(f"the checksum of the batch at offset {header.base_offset} is wrong")
                self.batch = header, self._buffer[position + HEADER_BYTES : position + header.batch_size]
                return
            self.offset = header.next_offset


def _step(section: memoryview, at: int, most: int) -> tuple[int, int]:
    """The number and the end of the records from `at` on that fit `STEP_BYTES`: from one to `most`."""
    count, end = 1, passed(section, at, 1)
    while count < most and (following := passed(section, end, 1)) - at <= STEP_BYTES:
        count, end = count + 1, following
    return count, end


def _part_of(header: BatchHeader, first: int, count: int) -> BatchHeader:
    """The header of a batch that would have only these records."""
    if count == header.records_count:
        return header
    if header.records_count <= header.last_offset_delta:
        return header._replace(records_count=count)
    return header._replace(base_offset=header.base_offset + first, records_count=count, last_offset_delta=count - 1)
