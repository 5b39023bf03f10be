"""Messages in which every integer has its full width, so that `struct` reads and writes them. They are valid CBOR.

Such a message is a head, any number of rows and a tail. Its constant bytes are set and checked all at once, by
treating the message as one large integer. Invariant: `unpack` accepts only bytes that CBOR decodes to the same values.
"""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct
from typing import Any, Final, NamedTuple

ROWS_MAX: Final = 1_000
"""Longer messages take the general codec, which can pause."""


class Piece(NamedTuple):
    """`constant` has zeros in the place of a value. `checked` has a bit set for each bit that must equal `constant`."""

    format: str
    constant: bytes
    checked: bytes


def exactly(constant: bytes) -> Piece:
    return Piece(f"{len(constant)}x", constant, b"\xff" * len(constant))


UUID: Final = Piece("x16s", b"\x50" + bytes(16), b"\xff" + bytes(16))
UINT32: Final = Piece("xI", b"\x1a" + bytes(4), b"\xff" + bytes(4))
INT32: Final = Piece("xI", b"\x1a" + bytes(4), b"\xff\x80" + bytes(3))
INT64: Final = Piece("xQ", b"\x1b" + bytes(8), b"\xff\x80" + bytes(7))
"""Like INT32, it is not negative: CBOR has another type for negative numbers."""


def _array_of(count: int) -> bytes:
    """The start of a CBOR array in its shortest form, as earlier versions write it."""
    if count < 24:
        return bytes([0x80 + count])
    return b"\x98" + count.to_bytes(1) if count < 256 else b"\x99" + count.to_bytes(2)


class _Part:
    __slots__ = ("checked", "constant", "struct")

    def __init__(self, pieces: list[Piece]) -> None:
        self.struct = Struct(">" + "".join([each.format for each in pieces]))
        self.constant = b"".join([each.constant for each in pieces])
        self.checked = b"".join([each.checked for each in pieces])


class FixedWidth:
    """The layout of one message. `pack_row` and `pack` raise `struct.error` for a value that does not fit."""

    __slots__ = ("_head", "_row", "_tail", "pack_row")

    def __init__(self, *, head: list[Piece], row: list[Piece], tail: list[Piece]) -> None:
        self._head, self._row, self._tail = _Part(head), _Part(row), _Part(tail)
        self.pack_row = self._row.struct.pack

    def pack(self, head_values: tuple[int, ...], rows: list[bytes], tail_values: tuple[int, ...]) -> bytes:
        """The message, with `rows` from `pack_row`."""
        head, tail, count = self._head, self._tail, len(rows)
        array = _array_of(count)
        values = b"".join([head.struct.pack(*head_values), array, *rows, tail.struct.pack(*tail_values)])
        constant = head.constant + array + self._row.constant * count + tail.constant
        return (int.from_bytes(values) | int.from_bytes(constant)).to_bytes(len(values))

    def unpack(self, view: memoryview) -> tuple[tuple[int, ...], Iterator[tuple[Any, ...]], tuple[int, ...]] | None:
        """The values of the head, of each row and of the tail. None if `view` has another layout."""
        head, row, tail = self._head, self._row, self._tail
        stop = len(view) - len(tail.constant)
        count, array_bytes = divmod(stop - len(head.constant), len(row.constant))  # a row is longer than `array`
        if not 0 <= count <= ROWS_MAX or array_bytes != len(array := _array_of(count)):
            return None
        checked = int.from_bytes(head.checked + b"\xff" * array_bytes + row.checked * count + tail.checked)
        constant = int.from_bytes(head.constant + array + row.constant * count + tail.constant)
        if int.from_bytes(view) & checked != constant:
            return None
        start = len(head.constant) + array_bytes
        return (
            head.struct.unpack_from(view),
            row.struct.iter_unpack(view[start:stop]),
            tail.struct.unpack_from(view, stop),
        )
