"""Reads single records from their places: at once what the page cache has, and the rest side by side.

Invariant (I15): a record is returned only if it has the checksum of its place.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable, Iterator
from contextlib import suppress
from typing import Final, NamedTuple

from crc32c import crc32c

from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.schedules.places import Place
from raftkafka.coordinators.schedules.scratch import Scratch
from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.model.ids import Offset
from raftkafka.model.slices import sliced
from raftkafka.storage.read.log_reads import LogReads

COLD_READS_MAX: Final = 64
GAP_BYTES_MAX: Final = 128
"""Records share a read if no more than this lies between them, which is enough for the header of a batch."""

_Neighbors = list[Place]


class Body(NamedTuple):
    """The encoded key, value and headers of a record, and the codec that its writer chose."""

    content: bytes
    codec: int


class Picker:
    def __init__(self, reads: LogReads, scratch: Scratch) -> None:
        self._reads = reads
        self._scratch = scratch

    async def pick(self, places: Iterable[Place]) -> dict[int, Body]:
        """The bodies by offset. One that is lost, damaged or unreadable is left out. Raises ApiError."""
        found: dict[int, Body] = {}
        cold = await in_slices(self._pick_cached, places, found)
        for at in range(0, len(cold), COLD_READS_MAX):
            await asyncio.gather(*[self._pick_cold(each, found) for each in cold[at : at + COLD_READS_MAX]])
            runner.progressed()
        return found

    def _pick_cached(self, places: Iterable[Place], found: dict[int, Body]) -> list[_Neighbors]:
        """Return the places that need the device. May pause."""
        cold = []
        for neighbors in sliced(_neighbors(places)):
            first, size = neighbors[0], _size_of(neighbors)
            with suppress(CorruptionError, StorageError):
                if first.codec and first.run.extent is not None:
                    content = self._scratch.read_cached(first.run.extent, first.position, size)
                else:
                    content = self._reads.read_part(Offset(first.offset), first.position, size)
                if content is None:
                    cold.append(neighbors)
                else:
                    _verify(neighbors, content, found)
        return cold

    async def _pick_cold(self, neighbors: _Neighbors, found: dict[int, Body]) -> None:
        first, size = neighbors[0], _size_of(neighbors)
        with suppress(CorruptionError, StorageError):
            if first.codec and first.run.extent is not None:
                content = await self._scratch.read_cold(first.run.extent, first.position, size)
            else:
                content = await self._reads.read_part_cold(Offset(first.offset), first.position, size)
            _verify(neighbors, content, found)


def _neighbors(places: Iterable[Place]) -> Iterator[_Neighbors]:
    """The places that have a file, in groups that one read covers."""
    group: _Neighbors = []
    for place in sorted(places):
        if place.codec and place.run.extent is None:
            continue
        if group and not _follows(place, group[-1]):
            yield group
            group = []
        group.append(place)
    if group:
        yield group


def _follows(place: Place, before: Place) -> bool:
    has_same_file = place.run is before.run and place.codec == before.codec
    return has_same_file and place.position - before.position - before.size <= GAP_BYTES_MAX


def _size_of(neighbors: _Neighbors) -> int:
    return neighbors[-1].position + neighbors[-1].size - neighbors[0].position


def _verify(neighbors: _Neighbors, content: bytes | memoryview, found: dict[int, Body]) -> None:
    start = neighbors[0].position
    for offset, _, codec, position, size, crc in neighbors:
        body = bytes(content[position - start : position - start + size])
        if len(body) == size and crc32c(body) == crc:
            found[offset] = Body(body, codec)
