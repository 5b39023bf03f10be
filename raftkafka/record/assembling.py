"""Builds a batch from encoded records that keep their offsets. Pure."""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from raftkafka.record.compression import compress
from raftkafka.record.header import MAGIC, BatchHeader, read_header
from raftkafka.record.rewrite import raw_records, rebuild, section_of
from raftkafka.record.varint import encode_varint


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
