"""Compresses and decompresses record sections, and maps codec names to numbers.

Pure. The formats come from `codecs`. Invariant: neither the result nor an intermediate buffer exceeds the
caller's limit (decompression bombs).
"""

from __future__ import annotations

import mmap
from collections.abc import Callable, Mapping
from types import MappingProxyType
from typing import Final, NoReturn

from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.codecs import (
    Between,
    Packed,
    UnfoldsTooFarError,
    gzip_compress,
    gzip_decompress,
    gzip_into,
    lz4_compress,
    snappy_compress,
    snappy_decompress,
    snappy_into,
    stream_decompress,
    stream_into,
    zstd_compress,
)
from raftkafka.record.header import GZIP, LZ4, NO_COMPRESSION, SNAPPY, ZSTD

UNFOLDED_BYTES_MAX: Final = 64 << 20
"""The default limit on the decompressed size of one batch, in bytes."""

CODECS: Final[Mapping[str, int]] = MappingProxyType(
    {"none": NO_COMPRESSION, "gzip": GZIP, "snappy": SNAPPY, "lz4": LZ4, "zstd": ZSTD}
)
"""Maps the values of a producer's `compression.type` to attribute bits 0 to 2."""

PRODUCER: Final = "producer"
"""The `compression.type` of a topic that keeps the producer's codec."""

_TARGETS: Final[Mapping[str, int | None]] = MappingProxyType(
    {**{name: codec for name, codec in CODECS.items() if codec}, "uncompressed": NO_COMPRESSION, PRODUCER: None}
)

_STREAM_NAMES: Final[Mapping[int, str]] = MappingProxyType({LZ4: "lz4", ZSTD: "zstd"})


def codec_of(name: str) -> int:
    """The attribute bits of a producer's `compression.type`.

    Raises:
        ApiError: UNSUPPORTED_COMPRESSION_TYPE.
    """
    codec = CODECS.get(name)
    if codec is None:
        raise ApiError(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, f"{name!r} is none of {', '.join(CODECS)}")
    return codec


def target_of(name: str) -> int | None:
    """The codec that a topic's `compression.type` asks for; None for "producer".

    Raises:
        ValueError: the name is not valid for a topic.
    """
    if name not in _TARGETS:
        raise ValueError(f"{name!r} is none of {', '.join(_TARGETS)}")
    return _TARGETS[name]


def compress(codec: int, records: Packed, *, tight: bool = False) -> Packed:
    """The record section as `codec` (attribute bits 0 to 2) writes it. The `tight` form is smaller, and slow to make.

    Raises:
        ApiError: UNSUPPORTED_COMPRESSION_TYPE.
    """
    if codec == NO_COMPRESSION:
        return records
    writer = _WRITERS.get(codec)
    if writer is None:
        raise _unsupported(codec)
    return writer(records, tight)


def decompress(
    codec: int, records: bytes | memoryview, *, max_bytes: int = UNFOLDED_BYTES_MAX, between: Between = None
) -> bytes:
    """Decompress a record section to at most `max_bytes`. With gzip and snappy, long work calls `between`.

    Raises:
        ApiError: UNSUPPORTED_COMPRESSION_TYPE, or RECORD_LIST_TOO_LARGE beyond `max_bytes`.
        CorruptionError: the compressed data is invalid or incomplete.
    """
    if codec == NO_COMPRESSION:
        return bytes(records)
    if codec not in _WRITERS:
        raise _unsupported(codec)
    try:
        if codec == GZIP:
            return gzip_decompress(records, max_bytes, between)
        if codec == SNAPPY:
            return snappy_decompress(records, max_bytes, between)
        return stream_decompress(_STREAM_NAMES[codec], records, max_bytes)
    except UnfoldsTooFarError:
        raise too_large(records, max_bytes) from None


def decompress_into(codec: int, packed: Packed, room: memoryview, between: Between = None) -> int:
    """Decompress a record section into `room`, and return its size. With gzip and snappy, long work calls `between`.

    Raises:
        ApiError: UNSUPPORTED_COMPRESSION_TYPE.
        CorruptionError: the compressed data is invalid or incomplete.
        UnfoldsTooFarError: the records do not fit.
    """
    if codec == SNAPPY:
        return snappy_into(packed, room, between)
    if codec == GZIP:
        return gzip_into(packed, room, between)
    if codec not in _STREAM_NAMES:
        raise _unsupported(codec)
    return stream_into(_STREAM_NAMES[codec], packed, room)


class WorkspaceFullError(Exception):
    """The work exceeds the allowance of a `Workspace`. It can be repeated in another one."""


class Workspace:
    """A buffer for decompressed records that is reused, because fresh memory costs more than decompressing into it.

    One thread uses it at a time. `spent_bytes` counts the bytes that were read and written, and the owner resets it. A
    workspace that `grows` takes a temporary buffer for a larger batch. Any other raises WorkspaceFullError before
    `spent_bytes` would exceed its size, and for a form of a codec that could take long whatever its size.
    """

    __slots__ = ("_room", "between", "grows", "spent_bytes")

    def __init__(self, size_bytes: int = 1 << 20, *, grows: bool = True) -> None:
        self._room = lazy_buffer(size_bytes)
        self.grows = grows
        self.between: Between = None if grows else give_up
        self.spent_bytes = 0

    @property
    def room(self) -> memoryview:
        """The part of the buffer that the allowance leaves, for a caller that decompresses and counts by itself."""
        return self._room if self.grows else self._room[: max(0, len(self._room) - self.spent_bytes)]

    def decompress(self, codec: int, packed: Packed, *, max_bytes: int) -> memoryview:
        """Like the function `decompress`, for a codec from 1 to 4. The result is valid until the next call."""
        self.spent_bytes += len(packed)
        size = len(self._room) if self.grows else len(self._room) - self.spent_bytes
        if size <= 0:
            raise WorkspaceFullError
        plain = self._fill(codec, packed, self._room[: min(size, max_bytes)])
        if plain is None and size < max_bytes:
            if not self.grows:
                raise WorkspaceFullError
            plain = self._fill(codec, packed, lazy_buffer(max_bytes))
        if plain is None:
            raise too_large(packed, max_bytes)
        return plain

    def _fill(self, codec: int, packed: Packed, room: memoryview) -> memoryview | None:
        size = len(room)  # a failed attempt may have filled all of it
        try:
            size = decompress_into(codec, packed, room, self.between)
        except UnfoldsTooFarError:
            return None
        finally:
            self.spent_bytes += size
        return room[:size]


def give_up() -> NoReturn:
    """As `between` on the event loop, it leaves a long decompression to a thread."""
    raise WorkspaceFullError


def lazy_buffer(size_bytes: int) -> memoryview:
    """Only the pages that are written take memory."""
    return memoryview(mmap.mmap(-1, size_bytes, flags=mmap.MAP_PRIVATE | mmap.MAP_ANONYMOUS))


def too_large(packed: Packed, max_bytes: int) -> ApiError:
    return ApiError(
        ErrorCode.RECORD_LIST_TOO_LARGE, f"a batch of {len(packed)} bytes decompresses to more than {max_bytes} bytes"
    )


_WRITERS: Final[Mapping[int, Callable[[Packed, bool], bytes]]] = MappingProxyType(
    {GZIP: gzip_compress, SNAPPY: snappy_compress, LZ4: lz4_compress, ZSTD: zstd_compress}
)


def _unsupported(codec: int) -> ApiError:
    return ApiError(ErrorCode.UNSUPPORTED_COMPRESSION_TYPE, f"no codec has the number {codec}")
