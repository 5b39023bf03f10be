"""Walks the records of a batch, and finds their parts without decoding keys, values or headers.

Pure. As in Kafka, a header name may be any bytes, and every negative length of a key or value means null. Compiled, a
walk needs no GIL. Invariant: a record that `advance` accepts lies within the section, and its parts fill it exactly.
"""

from typing import Final

from raftkafka.record.header import Buffer

_LENGTH_MIN: Final = -(1 << 31)
_VARINT_BYTES_MAX: Final = 5
_VARLONG_BYTES_MAX: Final = 10
_TIME_MAX: Final = 0x7FFF_FFFF_FFFF_FFFF


class Outline:
    """A position among the records in `data[at:end]`, and the parts of the record before it."""

    def __init__(self, section: Buffer) -> None:
        self.data = section
        self.at = 0
        self.end = len(section)
        self.start = self.body_at = self.delta_at = self.key_field_at = 0
        """Where the record, its attributes, its offset delta and the length of its key begin."""
        self.time_delta = self.offset_delta = 0
        self.key_at = self.key_size = self.value_at = self.value_size = 0
        """A negative size means null."""
        self.headers_at = self.header_count = 0

    def advance(self) -> bool:
        """Move past the next record. False if it is malformed or missing, which leaves the position undefined."""
        self.start = self.at
        length = self.varint(_VARINT_BYTES_MAX)
        if length < 0 or length > self.end - self.at:
            return False
        self.body_at = self.at
        stop = self.at + length
        self.at += 1  # the attributes are unused
        self.time_delta = self.varint(_VARLONG_BYTES_MAX)
        self.delta_at = self.at
        self.offset_delta = self.varint(_VARINT_BYTES_MAX)
        self.key_field_at = self.at
        self.key_size = self.field()
        self.key_at = self.at - max(self.key_size, 0)
        self.value_size = self.field()
        self.value_at = self.at - max(self.value_size, 0)
        self.header_count = self.varint(_VARINT_BYTES_MAX)
        self.headers_at = self.at
        for _ in range(self.header_count):
            if self.field() < 0 or self.at > stop:
                return False
            self.field()
        # Every part moves forward, so none of them has left a record that ends where its length says.
        return self.at == stop and self.header_count >= 0

    def field(self) -> int:
        """Move past a key, a value, or a header's name or value. Returns its size, which is negative for null."""
        size = self.varint(_VARINT_BYTES_MAX)
        if size < _LENGTH_MIN or size > self.end - self.at:
            self.at = self.end + 1
        elif size > 0:
            self.at += size
        return size

    def varint(self, bytes_max: int) -> int:
        """Read a zigzag varint. One that is cut off, too long or beyond 64 bits moves the position past the end."""
        # Nearly all numbers in a record take one or two bytes.
        at = self.at
        if at < self.end:
            low = self.data[at]
            if low < 0x80:
                self.at = at + 1
                return (low >> 1) ^ -(low & 1)
            if at + 1 < self.end and (high := self.data[at + 1]) < 0x80:
                self.at = at + 2
                return ((low & 0x7F) >> 1 | high * 64) ^ -(low & 1)
        return self._long_varint(bytes_max)

    def _long_varint(self, bytes_max: int) -> int:
        at = self.at
        if at < self.end:
            byte = self.data[at]
            sign = -(byte & 1)
            magnitude = (byte & 0x7F) >> 1
            shift = 6
            while byte >= 0x80:
                at += 1
                if at == self.end or at - self.at == bytes_max:
                    break
                byte = self.data[at]
                if shift == 62 and byte > 1:
                    break
                magnitude |= (byte & 0x7F) << shift
                shift += 7
            else:
                self.at = at + 1
                return magnitude ^ sign
        self.at = self.end + 1
        return 0

    def overflows(self, base_ms: int) -> bool:
        """Whether the record's time does not fit into 64 bits."""
        if self.time_delta >= 0:
            return base_ms > _TIME_MAX - self.time_delta
        return base_ms < -_TIME_MAX - 1 - self.time_delta

    def time_ms(self, base_ms: int) -> int:
        """The record's time, cut to 64 bits."""
        if self.overflows(base_ms):
            return _TIME_MAX if self.time_delta > 0 else -_TIME_MAX - 1
        return base_ms + self.time_delta
