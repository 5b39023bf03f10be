"""Finds a record by its timestamp among those that the object store has of a partition.

The partition's manifest lists its remote segments, the older ones through pages. A remote segment's index lists its
blocks of batches. Every row of these lists states its largest timestamp, so a search usually downloads one page, one index
and one block.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Iterator, Sequence
from contextlib import aclosing
from functools import partial
from operator import attrgetter, itemgetter

from raftkafka.model.api.offsets import MAX_TIMESTAMP
from raftkafka.record.scanning import TIME_MAX
from raftkafka.services.object_store.cache import loaded
from raftkafka.services.object_store.objects import BlockKey, Objects, key_of
from raftkafka.storage.read.lookup import Found
from raftkafka.storage.tier import blocks
from raftkafka.storage.tier.formats import Block, Entry


class TimeSearch:
    """One search within `offsets`, for the first record that reaches `timestamp_ms`.

    If `timestamp_ms` is MAX_TIMESTAMP, it looks for the newest record instead: the first one with the largest timestamp,
    provided that this reaches `floor_ms`.
    """

    def __init__(self, objects: Objects, directory: str, *, offsets: range, timestamp_ms: int, floor_ms: int) -> None:
        self._objects = objects
        self._directory = directory
        self._offsets = offsets
        self._timestamp_ms = timestamp_ms
        self._wants_newest = timestamp_ms == MAX_TIMESTAMP
        least_ms = max(0, floor_ms) if self._wants_newest else timestamp_ms
        self._rank_to_beat = _rank(least_ms, offsets.stop)
        """A result must rank higher. At first, every record within `offsets` that has at least `least_ms` does."""

    async def run(self, manifest: str) -> Found | None:
        """The record's timestamp, offset and leader epoch, or None. Raises StoreError."""
        newest: Found | None = None
        async with aclosing(self._promising_blocks(manifest)) as keys:
            async for key in keys:
                content = await loaded(partial(self._take_block, key))
                # The search may have to decompress batches, so it runs in a thread.
                found = await asyncio.get_running_loop().run_in_executor(None, self._search_block, content)
                if found is None:
                    continue
                timestamp_ms, offset, _ = found
                if _rank(timestamp_ms, offset) <= self._rank_to_beat:
                    continue
                if not self._wants_newest:
                    return found
                newest = found
                self._rank_to_beat = _rank(timestamp_ms, offset)
        return newest

    def _take_block(self, key: BlockKey) -> memoryview:
        """A block's batches. The cache may drop the block at once, because a search reads it only once."""
        content: memoryview = self._objects.block(key).get()
        self._objects.blocks.release(key)
        return content

    def _search_block(self, content: memoryview) -> Found | None:
        """The best record of one block."""
        start = self._offsets.start
        end = self._offsets.stop
        if self._wants_newest:
            # No record reaches TIME_MAX, so each batch yields its newest.
            newest_of_batches = blocks.search_times(content, TIME_MAX, start=start, end=end)
            return max(newest_of_batches, key=itemgetter(0), default=None)
        for found in blocks.search_times(content, self._timestamp_ms, start=start, end=end):
            timestamp_ms, _, _ = found
            if timestamp_ms >= self._timestamp_ms:
                return found
        return None

    async def _promising_blocks(self, name: str) -> AsyncGenerator[BlockKey]:
        """The blocks below a manifest or a page that may have a result."""
        for entry in self._promising(await self._objects.entries(self._directory, name)):
            if entry.is_page:
                async with aclosing(self._promising_blocks(entry.name)) as keys:
                    async for key in keys:
                        yield key
            else:
                index = await loaded(partial(self._objects.index, self._directory, entry))
                for block in self._promising(index.blocks):
                    yield key_of(self._directory, entry, block)

    def _promising[Row: (Entry, Block)](self, rows: Sequence[Row]) -> Iterator[Row]:
        """The rows that may have a result. Each is judged only when its turn comes, because a result excludes more rows."""
        if self._wants_newest:
            # The sort is stable, so the earlier of two rows with the same timestamp comes first.
            rows = sorted(rows, key=attrgetter("max_timestamp"), reverse=True)
        for row in rows:
            is_within_offsets = row.end > self._offsets.start and row.start < self._offsets.stop
            if is_within_offsets and _rank(row.max_timestamp, row.start) > self._rank_to_beat:
                yield row


def _rank(timestamp_ms: int, offset: int) -> tuple[int, int]:
    """Orders records: a later timestamp ranks higher, and of two equal timestamps the one at the lower offset."""
    return timestamp_ms, -offset
