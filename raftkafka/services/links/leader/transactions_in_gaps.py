"""Finds the open transactions of a copy whose markers may have been in offsets that the source no longer has.

Without its marker, a transaction would stay open for good, or take the outcome of its producer's next one.

Compaction removes a marker no sooner than `delete.retention.ms` after the last batch of its transaction. A copy therefore
cannot miss the marker of a transaction that the source has lately shown a batch of. If the source has none of the copied
batches left, they were aborted or superseded, and aborting them here hides nothing that the source would return. The
exception is a tombstone, which also disappears if it was committed. Aborting it could bring its key back.
"""

from __future__ import annotations

from dataclasses import dataclass
from math import inf

from raftkafka.broker.jobs import runner
from raftkafka.broker.turns import in_slices
from raftkafka.model.ids import Offset
from raftkafka.model.slices import pause, sliced
from raftkafka.record.copying import PIECE_BYTES, is_placeholder
from raftkafka.record.header import BatchHeader, iter_headers
from raftkafka.record.iterate import decode_pairs
from raftkafka.storage.log import Log


@dataclass(slots=True)
class Search:
    """A read of the source for the batches of some producers. It ends at `end`, or when only `spare` are still unseen."""

    next_offset: int
    unseen: dict[int, int]
    """The offset from which the batches of each producer count."""
    spare: int = 0
    end: float = inf

    @property
    def is_done(self) -> bool:
        return len(self.unseen) <= self.spare or self.next_offset >= self.end

    def read(self, piece: memoryview) -> None:
        """Strike off the producers that have a batch here, and skip to where the others may have one."""
        for _, header in iter_headers(piece):
            if self.unseen.get(header.producer_id, inf) <= header.base_offset < self.end:
                del self.unseen[header.producer_id]
            self.next_offset = header.next_offset
        self.next_offset = max(self.next_offset, min(self.unseen.values(), default=0))


class Sightings:
    """When the source was last known to have a batch of each open transaction. Compaction differs between its replicas,
    so this holds for one leader of the source.
    """

    def __init__(self, log: Log) -> None:
        """The log's last append may be younger than a transaction's, and a record's timestamp may lie in the future."""
        self._log = log
        appended_ms = log.last_append_ms if log.last_append_ms >= 0 else inf
        entries = log.producers.entries
        self._seen_ms: dict[tuple[int, int], float] = {
            (producer_id, first): min(appended_ms, entries[producer_id].timestamp_ms)
            for producer_id, first in first_offsets(log).items()
        }
        """By the producer id and the first offset of the transaction."""

    def overdue(self, now_ms: int) -> set[int]:
        """The producers whose markers compaction may have removed by now."""
        config = self._log.config
        if not config.compacts or not self._seen_ms:
            return set()
        before_ms = now_ms - config.delete_retention_ms
        return {
            producer_id
            for producer_id, first in first_offsets(self._log).items()
            if self._seen_ms.get((producer_id, first), inf) < before_ms
        }

    def note(self, now_ms: int, found: set[int] | None = None) -> None:
        """The source has shown the transactions that are new in the log, and those of the producers in `found`."""
        seen_ms: dict[tuple[int, int], float] = {}
        for transaction in first_offsets(self._log).items():
            producer_id, _ = transaction
            if found and producer_id in found:
                seen_ms[transaction] = now_ms
            else:
                seen_ms[transaction] = self._seen_ms.get(transaction, now_ms)
        self._seen_ms = seen_ms


def first_offsets(log: Log) -> dict[int, int]:
    """Where the open transaction of each producer begins."""
    producers = log.producers
    return {each: producers.entries[each].open_from for each in producers.open_producers()}


async def producers_with_tombstones(log: Log) -> set[int]:
    """Those whose open transactions have one. Raises as `Log.read_cold`."""
    firsts = first_offsets(log)
    end = log.log_end_offset
    found: set[int] = set()

    def look(records: bytes) -> int:
        """Return the offset from which to read on."""
        for position, header in sliced(iter_headers(records)):
            if firsts.get(header.producer_id, inf) <= header.base_offset:
                rows = decode_pairs(records, position, check_crc=False, between=pause)
                if any(value is None for _, _, value in rows):
                    found.add(header.producer_id)
                pause()
        return header.next_offset if records else end

    offset = max(min(firsts.values(), default=end), log.log_start_offset)
    while offset < end:
        read = await log.reads.read_cold(Offset(offset), max_bytes=PIECE_BYTES, end=end)
        offset = await in_slices(look, bytes(read.records))
        runner.progressed()
    return found


def is_emptied_marker(header: BatchHeader) -> bool:
    """Kafka's compaction keeps the header of some markers that it removes."""
    return header.is_control and not header.records_count


def may_replace_marker(header: BatchHeader) -> bool:
    """Ours leaves a placeholder instead."""
    return is_placeholder(header) and not header.last_offset_delta


def before_gap(piece: memoryview) -> memoryview:
    """The leading batches up to the next offset at which a marker may have been."""
    size = 0
    expected = 0
    for _, header in iter_headers(piece):
        if size and (header.base_offset != expected or is_emptied_marker(header) or may_replace_marker(header)):
            break
        size += header.batch_size
        expected = header.next_offset
    return piece[:size]
