"""Rewrites a batch without the records that compaction removes.

Pure. The base offset, last offset, epoch and producer of a batch never change. This preserves offsets,
truncation by epoch and producer state (Kafka's `MemoryRecords.filterTo`). Remaining records are copied byte for byte,
unless the batch gets a delete horizon. The horizon replaces the base timestamp (KIP-534), so the time deltas are
recomputed.
"""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct
from typing import Final, NamedTuple

from crc32c import crc32c

from raftkafka.model.errors import CorruptionError
from raftkafka.record.codecs import Between
from raftkafka.record.compression import UNFOLDED_BYTES_MAX, decompress
from raftkafka.record.header import (
    COMPRESSION_MASK,
    CRC_START,
    DELETE_HORIZON,
    HEADER,
    HEADER_BYTES,
    LENGTH_OVERHEAD,
    LOG_APPEND_TIME,
    NO_COMPRESSION,
    BatchHeader,
    Buffer,
)
from raftkafka.record.varint import VARINT_BYTES_MAX, VARLONG_BYTES_MAX, decode_varint

_CRC: Final = Struct(">I")


class RawRecord(NamedTuple):
    """A record spans `start` to `stop` in its section. `rest` is the position after its time delta."""

    start: int
    stop: int
    rest: int
    time_delta: int
    offset_delta: int
    key: bytes | None
    is_tombstone: bool


def section_of(
    batch: Buffer, header: BatchHeader, *, max_bytes: int = UNFOLDED_BYTES_MAX, between: Between = None
) -> bytes:
    """The plain record section of a whole batch.

    Raises:
        ApiError: UNSUPPORTED_COMPRESSION_TYPE, or RECORD_LIST_TOO_LARGE beyond `max_bytes`.
        CorruptionError: the section cannot be decompressed.
    """
    return decompress(header.compression, bytes(memoryview(batch)[HEADER_BYTES:]), max_bytes=max_bytes, between=between)


def raw_records(section: bytes, header: BatchHeader) -> Iterator[RawRecord]:
    """The records of `section` in order.

    Raises:
        CorruptionError: a record is malformed.
    """
    at, end, before = 0, len(section), -1
    try:
        for number in range(header.records_count):
            start = at
            length, at = decode_varint(section, at, VARINT_BYTES_MAX)
            stop = at + length
            if length < 6 or stop > end:
                raise ValueError(f"a record of {length} bytes")
            time_delta, rest = decode_varint(section, at + 1, VARLONG_BYTES_MAX)
            delta, at = decode_varint(section, rest, VARINT_BYTES_MAX)
            if header.records_count > header.last_offset_delta:
                delta = number  # as in `walk`
            elif not before < delta <= header.last_offset_delta:
                raise ValueError(f"offset delta {delta} after {before}")
            before = delta
            key_bytes, at = decode_varint(section, at, VARINT_BYTES_MAX)
            key = None if key_bytes < 0 else section[at : at + key_bytes]
            value_bytes, _ = decode_varint(section, at + max(key_bytes, 0), VARINT_BYTES_MAX)
            if at + max(key_bytes, 0) + max(value_bytes, 0) > stop:
                raise ValueError("a field extends past its record")
            yield RawRecord(start, stop, rest, time_delta, delta, key, value_bytes < 0)
            at = stop
        if at != end:
            raise ValueError(f"{end - at} bytes after the last record")
    except (IndexError, ValueError) as error:
        raise CorruptionError(f"malformed record in the batch at offset {header.base_offset}: {error}") from error


def delete_horizon_ms(header: BatchHeader) -> int | None:
    """The time after which the batch's tombstones may be removed (milliseconds since the epoch, UTC), or None."""
    return header.base_timestamp if header.attributes & DELETE_HORIZON else None


def rebuild(header: BatchHeader, packed: Buffer, count: int, newest_ms: int, horizon_ms: int | None) -> bytearray:
    """The batch with `count` remaining records, already compressed. If `horizon_ms` is set, it becomes the delete horizon."""
    if header.attributes & LOG_APPEND_TIME:
        newest_ms = header.max_timestamp
    if horizon_ms is None:
        return _sealed(header, packed, header.attributes, (header.base_timestamp, newest_ms), count)
    return _sealed(header, packed, header.attributes | DELETE_HORIZON, (horizon_ms, newest_ms), count)


def emptied(header: BatchHeader) -> bytearray:
    """The batch without its records. The header keeps the producer, last offset, timestamp and epoch."""
    attributes = header.attributes & ~(COMPRESSION_MASK | DELETE_HORIZON) | NO_COMPRESSION
    return _sealed(header, b"", attributes, (header.max_timestamp, header.max_timestamp), 0)


def placeholder(header: BatchHeader) -> bytearray:
    """An empty batch that keeps only the offsets, the timestamp and the leader epoch of this one."""
    attributes = header.attributes & LOG_APPEND_TIME
    return emptied(header._replace(attributes=attributes, producer_id=-1, producer_epoch=-1, base_sequence=-1))


def _sealed(header: BatchHeader, section: Buffer, attributes: int, times: tuple[int, int], count: int) -> bytearray:
    out = bytearray(HEADER_BYTES)
    out += section
    base_offset, _, epoch, magic, _, _, last_delta, _, _, *producer, _ = header
    length = len(out) - LENGTH_OVERHEAD
    HEADER.pack_into(out, 0, base_offset, length, epoch, magic, 0, attributes, last_delta, *times, *producer, count)
    _CRC.pack_into(out, 17, crc32c(memoryview(out)[CRC_START:]))
    return out
