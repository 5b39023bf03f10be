"""Finds records by time within a head. Layer 3.

Entries and blocks state their largest timestamp, so a search usually downloads one page, one index and one block.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Iterable, Sequence
from functools import partial
from operator import attrgetter, itemgetter
from typing import TypeVar

from raftkafka.broker.object_store.cache import loaded
from raftkafka.broker.object_store.objects import Objects, key_of
from raftkafka.model.api.offsets import MAX_TIMESTAMP
from raftkafka.record.scanning import TIME_MAX
from raftkafka.storage.read.lookup import Found
from raftkafka.storage.tier import blocks
from raftkafka.storage.tier.formats import Block, Entry

_Row = TypeVar("_Row", Entry, Block)


class TimeSearch:
    """One search of `offsets`, as `RemoteTier.find`."""

    def __init__(self, objects: Objects, directory: str, offsets: range, timestamp_ms: int, floor_ms: int) -> None:
        self._objects = objects
        self._directory = directory
        self._offsets = offsets
        self._wants_newest = timestamp_ms == MAX_TIMESTAMP
        self._least = (max(0, floor_ms) if self._wants_newest else timestamp_ms, -offsets.stop)
        """A result must exceed this timestamp and negated offset."""

    async def run(self, manifest: str) -> Found | None:
        """Raises StoreError."""
        best = None
        async for key in self._blocks(manifest):
            content = await loaded(partial(self._content, key))
            found = await asyncio.get_running_loop().run_in_executor(None, self._search, content)
            if found is not None and (found[0], -found[1]) > self._least:
                if not self._wants_newest:
                    return found
                best, self._least = found, (found[0], -found[1])
        return best

    def _content(self, key: tuple[str, Block]) -> memoryview:
        content: memoryview = self._objects.block(key).get()
        self._objects.blocks.release(key)
        return content

    def _search(self, content: memoryview) -> Found | None:
        since_ms = TIME_MAX if self._wants_newest else self._least[0]
        found = blocks.times(content, since_ms, start=self._offsets.start, end=self._offsets.stop)
        if self._wants_newest:
            return max(found, key=itemgetter(0), default=None)
        return next((each for each in found if each[0] >= since_ms), None)

    async def _blocks(self, name: str) -> AsyncIterator[tuple[str, Block]]:
        for entry in self._promising(await self._objects.entries(self._directory, name)):
            if entry.is_page:
                async for key in self._blocks(entry.name):
                    yield key
            else:
                index = await loaded(partial(self._objects.index, self._directory, entry))
                for block in self._promising(index.blocks):
                    yield key_of(self._directory, entry, block)

    def _promising(self, rows: Sequence[_Row]) -> Iterable[_Row]:
        """Lazy, because each result raises the bar. The sort is stable, so the earlier of two equal rows comes first."""
        start, stop = self._offsets.start, self._offsets.stop
        ordered = sorted(rows, key=attrgetter("max_timestamp"), reverse=True) if self._wants_newest else rows
        return (
            each
            for each in ordered
            if each.end > start and each.start < stop and (each.max_timestamp, -each.start) > self._least
        )
