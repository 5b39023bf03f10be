"""The large batches that share groups are in the middle of.

A worker that takes one job at a time would make the leader read, verify and unfold its batch for each job.
Invariant: a batch is kept for one share-partition, which ends with its leadership, so its offsets never get other records.

The leader keeps the batch and the positions of its records for the next fetch, in up to 32 MiB for the node.
"""

from __future__ import annotations

from collections import OrderedDict
from collections.abc import Hashable, Sequence
from typing import Final

from raftkafka.record.excerpts import IndexedBatch
from raftkafka.record.header import read_header

BYTES_MAX: Final = 32 << 20
"""For all share-partitions of a node."""
EACH_MAX: Final = 2
"""For one share-partition: the batch of its new records, and one with retries."""
STALE_AFTER: Final = 1_000
"""A batch makes room for another once so many excerpts were made without it."""


class OpenBatches:
    """`size_bytes` is read-only."""

    def __init__(self) -> None:
        self.size_bytes = 0
        self._by_owner: OrderedDict[Hashable, list[IndexedBatch]] = OrderedDict()
        self._used_at: dict[Hashable, int] = {}
        self._excerpts = 0

    def at(self, owner: Hashable, offset: int) -> IndexedBatch | None:
        for each in self._by_owner.get(owner, ()):
            if each.header.base_offset <= offset <= each.header.last_offset:
                return each
        return None

    def excerpt(self, owner: Hashable, batch: memoryview, ranges: Sequence[tuple[int, int]]) -> bytes | bytearray:
        """As `IndexedBatch.excerpt`. The batch stays open until its last record is asked for. May pause."""
        header = read_header(batch)
        indexed = self.at(owner, header.base_offset)
        if indexed is None or indexed.header != header:
            indexed = IndexedBatch(bytes(batch))
        kept = [each for each in self.drop(owner) if each.header.base_offset != header.base_offset]
        if ranges[-1][1] < header.last_offset:
            kept = [indexed, *kept][:EACH_MAX]
        self._excerpts += 1
        if kept:
            self._by_owner[owner], self._used_at[owner] = kept, self._excerpts
            self.size_bytes += sum([each.size_bytes for each in kept])
        while self.size_bytes > BYTES_MAX:
            # Partitions take turns, so dropping the least recent one would always drop the next one.
            oldest = next(iter(self._by_owner))
            self.drop(oldest if self._used_at[oldest] + STALE_AFTER < self._excerpts else owner)
        return indexed.excerpt(ranges)

    def drop(self, owner: Hashable) -> list[IndexedBatch]:
        dropped = self._by_owner.pop(owner, [])
        self._used_at.pop(owner, None)
        self.size_bytes -= sum([each.size_bytes for each in dropped])
        return dropped
