"""The blocks of an lz4 frame (https://github.com/lz4/lz4/blob/dev/doc/lz4_Frame_format.md). Pure."""

from collections.abc import Callable
from typing import Any, Final

Packed = bytes | bytearray | memoryview

HEADER: Final = b"\x04\x22\x4d\x18\x60\x40\x82"
"""The magic, independent blocks of at most `BLOCK_BYTES`, and the checksum of these options. Most clients write it."""
BLOCK_BYTES: Final = 64 << 10
PLAIN: Final = 1 << 31
"""The bit in the size of a block that is not compressed."""
END: Final = b"\0\0\0\0"

# Compiled, these are C numbers.
_HEADER_BYTES: Final = len(HEADER)
_MAGIC: Final = int.from_bytes(HEADER[:4], "little")
_USUAL_OPTIONS: Final = int.from_bytes(HEADER[-4:], "little")
_BLOCK_BYTES: Final = BLOCK_BYTES
_PLAIN: Final = PLAIN
_SHORT_BYTES: Final = 256
"""Only a client's last block is shorter. Such a block takes more time than its output accounts for."""
# Bits of the byte after the magic:
_INDEPENDENT: Final = 0x20
_BLOCK_CHECKSUMS: Final = 0x10
_CONTENT_SIZE: Final = 0x08
_CONTENT_CHECKSUM: Final = 0x04


def is_one_frame(packed: Packed, between: Callable[[], None] | None = None) -> bool:
    """Whether `packed` is exactly one frame of independent blocks. The Java client can read nothing else."""
    at, end = _HEADER_BYTES, len(packed)
    if end < at or _word(packed, 0) != _MAGIC or not packed[4] & _INDEPENDENT:
        return False
    flags = packed[4]
    at += 8 if flags & _CONTENT_SIZE else 0
    size = _SHORT_BYTES
    while at + 4 <= end:
        word = _word(packed, at)
        if not word:
            return end == at + (8 if flags & _CONTENT_CHECKSUM else 4)
        if size < _SHORT_BYTES and between is not None:
            between()
        size = word & ~_PLAIN
        at += size + (8 if flags & _BLOCK_CHECKSUMS else 4)
    return False


def only_block_into(packed: Packed, out: memoryview, cramjam: Any) -> int:
    """Decompress a sound frame with the usual header and one block, and return the size. Otherwise return 0.

    Small batches have this form, and the library's decoder of frames takes several times as long for them.
    """
    frame, start = packed, _HEADER_BYTES + 4
    size, room = len(frame) - start - 4, min(len(out), _BLOCK_BYTES)
    if not 4 <= size <= room or _word(frame, 0) != _MAGIC or _word(frame, _HEADER_BYTES - 4) != _USUAL_OPTIONS:
        return 0
    if _word(frame, _HEADER_BYTES) & ~_PLAIN != size or _word(frame, start + size):
        return 0
    if _word(frame, _HEADER_BYTES) & _PLAIN:
        out[:size] = packed[start : start + size]
        return size
    if _word(frame, start) <= room:
        return 0  # cramjam would also accept a block that begins with its size, which no client can read
    try:
        written: int = cramjam.lz4.decompress_block_into(packed[start : start + size], out[:room], room)
    except cramjam.DecompressionError:
        return 0
    return written


def _word(packed: Packed, at: int) -> int:
    """Four bytes, the lowest first."""
    word = 0
    for index in range(3, -1, -1):
        word = word * 256 + packed[at + index]
    return word
