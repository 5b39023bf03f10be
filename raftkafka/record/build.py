"""Encodes records into a batch and writes its header.

Pure. `layout` encodes the records. The result is one mutable buffer, so that a producer can number it later.
"""

from __future__ import annotations

from collections.abc import Sequence
from struct import Struct
from typing import Final

from crc32c import crc32c

from raftkafka.record.compression import compress
from raftkafka.record.header import CRC_START, HEADER, HEADER_BYTES, LENGTH_OVERHEAD, MAGIC, NO_COMPRESSION
from raftkafka.record.layout import RECORD_OVERHEAD_MAX, RecordFields, estimated_size, lay_out_records, lay_out_values
from raftkafka.record.varint import encode_varint

__all__ = ["RECORD_OVERHEAD_MAX", "encode_bodies", "encode_records", "encode_values", "estimated_size"]

_CRC: Final = Struct(">I")


def encode_values(
    values: Sequence[bytes],
    *,
    timestamp_ms: int,
    base_offset: int = 0,
    producer_id: int = -1,
    producer_epoch: int = -1,
    base_sequence: int = -1,
    compression: int = NO_COMPRESSION,
    checksum: bool = True,
) -> bytearray:
    """Encode a batch of records with one timestamp (milliseconds since the epoch, UTC) and no keys or headers.

    If `checksum` is False, the batch is invalid until the caller runs `header.set_producer`.

    Raises:
        ValueError: no values, or more than fit the 31-bit lengths of a batch.
        ApiError: UNSUPPORTED_COMPRESSION_TYPE.
    """
    count = len(values)
    if not count:
        raise ValueError("a batch holds at least one record")
    out = lay_out_values(values)
    producer = (producer_id, producer_epoch, base_sequence)
    times = (timestamp_ms, timestamp_ms)
    return _seal(out, count, times, base_offset, producer, compression=compression, checksum=checksum)


def encode_records(
    records: Sequence[RecordFields],
    *,
    base_offset: int = 0,
    producer_id: int = -1,
    producer_epoch: int = -1,
    base_sequence: int = -1,
    compression: int = NO_COMPRESSION,
    estimated_bytes: int = 0,
) -> bytearray:
    """One batch of `(key, value, timestamp_ms, headers)`; the first record's time is the base timestamp, as in Kafka.

    A caller that has summed `estimated_size` of the records saves time by passing that as `estimated_bytes`.

    Raises:
        ValueError: no records, or more than fit the 31-bit lengths of a batch.
        ApiError: UNSUPPORTED_COMPRESSION_TYPE.
    """
    count = len(records)
    if not count:
        raise ValueError("a batch holds at least one record")
    producer = (producer_id, producer_epoch, base_sequence)
    out, base_ms, newest_ms = lay_out_records(records, estimated_bytes)
    return _seal(out, count, (base_ms, newest_ms), base_offset, producer, compression=compression)


def encode_bodies(
    bodies: Sequence[bytes], *, timestamp_ms: int, producer: tuple[int, int], compression: int = NO_COMPRESSION
) -> bytearray:
    """One batch of records with one timestamp. A body is the encoded key, value and headers of a record.

    `producer` is a producer id and the first sequence, or -1 twice. Raises as `encode_records`.
    """
    parts = [bytes(HEADER_BYTES)]
    for index, body in enumerate(bodies):
        start = b"\0\0" + encode_varint(index)  # no attributes, and no time delta
        parts += encode_varint(len(start) + len(body)), start, body
    producer_id, sequence = producer
    fields = producer_id, min(0, producer_id), sequence
    times = timestamp_ms, timestamp_ms
    return _seal(bytearray().join(parts), len(bodies), times, 0, fields, compression=compression)


def _seal(
    out: bytearray,
    count: int,
    times: tuple[int, int],
    base_offset: int,
    producer: tuple[int, int, int],
    *,
    compression: int,
    checksum: bool = True,
) -> bytearray:
    """Write the header into the space reserved before the records."""
    if compression != NO_COMPRESSION:
        out[HEADER_BYTES:] = compress(compression, out[HEADER_BYTES:])
    length = len(out) - LENGTH_OVERHEAD
    if length >= 1 << 31:
        raise ValueError(f"a batch of {length} bytes does not fit its 31-bit length")
    HEADER.pack_into(out, 0, base_offset, length, -1, MAGIC, 0, compression, count - 1, *times, *producer, count)
    if checksum:
        _CRC.pack_into(out, 17, crc32c(memoryview(out)[CRC_START:]))
    return out
