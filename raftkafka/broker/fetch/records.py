"""Reads the records of one partition for a fetch, in pieces between which the work may pause.

Layer 3. Invariant: a result keeps at most a quarter more memory alive than its records need.
"""

from __future__ import annotations

from dataclasses import replace
from functools import cache
from typing import Any, Final, cast

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.ids import Offset
from raftkafka.model.record_pieces import RecordPieces
from raftkafka.model.slices import pause
from raftkafka.storage.reading import ReadResult

PIECE_BYTES: Final = 1 << 20
"""Checking this many bytes takes 0.2 ms in large batches, and 15 ms in the smallest ones."""


def read_records(partition: Partition, offset: Offset, *, max_bytes: int, end: Offset) -> ReadResult | None:
    """As `Log.read` without `min_one`. Above PIECE_BYTES it may pause, so the caller checks the partition again."""
    log, epoch = partition.log, partition.leader_epoch
    first = _read_piece(partition, offset, max_bytes, end)
    if first is None or max_bytes <= PIECE_BYTES or not _goes_on(first, end):
        return first
    pieces, last = [trimmed(first.records)[0]], first
    left_bytes = max_bytes - len(first.records)
    while _goes_on(last, end) and left_bytes > 0:
        pause()
        # A new leader may have replaced the rest of the log, and retention may have removed it.
        is_same = partition.log is log and partition.leader_epoch == epoch and partition.offline is None
        if not is_same or not log.log_start_offset <= last.next_offset <= log.log_end_offset:
            break
        piece = _read_piece(partition, last.next_offset, left_bytes, end)
        if piece is None or not len(piece.records):
            break
        pieces.append(trimmed(piece.records)[0])
        left_bytes -= len(piece.records)
        last = piece
    records = pieces[0] if len(pieces) == 1 else cast("bytes", RecordPieces(pieces))
    return replace(last, records=records, first_offset=first.first_offset)


def _read_piece(partition: Partition, offset: Offset, max_bytes: int, end: Offset) -> ReadResult | None:
    read = partition.log.read(offset, max_bytes=min(max_bytes, PIECE_BYTES), end=end, min_one=False)
    if read is not None and 0 < read.unfit_bytes <= max_bytes:
        return partition.log.read(offset, max_bytes=read.unfit_bytes, end=end, min_one=False)
    return read


@cache
def keep_freed_buffers() -> None:
    """Make glibc reuse the buffers of large responses instead of returning them to the kernel after each one.

    It keeps free memory up to twice the largest block that it has freed, if that block is below 32 MiB. Fresh pages
    cost more than reading and checking them. This block is never touched, so it takes no memory itself.
    """
    bytes(31 << 20)


def _goes_on(read: ReadResult, end: Offset) -> bool:
    return len(read.records) > 0 and read.next_offset < end and not read.ends_segment


def trimmed(records: Any) -> tuple[Any, int]:
    """The records and the memory that they hold. A small part of a large buffer is copied."""
    size = len(records)
    if isinstance(records, RecordPieces):
        return records, sum([trimmed(each)[1] for each in records.buffers])
    if type(records) is not memoryview:
        return records, size
    held = len(records.obj)  # type: ignore[arg-type]
    return (records, held) if held <= size + size // 4 else (bytes(records), size)
