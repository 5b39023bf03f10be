"""Rebuilds the producer table of a log as of an earlier offset, for a truncation that is too deep to undo.

The table starts from the newest checkpoint or snapshot below that offset, and then takes the batch headers in
steps of bounded size. Invariant (T12): the result equals that of a full scan. Nothing here changes the log.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from functools import partial
from typing import Final, Protocol

from raftkafka.model.errors import CorruptionError
from raftkafka.model.slices import sliced
from raftkafka.ports.disk import Disk
from raftkafka.record.header import CONTROL, HEADER_BYTES
from raftkafka.storage.batches import walk
from raftkafka.storage.producers.state import note_batch
from raftkafka.storage.read import lookup
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import Segments

CHUNK_BYTES: Final = 256 << 10


class InSlices(Protocol):
    def __call__[T](self, work: Callable[[], T], /) -> Awaitable[T]: ...


def replay(segments: Segments, table: ProducerTable, end: int) -> None:
    """Apply the batches that end below the offset `end`. It pauses only as `lookup.between_reads` does."""
    for segment in _overlapping(segments, table, end):
        segments.touch(segment)
        lookup.require_indexes(segment)
        position: int | None = lookup.search_from(segment, table.end)
        while position is not None and position < segment.size:
            lookup.between_reads(segment)
            chunk = segment.opened().read(position, min(CHUNK_BYTES, segment.size - position))
            position = _apply(segment, position, chunk, table, end, may_pause=False)


async def replay_in_slices(
    disk: Disk, segments: Segments, table: ProducerTable, end: int, *, in_slices: InSlices, is_stale: Callable[[], bool]
) -> None:
    """Like `replay`, but read off the loop. Give up once `is_stale` says that the segments have changed."""
    for segment in _overlapping(segments, table, end):
        while segment.index is None:
            segments.touch(segment)
            await lookup.load_indexes(disk, segment, rebuild=False)
            if is_stale():
                return
        position: int | None = lookup.search_from(segment, table.end)
        while position is not None and position < segment.size:
            segments.touch(segment)
            chunk = await disk.read_cold(segment.opened(), position, min(CHUNK_BYTES, segment.size - position))
            position = await in_slices(partial(_apply, segment, position, chunk, table, end, may_pause=True))
            if is_stale():
                return


def _overlapping(segments: Segments, table: ProducerTable, end: int) -> list[Segment]:
    return [each for each in segments if each.next_offset > table.end and each.base_offset < end]


def _apply(
    segment: Segment, position: int, chunk: bytes, table: ProducerTable, end: int, *, may_pause: bool
) -> int | None:
    """Apply the batches whose headers are in `chunk`. Return the position of the next one, or None at the offset `end`."""
    within = 0
    for batch in sliced(walk(chunk)) if may_pause else walk(chunk):
        if batch.last_offset >= end:
            return None
        if position + within + batch.size > segment.size or (
            batch.attributes & CONTROL and within + batch.size > len(chunk)
        ):
            break
        note_batch(table, batch, chunk)
        within += batch.size
    if within < HEADER_BYTES:
        raise CorruptionError(f"{segment.path} is damaged at position {position}")
    return position + within
