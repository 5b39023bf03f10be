"""Prepares batches from another cluster for a log here, and compares them with those that the log has.

Pure. Invariant (L1): only the leader epoch changes, which the checksum does not cover.
"""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct
from typing import Final

from raftkafka.model.errors import CorruptionError
from raftkafka.model.slices import pause
from raftkafka.record.assembling import blank_header
from raftkafka.record.epoch_stamps import stamp_epochs
from raftkafka.record.fetched import converted
from raftkafka.record.header import BATCH_LENGTH_MIN, DELETE_HORIZON, LENGTH_OVERHEAD, MAGIC, BatchHeader
from raftkafka.record.markers import STAND_IN_SEQUENCE
from raftkafka.record.rewrite import emptied

PIECE_BYTES: Final = 1 << 20
PIECE_BATCHES: Final = 1_000
SPAN_MAX: Final = 1 << 30
"""The most offsets between the end of a log and its next batch. A segment's index holds twice as many."""

_START: Final = Struct(">qi4xb")  # base offset, length and magic, in all formats
_EPOCH: Final = Struct(">i")
_EPOCH_AT: Final = 12


def pieces(records: memoryview, leader_epoch: int) -> Iterator[memoryview]:
    """Runs of whole batches, each small enough for one append, stamped in place with `leader_epoch`.

    Older formats are converted. A batch that the source has cut off is left out.

    Raises:
        CorruptionError: the bytes are no batches.
    """
    at = 0
    while at + _START.size <= len(records):
        offset, length, magic = _START.unpack_from(records, at)
        if at + LENGTH_OVERHEAD + length > len(records):
            return
        if length < (_START.size - LENGTH_OVERHEAD if magic < MAGIC else BATCH_LENGTH_MIN):
            raise CorruptionError(f"the batch at offset {offset} has only {length} bytes")
        if magic < MAGIC:
            piece, used = _converted_run(records[at:], offset + SPAN_MAX // 2, leader_epoch)
        else:
            used = stamp_epochs(records[at:], leader_epoch, SPAN_MAX // 2, PIECE_BYTES, PIECE_BATCHES)
            piece = records[at : at + used]
        yield piece
        at += used


def _converted_run(records: memoryview, offset_limit: int, leader_epoch: int) -> tuple[memoryview, int]:
    """The first piece of messages in the older formats, and the bytes that it has used."""
    piece, size, at = bytearray(), len(records), 0
    for _ in range(PIECE_BATCHES):
        offset, length, magic = _START.unpack_from(records, at)
        end = at + LENGTH_OVERHEAD + length
        if end > size or magic >= MAGIC or end - at < _START.size or offset >= offset_limit:
            break
        position = len(piece)
        piece += converted(bytes(records[at:end]), pause).content
        _EPOCH.pack_into(piece, position + _EPOCH_AT, leader_epoch)
        pause()
        at = end
        if at >= PIECE_BYTES or at + _START.size > size:
            break
    return memoryview(piece), at


def filler(offset: int, leader_epoch: int, *, first: int | None = None) -> bytes:
    """A batch without records that moves the end of a log past `offset`, as those that compaction leaves do. It takes the
    offsets from `first` on.
    """
    header = blank_header(offset if first is None else first, offset)
    return bytes(emptied(header._replace(partition_leader_epoch=leader_epoch)))


def is_filler(header: BatchHeader) -> bool:
    return not header.records_count and header.producer_id < 0 and header.max_timestamp < 0


def is_stand_in(header: BatchHeader) -> bool:
    """Whether this is a filler or a link's own abort marker. Both take an offset that the source has removed. Another of its
    replicas may still have a batch there, which is no sign of a difference.
    """
    return header.base_sequence == STAND_IN_SEQUENCE or is_placeholder(header)


def is_placeholder(header: BatchHeader) -> bool:
    """Whether the batch has neither records nor a producer. Compaction may leave one in the place of any batch."""
    return not header.records_count and header.producer_id < 0 and not header.is_control


def is_same_batch(ours: BatchHeader, theirs: BatchHeader, *, compacts: bool) -> bool:
    """Whether two batches are equal, or can be what compaction has left of one batch. Each replica compacts on its own.

    A batch shows by itself that it was rewritten, so the topic need not compact any more. Only a compressed message of
    the older formats does not: it just begins later. That passes if the topic `compacts`.
    """
    has_other_origin = _origin(ours) != _origin(theirs) and not (is_placeholder(ours) or is_placeholder(theirs))
    if ours.last_offset != theirs.last_offset or has_other_origin:
        return False
    if ours.crc == theirs.crc:
        return True
    fewer, more = sorted((ours, theirs), key=lambda each: each.records_count)
    # Some producers leave the largest timestamp out, and a rewrite fills it in.
    newer_ms = fewer.max_timestamp - more.max_timestamp if min(ours.max_timestamp, theirs.max_timestamp) >= 0 else 0
    if ours.base_offset != theirs.base_offset:
        return compacts and ours.producer_id < 0 and newer_ms <= 0
    if _is_whole(fewer):
        has_horizon = (ours.attributes | theirs.attributes) & DELETE_HORIZON  # it replaces the base timestamp
        is_repacked = ours.compression != theirs.compression and ours.base_timestamp == theirs.base_timestamp
        return bool(has_horizon or is_repacked) and not newer_ms
    if not ours.last_offset_delta or ours.has_log_append_time:
        return not newer_ms
    return not _is_whole(more) or newer_ms <= 0


def _is_whole(header: BatchHeader) -> bool:
    return header.records_count > header.last_offset_delta


def _origin(header: BatchHeader) -> tuple[int, int, int, bool]:
    """What no compaction changes, except in a placeholder."""
    return header.producer_id, header.producer_epoch, header.base_sequence, header.is_control
