"""Cuts batches into blocks, and reads and searches a block.

Layer 2, pure. Invariant (O6): a block is served only if its checksum is right, and its batches then pass the same
verification as local ones.
"""

from __future__ import annotations

from collections.abc import Iterator
from struct import Struct
from typing import Final

from crc32c import crc32c

from raftkafka.model.errors import CorruptionError
from raftkafka.model.ids import LeaderEpoch, Offset, TimestampMs
from raftkafka.model.settings.values import INT64_MAX
from raftkafka.model.slices import pause
from raftkafka.ports.disk import Run
from raftkafka.ports.object_store import Content
from raftkafka.record.header import CONTROL, HEADER_BYTES, LENGTH_OVERHEAD, LOG_APPEND_TIME
from raftkafka.record.scanning import TIME_MAX
from raftkafka.storage.batches import walk
from raftkafka.storage.read import lookup, runs
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.tier.formats import Block, Index

BLOCK_BYTES: Final = 2_000_000
"""A block has at most this size, unless it is a single batch. Two default fetches of 1 MiB usually leave no rest."""
PART_BYTES: Final = 7_800_000
"""The most batches in one object, usually four blocks. Every store takes it in one request, so no upload leaves parts."""

_FIELDS: Final = Struct(">qi9xhiqq").unpack_from
_BATCHES_AT_ONCE: Final = 512


def split(records: Content, part: int, *, is_light: bool = False) -> list[Block]:
    """The blocks of verified batches. May pause. If `is_light`, it may raise HeavySearchError."""
    view, blocks, position = memoryview(records), list[Block](), 0
    while position < len(view):
        begin, start, end, largest, count = position, _FIELDS(view, position)[0], 0, -1, 0
        while position < len(view):
            base, length, attributes, delta, first_ms, max_ms = _FIELDS(view, position)
            stop = position + length + LENGTH_OVERHEAD
            if stop - begin > BLOCK_BYTES and position > begin:
                break
            if max_ms < first_ms and not attributes & (LOG_APPEND_TIME | CONTROL):
                # Earlier releases stored the field as the producer sent it, and some clients leave it at -1.
                found = lookup.search_batch(bytes(view[position:stop]), 0, TIME_MAX, is_light=is_light)
                max_ms = max_ms if found is None or found[1] < 0 else found[0]
                pause()
            position, end, count = stop, base + delta + 1, count + 1
            if max_ms > largest:  # noqa: PLR1730 - `max` is five times slower
                largest = max_ms
            if not count % _BATCHES_AT_ONCE:
                pause()
        blocks.append(Block(part, begin, start, Offset(end), position - begin, largest, crc32c(view[begin:position])))
        pause()
    return blocks


def checked(block: Block, content: Content) -> memoryview:
    """Raises CorruptionError."""
    if len(content) != block.size or crc32c(content) != block.crc:
        raise CorruptionError(f"the checksum of the offsets {block.start} to {block.end - 1} is wrong")
    return memoryview(content)


def read(
    index: Index, block: Block, content: memoryview, offset: Offset, *, max_bytes: int, end: int
) -> tuple[ReadResult, Block]:
    """As `PlannedRead.read_cached`, with the aborted transactions. `block` may be the rest of one, as returned here."""
    rest = content[-block.size :]
    position, _, base, _ = _run(index, rest, block.start, offset) if offset > block.start else (0, 0, block.start, 0)
    size, first, following, unfit = _run(index, rest[position:][: max(max_bytes, HEADER_BYTES)], base, end)
    if not size or size > max_bytes:
        return ReadResult(b"", offset, offset, unfit_bytes=size or unfit, aborted=index.aborted), block
    records: Content = rest[position : position + size]
    if size < len(content) // 3:
        records = bytes(records)  # a small response must not keep a whole block in memory
    result = ReadResult(records, Offset(first), Offset(following), following >= block.end, aborted=index.aborted)
    return result, block._replace(start=Offset(following), size=len(rest) - position - size)


def _run(index: Index, content: memoryview, base_offset: int, end: int) -> Run:
    run = runs.run_in(content, runs.rules_of(base_offset, end, INT64_MAX, index.epochs))
    if run[3] == runs.DAMAGED:
        raise CorruptionError(f"the batch at offset {run[2]} is invalid")
    return run


def times(content: memoryview, since_ms: int, *, start: int, end: int) -> Iterator[lookup.Found]:
    """For the batches in [start, end) that may reach `since_ms`, the first record that does, or else the first newest.

    It uses nothing but the bytes, so it may run in a thread.
    """
    for batch in walk(content):
        if (
            batch.last_offset >= start
            and batch.base_offset < end
            and not 0 <= batch.max_timestamp < since_ms < TIME_MAX
        ):
            whole = bytes(content[batch.position : batch.position + batch.size])
            found = lookup.search_batch(whole, start - batch.base_offset, since_ms, is_light=False)
            time_ms, delta = found or (batch.max_timestamp, max(0, start - batch.base_offset))
            if delta >= 0 and batch.base_offset + delta < end:
                yield TimestampMs(time_ms), Offset(batch.base_offset + delta), LeaderEpoch(batch.leader_epoch)
