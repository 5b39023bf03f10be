"""Decodes the records of a batch into objects.

Pure. Bounds are checked by arithmetic: every field moves the position forward, and a record that does not end exactly
where its length says is refused, whatever was read on the way.

Three oddities that Kafka stores are read as well. A header name that is not UTF-8 gets replacement characters. Any
negative length of a key or value means null. A batch that has a record for each of its offsets is numbered by position,
whatever its offset deltas say.
"""

from __future__ import annotations

from typing import Any, Final, TypeVar

from raftkafka.model.compiled import objects
from raftkafka.model.errors import CorruptionError
from raftkafka.record.header import LOG_APPEND_TIME, BatchHeader
from raftkafka.record.varint import VARINT_BYTES_MAX, VARLONG_BYTES_MAX, decode_varint

Headers = tuple[tuple[str, bytes | None], ...]
_Record = TypeVar("_Record", bound=tuple[object, ...])

_RECORD_BYTES_MIN: Final = 7
_NO_DELTA: Final = 0x7FFF_FFFF_FFFF_FFFF  # more than `Walk._varint` returns
_VARINT_BYTES_MAX: Final = VARINT_BYTES_MAX
_VARLONG_BYTES_MAX: Final = VARLONG_BYTES_MAX


class Walk:
    """A position among the uncompressed records in a buffer. It may decode several batches, one after the other."""

    def __init__(self, section: bytes | memoryview) -> None:
        self._section = section
        self._at = 0
        self._stop = 0
        """The end of the current record."""
        self._end = 0
        """The end of the current batch."""
        self._last_delta = 0
        self._is_full = False
        """Whether every offset has a record."""
        self._offset_delta = -1
        self._time_delta = 0
        self._long_time_at = -1
        """The position of a time delta that is too long for `_time_delta`, or -1."""

    def values(self, start: int, end: int, header: BatchHeader) -> list[bytes | None]:
        """The values of the records in `section[start:end]`, which `header` describes. Raises CorruptionError."""
        count = self._begin_batch(start, end, header)
        values: list[bytes | None] = [None] * count
        try:
            for number in range(count):
                self._begin_record()
                self._pass_field()
                values[number] = self._field()
                self._end_record()
            self._end_batch()
        except (IndexError, ValueError) as error:
            raise _malformed(header, error) from error
        return values

    def records(self, start: int, end: int, header: BatchHeader, kind: type[_Record]) -> list[_Record]:
        """Like `values`. `kind` is a named tuple of the offset, timestamp, key, value and headers."""
        count = self._begin_batch(start, end, header)
        records: list[Any] = [None] * count
        # These stay Python integers, because a sum may exceed 64 bits.
        base_offset, base_ms = header.base_offset, header.base_timestamp
        has_append_time = bool(header.attributes & LOG_APPEND_TIME)
        offset, time_ms = base_offset - 1, header.max_timestamp if has_append_time else base_ms
        time_delta = 0
        try:
            for number in range(count):
                self._begin_record()
                offset = offset + 1 if self._is_full else base_offset + self._offset_delta
                if self._long_time_at >= 0 and not has_append_time:
                    time_ms, time_delta = base_ms + self._long_time_delta(), _NO_DELTA
                elif self._time_delta != time_delta and not has_append_time:
                    time_ms, time_delta = base_ms + self._time_delta, self._time_delta
                key, value = self._field(), self._field()
                records[number] = objects.named_five(kind, offset, time_ms, key, value, self._end_record())
            self._end_batch()
        except (IndexError, ValueError) as error:
            raise _malformed(header, error) from error
        return records

    def _begin_batch(self, start: int, end: int, header: BatchHeader) -> int:
        """Return the number of records."""
        count = header.records_count
        if not 0 <= start <= end <= len(self._section):
            raise CorruptionError(f"records from {start} to {end} in {len(self._section)} bytes")
        if not 0 <= count <= (end - start) // _RECORD_BYTES_MIN:
            raise CorruptionError(f"{count} records in {end - start} bytes")
        self._at, self._end = start, end
        self._last_delta = header.last_offset_delta
        self._is_full = count > self._last_delta
        self._offset_delta = -1
        return count

    def _end_batch(self) -> None:
        if self._at != self._end:
            raise ValueError(f"{self._end - self._at} bytes after the last record")

    def _begin_record(self) -> None:
        """Read up to the key."""
        length = self._varint(_VARINT_BYTES_MAX)
        if not _RECORD_BYTES_MIN - 1 <= length <= self._end - self._at:
            raise _flaw("a record of {} bytes", length)
        self._stop = self._at + length
        self._at += 1  # the attributes are unused
        self._long_time_at = -1
        self._time_delta = self._varint(_VARLONG_BYTES_MAX)
        delta = self._varint(_VARINT_BYTES_MAX)
        if self._is_full:
            delta = self._offset_delta + 1
        elif not self._offset_delta < delta <= self._last_delta:
            raise _flaw("offset delta {} after {}, the last is {}", delta, self._offset_delta, self._last_delta)
        self._offset_delta = delta

    def _long_time_delta(self) -> int:
        encoded = objects.bytes_at(self._section, self._long_time_at, _VARLONG_BYTES_MAX)
        return decode_varint(encoded, 0, _VARLONG_BYTES_MAX)[0]

    def _end_record(self) -> Headers:
        """Read what follows the value."""
        count = self._varint(_VARINT_BYTES_MAX)
        headers = self._headers(count) if count else ()
        if self._at != self._stop:
            raise _flaw("a record ends {} bytes before its length says", self._stop - self._at)
        return headers

    def _headers(self, count: int) -> Headers:
        if not 0 <= count <= (self._stop - self._at) // 2:
            raise ValueError(f"{count} headers in {self._stop - self._at} bytes")
        headers: list[Any] = [None] * count
        for number in range(count):
            size = self._pass_field()
            if size < 0:
                raise ValueError("a header without a name")
            name = objects.text_at(self._section, self._at - size, size)
            headers[number] = objects.untracked((name, self._field()))
        return objects.untracked(tuple(headers))

    def _field(self) -> bytes | None:
        size = self._pass_field()
        return None if size < 0 else objects.bytes_at(self._section, self._at - size, size)

    def _pass_field(self) -> int:
        """Return the size of the field, which is negative for null."""
        size = self._varint(_VARINT_BYTES_MAX)
        if size >= 0:
            if size > self._stop - self._at:
                raise _flaw("a field of {} bytes where {} are left", size, self._stop - self._at)
            self._at += size
        return size

    def _varint(self, bytes_max: int) -> int:
        """Read a zigzag varint. Nearly all take one or two bytes, so this part is small enough to be inlined."""
        at = self._at
        low = self._section[at]
        if low < 0x80:
            self._at = at + 1
            return (low >> 1) ^ -(low & 1)
        high = self._section[at + 1]
        if high < 0x80:
            self._at = at + 2
            return ((low & 0x7F) >> 1 | high * 0x40) ^ -(low & 1)
        return self._long_varint(bytes_max)

    def _long_varint(self, bytes_max: int) -> int:
        """Only a time delta may have a tenth byte. Its bits are left out, so that the result fits 63 bits."""
        at = self._at
        byte = self._section[at]
        sign = -(byte & 1)
        magnitude = (byte & 0x7F) >> 1
        shift = 6
        while byte >= 0x80:
            at += 1
            if at - self._at == bytes_max:
                raise ValueError(f"a varint of more than {bytes_max} bytes at position {self._at}")
            byte = self._section[at]
            if shift < 62:
                magnitude |= (byte & 0x7F) << shift
            else:
                self._long_time_at = self._at
            shift += 7
        self._at = at + 1
        return magnitude ^ sign


def _flaw(message: str, first: int, second: int = 0, third: int = 0) -> ValueError:
    """Formatting a message in place would make a method too large to be inlined."""
    return ValueError(message.format(first, second, third))


def _malformed(header: BatchHeader, error: Exception) -> CorruptionError:
    # Compiled code words an IndexError differently.
    reason = "index out of range" if isinstance(error, IndexError) else error
    return CorruptionError(f"malformed record in the batch at offset {header.base_offset}: {reason}")
