"""Jute, the encoding of ZooKeeper's records: big-endian numbers, byte strings with an int32 length, vectors with a
count.

Invariants: nothing is read beyond the record; every length and count is checked against the remaining bytes; a
Reader raises only MarshallingError. Length -1 is null. A null string reads as "", since no caller needs the difference.
A null buffer reads as None, since node data may be null or empty.
"""

from __future__ import annotations

import struct
from collections.abc import Callable, Sequence
from typing import Final

from raftkafka.model.errors import ProtocolError
from raftkafka.model.slices import sliced_sparsely

INT32: Final = struct.Struct(">i")
INT64: Final = struct.Struct(">q")
NULL: Final = INT32.pack(-1)


class MarshallingError(ProtocolError):
    """A record is malformed but its frame is intact, so the connection may continue."""


class UnknownModeError(MarshallingError):
    """An unknown create mode, for which ZooKeeper has a separate error."""


class TooManyError(MarshallingError):
    """A request has so many elements that it would stall other clients."""


class Reader:
    """Decodes one record. Like ZooKeeper, it ignores trailing bytes, where later versions add fields."""

    __slots__ = ("_at", "_end", "_record")

    def __init__(self, record: bytes, at: int = 0) -> None:
        self._record = record
        self._at = at
        self._end = len(record)

    @property
    def left(self) -> int:
        return self._end - self._at

    def _take(self, count: int) -> int:
        at = self._at
        if count > self._end - at:
            raise MarshallingError(f"a record ends {count - (self._end - at)} bytes too early")
        self._at = at + count
        return at

    def skips(self, expected: bytes) -> bool:
        """Pass over these bytes if they come next."""
        found = self._record.startswith(expected, self._at)
        if found:
            self._at += len(expected)
        return found

    def int32(self) -> int:
        value: int = INT32.unpack_from(self._record, self._take(4))[0]
        return value

    def int64(self) -> int:
        value: int = INT64.unpack_from(self._record, self._take(8))[0]
        return value

    def boolean(self) -> bool:
        return self._record[self._take(1)] != 0

    def fields(self, layout: struct.Struct) -> tuple[int, ...]:
        """Several numbers at once."""
        return layout.unpack_from(self._record, self._take(layout.size))

    def buffer(self) -> bytes | None:
        length = self.int32()
        if length < 0:
            if length == -1:
                return None
            raise MarshallingError(f"a length of {length}")
        at = self._take(length)
        return self._record[at : at + length]

    def string(self) -> str:
        """Invalid UTF-8, surrogates included, is read as U+FFFD, as in Java: no path may hold that character."""
        return str(self.buffer() or b"", "utf-8", "replace")

    def path(self) -> str:
        """Read a required path: null is an error, not ""."""
        buffer = self.buffer()
        if buffer is None:
            raise MarshallingError("a path is null")
        return str(buffer, "utf-8", "replace")

    def vector[T](self, element: Callable[[Reader], T], *, element_min_bytes: int) -> tuple[T, ...]:
        """`element_min_bytes` is the smallest element size. A count that cannot fit is rejected up front."""
        count = self.int32()
        if count < -1 or count * element_min_bytes > self.left:
            raise MarshallingError(f"a vector of {count} elements in a record with {self.left} bytes left")
        return tuple([element(self) for _ in sliced_sparsely(range(count))])

    def strings(self) -> tuple[str, ...]:
        return self.vector(Reader.string, element_min_bytes=4)


def boolean(value: bool) -> bytes:
    return b"\x01" if value else b"\x00"


def buffer(value: bytes | None) -> bytes:
    return NULL if value is None else INT32.pack(len(value)) + value


def string(value: str) -> bytes:
    encoded = value.encode()
    return INT32.pack(len(encoded)) + encoded


def vector[T](values: Sequence[T], element: Callable[[T], bytes]) -> bytes:
    return INT32.pack(len(values)) + b"".join([element(value) for value in sliced_sparsely(values)])


def strings(values: Sequence[str]) -> bytes:
    return vector(values, string)
