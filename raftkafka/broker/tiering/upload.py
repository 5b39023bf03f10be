"""Uploads the next closed segments of one partition, and builds the head that has them.

Layer 3. Invariants: only stable batches are uploaded, and each is verified as it is read (O1). The objects are written
before the manifest that names them, and that before the head.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from functools import partial
from random import Random
from typing import Final

from raftkafka.broker.object_store.cache import loaded
from raftkafka.broker.object_store.objects import Objects
from raftkafka.broker.object_store.puts import Puts
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.model.ids import Offset, TimestampMs
from raftkafka.model.tiers import Head
from raftkafka.ports.object_store import Content
from raftkafka.replica.epochs import EpochHistory
from raftkafka.storage.cleanup.tiered import Closed
from raftkafka.storage.read.lookup import HeavySearchError
from raftkafka.storage.tier import blocks, formats, names
from raftkafka.storage.tier.formats import Block, Entry, Manifest

PAGE_CHUNKS: Final = 128
"""So many chunks move from the manifest to a page. The manifest is written for each upload, and a page only once."""


class Upload:
    """The next generation of a head. `places` limits the requests of all uploads, and so their memory."""

    def __init__(self, partition: Partition, objects: Objects, places: asyncio.Semaphore, random: Random) -> None:
        self.epoch = partition.leader_epoch
        self._partition = partition
        self._objects = objects
        self._puts = Puts(objects, places)
        self._basis = partition.head
        self._directory = objects.directory(partition.topic_partition)
        self._new_stem = partial(names.new_stem, self._basis.generation + 1, random.getrandbits)

    async def run(self, segments: Sequence[Closed]) -> Head | None:
        """Add `segments`, and leave out the chunks that are deleted. None if the head would have no records.

        Raises:
            StoreError: the store has failed.
            ApiError, LogChangedError: the partition has another leader, or the records were deleted meanwhile.
            CorruptionError, StorageError: as `LogReads.read`.
        """
        basis, entries, epochs = self._basis, list[Entry](), EpochHistory()
        if basis.manifest:
            old = await loaded(partial(self._objects.manifest, self._directory, basis.manifest))
            entries, epochs = list(formats.after(old.entries, basis.start)), old.epochs.copy()
        async with self._puts:
            for segment in segments:
                chunk = await self._chunk(entries[-1].end if entries else basis.end, segment, epochs)
                entries += [chunk] if chunk is not None else []
        if not entries:
            return None
        epochs.truncate_from_start(basis.start)
        entries, name = await self._paged(entries), self._new_stem() + names.MANIFEST
        await self._objects.put_manifest(f"{self._directory}/{name}", Manifest(entries, epochs))
        whole = formats.summary(name, entries)
        return Head(
            generation=basis.generation + 1,
            manifest=name,
            start=basis.start,
            end=whole.end,
            start_epoch=epochs.span_at(basis.start)[0],
            last_epoch=epochs.latest,
            size_bytes=await self._objects.size_from(self._directory, entries, basis.start),
            max_timestamp=TimestampMs(whole.max_timestamp),
        )

    async def _chunk(self, start: Offset, segment: Closed, all_epochs: EpochHistory) -> Entry | None:
        """None if compaction has left no batch there."""
        log, stem, found = self._partition.log, self._new_stem(), list[Block]()
        self._partition.check_leader(self.epoch)
        # The first read fails if these two have been trimmed.
        epochs, aborted = log.epochs.copy(), log.aborted.overlapping(start, segment.end)
        producers = await log.truncation.snapshot_at(segment.end, in_slices)
        offset = start
        while offset < segment.end:
            read = await log.reads.read_cold(offset, max_bytes=blocks.PART_BYTES, end=segment.end)
            self._partition.check_leader(self.epoch)
            if not len(read.records):
                break
            part = found[-1].part + 1 if found else 0
            try:
                found += await in_slices(blocks.split, read.records, part, is_light=True)
            except HeavySearchError:
                found += await asyncio.get_running_loop().run_in_executor(None, blocks.split, read.records, part)
            await self._put(f"{stem}.{part}", read.records)
            offset = read.next_offset
        if not found:
            return None
        epochs.truncate_from_start(start)
        epochs.truncate_from_end(offset)
        for each in epochs.entries():
            all_epochs.assign(*each)
        name = stem + names.INDEX
        await self._put(name, formats.encode_index(name, found, epochs.entries(), aborted, producers))
        largest = max([each.max_timestamp for each in found])
        newest_ms = largest if largest >= 0 else segment.last_append_ms
        return Entry(name, start, offset, sum([each.size for each in found]), largest, newest_ms)

    async def _put(self, name: str, content: Content) -> None:
        await self._puts.begin(f"{self._directory}/{name}", content)

    async def _paged(self, entries: list[Entry]) -> list[Entry]:
        first = sum([each.is_page for each in entries])
        if len(entries) - first < PAGE_CHUNKS:
            return entries
        name = self._new_stem() + names.PAGE
        await self._objects.put_manifest(f"{self._directory}/{name}", Manifest(entries[first:], EpochHistory()))
        return [*entries[:first], formats.summary(name, entries[first:])]
