"""Uploads the next closed segments of one partition, and builds the head that has them.

Runs on the leader. Each local segment becomes a *remote segment*: its batches in one or more objects, the *parts*, and
an index of the blocks in these. A new manifest then lists all remote segments of the partition, the older ones through
pages. The *head* is the record for the metadata that names this manifest. Nothing counts until the caller commits it.

Invariants: only stable batches are uploaded, and each is verified as it is read (O1). The objects are written before the
manifest that names them, and that before the head.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from functools import partial
from random import Random
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.model.ids import Offset
from raftkafka.model.tiers import Head
from raftkafka.ports.object_store import Content
from raftkafka.services.object_store.cache import loaded
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.object_store.parallel_puts import Puts
from raftkafka.storage.cleanup.local_retention import Closed
from raftkafka.storage.read.lookup import HeavySearchError
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.tier import blocks, formats, names
from raftkafka.storage.tier.formats import Block, Entry, Manifest

PAGE_SEGMENTS: Final = 128
"""So many remote segments move from the manifest to a page. The manifest is written for each upload, and a page only once."""


class Upload:
    """One upload, which builds the next generation of a partition's head. It runs once."""

    def __init__(self, partition: Partition, objects: Objects, put_slots: asyncio.Semaphore, random: Random) -> None:
        """`put_slots` limits the running writes of all uploads together, and so their memory."""
        self.epoch = partition.leader_epoch
        """The upload fails once the partition has another leader epoch."""
        self._partition = partition
        self._objects = objects
        self._puts = Puts(objects, put_slots)
        self._old_head = partition.head
        self._generation = self._old_head.generation + 1
        self._directory = objects.directory(partition.topic_partition)
        self._random = random

    async def run(self, segments: Sequence[Closed]) -> Head | None:
        """Add `segments`, and leave out the remote segments that are deleted. None if the head would have no records.

        Raises:
            StoreError: the store has failed.
            ApiError, LogChangedError: the partition has another leader, or the records were deleted meanwhile.
            CorruptionError, StorageError: as `LogReads.read`.
        """
        entries, epochs = await self._kept_of_old_manifest()
        async with self._puts:
            for segment in segments:
                offset = entries[-1].end if entries else self._old_head.end
                entry = await self._upload_segment(offset, segment, epochs)
                if entry is not None:
                    entries.append(entry)
        if not entries:
            return None
        return await self._write_manifest(entries, epochs)

    async def _write_manifest(self, entries: list[Entry], epochs: EpochHistory) -> Head:
        start = self._old_head.start
        epochs.truncate_from_start(start)
        manifest = Manifest(entries=await self._move_to_page(entries), epochs=epochs)
        name = self._new_stem() + names.MANIFEST
        await self._objects.put_manifest(f"{self._directory}/{name}", manifest)
        return await self._objects.head_of(self._directory, name, manifest, generation=self._generation, start=start)

    async def _kept_of_old_manifest(self) -> tuple[list[Entry], EpochHistory]:
        """Copies of the entries that are not deleted, and of the leader epochs."""
        if not self._old_head.manifest:
            return [], EpochHistory()
        old = await loaded(partial(self._objects.manifest, self._directory, self._old_head.manifest))
        return list(formats.after(old.entries, self._old_head.start)), old.epochs.copy()

    async def _upload_segment(self, start: Offset, segment: Closed, manifest_epochs: EpochHistory) -> Entry | None:
        """Start the writes of the batches from `start` to the segment's end, and of their index.

        It adds their leader epochs to `manifest_epochs`, and returns the entry for the manifest. None means that compaction
        has left no batch there.
        """
        log = self._partition.log
        stem = self._new_stem()
        self._partition.check_leader(self.epoch)
        # If the log has trimmed its epochs or its aborted transactions here, the first read of batches fails.
        epochs = log.epochs.copy()
        aborted = log.aborted.overlapping(start, segment.end)
        producers = await log.truncation.snapshot_at(segment.end, in_slices)

        segment_blocks, end = await self._upload_parts(stem, start, segment.end)
        if not segment_blocks:
            return None

        epochs.truncate_from_start(start)
        epochs.truncate_from_end(end)
        for epoch, epoch_start in epochs.entries():
            manifest_epochs.assign(epoch, epoch_start)
        index_name = stem + names.INDEX
        index = formats.encode_index(index_name, segment_blocks, epochs.entries(), aborted, producers)
        await self._begin_put(index_name, index)

        max_timestamp = max([each.max_timestamp for each in segment_blocks])
        return Entry(
            name=index_name,
            start=start,
            end=end,
            size=sum([each.size for each in segment_blocks]),
            max_timestamp=max_timestamp,
            newest_ms=max_timestamp if max_timestamp >= 0 else segment.last_append_ms,
        )

    async def _upload_parts(self, stem: str, start: Offset, end: Offset) -> tuple[list[Block], Offset]:
        """Read the batches part by part, and start their writes. Return their blocks, and the offset after the last batch."""
        all_blocks: list[Block] = []
        offset = start
        part = 0
        while offset < end:
            read = await self._partition.log.reads.read_cold(offset, max_bytes=blocks.PART_BYTES, end=end)
            # After a change of the leader, the log may have other batches at these offsets.
            self._partition.check_leader(self.epoch)
            if not len(read.records):
                break
            all_blocks += await _split_into_blocks(read.records, part)
            runner.progressed()
            await self._begin_put(names.part_name(stem, part), read.records)
            offset = read.next_offset
            part += 1
        return all_blocks, offset

    async def _move_to_page(self, entries: list[Entry]) -> list[Entry]:
        """The entries for the manifest. If it would list too many remote segments itself, a new page takes them all."""
        page_count = sum([each.is_page for each in entries])
        pages = entries[:page_count]
        segments = entries[page_count:]
        if len(segments) < PAGE_SEGMENTS:
            return entries
        return [*pages, await self._write_page(segments)]

    async def _write_page(self, segments: list[Entry]) -> Entry:
        name = self._new_stem() + names.PAGE
        page = Manifest(entries=segments, epochs=EpochHistory())
        await self._objects.put_manifest(f"{self._directory}/{name}", page)
        return formats.summary(name, segments)

    def _new_stem(self) -> str:
        """The beginning of a name that no object has had."""
        return names.new_stem(self._generation, self._random.getrandbits)

    async def _begin_put(self, name: str, content: Content) -> None:
        await self._puts.begin(f"{self._directory}/{name}", content)


async def _split_into_blocks(records: Content, part: int) -> list[Block]:
    """Split on the event loop, unless the timestamps of a batch can only be found by decompressing much."""
    try:
        return await in_slices(blocks.split, records, part, is_light=True)
    except HeavySearchError:
        return await asyncio.get_running_loop().run_in_executor(None, blocks.split, records, part)
