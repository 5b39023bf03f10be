"""Scans an unverified segment: finds the end of its valid batches.

Files are read off the loop, in steps of a few MiB or a few thousand batches.
"""

from __future__ import annotations

from dataclasses import dataclass, field
from functools import partial
from typing import Final

from raftkafka.ports.disk import Disk, File
from raftkafka.record.header import HEADER_BYTES
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.batches import StoredBatch, content_ok, shape_at
from raftkafka.storage.producers.state import note_batch
from raftkafka.storage.replica.aborted import AbortedTransactions
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.segment.index import RELATIVE_MAX
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.steps import RunsSteps

CHUNK_BYTES: Final = 4 << 20
ON_LOOP_BYTES: Final = 16 << 10
STEP_BATCHES: Final = 500
"""The most batches that are checked in one step."""


@dataclass(slots=True)
class Walk:
    """The starting point and the results of the scan of one segment."""

    valid_end: int = 0
    next_offset: int = 0
    may_be_cached: bool = False
    is_stopped: bool = False
    """Whether bad bytes follow `valid_end`."""
    durable_end: int = 0
    """A batch is known to end at this offset."""
    gap: range = range(0)
    """The offsets that the last batch has skipped or covered, if it has skipped any."""
    epoch: int = -1
    """The leader epoch of the last batch."""
    epochs_rise_after: int = INT64_MAX
    """After this offset, a lower epoch is bad. It would erase the later epochs, and make the followers truncate."""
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
    is_little = walk.may_be_cached and file_bytes - position <= ON_LOOP_BYTES
    read = partial(read_little, disk) if is_little else disk.read_cold
    while position < file_bytes:
        chunk = await read(file, position, min(count, file_bytes - position))
        state, batch, within = await run(partial(_take, segment, walk, chunk, position, file_bytes, sparse=sparse))
        position += within
        if state == "good":
            count = min(CHUNK_BYTES, 2 * within)  # the batches are small, so most of a full chunk would be read twice
        elif state == "more":
            count = max(CHUNK_BYTES, batch.size if batch is not None else 0)
        elif state == "bad":
            walk.is_stopped = True
            following = shape_at(chunk, within) if len(chunk) - within >= HEADER_BYTES else None
            if following is not None and following.base_offset in walk.gap[1:] and walk.next_offset == walk.durable_end:
                # The last batch has reached the durable end only because its offset is too high.
                walk.next_offset = walk.gap.start
            return


async def read_little(disk: Disk, file: File, position: int, count: int) -> bytes:
    """A start reads a little of thousands of logs. If that is cached, a thread would cost more than the read."""
    cached = file.read_cached(position, count)
    return await disk.read_cold(file, position, count) if cached is None else bytes(cached)


def _take(
    segment: Segment, walk: Walk, chunk: bytes, position: int, file_bytes: int, *, sparse: bool
) -> tuple[str, StoredBatch | None, int]:
    """Note the good batches of the chunk at `position`. Return the last result of `_next`, and the bytes taken."""
    within = 0
    for _ in range(STEP_BATCHES):
        rest = file_bytes - position - within
        state, batch = _next(chunk, within, rest=rest, expected=walk.next_offset, sparse=sparse)
        if batch is not None and not _is_in_place(batch, segment, walk, sparse=sparse):
            state, batch = "bad", None
        if state != "good":
            break
        assert batch is not None
        if sparse:
            walk.gap = range(walk.next_offset, batch.last_offset + 1 if batch.base_offset > walk.next_offset else 0)
        segment.note_stored(batch, position + within)
        if walk.producers is not None:
            aborted = note_batch(walk.producers, batch, chunk)
            if aborted is not None:
                walk.aborted.add(aborted)
        if not walk.epochs or walk.epochs[-1][0] != batch.leader_epoch:
            walk.epochs.append((batch.leader_epoch, batch.base_offset))
        within += batch.size
        walk.epoch = batch.leader_epoch
        walk.valid_end, walk.next_offset = position + within, batch.last_offset + 1
    return state, batch, within


def _is_in_place(batch: StoredBatch, segment: Segment, walk: Walk, *, sparse: bool) -> bool:
    """Check the offset and the epoch, which the checksum does not cover. A sparse log accepts any higher offset otherwise."""
    if batch.last_offset - segment.base_offset > RELATIVE_MAX:
        return False
    if sparse and walk.next_offset < walk.durable_end <= batch.last_offset:
        return False
    return batch.leader_epoch >= walk.epoch or batch.base_offset <= walk.epochs_rise_after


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
    if batch is None or batch.size > rest or not continues(batch, expected, sparse):
        return "bad", None
    if within + batch.size > len(chunk):
        return "more", batch
    return ("good", batch) if content_ok(chunk, batch) else ("bad", batch)


def continues(batch: StoredBatch, expected: int, sparse: bool) -> bool:
    return batch.base_offset == expected or (sparse and batch.base_offset > expected)
