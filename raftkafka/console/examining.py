"""Turns records into messages: decodes them, applies a filter, and marks their transactions and deliveries."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.consumer.marking import MarkingConsumer
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.contents import HEADERS_SHOWN_MAX, message
from raftkafka.console.context import Context
from raftkafka.console.deliveries import deliveries, due_ms_of
from raftkafka.console.lanes import Seen
from raftkafka.console.matching import DECODED_BYTES_MAX, Filter
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.record.cursor import Cursor, Wanted
from raftkafka.record.iterate import Record
from raftkafka.schemas.decoder import Decoded, DecodedRecord

_SCHEMA_HEADERS: Final = ("__key_schema_id", "__value_schema_id")
_TOO_LARGE: Final = Decoded(
    format="bytes", text=None, problem=f"The console decodes at most {DECODED_BYTES_MAX >> 20} MiB. Use rk consume"
)


async def examine(
    partition: TopicPartition,
    cursor: Cursor,
    which: Wanted,
    *,
    context: Context,
    consumer: MarkingConsumer,
    wanted: Filter,
    is_schedule: bool,
) -> list[Seen]:
    """The next portion of a cursor over the batches of the consumer's last poll. Raises ApiError."""
    async with context.workload.portion(partition, cursor, which) as portion:
        records, omitted = portion.records, portion.omitted_headers
        searches_headers = wanted.search is not None and wanted.in_headers
        headers = None if searches_headers else HEADERS_SHOWN_MAX
        pairs = list(zip(records, await decoded(context, partition.topic, records, headers), strict=True))
        verdicts = {each.offset: await wanted.verdict(each, parts, context.sandbox) for each, parts in pairs}
        if searches_headers:
            verdicts |= {offset: verdicts[offset] or None for offset in omitted}
        if is_schedule:  # the broker's notes are no messages
            verdicts |= await in_slices(
                lambda: {each.offset: False for each in sliced(records) if due_ms_of(each) is None}
            )
        matches = [each for each in verdicts if verdicts[each]]
        marks = await consumer.marks(partition, consumer.writers(partition, matches))
        delayed = [each for each in records if is_schedule and verdicts[each.offset] and each.offset not in marks]
        outcomes = await deliveries(context, partition, delayed) if delayed else {}

        def seen(record: Record, parts: DecodedRecord) -> Seen:
            if not (verdict := verdicts[record.offset]):
                return Seen(record, None, is_undecoded=verdict is None)
            mark, unread = marks.get(record.offset), omitted.get(record.offset, 0)
            shown = message(partition.partition, record, parts, mark, unread)
            return Seen(record, replace(shown, delivery=outcomes.get(record.offset)) if outcomes else shown)

        return await in_slices(lambda: [seen(*each) for each in sliced(pairs)])


async def decoded(context: Context, topic: str, records: Sequence[Record], headers: int | None) -> list[DecodedRecord]:
    """The keys and values, and at least the first `headers` headers, or else all. Very large parts stay as they are."""
    reduced = await in_slices(lambda: [_reduced(each, headers) for each in sliced_rows(records)])
    found = await context.decoder.decode(topic, reduced)
    return [
        parts if small is record else _with_problems(record, small, parts)
        for record, small, parts in zip(records, reduced, found, strict=True)
    ]


def _reduced(record: Record, headers: int | None) -> Record:
    """What the decoder needs to see of a record. May pause."""
    kept = record.headers[:headers]
    if len(kept) < len(record.headers):
        named = {name: content for name, content in sliced(record.headers) if name in _SCHEMA_HEADERS}
        kept = (*kept, *named.items())
    elif not (_is_large(record.key) or _is_large(record.value) or any(_is_large(v) for _, v in sliced_rows(kept))):
        return record
    return record._replace(
        key=None if _is_large(record.key) else record.key,
        value=None if _is_large(record.value) else record.value,
        headers=tuple([(each[0], None) if _is_large(each[1]) else each for each in sliced_rows(kept)]),
    )


def _with_problems(record: Record, small: Record, parts: DecodedRecord) -> DecodedRecord:
    """A part that is too large is shown as it is stored. One that names a schema also says why."""

    def shown(content: bytes | None, header: str, found: Decoded | None) -> Decoded | None:
        if not content or not _is_large(content):
            return found
        return _TOO_LARGE if content[0] == 0 or any(name == header for name, _ in small.headers) else None

    key_header, value_header = _SCHEMA_HEADERS
    key, value = shown(record.key, key_header, parts.key), shown(record.value, value_header, parts.value)
    return DecodedRecord(key=key, value=value, headers=parts.headers)


def _is_large(content: bytes | None) -> bool:
    return content is not None and len(content) > DECODED_BYTES_MAX
