"""Scans an unverified segment: finds the end of its valid batches and classifies the bytes after them.

Layer 2. Files are read off the loop, in steps of a few MiB or a few thousand batches.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import partial
from typing import Final

from raftkafka.ports.disk import Disk
from raftkafka.record.header import HEADER_BYTES
from raftkafka.replica.aborted import AbortedTransactions
from raftkafka.replica.producers import ProducerTable
from raftkafka.storage.batches import StoredBatch, content_ok, find_valid, shape_at
from raftkafka.storage.producers.state import note_batch
from raftkafka.storage.segment.index import RELATIVE_MAX
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.steps import RunsSteps

CHUNK_BYTES: Final = 4 << 20
STEP_BATCHES: Final = 500
"""The most batches that are checked in one step."""
PAGE_BYTES: Final = 4096
ZEROS_MIN: Final = 16
"""Longer than any run of zeros that small offsets and sequences produce in a batch header."""
ZEROS_OF_RECORD: Final = 1
"""A record without headers ends in one zero byte, its header count."""


@dataclass(slots=True)
class Walk:
    """The starting point and the results of the scan of one segment."""

    valid_end: int = 0
    next_offset: int = 0
    damaged_at: int | None = None
    is_short: bool = False
    lacks_pages: bool = False
    valid_follows: bool = False
    epochs: list[tuple[int, int]] = field(default_factory=list)
    producers: ProducerTable | None = None
    """If set, every valid batch is applied to this table."""
    aborted: AbortedTransactions = field(default_factory=AbortedTransactions)


async def walk_segment(disk: Disk, segment: Segment, walk: Walk, *, sparse: bool, run: RunsSteps) -> None:
    """Check every batch and index it.

    `sparse`: compaction may have removed batches, so offsets increase but need not be consecutive.
    """
    file = segment.opened()
    file_bytes = file.size
    position = walk.valid_end
    if position == 0:
        segment.reset_indexes()
    count = CHUNK_BYTES
    while position < file_bytes:
        chunk = await disk.read_cold(file, position, min(count, file_bytes - position))
        state, batch, within = await run(partial(_take, segment, walk, chunk, position, file_bytes, sparse=sparse))
        position += within
        if state == "good":
            count = min(CHUNK_BYTES, 2 * within)  # the batches are small, so most of a full chunk would be read twice
        elif state == "more":
            count = max(CHUNK_BYTES, batch.size if batch is not None else 0)
        elif state == "bad":
            walk.damaged_at = position
            walk.is_short = await _is_short(disk, segment, position, walk.next_offset, sparse=sparse)
            walk.lacks_pages = await _lacks_pages(disk, segment, position)
            walk.valid_follows = await valid_after(disk, segment, position, walk.next_offset)
            return


def _take(
    segment: Segment, walk: Walk, chunk: bytes, position: int, file_bytes: int, *, sparse: bool
) -> tuple[str, StoredBatch | None, int]:
    """Note the good batches of the chunk at `position`. Return the last result of `_next`, and the bytes taken."""
    within = 0
    for _ in range(STEP_BATCHES):
        rest = file_bytes - position - within
        state, batch = _next(chunk, within, rest=rest, expected=walk.next_offset, sparse=sparse)
        if batch is not None and batch.last_offset - segment.base_offset > RELATIVE_MAX:
            # The checksum does not cover the offset. In a sparse log, only the segment's offset range reveals a bad one.
            state, batch = "bad", None
        if state != "good":
            break
        assert batch is not None
        segment.note(batch, position + within)
        if walk.producers is not None:
            aborted = note_batch(walk.producers, batch, chunk)
            if aborted is not None:
                walk.aborted.add(aborted)
        if not walk.epochs or walk.epochs[-1][0] != batch.leader_epoch:
            walk.epochs.append((batch.leader_epoch, batch.base_offset))
        within += batch.size
        walk.valid_end, walk.next_offset = position + within, batch.last_offset + 1
    return state, batch, within


def _next(chunk: bytes, within: int, *, rest: int, expected: int, sparse: bool) -> tuple[str, StoredBatch | None]:
    """Classify the next batch as `good`, `more` (it extends past the chunk), `bad` or `end`.

    `rest` is the number of bytes left in the file. The batch is returned with `good`.
    """
    if rest == 0:
        return "end", None
    if rest < HEADER_BYTES:
        return "bad", None
    if len(chunk) - within < HEADER_BYTES:
        return "more", None
    batch = shape_at(chunk, within)
    if batch is None or batch.size > rest or not _continues(batch, expected, sparse):
        return "bad", None
    if within + batch.size > len(chunk):
        return "more", batch
    return ("good", batch) if content_ok(chunk, batch) else ("bad", batch)


def _continues(batch: StoredBatch, expected: int, sparse: bool) -> bool:
    return batch.base_offset == expected or (sparse and batch.base_offset > expected)


async def _is_short(disk: Disk, segment: Segment, position: int, expected: int, *, sparse: bool) -> bool:
    """Whether the file ends within the batch at `position`: bytes are missing, not wrong."""
    file = segment.opened()
    rest = file.size - position
    if rest < HEADER_BYTES:
        return True
    header = await disk.read_cold(file, position, HEADER_BYTES)
    batch = shape_at(header, 0)
    if batch is None or not _continues(batch, expected, sparse) or batch.size <= rest:
        return False
    # The checksum does not cover the length. If it matches the rest of the file, only the length is damaged.
    content = await disk.read_cold(file, position, rest)
    return not content_ok(content, batch._replace(position=0, size=rest))


async def _lacks_pages(disk: Disk, segment: Segment, position: int) -> bool:
    """Whether a page after `position` never reached the disk, leaving zeros up to the end of the page or the file.

    A crash tears a write by pages. Bad bytes without such zeros were once intact and may have been acknowledged.
    Damaged records that really end in zeros look torn, because the two cases cannot be distinguished.
    """
    file = segment.opened()
    while position < file.size:
        chunk = await disk.read_cold(file, position, min(CHUNK_BYTES - position % PAGE_BYTES, file.size - position))
        begin = 0
        while begin < len(chunk):
            end = min(len(chunk), begin + PAGE_BYTES - (position + begin) % PAGE_BYTES)
            zeros = min(ZEROS_MIN, max(ZEROS_OF_RECORD + 1, end - begin))
            if end - begin >= zeros and not any(chunk[end - zeros : end]):
                return True
            begin = end
        position += len(chunk)
    return False


async def valid_after(disk: Disk, segment: Segment, position: int, offset: int) -> bool:
    """Whether the file of `segment` has a complete batch with a later offset anywhere after `position`."""
    file = segment.opened()
    position += 1
    while position < file.size:
        chunk = await disk.read_cold(file, position, min(CHUNK_BYTES, file.size - position))
        if find_valid(chunk, 0, offset_min=offset + 1) is not None:
            return True
        if len(chunk) < CHUNK_BYTES:
            return False
        # Windows overlap only by one header. A batch that extends past its window is read on its own.
        batch = _unfinished(chunk, offset, file.size - position)
        if batch is None:
            position += len(chunk) - HEADER_BYTES
            continue
        position += batch.position
        if content_ok(await disk.read_cold(file, position, batch.size), batch._replace(position=0)):
            return True
        position += 1
    return False


def _unfinished(chunk: bytes, offset: int, rest: int) -> StoredBatch | None:
    """The first plausible batch that extends past `chunk`, but not past the `rest` bytes of the file."""
    at = chunk.find(b"\x02", 16)
    while at >= 0 and at - 16 + HEADER_BYTES <= len(chunk):
        batch = shape_at(chunk, at - 16)
        if batch is not None and batch.base_offset > offset and len(chunk) < batch.position + batch.size <= rest:
            return batch
        at = chunk.find(b"\x02", at + 1)
    return None
