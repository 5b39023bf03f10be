"""Consumers that notice the aborted and open records which `read_uncommitted` delivers. Layer 5."""

from __future__ import annotations

from functools import cached_property

from raftkafka.cli.output import say
from raftkafka.client.consumer.consumer import Consumer
from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.marking import Mark, MarkingConsumer
from raftkafka.client.types import TopicPartition
from raftkafka.record.iterate import Record
from raftkafka.record.markers import read_marker


class Marking(MarkingConsumer):
    """For --decode."""

    @cached_property
    def marked(self) -> dict[tuple[TopicPartition, int], Mark | None]:
        """The marks of polled records, by partition and offset. The caller removes those that it has used."""
        return {}

    async def poll(self, timeout_ms: int = 0, max_records: int | None = None) -> dict[TopicPartition, list[Record]]:
        polled = await super().poll(timeout_ms, max_records)
        for each, records in polled.items():
            marks = await self.marks(each, self.writers(each, [record.offset for record in records]))
            self.marked.update({(each, record.offset): marks.get(record.offset) for record in records})
        return polled


class Noticing(Consumer):
    """For JSON without marks, from which `rk produce` would revive aborted records. It sends no request of its own."""

    _has_told = False

    def _readable(self) -> list[PartitionFetch]:
        states = super()._readable()
        for chunk in () if self._has_told else [chunk for each in states for chunk in each.buffered.chunks()]:
            markers = (read_marker(chunk.records, at) for at, header in chunk.batches if header.is_control)
            if any(each is not None and not each.commits for each in markers):
                self._has_told = True
                say("the topic has aborted records: --decode marks them, --isolation-level read_committed hides them")
                break
        return states
