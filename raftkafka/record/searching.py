"""Searches the records of a batch without decoding them: by time, and for a number in a header.

Pure. Compiled, a search of a large section releases the GIL, so that it can run in a thread.
"""

from typing import Final

from raftkafka.model.compiled import memory
from raftkafka.record.header import BatchHeader, Buffer
from raftkafka.record.outline import Outline

try:
    import cython  # type: ignore[import-untyped]
except ModuleNotFoundError:
    from raftkafka.model.compiled import cython

# For a smaller section, the wait to get the GIL back would cost more than the search.
_TIMES_UNLOCKED_BYTES: Final = 2 << 20
_HEADERS_UNLOCKED_BYTES: Final = 64 << 10
_ZERO: Final = 0x30


def find_time(header: BatchHeader, section: Buffer, from_delta: int, since_ms: int) -> tuple[int, int] | None:
    """The time and offset delta of the first record with a time >= `since_ms`, or else of the first newest record.

    Only records from `from_delta` on count, and the delta is -1 if there is none. Return None for malformed records. As
    in `walk`, a batch with a record for each offset is numbered by position. This function never pauses.
    """
    search = _TimeSearch(header)
    records = Outline(section)
    if records.end > _TIMES_UNLOCKED_BYTES:
        with cython.nogil:
            is_whole = search.run(records, from_delta, since_ms)
    else:
        is_whole = search.run(records, from_delta, since_ms)
    return (search.best_ms, search.best_delta) if is_whole else None


class _TimeSearch:
    def __init__(self, header: BatchHeader) -> None:
        self._count = header.records_count
        self._last_delta = header.last_offset_delta
        self._base_ms = header.base_timestamp
        self.best_ms = 0
        self.best_delta = -1

    def run(self, records: Outline, from_delta: int, since_ms: int) -> bool:
        """False unless the section holds exactly the stated records."""
        delta = -1
        for index in range(self._count):
            if not records.advance():
                return False
            if self._count > self._last_delta:
                delta = index
            elif delta < records.offset_delta <= self._last_delta:
                delta = records.offset_delta
            else:
                return False
            time_ms = records.time_ms(self._base_ms)
            if delta >= from_delta and (self.best_delta < 0 or self.best_ms < min(since_ms, time_ms)):
                self.best_ms = time_ms
                self.best_delta = delta
        return self._count >= 0 and records.at == records.end


class HeaderNumbers:
    """Reads a number from each record of a section, up to the first record without a valid one.

    A valid number has exactly `digits` digits, at most 18, and no leading zero. As in Kafka's `lastHeader`, the last
    header of the name counts.
    """

    def __init__(self, section: Buffer, name: bytes, digits: int) -> None:
        self._records = Outline(section)
        self._name = name
        self._digits = digits
        self.text_at = self.text_end = -1
        """The value of the header in the last record that was read. -1 if it has no such header."""

    def read(self, numbers: memoryview, spans: memoryview) -> int:
        """Count the valid records. Fill in as many of their numbers as fit, and the spans from their keys to their ends."""
        if self._records.end < _HEADERS_UNLOCKED_BYTES:
            return self._read(self._records, numbers, spans)
        with cython.nogil:
            count = self._read(self._records, numbers, spans)
        return count  # noqa: RET504 - compiled code needs the GIL to return

    def _read(self, records: Outline, numbers: memoryview, spans: memoryview) -> int:
        records.at = 0
        count = 0
        while records.advance():
            self._find_text(records)
            number = self._number(records)
            if number < 0:
                break
            if count < len(numbers):
                numbers[count] = number
                spans[2 * count] = records.key_field_at
                spans[2 * count + 1] = records.at
            count += 1
        return count

    def _find_text(self, record: Outline) -> None:
        self.text_at = self.text_end = -1
        record.at = record.headers_at
        for _ in range(record.header_count):
            size = record.field()
            is_named = size == len(self._name) and memory.are_equal(self._name, 0, record.data, record.at - size, size)
            size = record.field()
            if is_named:
                self.text_at = record.at - max(size, 0)
                self.text_end = record.at

    def _number(self, record: Outline) -> int:
        """-1 unless the text is valid."""
        if self.text_end - self.text_at != self._digits or record.data[self.text_at] == _ZERO:
            return -1
        number = 0
        for at in range(self.text_at, self.text_end):
            digit = record.data[at] - _ZERO
            if not 0 <= digit <= 9:
                return -1
            number = number * 10 + digit
        return number
