"""Finds the offsets at which the slice of a partition starts and ends, and reads the batches between them.

With `read_committed` a slice ends at or below the last stable offset, so the outcome of every transaction in it is known.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import AsyncIterator, Sequence
from typing import Final

from raftkafka.client.types import TopicPartition
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.frozen import frozen
from raftkafka.operations.capture.source import Source
from raftkafka.record.assembling import Batch

_WINDOW_OFFSETS_MAX: Final = 1 << 20
"""Bounds the memory that counting records takes."""


@frozen
class AtOffset:
    offset: int


@frozen
class AtTime:
    """The first record with this timestamp or a later one."""

    timestamp_ms: int


@frozen
class Last:
    """This many records before the end of the slice."""

    records: int


@frozen
class Committed:
    """The lowest offset that the captured groups have committed; the log start if there is none."""


Start = AtOffset | AtTime | Last | Committed | None
End = AtOffset | AtTime | None


class PartitionReader:
    def __init__(self, source: Source, partition: TopicPartition, *, read_committed: bool) -> None:
        self.partition: Final = partition
        self.read_committed: Final = read_committed
        self._source = source

    async def end_offset(self, wanted: End) -> tuple[int, bool]:
        """The exclusive end of the slice, and whether an open transaction has lowered it."""
        end = await self._source.offset(self.partition, LATEST)
        if wanted is not None:
            end = await self._resolved(wanted, await self._source.offset(self.partition, EARLIEST), end)
        stable = await self._source.offset(self.partition, LATEST, read_committed=True) if self.read_committed else end
        return min(stable, end), stable < end

    async def start_offset(self, wanted: Start, end: int, committed: Sequence[int]) -> int:
        earliest = min(await self._source.offset(self.partition, EARLIEST), end)
        if wanted is None:
            return earliest
        if isinstance(wanted, Last):
            return await self._counted_back(wanted.records, earliest, end)
        if isinstance(wanted, Committed):
            wanted = AtOffset(offset=min(committed, default=earliest))
        return await self._resolved(wanted, earliest, end)

    async def batches(self, start: int, end: int) -> AsyncIterator[tuple[Batch, bool]]:
        """The batches that overlap the range, each with True if it belongs to an aborted transaction."""
        while start < end:
            fetched = await self._source.fetch(self.partition, start, read_committed=self.read_committed)
            coming = sorted(fetched.aborted, key=lambda each: each[1], reverse=True)
            aborting: set[int] = set()
            for batch in fetched.batches:
                header = batch.header
                if header.base_offset >= end:
                    return
                while coming and coming[-1][1] <= header.last_offset:
                    aborting.add(coming.pop()[0])
                if header.is_control:
                    aborting.discard(header.producer_id)
                yield batch, header.is_transactional and header.producer_id in aborting
                start = header.next_offset

    async def _resolved(self, wanted: AtOffset | AtTime, earliest: int, latest: int) -> int:
        if isinstance(wanted, AtOffset):
            offset = wanted.offset
        else:
            offset = await self._source.offset(self.partition, wanted.timestamp_ms)
        return latest if offset < 0 else min(max(offset, earliest), latest)

    async def _counted_back(self, records: int, earliest: int, end: int) -> int:
        """Markers, aborted records and compaction gaps take offsets too, so this reads backwards in growing windows."""
        window = records
        while end - earliest > records:
            start = max(earliest, end - min(window, _WINDOW_OFFSETS_MAX))
            found: list[int] = []
            async for batch, aborted in self.batches(start, end):
                if not aborted and not batch.header.is_control:
                    offsets = batch.offsets()
                    found += offsets[bisect_left(offsets, start) : bisect_left(offsets, end)]
            if len(found) >= records:
                return found[-records]
            records, end, window = records - len(found), start, 2 * window
        return earliest
