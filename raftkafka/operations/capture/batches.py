"""Cuts a record batch to a range of offsets, and masks its records.

Pure. Offsets, timestamps, the timestamp type and the codec never change. A batch that needs neither is kept byte for byte.
"""

from __future__ import annotations

from raftkafka.model.errors import CorruptionError
from raftkafka.operations.capture.masking import HEADERS, KEYS, VALUES, Mask
from raftkafka.record.assembling import Batch, batch_of, encode_field, encode_record
from raftkafka.record.rewrite import RawRecord, raw_records, section_of
from raftkafka.record.varint import VARINT_BYTES_MAX, decode_varint, encode_varint
from raftkafka.storage.replica.producer_entry import SEQUENCE_MAX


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
