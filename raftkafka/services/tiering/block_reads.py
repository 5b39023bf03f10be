"""Reads a partition's records from the cached blocks of the store, and downloads the next blocks before they are asked for.

The way to an offset leads through several objects: the partition's manifest lists its remote segments, the older
ones through pages. A remote segment's index lists its blocks, and a block is a run of batches that is downloaded as one.
Nothing here waits: a read that lacks an object starts its download and raises, and the caller reads again later.

A reader's *depth* is the number of blocks that it downloads ahead. It grows with each block that the reader finishes
quickly, so a look at one record downloads one block. No reader takes more than the cache has spare, so readers share it
evenly. Invariant (O7): a read that cannot be served never looks like a gap in the log.
"""

from __future__ import annotations

from contextlib import suppress
from itertools import islice
from typing import Final, NamedTuple

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.ids import Offset
from raftkafka.ports.object_store import StoreError
from raftkafka.services.object_store.cache import NotLoadedError
from raftkafka.services.object_store.objects import BlockKey, Objects, key_of
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.tier import blocks, formats
from raftkafka.storage.tier.formats import Block, Entry, Index

EMPTY_READS_MAX: Final = 256
"""One attempt of a fetch passes this many runs of empty batches. The event loop waits meanwhile."""
DEPTH_MAX: Final = 64
AHEAD_BYTES_MAX: Final = 64 << 20
"""The most that one reader downloads ahead. With 50 ms to the first byte, that carries more than 1 GB/s."""
QUICK_S: Final = 0.5
"""A reader's depth grows if it finishes a block this soon after its download, and shrinks otherwise."""


class _Cursor(NamedTuple):
    """Where a sequential reader goes on, so that its next read needs neither the manifest nor the index."""

    key: BlockKey
    segment_index: Index
    """The index of the remote segment, without its list of blocks."""
    unread: Block
    """The part of the block that the reader has not passed."""


def read(objects: Objects, partition: Partition, offset: Offset, *, max_bytes: int, end: Offset) -> ReadResult:
    """Read from `offset`, which the store must have, up to `end` and at most to the end of its block.

    Raises:
        NotLoadedError: an object is being downloaded.
        StoreError: a download has failed, or an object is damaged.
    """
    directory = objects.directory(partition.topic_partition)
    manifest = partition.head.manifest
    cursor = _locate(objects, directory, manifest, offset)
    with objects.naming_damage(cursor.key.name):
        slot = objects.block(cursor.key)
        result, unread = blocks.read(
            cursor.segment_index, cursor.unread, slot.get(), offset, max_bytes=max_bytes, end=end
        )

    notes = objects.lists.notes
    del notes[directory, manifest, offset]
    if not result.ends_segment:  # For records from the store, this flag means the end of the block.
        notes[directory, manifest, result.next_offset] = _Cursor(
            key=cursor.key, segment_index=cursor.segment_index, unread=unread
        )
        return result

    depth = _next_depth(slot.depth, is_quick=objects.blocks.now() - slot.held_at < QUICK_S)
    objects.blocks.release(cursor.key)
    if depth:
        # From the local start on, the disk serves the reader.
        offsets = range(unread.end, min(end, partition.log.log_start_offset))
        with suppress(NotLoadedError, StoreError):  # The read that needs the object meets the error again.
            _read_ahead(objects, directory, manifest, offsets, depth)
    return result


def read_next_records(
    objects: Objects, partition: Partition, offset: Offset, *, max_bytes: int, end: Offset
) -> ReadResult:
    """As `read`, but pass over blocks that have only empty batches. `broker.fetch.empty_batches` says why.

    Each of them may need a download, so the place is noted, and the next attempt resumes there.
    """
    notes = objects.lists.notes
    note_key = (objects.directory(partition.topic_partition), partition.head.manifest, offset, "records")
    end_in_store = min(end, partition.log.log_start_offset)
    if offset < (noted := notes.get(note_key) or offset) < end_in_store:
        offset = noted
    for _ in range(EMPTY_READS_MAX):
        result = read(objects, partition, offset, max_bytes=max_bytes, end=end)
        if not result.has_only_empty or result.next_offset >= end_in_store:
            break
        offset = notes[note_key] = result.next_offset
    return result


def _locate(objects: Objects, directory: str, manifest: str, offset: Offset) -> _Cursor:
    """Find the block with `offset`, going from the manifest to a page, an index and the block. Raises as `read`.

    Each step is noted, and the next attempt resumes there. If a reader needed all these objects in the cache at once,
    many readers would evict each other's for ever.
    """
    notes = objects.lists.notes
    note_key = (directory, manifest, offset)
    step: Entry | _Cursor | None = notes.get(note_key)
    while not isinstance(step, _Cursor):
        if step is None:
            step = _entry_with(offset, objects.manifest(directory, manifest))
        elif step.is_page:
            step = _entry_with(offset, objects.manifest(directory, step.name))
        else:
            index = objects.index(directory, step)
            block = next(iter(formats.after(index.blocks, offset)))
            step = _Cursor(key=key_of(directory, step, block), segment_index=index._replace(blocks=()), unread=block)
        notes[note_key] = step
    return step


def _entry_with(offset: Offset, listing: formats.Manifest) -> Entry:
    return next(iter(formats.after(listing.entries, offset)))


def _next_depth(depth: int, *, is_quick: bool) -> int:
    """A reader's depth after it has finished a block. A block with depth 0 starts no downloads."""
    if depth and is_quick:
        return min(depth + depth // 4 + 2, DEPTH_MAX)
    return depth // 2


def _read_ahead(objects: Objects, directory: str, manifest: str, offsets: range, depth: int) -> None:
    """Start the downloads of the first `depth` blocks of `offsets`, as far as the cache has bytes and downloads to spare.

    Indexes are downloaded twice as far ahead, because a block cannot be asked for without its index.
    """
    spare = objects.blocks.spare()
    depth = min(depth, spare.downloads)
    left_bytes = min(AHEAD_BYTES_MAX, spare.size_bytes)
    if left_bytes <= 0:
        return
    blocks_ahead = 0
    for segment in objects.remote_segments(directory, manifest, offsets.start):
        if blocks_ahead >= 2 * depth or segment.start >= offsets.stop:
            return
        try:
            index = objects.index(directory, segment)
        except NotLoadedError:
            blocks_ahead += 1 + segment.size // blocks.BLOCK_BYTES  # An estimate, until the index arrives.
            continue
        for block in islice(formats.after(index.blocks, offsets.start), 2 * depth - blocks_ahead):
            blocks_ahead += 1
            left_bytes -= block.size
            if blocks_ahead <= depth and left_bytes > 0 and block.start < offsets.stop:
                slot = objects.block(key_of(directory, segment, block))
                # The nearest blocks do not call this function again. A call after every block would cost more than the reads.
                slot.depth = 0 if blocks_ahead <= depth // 16 else depth
