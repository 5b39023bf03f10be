"""Iterates over batches that were read from disk and may be damaged.

Pure. `runs` verifies the batches that are served.
"""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final, NamedTuple

from crc32c import crc32c

from raftkafka.record.batch_cursor import BatchCursor
from raftkafka.record.header import CRC_START, HEADER_BYTES, MAGIC

Buffer = bytes | bytearray | memoryview

_MAGIC_AT: Final = 16
_MAGIC_BYTE: Final = bytes([MAGIC])


class StoredBatch(NamedTuple):
    """The location of a batch in its buffer (`position` and `size` in bytes), and the header fields that the log needs.

    `base_sequence` is -1 unless an idempotent producer wrote the batch.
    """

    position: int
    size: int
    base_offset: int
    last_offset: int
    leader_epoch: int
    max_timestamp: int
    crc: int
    producer_id: int = -1
    producer_epoch: int = -1
    base_sequence: int = -1
    attributes: int = 0


def shape_at(buffer: Buffer, position: int) -> StoredBatch | None:
    """Parse the header at `position`, where at least 61 bytes must follow. Return None if it is implausible."""
    return _shape_at(BatchCursor(memoryview(buffer)), position)


def _shape_at(batch: BatchCursor, position: int) -> StoredBatch | None:
    batch.seek(position)
    if not batch.is_plausible():
        return None
    return StoredBatch(
        position,
        batch.size,
        batch.base_offset,
        batch.base_offset + batch.last_delta,
        batch.leader_epoch,
        batch.largest_ms,
        batch.crc,
        batch.producer_id,
        batch.producer_epoch,
        batch.sequence if batch.producer_id >= 0 else -1,
        batch.attributes,
    )


def content_ok(buffer: Buffer, batch: StoredBatch) -> bool:
    """Whether the checksum of the batch is valid. `buffer` must hold the complete batch."""
    view = memoryview(buffer)[batch.position + CRC_START : batch.position + batch.size]
    return crc32c(view) == batch.crc


def walk(buffer: Buffer) -> Iterator[StoredBatch]:
    """Yield consecutive plausible batches from the start of `buffer`, as long as their headers are complete.

    The last batch may extend past the buffer. Checksums are not verified.
    """
    cursor, position = BatchCursor(memoryview(buffer)), 0
    last = len(buffer) - HEADER_BYTES
    while position <= last:
        batch = _shape_at(cursor, position)
        if batch is None:
            return
        yield batch
        position += batch.size


def find_valid(buffer: Buffer, start: int, *, offset_min: int) -> StoredBatch | None:
    """Search at and after `start` for the first complete, valid batch with a base offset >= `offset_min`."""
    content = bytes(buffer)
    at = content.find(_MAGIC_BYTE, start + _MAGIC_AT)
    while at >= 0:
        position = at - _MAGIC_AT
        if position + HEADER_BYTES > len(content):
            return None
        batch = shape_at(content, position)
        if (
            batch is not None
            and batch.base_offset >= offset_min
            and position + batch.size <= len(content)
            and content_ok(content, batch)
        ):
            return batch
        at = content.find(_MAGIC_BYTE, at + 1)
    return None
