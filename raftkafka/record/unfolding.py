"""Decompresses a record section without a long hold of the event loop or of the GIL.

Pure. A section is *light* if that takes about a millisecond. Any other is written into a lazy buffer, because
clearing, joining or copying 64 MiB would hold the GIL, also in a thread.
"""

from __future__ import annotations

from contextlib import suppress
from typing import Final

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.slices import pause
from raftkafka.record.codecs import UnfoldsTooFarError, gzip_pieces
from raftkafka.record.compression import UNFOLDED_BYTES_MAX, decompress, decompress_into, lazy_buffer, too_large
from raftkafka.record.header import GZIP, LZ4, NO_COMPRESSION, SNAPPY, ZSTD

LIGHT_PACKED_BYTES: Final = 16 << 10
"""Empty blocks and frames take time although they yield nothing."""
LIGHT_BYTES: Final = 256 << 10
_GZIP_STEP_BYTES: Final = 1 << 10
"""Deflate makes at most 1 MiB of this."""
_COPIED_BYTES_MAX: Final = 2 << 20
_ROOMS: Final = (UNFOLDED_BYTES_MAX >> 4, UNFOLDED_BYTES_MAX >> 2, UNFOLDED_BYTES_MAX)


def light_section(codec: int, packed: memoryview) -> memoryview | None:
    """The records of a batch, or None if they are not light. Raises as `decompress`."""
    if codec == NO_COMPRESSION:
        return packed
    if len(packed) > LIGHT_PACKED_BYTES and codec in (GZIP, SNAPPY, LZ4, ZSTD):
        return None
    try:
        return memoryview(decompress(codec, bytes(packed), max_bytes=LIGHT_BYTES))
    except ApiError as error:
        if error.code is not ErrorCode.RECORD_LIST_TOO_LARGE:
            raise
        return None


def needs_thread(codec: int) -> bool:
    """Whether `heavy_section` consists of long calls that release the GIL. Otherwise it has yield points."""
    return codec != GZIP


def heavy_section(codec: int, packed: memoryview) -> memoryview:
    """The records of a batch that is not light. Raises as `decompress`. May pause."""
    for room_bytes in _ROOMS:
        room = lazy_buffer(room_bytes)
        with suppress(UnfoldsTooFarError):
            size = _gzip_into(packed, room) if codec == GZIP else decompress_into(codec, packed, room)
            return _trimmed(room[:size])
    raise too_large(packed, UNFOLDED_BYTES_MAX)


def _trimmed(section: memoryview) -> memoryview:
    """A small section leaves its lazy buffer, which the kernel may have backed with a page of 2 MiB."""
    return memoryview(bytes(section)) if len(section) <= _COPIED_BYTES_MAX else section


def _gzip_into(packed: memoryview, room: memoryview) -> int:
    size = 0
    for piece in gzip_pieces(packed, len(room), pause, _GZIP_STEP_BYTES):
        room[size : size + len(piece)] = piece
        size += len(piece)
    return size
