"""Kafka's primitive types, as its protocol and the records of its internal topics use them.

Numbers are big-endian. A string is an int16 length and UTF-8, bytes are an int32 length and the bytes, an
array is an int32 count and its elements; a length of -1 is null (https://kafka.apache.org/protocol#protocol_types).
Flexible versions have lengths plus one as unsigned varints, 0 for null, and tagged fields at the end of every structure
(KIP-482). The input is untrusted: malformed bytes raise ProtocolError, and every count is checked against the remaining
bytes.
"""

from __future__ import annotations

from collections.abc import Callable
from io import BytesIO
from struct import Struct, pack
from typing import Any, Final, NoReturn, cast

from raftkafka.model.errors import ProtocolError
from raftkafka.model.slices import pause, sliced, sliced_rows

_INT8: Final = Struct(">b")
_UINT16: Final = Struct(">H")
_INT16: Final = Struct(">h")
_INT32: Final = Struct(">i")
_INT64: Final = Struct(">q")
_FLOAT64: Final = Struct(">d")
UUID_BYTES: Final = 16
NO_LIMIT: Final = 1 << 62
STRING_MAX_BYTES: Final = (1 << 15) - 1
PARTS_PER_PIECE: Final = 256
PIECE_MAX_BYTES: Final = 1 << 20
_SHARED_MAX: Final = 16
_SHARED_MAX_BYTES: Final = 16 << 10


def malformed(what: str) -> NoReturn:
    raise ProtocolError(f"malformed Kafka message: {what}")


def fitted(text: str, max_bytes: int = STRING_MAX_BYTES) -> str:
    """As much of the text as fits into `max_bytes` of UTF-8."""
    return text[:max_bytes].encode(errors="replace")[:max_bytes].decode(errors="ignore")


def copied(view: memoryview) -> bytes:
    """As `bytes(view)`, with a mark after each piece."""
    if len(view) <= PIECE_MAX_BYTES:
        return bytes(view)
    copy = BytesIO()
    for at in sliced(range(0, len(view), PIECE_MAX_BYTES)):
        copy.write(view[at : at + PIECE_MAX_BYTES])
    return copy.getvalue()  # this hands over the buffer


class Writer:
    """Appends values; `done` returns the encoded bytes. Generated writers append to `parts` themselves."""

    __slots__ = ("_pieces", "parts")

    def __init__(self, version: int | None = None) -> None:
        """A record begins with its version, an int16."""
        self.parts: list[bytes] = [] if version is None else [_INT16.pack(version)]
        self._pieces: list[bytes] = []

    def int8(self, value: int) -> None:
        self.parts.append(_INT8.pack(value))

    def bool(self, value: bool) -> None:
        self.parts.append(b"\1" if value else b"\0")

    def uint16(self, value: int) -> None:
        self.parts.append(_UINT16.pack(value))

    def float64(self, value: float) -> None:
        self.parts.append(_FLOAT64.pack(value))

    def uuid(self, value: bytes) -> None:
        assert len(value) == UUID_BYTES
        self.parts.append(value)

    def int16(self, value: int) -> None:
        self.parts.append(_INT16.pack(value))

    def int32(self, value: int) -> None:
        self.parts.append(_INT32.pack(value))

    def int64(self, value: int) -> None:
        self.parts.append(_INT64.pack(value))

    def string(self, value: str | None) -> None:
        """
        Raises:
            ValueError: more than 32,767 bytes of UTF-8.
        """
        if value is None:
            self.parts.append(b"\xff\xff")
            return
        encoded = value.encode()
        if len(encoded) > STRING_MAX_BYTES:
            raise ValueError(f"a string of {len(encoded)} bytes exceeds Kafka's limit of {STRING_MAX_BYTES}")
        self.parts.append(_INT16.pack(len(encoded)))
        self.parts.append(encoded)

    def byte_string(self, value: bytes | None) -> None:
        if value is None:
            self.parts.append(b"\xff\xff\xff\xff")
            return
        self.parts.append(_INT32.pack(len(value)))
        self.parts.append(value)

    def raw(self, encoded: bytes) -> None:
        """Append the result of another writer."""
        self.parts.append(encoded)

    def int32s(self, values: tuple[int, ...]) -> None:
        self.count(len(values))
        self.parts.append(pack(f">{len(values)}i", *values))

    def count(self, count: int | None) -> None:
        """Write the length of an array; None writes null."""
        self.parts.append(_INT32.pack(-1 if count is None else count))

    def tagged(self, fields: dict[int, bytes]) -> None:
        """The tagged fields at the end of a structure, encoded, by their tags. Classic versions have none."""

    def mark(self) -> None:
        """Join the latest values once there are many, and then pause if that is due."""
        if len(self.parts) >= PARTS_PER_PIECE:
            self.pieces()
            pause()

    def pieces(self) -> list[bytes]:
        """The encoded bytes, without copying a large message once more."""
        parts = self.parts
        self._pieces += parts if sum(map(len, parts)) > PIECE_MAX_BYTES else [b"".join(parts)]
        parts.clear()
        return self._pieces

    def done(self) -> bytes:
        return b"".join(self._pieces + self.parts if self._pieces else self.parts)


class FlexibleWriter(Writer):
    """A writer for flexible versions."""

    __slots__ = ()

    def varint(self, value: int) -> None:
        self.parts.append(unsigned_varint(value))

    def string(self, value: str | None) -> None:
        self.byte_string(None if value is None else value.encode())

    def byte_string(self, value: bytes | None) -> None:
        if value is None:
            self.parts.append(b"\0")
            return
        self.varint(len(value) + 1)
        self.parts.append(value)

    def count(self, count: int | None) -> None:
        self.varint(0 if count is None else count + 1)

    def tagged(self, fields: dict[int, bytes]) -> None:
        self.varint(len(fields))
        for tag in sorted(fields):
            self.varint(tag)
            self.varint(len(fields[tag]))
            self.parts.append(fields[tag])


def unsigned_varint(value: int) -> bytes:
    if value < 0x80:
        return bytes((value,))
    encoded = bytearray()
    while value >= 0x80:
        encoded.append(value & 0x7F | 0x80)
        value >>= 7
    encoded.append(value)
    return bytes(encoded)


class Reader:
    """Reads values from the message `raw`. Generated readers advance `at` and lower `elements_left` themselves.

    Every method raises ProtocolError if the input is truncated or malformed.
    """

    __slots__ = ("_elements_max", "_seen", "at", "elements_left", "raw", "version")

    def __init__(self, raw: bytes, version: int | None = None, *, elements_max: int = NO_LIMIT) -> None:
        """A record begins with its version; a request has it in its header. `elements_max` limits the total length of
        all arrays and lists of tagged fields in the message.
        """
        self.elements_left = self._elements_max = elements_max
        self.raw = raw
        self.at = 0
        self._seen: tuple[tuple[object, bytes, Any], ...] = ()
        self.version = self.int16() if version is None else version

    @property
    def left(self) -> int:
        """Bytes that have not been read."""
        return len(self.raw) - self.at

    def _number(self, form: Struct) -> int:
        if self.at + form.size > len(self.raw):
            malformed("it ends within a number")
        value: int = form.unpack_from(self.raw, self.at)[0]
        self.at += form.size
        return value

    def int8(self) -> int:
        return self._number(_INT8)

    def bool(self) -> bool:
        return self._number(_INT8) != 0

    def int16(self) -> int:
        return self._number(_INT16)

    def uint16(self) -> int:
        return self._number(_UINT16)

    def float64(self) -> float:
        return self._number(_FLOAT64)

    def uuid(self) -> bytes:
        return bytes(self._take(UUID_BYTES))

    def int32(self) -> int:
        return self._number(_INT32)

    def int64(self) -> int:
        return self._number(_INT64)

    def _take(self, size: int) -> bytes:
        if size < 0 or self.at + size > len(self.raw):
            malformed("a length reaches beyond its end")
        taken = self.raw[self.at : self.at + size]
        self.at += size
        return taken

    def _take_long(self, size: int) -> bytes:
        """As `_take`, with marks in a copy of many megabytes."""
        if not PIECE_MAX_BYTES < size <= self.left:
            return self._take(size)
        self.at += size
        return copied(memoryview(self.raw)[self.at - size : self.at])

    def nullable_string(self) -> str | None:
        size = self.int16()
        if size == -1:
            return None
        try:
            return str(self._take(size), "utf-8")
        except UnicodeDecodeError:
            malformed("a string is not UTF-8")

    def string(self) -> str:
        value = self.nullable_string()
        if value is None:
            malformed("null in place of a string")
        return value

    def shared[T](self, read: Callable[[Reader], T]) -> T:
        """`read(self)`, or the very result of a recent call if the same bytes follow again."""
        start = self.at
        for reader, raw, earlier in self._seen:
            if reader is read and self.raw[start : start + len(raw)] == raw:
                self.at += len(raw)
                return cast("T", earlier)
        value = read(self)
        if self.at - start <= _SHARED_MAX_BYTES:
            self._seen = ((read, self.raw[start : self.at], value), *self._seen[: _SHARED_MAX - 1])
        return value

    def nullable_byte_string(self) -> bytes | None:
        size = self.int32()
        return None if size == -1 else self._take_long(size)

    def view(self) -> memoryview:
        """A byte string without a copy. Null reads as empty."""
        size = max(0, self._length())
        if size > self.left:
            malformed("a length reaches beyond its end")
        self.at += size
        return memoryview(self.raw)[self.at - size : self.at]

    def byte_string(self) -> bytes:
        value = self.nullable_byte_string()
        if value is None:
            malformed("null in place of bytes")
        return value

    def nullable_count(self, element_min_bytes: int) -> int | None:
        """The length of an array whose elements take at least `element_min_bytes` each."""
        count = self._length()
        if count == -1:
            return None
        if count < 0 or count * element_min_bytes > len(self.raw) - self.at:
            malformed("an array announces more than is there")
        self._note_elements(count)
        return count

    def _note_elements(self, count: int) -> None:
        self.elements_left -= count
        if self.elements_left < 0:
            raise ProtocolError(f"more than {self._elements_max} topics, partitions, groups or keys in one request")

    def count(self, element_min_bytes: int) -> int:
        count = self.nullable_count(element_min_bytes)
        if count is None:
            malformed("null in place of an array")
        return count

    def _length(self) -> int:
        return self.int32()

    def int32s(self) -> tuple[int, ...]:
        return tuple([self.int32() for _ in sliced_rows(range(self.count(4)))])

    def end_of_structure(self) -> dict[int, bytes]:
        """The tagged fields that a flexible version has here, by their tags."""
        return {}


class FlexibleReader(Reader):
    """A reader for flexible versions."""

    __slots__ = ()

    def _varint(self) -> int:
        value = 0
        for shift in range(0, 35, 7):
            byte = self._take(1)[0]
            value |= (byte & 0x7F) << shift
            if byte < 0x80:
                return value
        malformed("a varint of more than five bytes")

    def nullable_string(self) -> str | None:
        size = self._varint() - 1
        if size == -1:
            return None
        if size > PIECE_MAX_BYTES:  # decoding cannot pause; Apache Kafka stops at STRING_MAX_BYTES
            malformed(f"a string of more than {PIECE_MAX_BYTES} bytes")
        try:
            return str(self._take(size), "utf-8")
        except UnicodeDecodeError:
            malformed("a string is not UTF-8")

    def nullable_byte_string(self) -> bytes | None:
        size = self._varint() - 1
        return None if size == -1 else self._take_long(size)

    def _length(self) -> int:
        return self._varint() - 1

    def end_of_structure(self) -> dict[int, bytes]:
        if self.at < len(self.raw) and not self.raw[self.at]:
            self.at += 1  # the usual case: no tagged fields
            return {}
        count = self._varint()
        if not count:
            return {}
        if count * 2 > self.left:
            malformed("the number of tagged fields exceeds the remaining bytes")
        self._note_elements(count)
        return {self._varint(): self._take_long(self._varint()) for _ in sliced_rows(range(count))}
