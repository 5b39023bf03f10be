"""Reads and writes parts of a buffer in place. Compiled modules use `memory.pxd` instead, which does not need the GIL.

A part that exceeds its buffer raises IndexError.
"""

from struct import Struct
from typing import Final

_Buffer = bytes | bytearray | memoryview
_NUMBER: Final = Struct("=q")


def keyed_hash(buffer: _Buffer, at: int, size: int) -> int:
    """The interpreter's hash of these bytes. Its key is secret, so a client cannot choose bytes that collide."""
    return hash(bytes(_part(buffer, at, size)))


def are_equal(one: _Buffer, one_at: int, other: _Buffer, other_at: int, size: int) -> bool:
    return _part(one, one_at, size) == _part(other, other_at, size)


def number_at(buffer: _Buffer, at: int) -> int:
    """A signed number of 8 bytes, in this machine's byte order."""
    number: int = _NUMBER.unpack(_part(buffer, at, _NUMBER.size))[0]
    return number


def put_number(buffer: bytearray | memoryview, at: int, number: int) -> None:
    _NUMBER.pack_into(_part(buffer, at, _NUMBER.size), 0, number)


def prefetch(buffer: _Buffer, at: int) -> None:
    """Tell the processor that this byte is needed soon. Any position is allowed."""


def prefetch_number(numbers: memoryview, index: int) -> None:
    """As `prefetch`, for a view of 64-bit numbers."""


def _part(buffer: _Buffer, at: int, size: int) -> memoryview:
    if not 0 <= at <= at + size <= len(buffer):
        raise IndexError("the part exceeds the buffer")
    return memoryview(buffer)[at : at + size]
