"""Splits the batches of an upload into blocks, and reads and searches a downloaded block.

Pure. A *part* is one object in the store with batches exactly as the log has them. A *block* is a range of whole
batches within a part. It has its own checksum, so a reader downloads one block and not the whole part.

Invariant (O6): a block is served only if its checksum is right, and its batches then pass the same verification as local ones.
"""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct
from typing import Final

from crc32c import crc32c

from raftkafka.model.errors import CorruptionError
from raftkafka.model.ids import LeaderEpoch, Offset, TimestampMs
from raftkafka.model.slices import pause
from raftkafka.ports.disk import Run
from raftkafka.ports.object_store import Content
from raftkafka.record.header import CONTROL, HEADER_BYTES, LENGTH_OVERHEAD, LOG_APPEND_TIME
from raftkafka.record.scanning import TIME_MAX
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.batches import walk
from raftkafka.storage.read import lookup, runs
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.tier.formats import Block, Index

BLOCK_BYTES: Final = 2_000_000
"""A block has at most this size, unless it is a single batch. Two default fetches of 1 MiB usually leave no rest."""
PART_BYTES: Final = 7_800_000
"""The most bytes in a part, usually four blocks. Every store takes that in one request, so no multipart upload can be left over."""

_HEADER_FIELDS: Final = Struct(">qi9xhiqq").unpack_from
"""Reads a batch's base offset, length, attributes, last offset delta, first timestamp and largest timestamp."""
_BATCHES_AT_ONCE: Final = 512
"""The batches between two yield points."""


def split(records: Content, part: int, *, is_light: bool = False) -> list[Block]:
    """The blocks of the verified batches that make up the part with the number `part`. May pause.

    With `is_light`, it raises HeavySearchError instead of decompressing a large batch. The caller then uses a thread.
    """
    view = memoryview(records)
    blocks: list[Block] = []
    position = 0
    while position < len(view):
        block = _block_at(view, position, part, is_light=is_light)
        blocks.append(block)
        position += block.size
        pause()
    return blocks


def _block_at(view: memoryview, begin: int, part: int, *, is_light: bool) -> Block:
    """The longest block that begins at the byte `begin`. May pause."""
    start_offset = _HEADER_FIELDS(view, begin)[0]
    end_offset = 0
    largest_ms = -1
    batches = 0
    position = begin
    while position < len(view):
        base_offset, length, attributes, last_delta, first_ms, max_ms = _HEADER_FIELDS(view, position)
        batch_end = position + length + LENGTH_OVERHEAD
        if batch_end - begin > BLOCK_BYTES and position > begin:
            break
        if max_ms < first_ms and not attributes & (LOG_APPEND_TIME | CONTROL):
            # Earlier releases stored the field as the producer sent it, and some clients leave it at -1.
            max_ms = _newest_in_records(view[position:batch_end], default_ms=max_ms, is_light=is_light)
            pause()
        if max_ms > largest_ms:  # noqa: PLR1730 - `max` is five times slower
            largest_ms = max_ms
        position = batch_end
        end_offset = base_offset + last_delta + 1
        batches += 1
        if not batches % _BATCHES_AT_ONCE:
            pause()
    return Block(
        part=part,
        position=begin,
        start=Offset(start_offset),
        end=Offset(end_offset),
        size=position - begin,
        max_timestamp=largest_ms,
        crc=crc32c(view[begin:position]),
    )


def _newest_in_records(batch: memoryview, *, default_ms: int, is_light: bool) -> int:
    """The largest timestamp of a batch's records, or `default_ms` if it has none that can be decoded."""
    found = lookup.search_batch(bytes(batch), 0, TIME_MAX, is_light=is_light)
    if found is None:
        return default_ms
    timestamp_ms, offset_delta = found
    if offset_delta < 0:
        return default_ms
    return timestamp_ms


def checked(block: Block, content: Content) -> memoryview:
    """The downloaded bytes of a block. Raises CorruptionError unless their size and checksum are right."""
    if len(content) != block.size or crc32c(content) != block.crc:
        raise CorruptionError(f"the checksum of the offsets {block.start} to {block.end - 1} is wrong")
    return memoryview(content)


def read(
    index: Index, block: Block, content: memoryview, offset: Offset, *, max_bytes: int, end: int
) -> tuple[ReadResult, Block]:
    """The whole batches from the one with `offset`, below `end` and within `max_bytes`. Raises CorruptionError.

    `content` is the whole block. It also returns the rest of the block after these batches. A sequential reader passes
    that as `block` next time, so that no batch is verified twice. `ends_segment` in the result means the end of the block.
    """
    unread = content[-block.size :]
    base_offset: int = block.start
    if offset > block.start:
        skipped_bytes, _, base_offset, _, _ = _valid_run(index, unread, block.start, offset)
        unread = unread[skipped_bytes:]

    # With at least a header, the run tells the size of a batch that does not fit.
    window = unread[: max(max_bytes, HEADER_BYTES)]
    size, first_offset, next_offset, needed_bytes, empty_batches = _valid_run(index, window, base_offset, end)
    if not size or size > max_bytes:
        nothing = ReadResult(
            records=b"",
            first_offset=offset,
            next_offset=offset,
            unfit_bytes=size or needed_bytes,
            aborted=index.aborted,
        )
        return nothing, block

    records: Content = unread[:size]
    if size < len(content) // 3:
        records = bytes(records)  # A small response must not keep a whole block in memory.
    result = ReadResult(
        records=records,
        first_offset=Offset(first_offset),
        next_offset=Offset(next_offset),
        ends_segment=next_offset >= block.end,
        empty_batches=empty_batches,
        aborted=index.aborted,
    )
    return result, block._replace(start=Offset(next_offset), size=len(unread) - size)


def _valid_run(index: Index, content: memoryview, base_offset: int, end: int) -> Run:
    """Verify the whole batches at the start of `content` that end below `end`. Compaction may have left gaps anywhere."""
    run = runs.run_in(content, runs.rules_of(base_offset, end, INT64_MAX, index.epochs))
    _, _, next_offset, what_follows, _ = run
    if what_follows == runs.DAMAGED:
        raise CorruptionError(f"the batch at offset {next_offset} is invalid")
    return run


def search_times(content: memoryview, since_ms: int, *, start: int, end: int) -> Iterator[lookup.Found]:
    """One record of each batch in [start, end) that may reach `since_ms`: the first that does, or else its first newest.

    With TIME_MAX, that is the newest record of every batch. It uses nothing but the bytes, so it may run in a thread.
    """
    for batch in walk(content):
        if batch.last_offset < start or batch.base_offset >= end:
            continue
        # A header without a largest timestamp excludes nothing.
        if since_ms < TIME_MAX and 0 <= batch.max_timestamp < since_ms:
            continue
        batch_bytes = bytes(content[batch.position : batch.position + batch.size])
        found = lookup.search_batch(batch_bytes, start - batch.base_offset, since_ms, is_light=False)
        if found is None:
            # The records cannot be decoded, so the header stands for them.
            found = (batch.max_timestamp, max(0, start - batch.base_offset))
        timestamp_ms, offset_delta = found
        offset = batch.base_offset + offset_delta
        if offset_delta >= 0 and offset < end:
            yield TimestampMs(timestamp_ms), Offset(offset), LeaderEpoch(batch.leader_epoch)
