"""Cuts a record batch to a range of offsets, and masks its records.

Layer 5, pure. Offsets, timestamps, the timestamp type and the codec never change. A batch that needs neither is kept byte for byte.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from raftkafka.capture.masking import HEADERS, KEYS, VALUES, Mask
from raftkafka.model.errors import CorruptionError
from raftkafka.record.compression import compress
from raftkafka.record.header import MAGIC, BatchHeader, read_header
from raftkafka.record.rewrite import RawRecord, raw_records, rebuild, section_of
from raftkafka.record.varint import VARINT_BYTES_MAX, decode_varint, encode_varint
from raftkafka.replica.producers import SEQUENCE_MAX


class Batch(NamedTuple):
    header: BatchHeader
    content: bytes

    def offsets(self) -> Sequence[int]:
        """The offsets that have a record. Only a compacted batch has to be decoded for this."""
        header = self.header
        if header.records_count > header.last_offset_delta:
            return range(header.base_offset, header.next_offset)
        return [
            header.base_offset + each.offset_delta for each in raw_records(section_of(self.content, header), header)
        ]


def sliced(batch: Batch, start: int, end: int, mask: Mask) -> Batch | None:
    """The masked records from offset `start` to below `end`, in a batch that lies within that range; None if there are none.

    Raises:
        CorruptionError, ApiError: the records cannot be decoded.
    """
    header = batch.header
    first, last = max(start, header.base_offset), min(end - 1, header.last_offset)
    if first > last or not header.records_count:
        return None
    if header.is_control or (last - first == header.last_offset_delta and not mask.parts):
        return batch
    section, shift = section_of(batch.content, header), first - header.base_offset
    records = [
        encode_record(each.time_delta, each.offset_delta - shift, _fields(section, each, mask))
        for each in raw_records(section, header)
        if first <= header.base_offset + each.offset_delta <= last
    ]
    if not records:
        return None
    sequence = header.base_sequence if header.base_sequence < 0 else (header.base_sequence + shift) & SEQUENCE_MAX
    return batch_of(header._replace(base_offset=first, last_offset_delta=last - first, base_sequence=sequence), records)


def batch_of(header: BatchHeader, records: Sequence[bytes]) -> Batch:
    """A batch of encoded records. Its length, count, greatest timestamp and checksum are computed; `header` gives the rest."""
    section, header = b"".join(records), header._replace(records_count=len(records))
    newest_ms = header.base_timestamp + max([each.time_delta for each in raw_records(section, header)])
    content = bytes(rebuild(header, compress(header.compression, section), len(records), newest_ms, None))
    return Batch(read_header(content), content)


def blank_header(first_offset: int, last_offset: int, *, attributes: int = 0, timestamp_ms: int = -1) -> BatchHeader:
    """The header of a batch that has no producer and no records yet."""
    return BatchHeader(
        base_offset=first_offset,
        batch_length=0,
        partition_leader_epoch=0,
        magic=MAGIC,
        crc=0,
        attributes=attributes,
        last_offset_delta=last_offset - first_offset,
        base_timestamp=timestamp_ms,
        max_timestamp=timestamp_ms,
        producer_id=-1,
        producer_epoch=-1,
        base_sequence=-1,
        records_count=0,
    )


def encode_record(time_delta: int, offset_delta: int, fields: bytes) -> bytes:
    """`fields` are the encoded key, value and headers."""
    body = b"".join((b"\0", encode_varint(time_delta), encode_varint(offset_delta), fields))
    return encode_varint(len(body)) + body


def encode_field(content: bytes | None) -> bytes:
    return encode_varint(-1) if content is None else encode_varint(len(content)) + content


def _fields(section: bytes, record: RawRecord, mask: Mask) -> bytes:
    _, at = decode_varint(section, record.rest, VARINT_BYTES_MAX)
    fields = section[at : record.stop]
    try:
        return _masked(fields, mask) if mask.parts else fields
    except (IndexError, ValueError) as error:
        raise CorruptionError(f"malformed record: {error}") from error


def _masked(fields: bytes, mask: Mask) -> bytes:
    key, at = _decode_field(fields, 0)
    value, at = _decode_field(fields, at)
    count, at = decode_varint(fields, at, VARINT_BYTES_MAX)
    parts = [encode_field(mask.apply(KEYS, key)), encode_field(mask.apply(VALUES, value)), encode_varint(count)]
    for _ in range(count):
        name, at = _decode_field(fields, at)
        content, at = _decode_field(fields, at)
        parts += (encode_field(name), encode_field(mask.apply(HEADERS, content)))
    if at != len(fields):
        raise ValueError("its fields do not match its length")
    return b"".join(parts)


def _decode_field(fields: bytes, at: int) -> tuple[bytes | None, int]:
    length, at = decode_varint(fields, at, VARINT_BYTES_MAX)
    return (None, at) if length < 0 else (fields[at : at + length], at + length)
