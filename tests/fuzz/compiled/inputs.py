"""What the targets share: the parts of an input, and calls that may refuse it."""

from __future__ import annotations

import ctypes
import struct
from collections.abc import Callable
from typing import Any, Final

from crc32c import crc32c

from raftkafka.model.errors import RaftKafkaError

KEEPS_CHECKSUMS: Final = 1
FITS_LENGTH: Final = 2
"""Bits of an input's first byte. Without them, nearly every mutation would end at a length or a checksum."""
NOW_MS: Final = 1_700_000_000_000


def split(layout: str, content: bytes) -> tuple[Any, ...]:
    """The numbers at the start of an input, and then the rest of it. Zeros complete a short input."""
    size = struct.calcsize(layout)
    return *struct.unpack(layout, content[:size].ljust(size, b"\0")), content[size:]


def exact(content: bytes) -> memoryview:
    """A writable copy in a heap block of exactly its size, so that AddressSanitizer notices any access beyond it."""
    return memoryview((ctypes.c_ubyte * len(content)).from_buffer_copy(content) if content else bytearray()).cast("B")


def attempt(function: Callable[..., object], *arguments: object) -> object:
    """The result of a call, or its refusal. Any other exception is a finding, even if both sides raise it."""
    try:
        return function(*arguments)
    except (RaftKafkaError, ValueError) as error:
        return type(error).__name__, str(error), plain(vars(error))


def plain(result: object) -> object:
    """A form of a result whose `repr` has all of its content, and no address."""
    match result:
        case memoryview():
            return bytes(result)
        case list() | tuple():
            return [type(result).__name__, *map(plain, result)]
        case dict():
            return {key: plain(each) for key, each in result.items()}
    return result


def repaired(content: bytes, flags: int) -> bytes:
    copy, at = bytearray(content), 0
    if flags & FITS_LENGTH and len(copy) >= 12:
        copy[8:12] = (len(copy) - 12).to_bytes(4)
    while not flags & KEEPS_CHECKSUMS and 61 <= (size := 12 + int.from_bytes(copy[at + 8 : at + 12])) <= len(copy) - at:
        copy[at + 17 : at + 21] = crc32c(copy[at + 21 : at + size]).to_bytes(4)
        at += size
    return bytes(copy)
