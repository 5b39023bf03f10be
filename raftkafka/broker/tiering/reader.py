"""Reads the records of a head from the cache, and downloads the next ones before they are asked for.

Layer 3. A reader's lead grows with each block that it finishes quickly, so a look at one record downloads one block. No lead
exceeds the room that is left, so readers share the cache evenly. Invariant (O7): a read that cannot be served
never looks like a gap in the log.
"""

from __future__ import annotations

from contextlib import suppress
from itertools import islice
from typing import Final

from raftkafka.broker.object_store.cache import NotLoadedError
from raftkafka.broker.object_store.objects import Objects, key_of
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.ids import Offset
from raftkafka.ports.object_store import StoreError
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.tier import blocks, formats

DEPTH_MAX: Final = 64
LEAD_BYTES_MAX: Final = 64 << 20
"""With 50 ms to the first byte, so much on its way carries more than 1 GB/s."""
LEAD_S: Final = 0.5
"""A lead shrinks if its blocks wait longer for their reader."""


def read(objects: Objects, partition: Partition, offset: Offset, *, max_bytes: int, end: Offset) -> ReadResult:
    """Read within one block. Raises NotLoadedError or StoreError."""
    directory, manifest = objects.directory(partition.topic_partition), partition.head.manifest
    # Each step down is noted. Many readers would evict each other's lists for ever if each needed all of its own at once.
    notes, at = objects.lists.notes, (directory, manifest, offset)
    while (place := notes.get(at)) is None or isinstance(place, formats.Entry):
        if place is None or place.is_page:
            entries = objects.manifest(directory, place.name if place else manifest).entries
            notes[at] = next(iter(formats.after(entries, offset)))
        else:
            block = next(iter(formats.after((index := objects.index(directory, place)).blocks, offset)))
            notes[at] = key_of(directory, place, block), index._replace(blocks=()), block
    key, index, rest = place
    with objects.naming(key[0]):
        result, rest = blocks.read(
            index, rest, (slot := objects.block(key)).get(), offset, max_bytes=max_bytes, end=end
        )
    del notes[at]
    if not result.ends_segment:
        notes[directory, manifest, result.next_offset] = key, index, rest
        return result
    depth, is_quick = slot.depth, objects.blocks.now() - slot.held_at < LEAD_S
    objects.blocks.release(key)
    if depth := min(depth + depth // 4 + 2, DEPTH_MAX) if depth and is_quick else depth // 2:
        with suppress(NotLoadedError, StoreError):
            _read_ahead(objects, directory, manifest, range(rest.end, min(end, partition.log.log_start_offset)), depth)
    return result


def _read_ahead(objects: Objects, directory: str, manifest: str, offsets: range, depth: int) -> None:
    """Indexes are downloaded twice as far ahead, because a chunk's blocks cannot be asked for without its index."""
    spare_bytes, spare_downloads = objects.blocks.spare()
    count, depth, left_bytes = 0, min(depth, spare_downloads), min(LEAD_BYTES_MAX, spare_bytes)
    for chunk in objects.chunks(directory, manifest, offsets.start) if left_bytes > 0 else ():
        if count >= 2 * depth or chunk.start >= offsets.stop:
            return
        try:
            index = objects.index(directory, chunk)
        except NotLoadedError:
            count += 1 + chunk.size // blocks.BLOCK_BYTES
            continue
        for block in islice(formats.after(index.blocks, offsets.start), 2 * depth - count):
            count, left_bytes = count + 1, left_bytes - block.size
            if count <= depth and left_bytes > 0 and block.start < offsets.stop:
                # A pass after every block would cost more than the reads.
                objects.block(key_of(directory, chunk, block)).depth = 0 if count <= depth // 16 else depth
