"""Splits the records of a Fetch response into verified batches.

Pure. A log may still hold messages in formats 0 and 1 (`message.format.version` below 0.11). Our nodes store format 2
only, so these are converted, with the same offsets, timestamps and codec.
"""

from __future__ import annotations

import zlib
from collections.abc import Iterator
from typing import Final, NamedTuple

from raftkafka.model.encoding.kafka_types import Reader
from raftkafka.model.errors import ApiError, CorruptionError, ProtocolError
from raftkafka.record import lz4_frames
from raftkafka.record.assembling import Batch, batch_of, blank_header, encode_field, encode_record
from raftkafka.record.codecs import Between
from raftkafka.record.compression import decompress
from raftkafka.record.header import (
    COMPRESSION_MASK,
    HEADER_BYTES,
    LENGTH_OVERHEAD,
    LOG_APPEND_TIME,
    LZ4,
    MAGIC,
    crc_ok,
    read_header,
)

_MAGIC_AT: Final = 16
"""The same position in all formats."""


class _Message(NamedTuple):
    offset: int
    attributes: int
    timestamp_ms: int
    key: bytes | None
    value: bytes | None


def fetched_batches(records: bytes) -> Iterator[Batch]:
    """The complete batches; a broker may cut off the last one. Raises CorruptionError."""
    for entry in _entries(records):
        if entry[_MAGIC_AT] < MAGIC:
            yield converted(entry)
            continue
        header = read_header(entry)
        if not crc_ok(entry, 0, len(entry)):
            raise CorruptionError(f"the batch at offset {header.base_offset} has a wrong checksum")
        yield Batch(header, entry)


def _entries(records: bytes) -> Iterator[bytes]:
    at = 0
    while (end := at + LENGTH_OVERHEAD + int.from_bytes(records[at + 8 : at + LENGTH_OVERHEAD])) <= len(records):
        if end - at <= _MAGIC_AT:
            raise CorruptionError(f"a batch has only {end - at} bytes")
        yield records[at:end]
        at = end


def first_header(records: memoryview) -> tuple[bytes, bool] | None:
    """The header of the first complete batch, and whether that was converted. Raises CorruptionError."""
    end = LENGTH_OVERHEAD + int.from_bytes(records[8:LENGTH_OVERHEAD])
    if len(records) < max(end, _MAGIC_AT + 1):
        return None
    if records[_MAGIC_AT] < MAGIC:
        return converted(bytes(records[:end])).content[:HEADER_BYTES], True
    read_header(records)
    return bytes(records[:HEADER_BYTES]), False


def converted(entry: bytes, between: Between = None) -> Batch:
    """A message of format 0 or 1, which may wrap compressed ones, as a batch. Raises CorruptionError."""
    try:
        return _converted(entry, between)
    except (ProtocolError, ApiError) as error:
        raise CorruptionError(f"the message at offset {int.from_bytes(entry[:8])} is malformed: {error}") from error


def _converted(entry: bytes, between: Between) -> Batch:
    outer = _message(entry)
    messages = [outer]
    if codec := outer.attributes & COMPRESSION_MASK:
        packed = outer.value or b""
        if codec == LZ4 and packed.startswith(lz4_frames.HEADER[:-1]):
            # In format 0, the checksum in the header's last byte is wrong (KIP-57).
            packed = lz4_frames.HEADER + packed[len(lz4_frames.HEADER) :]
        messages = [_message(each) for each in _entries(decompress(codec, packed, between=between))]
        if not messages:
            raise CorruptionError(f"the compressed message at offset {outer.offset} is empty")
    # Inner offsets are absolute in format 0 and relative in format 1; in both, the wrapper has the offset of the last message.
    first = messages[0]
    base_ms = outer.timestamp_ms if outer.attributes & LOG_APPEND_TIME else first.timestamp_ms
    header = blank_header(
        outer.offset - (messages[-1].offset - first.offset),
        outer.offset,
        attributes=outer.attributes & (COMPRESSION_MASK | LOG_APPEND_TIME),
        timestamp_ms=base_ms,
    )
    records = [
        encode_record(
            each.timestamp_ms - base_ms,
            each.offset - first.offset,
            encode_field(each.key) + encode_field(each.value) + b"\0",
        )
        for each in messages
    ]
    return batch_of(header, records)


def _message(entry: bytes) -> _Message:
    given = Reader(entry, 0)
    offset, _, checksum, magic, attributes = given.int64(), given.int32(), given.int32(), given.int8(), given.int8()
    if zlib.crc32(entry[_MAGIC_AT:]) != checksum & 0xFFFF_FFFF:
        raise CorruptionError(f"the message at offset {offset} has a wrong checksum")
    timestamp_ms = given.int64() if magic else -1
    return _Message(offset, attributes, timestamp_ms, given.nullable_byte_string(), given.nullable_byte_string())
