"""A consumer whose aborted and open records say that they are."""

from __future__ import annotations

from raftkafka.cli.commands.consume.formats import MarkedRecord
from raftkafka.client.consumer.marking import MarkingConsumer
from raftkafka.client.types import TopicPartition
from raftkafka.record.iterate import Record


class Marking(MarkingConsumer):
    async def poll(self, timeout_ms: int = 0, max_records: int | None = None) -> dict[TopicPartition, list[Record]]:
        polled = await super().poll(timeout_ms, max_records)
        for each, records in polled.items():
            marks = await self.marks(each, self.writers(each, (record.offset for record in records)))
            for at, record in enumerate(records) if marks else ():
                if record.offset in marks:
                    records[at] = marked = MarkedRecord(*record)
                    marked.transaction = marks[record.offset]
        return polled
