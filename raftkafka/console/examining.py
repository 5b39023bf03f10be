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


async def examine(
    context: Context,
    consumer: MarkingConsumer,
    wanted: Filter,
    partition: TopicPartition,
    records: Sequence[Record],
    most: int | None = SHOWN_BYTES_MAX,
) -> list[Seen]:
    """`records` come from the consumer's last poll."""
    pairs = list(zip(records, await context.decoder.decode(partition.topic, records), strict=True))
    matches = await in_slices(lambda: {each.offset for each, decoded in sliced(pairs) if wanted.wants(each, decoded)})
    marks = await consumer.marks(partition, consumer.writers(partition, matches))
    return await in_slices(
        lambda: [
            Seen(each, message(partition.partition, each, decoded, marks.get(each.offset), most))
            if each.offset in matches
            else Seen(each, None, is_undecoded=wanted.is_blind_to(each, decoded))
            for each, decoded in sliced(pairs)
        ]
    )
