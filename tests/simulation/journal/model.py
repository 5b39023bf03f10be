"""What one log has promised, and the comparison with what it holds after a restart. Every batch has one unique record."""

from __future__ import annotations

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import NamedTuple

from raftkafka.metadata.image import Topic
from raftkafka.model.ids import TopicIdPartition
from raftkafka.record.header import HEADER_BYTES
from raftkafka.storage.batches import walk
from raftkafka.storage.log import Log
from tests.support.simulated.disk import SimDisk


class Batch(NamedTuple):
    key: bytes
    content: bytes


@dataclass(kw_only=True)
class Promised:
    """It outlives the processes. A log that is created again gets a new one."""

    key: TopicIdPartition
    topic: Topic
    batches: dict[int, Batch] = field(default_factory=dict)
    """By offset, from just before their append until their removal."""
    acknowledged: int = 0
    written: int = 0
    """Records below it were acknowledged with acks=1, so only a power loss or a failed disk may take them."""
    committed: int = 0
    """The highest high watermark. Compaction may have relied on the records below it."""
    start: int = 0
    """Records below it may be gone."""
    saved_start: int = 0
    """Records below it must be gone."""
    truncated: dict[bytes, Batch] = field(default_factory=dict)
    """A truncation is durable only with the next acknowledgement, so these batches may still return."""
    cut: int = 0
    is_changing: bool = False
    """A truncation is under way, so the offsets of the log promise nothing."""
    is_leaving: bool = False

    def __str__(self) -> str:
        return f"{self.topic.name}-{self.key.partition}"

    def note(self, log: Log) -> None:
        """A follower reports its flushed offset at any time, and a leader acknowledges up to it."""
        if self.is_changing:
            return
        self.start = max(self.start, log.log_start_offset)
        self.committed = max(self.committed, log.appender.high_watermark)
        self.acknowledge(log.flushed_offset)

    def acknowledge(self, end: int) -> None:
        self.acknowledged = max(self.acknowledged, end)
        if end > self.cut:
            self.truncated.clear()

    def truncate(self, offset: int) -> None:
        self.cut, self.acknowledged, self.committed = (
            offset,
            min(self.acknowledged, offset),
            min(self.committed, offset),
        )
        self.written = min(self.written, offset)
        for each in [each for each in self.batches if each >= offset]:
            batch = self.batches.pop(each)
            self.truncated[batch.content] = batch

    def compare(self, log: Log, disk: SimDisk, *, is_journal_damaged: bool) -> list[str]:
        """Return the violations, and go on from what the log holds.

        A log reports damage only if there is some. It has all acknowledged records, up to the place that it reports.
        """
        reported = log.corruption or log.saved.doubt
        end = min(log.log_end_offset, log.appender.corrupt_from) if log.corruption else log.log_end_offset
        found: dict[int, Batch] = {}
        problems = []
        for offset, content in _batches(log, disk, end):
            batch = self.batches.get(offset)
            if batch is None or batch.content != content:
                batch = self.truncated.get(content) if offset >= self.acknowledged else None
            if batch is None:
                problems.append(f"W2: {self} has a batch at offset {offset} that was removed or never appended")
            else:
                found[offset] = batch
        newest = {batch.key: offset for offset, batch in found.items()} if log.config.compacts else {}
        owed = max(self.acknowledged, self.written)
        owed = min(owed, end) if reported else owed
        lost = [
            offset
            for offset, batch in self.batches.items()
            if self.start <= offset < owed and offset not in found and newest.get(batch.key, -1) < offset
        ]
        if lost or end < owed:
            problems.append(f"W1: {self} ends at {end} and lacks {lost[:5]}, of {owed} acknowledged")
        if log.log_start_offset < self.saved_start:
            problems.append(f"W2: {self} starts at {log.log_start_offset}, and had saved {self.saved_start}")
        if reported and not is_journal_damaged:
            problems.append(f"W3: {reported}")
        self.start, self.committed = log.log_start_offset, min(self.committed, end)
        # A log start that is not saved may go back.
        self.batches = {offset: batch for offset, batch in self.batches.items() if offset < self.start} | found
        return problems


def _batches(log: Log, disk: SimDisk, end: int) -> Iterator[tuple[int, bytes]]:
    """The batches below `end` that have a record. A read through the log would wait, and the log might change."""
    for segment in log._segments:
        tail, stored = segment.tail, disk.inode(segment.path).content
        content = bytes(stored[: tail.start] + tail.content)[: segment.size]
        for batch in walk(content):
            if batch.base_offset >= end or batch.position + batch.size > len(content):
                break
            if batch.base_offset >= log.log_start_offset and batch.size > HEADER_BYTES:
                yield batch.base_offset, content[batch.position : batch.position + batch.size]
            if batch.last_offset + 1 >= end:
                return
