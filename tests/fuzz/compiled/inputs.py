"""What the targets share. inputs.h does the same for the fuzzers in C."""

from __future__ import annotations

import ctypes
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

from crc32c import crc32c

KEEPS_CHECKSUMS: Final = 1
FITS_LENGTH: Final = 2
"""Bits of an input's first byte. Without them, nearly every mutation would end at a length or a checksum."""
NOW_MS: Final = 1_700_000_000_000

_C = ctypes.CDLL(None)
_C.malloc.argtypes, _C.malloc.restype = (ctypes.c_size_t,), ctypes.c_void_p
_C.free.argtypes, _C.free.restype = (ctypes.c_void_p,), None
_VIEW = ctypes.PYFUNCTYPE(ctypes.py_object, ctypes.c_void_p, ctypes.c_ssize_t, ctypes.c_int)(
    ("PyMemoryView_FromMemory", ctypes.pythonapi)
)
_WRITABLE: Final = 0x200


@contextmanager
def exact(content: bytes) -> Iterator[memoryview]:
    """A copy in a heap block of exactly its size, so that AddressSanitizer notices any access beyond it.

    The end of the block raises BufferError if compiled code has not released the buffer.
    """
    address = _C.malloc(len(content))
    with _VIEW(address, len(content), _WRITABLE) as view:
        view[:] = content
        yield view
    _C.free(address)


def repaired(content: bytes, flags: int) -> bytes:
    copy, at = bytearray(content), 0
    if flags & FITS_LENGTH and len(copy) >= 12:
        copy[8:12] = (len(copy) - 12).to_bytes(4)
    while not flags & KEEPS_CHECKSUMS and 61 <= (size := 12 + int.from_bytes(copy[at + 8 : at + 12])) <= len(copy) - at:
        copy[at + 17 : at + 21] = crc32c(copy[at + 21 : at + size]).to_bytes(4)
        at += size
    return bytes(copy)
