"""Looks for a partition's uploaded records in this node's own store.

It uses no cache, because a cached object proves nothing about the store. Manifests, pages and indexes are verified
by their checksums. Of each part it reads the last byte, which shows that the part exists and has its length.
"""

from __future__ import annotations

import asyncio
from typing import Final, NamedTuple

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.errors import CorruptionError
from raftkafka.model.ids import Offset
from raftkafka.ports.object_store import BadObjectError, Content, StoreError
from raftkafka.services.object_store.objects import Objects, key_of
from raftkafka.storage.tier import formats
from raftkafka.storage.tier.formats import Entry

SEGMENTS_AT_ONCE: Final = 16
"""The remote segments of one search. They are checked at the same time."""


class Loss(NamedTuple):
    """Missing or damaged objects of one partition."""

    manifest: str
    """The manifest that refers to them."""
    entries: list[Entry]
    """The affected remote segments and pages. Empty if the manifest itself is lost."""


class Finding(NamedTuple):
    """The outcome of one search."""

    end: Offset
    """The store has the records from the start of the search up to here."""
    error: StoreError | None = None
    """What has ended the search early."""
    loss: Loss | None = None


async def search(partition: Partition, objects: Objects, start: Offset, end: Offset) -> Finding:
    """Look for the records from `start` to `end`, which lie within the head. It may stop early without an error."""
    directory = objects.directory(partition.topic_partition)
    manifest = partition.head.manifest
    pages: list[Entry] = []
    try:
        entries = await _listed(objects, f"{directory}/{manifest}", start, end)
        if entries[0].is_page:
            pages = entries[:1]
            entries = await _listed(objects, f"{directory}/{entries[0].name}", start, end)
    except BadObjectError as error:
        return Finding(end=start, error=error, loss=Loss(manifest=manifest, entries=pages))
    except StoreError as error:
        return Finding(end=start, error=error)

    segments = entries[:SEGMENTS_AT_ONCE]
    errors = await asyncio.gather(*[_failure_of(objects, directory, each, start) for each in segments])
    lost = [each for each, failure in zip(segments, errors, strict=True) if isinstance(failure, BadObjectError)]
    for segment, failure in zip(segments, errors, strict=True):
        if failure is not None:
            loss = Loss(manifest=manifest, entries=lost) if lost else None
            return Finding(end=max(start, segment.start), error=failure, loss=loss)
    return Finding(end=min(end, segments[-1].end))


async def _listed(objects: Objects, name: str, start: Offset, end: Offset) -> list[Entry]:
    """The entries of a manifest or a page that overlap the offsets. The first has `start`."""
    listing = await objects.get(name, formats.decode_manifest)
    entries = [each for each in formats.after(listing.entries, start) if each.start < end]
    if not entries or entries[0].start > start:
        # The object is whole, so this is no loss that a repair could mend.
        raise StoreError(f"the object {objects.store.describe(name)} lacks offset {start}, which counts as uploaded")
    return entries


async def _failure_of(objects: Objects, directory: str, segment: Entry, start: Offset) -> StoreError | None:
    """None if the store has the index of the remote segment, and its parts from `start` on."""
    try:
        index = await objects.get(f"{directory}/{segment.name}", formats.decode_index)
        last_blocks = {block.part: block for block in formats.after(index.blocks, start)}
        for block in last_blocks.values():
            size = block.position + block.size
            await objects.get(key_of(directory, segment, block).name, _expect_a_byte, range(size - 1, size))
    except StoreError as error:
        return error
    return None


def _expect_a_byte(_: str, content: Content) -> None:
    if len(content) != 1:
        raise CorruptionError("it is too short")
