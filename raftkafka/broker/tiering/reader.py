"""Reads the records of a head from the cache, and downloads the next ones before they are asked for.

Layer 3. A reader's lead doubles with each block that it finishes, so a look at one record downloads little. Readers share
the cache evenly. Invariant (O7): a read that cannot be served never looks like a gap in the log.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.tiering.cache import NotLoadedError
from raftkafka.broker.tiering.objects import Objects, key_of
from raftkafka.model.ids import Offset
from raftkafka.ports.object_store import StoreError
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.tier import blocks, formats
from raftkafka.storage.tier.formats import Entry

DEPTH_MAX: Final = 32
"""With 50 ms to the first byte, so many blocks on their way carry more than 1 GB/s."""


def read(objects: Objects, partition: Partition, offset: Offset, *, max_bytes: int, end: Offset) -> ReadResult:
    """Read within one block. Raises NotLoadedError or StoreError."""
    directory, manifest = objects.directory(partition.topic_partition), partition.head.manifest
    chunk = next(objects.chunks(directory, manifest, offset))
    index = objects.index(directory, chunk)
    block = next(iter(formats.after(index.blocks, offset)))
    slot = objects.block(key := key_of(directory, chunk, block))
    if slot.error is None and not slot.is_wanted:
        slot.is_wanted = True
        share = objects.blocks.capacity_bytes * 3 // 4 // blocks.BLOCK_BYTES // max(1, objects.blocks.readers())
        ahead = range(block.end, min(end, partition.log.log_start_offset))
        with suppress(NotLoadedError, StoreError):
            chunks = objects.chunks(directory, manifest, block.end)
            _read_ahead(objects, directory, chunks, ahead, min(slot.depth, share - 1))
    with objects.naming(key[0]):
        result = blocks.read(index, block, slot.get(), offset, max_bytes=max_bytes, end=end)
    if result.ends_segment:
        objects.blocks.release(key)
    return result


def _read_ahead(objects: Objects, directory: str, chunks: Iterator[Entry], offsets: range, depth: int) -> None:
    left = depth
    for chunk in chunks:
        if left <= 0 or chunk.start >= offsets.stop:
            return
        try:
            index = objects.index(directory, chunk)
        except NotLoadedError:
            left -= 1 + chunk.size // blocks.BLOCK_BYTES  # the indexes of small chunks are downloaded together
            continue
        for block in formats.after(index.blocks, offsets.start):
            if left <= 0 or block.start >= offsets.stop:
                return
            slot, left = objects.block(key_of(directory, chunk, block)), left - 1
            slot.depth = max(slot.depth, min(2 * depth, DEPTH_MAX))
