"""Collects the records that compaction keeps.

Pure. Compiled, it copies without the GIL. A record is copied byte for byte, except for its time if its batch gets a delete
horizon (KIP-534).
"""

from typing import Final

from raftkafka.model.compiled import system
from raftkafka.record.compression import lazy_buffer
from raftkafka.record.outline import Outline

_RETIMED_BYTES_MAX: Final = 15
"""The new length and the new time delta of a record."""


class KeptRecords:
    """Encoded records, in a buffer that is reused because fresh memory costs more than the copying."""

    def __init__(self) -> None:
        self._view = lazy_buffer(1)
        self._buffer = self._view
        """The same memory. Compiled, it needs no GIL, but its slices are slow to convert."""
        self.end = 0

    def clear(self, count: int, size_bytes: int) -> None:
        """Start again, with room for `count` records that take `size_bytes` in their batches."""
        needed_bytes = size_bytes + count * _RETIMED_BYTES_MAX
        if needed_bytes > len(self._buffer):
            self._view = lazy_buffer(max(needed_bytes, 2 * len(self._buffer)))
            self._buffer = self._view
        self.end = 0

    def add(self, record: Outline) -> None:
        self.end += system.copy(self._buffer, self.end, record.data, record.start, record.at - record.start)

    def add_retimed(self, record: Outline, time_delta: int) -> None:
        rest_bytes = record.at - record.delta_at
        self._put_varint(1 + _varint_bytes(time_delta) + rest_bytes)
        self._put_varint(0)  # the attributes are one unused byte
        self._put_varint(time_delta)
        self.end += system.copy(self._buffer, self.end, record.data, record.delta_at, rest_bytes)

    def part(self, at: int, end: int) -> bytes:
        return bytes(self._view[at:end])

    def _put_varint(self, number: int) -> None:
        """The first byte has the sign and six bits, and each further one has seven. Zigzag's shift could overflow."""
        rest = ~number if number < 0 else number
        byte = (rest & 0x3F) * 2 + (number < 0)
        rest >>= 6
        while rest:
            self._buffer[self.end] = byte | 0x80
            self.end += 1
            byte = rest & 0x7F
            rest >>= 7
        self._buffer[self.end] = byte
        self.end += 1


def _varint_bytes(number: int) -> int:
    rest = (~number if number < 0 else number) >> 6
    size = 1
    while rest:
        rest >>= 7
        size += 1
    return size
