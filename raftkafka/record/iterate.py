"""Decodes a whole batch into records.

Pure. This module verifies and decompresses a batch, and `walk` decodes its records.
Use `header.iter_headers` to find the positions of several batches.

Invariant (I15): malformed records raise `CorruptionError`. They never raise `IndexError` or yield a wrong record. The
decompressed size of a batch is bounded.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple

from raftkafka.model.errors import CorruptionError
from raftkafka.record.codecs import Between
from raftkafka.record.compression import UNFOLDED_BYTES_MAX, decompress
from raftkafka.record.header import (
    HEADER_BYTES,
    LENGTH_OVERHEAD,
    NO_COMPRESSION,
    TRANSACTIONAL,
    BatchHeader,
    Buffer,
    crc_ok,
    read_header,
)
from raftkafka.record.walk import Headers, Walk


class Record(NamedTuple):
    """One record as a consumer sees it."""

    offset: int
    timestamp_ms: int  # milliseconds since the epoch, UTC
    key: bytes | None
    value: bytes | None
    headers: Headers


def decode_values(
    buffer: Buffer, position: int = 0, *, check_crc: bool = True, max_bytes: int = UNFOLDED_BYTES_MAX
) -> list[bytes | None]:
    """The values of the batch at `position`, in order; None is a tombstone.

    Raises:
        CorruptionError: the batch is incomplete, its checksum is wrong, or its records are malformed.
        ApiError: UNSUPPORTED_COMPRESSION_TYPE, or RECORD_LIST_TOO_LARGE if it decompresses to more than `max_bytes`.
    """
    header = _whole(buffer, position, check_crc)
    section, start, end = _section(buffer, position, header, max_bytes)
    return Walk(section).values(start, end, header)


def decode_pairs(
    buffer: Buffer,
    position: int = 0,
    *,
    check_crc: bool = True,
    max_bytes: int = UNFOLDED_BYTES_MAX,
    between: Between = None,
) -> list[tuple[int, bytes | None, bytes | None]]:
    """`(offset, key, value)` of the records of the batch at `position`; raises as `decode_values` does."""
    records = decode_records(buffer, position, check_crc=check_crc, max_bytes=max_bytes, between=between)
    return [(each.offset, each.key, each.value) for each in records]


def decode_records(
    buffer: Buffer,
    position: int = 0,
    *,
    check_crc: bool = True,
    max_bytes: int = UNFOLDED_BYTES_MAX,
    between: Between = None,
) -> list[Record]:
    """The records of the batch at `position`; raises as `decode_values` does."""
    header = _whole(buffer, position, check_crc)
    section, start, end = _section(buffer, position, header, max_bytes, between)
    return records_in(section, start, end, header)


def records_in(section: bytes | memoryview, start: int, end: int, header: BatchHeader) -> list[Record]:
    """The uncompressed records in `section[start:end]`, which `header` describes. Raises CorruptionError."""
    return Walk(section).records(start, end, header, Record)


def decode_following(
    buffer: memoryview, last: BatchHeader, batches: Iterable[tuple[int, BatchHeader]], records: list[Record], limit: int
) -> int:
    """Add the records of verified `batches` to `records`, while they fit `limit`. Return the number of batches.

    It takes only those that continue the batch `last` without a gap and in its leader epoch, and that are neither
    compressed nor malformed. `decode_records` decodes the others, or raises their errors.
    """
    walk, offset, taken = None, last.next_offset, 0
    for position, header in batches:
        base, length, epoch, _, _, attributes, delta, _, _, _, _, _, count = header
        if base != offset or count != delta + 1 or epoch != last.partition_leader_epoch:
            break
        if attributes & ~TRANSACTIONAL or len(records) + count > limit:
            break
        walk = walk or Walk(buffer)
        try:
            records += walk.records(position + HEADER_BYTES, position + LENGTH_OVERHEAD + length, header, Record)
        except CorruptionError:
            break  # the records before this batch are delivered first
        offset, taken = offset + count, taken + 1
    return taken


def _whole(buffer: Buffer, position: int, check_crc: bool) -> BatchHeader:
    header = read_header(buffer, position)
    missing = position + header.batch_size - len(buffer)
    if missing > 0:
        raise CorruptionError(f"the batch at position {position} needs {missing} bytes more than the buffer holds")
    if check_crc and not crc_ok(buffer, position, header.batch_size):
        raise CorruptionError(f"the checksum of the batch at position {position}, offset {header.base_offset} is wrong")
    return header


def _section(
    buffer: Buffer, position: int, header: BatchHeader, max_bytes: int, between: Between = None
) -> tuple[bytes | memoryview, int, int]:
    """Return the buffer that holds the uncompressed records, and their start and end in it."""
    start, end = position + HEADER_BYTES, position + header.batch_size
    if header.compression != NO_COMPRESSION:
        packed = bytes(memoryview(buffer)[start:end])
        section = decompress(header.compression, packed, max_bytes=max_bytes, between=between)
        return section, 0, len(section)
    if isinstance(buffer, bytes):
        return buffer, start, end
    return memoryview(buffer)[start:end], 0, end - start
