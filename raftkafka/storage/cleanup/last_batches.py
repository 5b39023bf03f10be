"""Finds the batches that compaction keeps because a producer still depends on them.

Pure. Invariant (I8, T12): a scan of the compacted log finds the next sequence and the epoch of every producer
that has not expired, also after a truncation of what is uncommitted. As in Kafka, nothing stays for an expired producer.
"""

from __future__ import annotations

from raftkafka.record.header import CONTROL, BatchHeader
from raftkafka.storage.replica.producer_entry import ProducerEntry, sequence_after
from raftkafka.storage.replica.producers import ProducerTable


class LastBatches:
    """The producers of a log as of the start of a cleaning. No truncation reaches below the offset `committed`."""

    def __init__(self, producers: ProducerTable, *, committed: int) -> None:
        self._entries = producers.entries.copy()
        self._unpacked: dict[int, ProducerEntry | None] = {}
        self._committed = committed

    def entry(self, producer_id: int) -> ProducerEntry | None:
        """None if the producer has expired."""
        entry = self._unpacked.get(producer_id)
        if entry is None and (entry := self._entries.get(producer_id)) is not None:
            self._unpacked[producer_id] = entry
        return entry

    def has(self, header: BatchHeader) -> bool:
        """Whether this is the last committed batch of a producer, or the marker that alone records its epoch."""
        entry = self.entry(header.producer_id) if header.producer_id >= 0 else None
        if entry is None or entry.epoch != header.producer_epoch:
            return False
        if header.attributes & CONTROL:
            return not entry.batches
        for each in reversed(entry.batches):
            if each.last_offset < self._committed:
                return each.last_offset == header.last_offset
        following = sequence_after(header.base_sequence, header.last_offset_delta + 1)
        return bool(entry.batches) and entry.batches[0].base_sequence == following
