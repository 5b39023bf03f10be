"""Turns records into messages: decodes them, applies a filter, and marks their transactions. Layer 4."""

from __future__ import annotations

from collections.abc import Sequence

from raftkafka.broker.turns import in_slices
from raftkafka.client.consumer.marking import MarkingConsumer
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.contents import SHOWN_BYTES_MAX, message
from raftkafka.console.context import Context
from raftkafka.console.lanes import Seen
from raftkafka.console.matching import Filter
from raftkafka.model.slices import sliced
from raftkafka.record.iterate import Record
from raftkafka.schemas.decoder import DecodedRecord


async def examine(
    context: Context,
    consumer: MarkingConsumer,
    wanted: Filter,
    partition: TopicPartition,
    records: Sequence[Record],
    *,
    most: int | None = SHOWN_BYTES_MAX,
) -> list[Seen]:
    """`records` come from the consumer's last poll."""
    pairs = list(zip(records, await context.decoder.decode(partition.topic, records), strict=True))
    verdicts = {each.offset: await wanted.verdict(each, decoded, context.sandbox) for each, decoded in pairs}
    marks = await consumer.marks(partition, consumer.writers(partition, [each for each in verdicts if verdicts[each]]))

    def seen(record: Record, decoded: DecodedRecord) -> Seen:
        if not (verdict := verdicts[record.offset]):
            return Seen(record, None, is_undecoded=verdict is None)
        return Seen(record, message(partition.partition, record, decoded, marks.get(record.offset), most))

    return await in_slices(lambda: [seen(*each) for each in sliced(pairs)])
