"""Iterates over batches that were read from disk and may be damaged.

Layer 2, pure. Invariant (I15): every batch that `sound_run` accepts is complete, has a valid checksum and continues the
preceding offsets. The checksum does not cover offset and epoch, so both are compared with their expected values. If
compaction may have removed batches (`sparse`), offsets increase but need not be consecutive.
"""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct
from typing import Final, NamedTuple

from crc32c import crc32c

from raftkafka.model.frozen import frozen_tuple
from raftkafka.record.header import BATCH_LENGTH_MIN, CRC_START, HEADER_BYTES, LENGTH_OVERHEAD, MAGIC
from raftkafka.replica.epochs import EpochHistory

Buffer = bytes | bytearray | memoryview

BATCH_BYTES_MAX: Final = 128 << 20
"""No frame, and so no batch, is larger (`socket.request.max.bytes`). Limits the read that a damaged length causes."""

_SHAPE: Final = Struct(">qiibIhi8xq")
_WHOLE: Final = Struct(">qiibIhi8xqqhi")  # with the producer's fields
_MAGIC_AT: Final = 16
_MAGIC_BYTE: Final = bytes([MAGIC])


@frozen_tuple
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
    (
        base_offset,
        length,
        epoch,
        magic,
        crc,
        attributes,
        last_delta,
        max_timestamp,
        producer_id,
        producer_epoch,
        sequence,
    ) = _WHOLE.unpack_from(buffer, position)
    if producer_id < 0:
        sequence = -1
    size = length + LENGTH_OVERHEAD
    if magic != MAGIC or not HEADER_BYTES <= size <= BATCH_BYTES_MAX or base_offset < 0 or last_delta < 0 or epoch < -1:
        return None
    last_offset = base_offset + last_delta
    return StoredBatch(
        position,
        size,
        base_offset,
        last_offset,
        epoch,
        max_timestamp,
        crc,
        producer_id,
        producer_epoch,
        sequence,
        attributes,
    )


def content_ok(buffer: Buffer, batch: StoredBatch) -> bool:
    """Whether the checksum of the batch is valid. `buffer` must hold the complete batch."""
    view = memoryview(buffer)[batch.position + CRC_START : batch.position + batch.size]
    return crc32c(view) == batch.crc


def walk(buffer: Buffer) -> Iterator[StoredBatch]:
    """Yield consecutive plausible batches from the start of `buffer`, as long as their headers are complete.

    The last batch may extend past the buffer. Checksums are not verified.
    """
    position = 0
    last = len(buffer) - HEADER_BYTES
    while position <= last:
        batch = shape_at(buffer, position)
        if batch is None:
            return
        yield batch
        position += batch.size


class Run(NamedTuple):
    """Consecutive valid batches that end at `stop` and before `next_offset`. `damaged` means that invalid bytes follow."""

    stop: int
    next_offset: int
    damaged: bool


def sound_run(
    buffer: Buffer, start: int, *, base_offset: int, end: int, max_bytes: int, epochs: EpochHistory, sparse: bool
) -> Run:
    """Find the longest run of valid batches from `start` that ends below the offset `end` and fits into `max_bytes`.

    The first must have `base_offset`; it may be larger than `max_bytes`. This is the inner loop of every fetch.
    """
    position, expected = start, base_offset
    buffer_end = len(buffer)
    limit = start + max_bytes
    last = min(buffer_end - HEADER_BYTES, limit)
    view = memoryview(buffer)
    unpack = _SHAPE.unpack_from
    epoch, epoch_end = epochs.span_at(expected)
    while position <= last:
        base, length, leader_epoch, magic, crc, _, last_delta, _ = unpack(buffer, position)
        stop = position + length + LENGTH_OVERHEAD
        if base != expected and not (sparse and base > expected):
            return Run(position, expected, True)
        if epoch_end is not None and base >= epoch_end:
            epoch, epoch_end = epochs.span_at(base)
        if leader_epoch != epoch or magic != MAGIC or length < BATCH_LENGTH_MIN or last_delta < 0:
            return Run(position, expected, True)
        if stop > buffer_end or (stop > limit and position > start):
            break
        if crc32c(view[position + CRC_START : stop]) != crc:
            return Run(position, expected, True)
        if base + last_delta >= end:
            break
        position = stop
        expected = base + last_delta + 1
    return Run(position, expected, False)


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
