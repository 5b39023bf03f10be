"""Messages one by one: look one up, follow new ones, produce, send one again. Layer 4."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from http import HTTPStatus
from typing import Annotated, Any, Final, Literal

from starlette.types import ASGIApp

from raftkafka.client.consumer.consumer import Consumer
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.contents import Message, message, taken
from raftkafka.console.api.errors import HttpError
from raftkafka.console.api.routes import INT32_MAX, Call, EventStream, NoQuery, Route
from raftkafka.console.api.schema import Range, Says, Size, as_json
from raftkafka.console.api.selection import (
    FieldCondition,
    SearchPlaces,
    SearchText,
    WhichPartition,
    WholeKey,
    filter_of,
    partitions_of,
    readable_topic,
)
from raftkafka.console.reading import TIME_MAX_S
from raftkafka.console.streams import Event
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.record.iterate import Record

FOLLOW_FETCH_BYTES: Final = 256 << 10
FOLLOW_ROUND: Final = 100
"""Pause after this many messages: a page cannot show them faster, and the node has other work."""
FOLLOW_PAUSE_S: Final = 0.25
BEHIND_MAX: Final = 1_000
"""A page that lags by more messages skips ahead."""
_CHECK_S: Final = 1.0


@frozen
class FollowQuery:
    partition: WhichPartition = "all"
    search: SearchText = ""
    in_: SearchPlaces = "key,value,headers"
    key: WholeKey = None
    field: FieldCondition = None


@frozen
class NewMessage:
    partition: Annotated[
        int | None, Range(0, INT32_MAX), Says("null chooses by key, or any partition if there is no key")
    ] = None
    key: str | None = None
    value: Annotated[str | None, Says("null is a tombstone")] = None
    headers: Annotated[tuple[tuple[str, str | None], ...], Size(0, 1_000)] = ()
    encoding: Annotated[Literal["text", "base64"], Says("the encoding of the key, the value and header values")] = (
        "text"
    )


@frozen
class Copy:
    topic: Annotated[str, Size(1, 249), Says("the target topic; the copy has the same bytes and a new timestamp")]
    partition: Annotated[
        int | None, Range(0, INT32_MAX), Says("null chooses by key, or any partition if there is no key")
    ] = None


@frozen
class Written:
    partition: int
    offset: int
    timestamp_ms: int


async def get_message(call: Call[NoQuery, None]) -> Message:
    return message(call.path["partition"], await _record(call), None)


async def resend_message(call: Call[NoQuery, Copy]) -> Written:
    """The node makes the copy, because the browser has only the start of a large message."""
    context, to = call.context, call.body
    await context.broker.topic(to.topic)
    if to.partition is not None:
        await context.broker.partition(to.topic, to.partition)
    record = await _record(call)
    async with context.clients.writer() as producer:
        written = await producer.send(
            to.topic, record.value, key=record.key, partition=to.partition, headers=list(record.headers)
        )
    return Written(partition=written.partition, offset=written.offset, timestamp_ms=written.timestamp_ms)


async def _record(call: Call[Any, Any]) -> Record:
    """The message that the path names."""
    context, offset = call.context, call.path["offset"]
    (partition,) = partitions_of(await readable_topic(context, call.path["topic"]), str(call.path["partition"]))
    nothing = HttpError(
        HTTPStatus.NOT_FOUND, ErrorCode.OFFSET_OUT_OF_RANGE.name, f"there is no message {offset} in {partition}"
    )
    async with context.clients.reader() as consumer:
        earliest = await consumer.beginning_offsets([partition])
        latest = await consumer.end_offsets([partition])
        if not earliest[partition] <= offset < latest[partition]:
            raise nothing
        consumer.assign([partition])
        consumer.seek(partition, offset)
        async with asyncio.timeout(TIME_MAX_S):
            while True:
                records = (await consumer.poll(250, 1)).get(partition)
                if records:
                    break
                if await consumer.position(partition) > offset:
                    raise nothing
    if records[0].offset != offset:
        raise nothing
    return records[0]


async def follow_messages(call: Call[FollowQuery, None]) -> ASGIApp:
    context = call.context
    wanted = filter_of(call.query)
    topic = await readable_topic(context, call.path["topic"])
    partitions = partitions_of(topic, call.query.partition)

    async def events() -> AsyncIterator[Event | None]:
        async with context.clients.consumer(FOLLOW_FETCH_BYTES) as consumer:
            consumer.assign(partitions)
            consumer.seek_to_end()
            yield None
            loop = asyncio.get_running_loop()
            checked = loop.time()
            while True:
                polled = await consumer.poll(500, FOLLOW_ROUND)
                await context.broker.admit_to_records(topic)  # the consumer may hold records from before a withdrawal
                for partition, records in polled.items():
                    for record in records:
                        if wanted.wants(record):
                            yield "message", as_json(message(partition.partition, record))
                yield None
                if not polled:
                    continue
                await asyncio.sleep(FOLLOW_PAUSE_S)
                if loop.time() - checked >= _CHECK_S:
                    checked = loop.time()
                    skipped = await _skip(consumer, partitions)
                    if skipped:
                        yield "skipped", {"count": skipped}

    return call.stream(events)


async def produce_message(call: Call[NoQuery, NewMessage]) -> Written:
    context, new = call.context, call.body
    topic = call.path["topic"]
    await context.broker.topic(topic)
    if new.partition is not None:
        await context.broker.partition(topic, new.partition)
    headers = [
        (name, taken(value, new.encoding, f"body.headers[{at}][1]")) for at, (name, value) in enumerate(new.headers)
    ]
    key, value = taken(new.key, new.encoding, "body.key"), taken(new.value, new.encoding, "body.value")
    async with context.clients.writer() as producer:
        written = await producer.send(topic, value, key=key, partition=new.partition, headers=headers)
    return Written(partition=written.partition, offset=written.offset, timestamp_ms=written.timestamp_ms)


async def _skip(consumer: Consumer, partitions: list[TopicPartition]) -> int:
    """Seek close to the end if the page lags too far. Return the number of skipped messages."""
    places = {each: await consumer.position(each) for each in partitions}
    ends = await consumer.end_offsets(partitions)
    if sum(ends[each] - places[each] for each in partitions) <= BEHIND_MAX:
        return 0
    left = FOLLOW_ROUND // len(partitions)
    skipped = 0
    for each in partitions:
        to = max(places[each], ends[each] - left)
        if to > places[each]:
            consumer.seek(each, to)
            skipped += to - places[each]
    return skipped


ROUTES: Final = (
    Route(
        method="GET",
        path="/topics/{topic}/partitions/{partition}/messages/{offset}",
        summary="One whole message",
        handler=get_message,
        answer=Message,
    ),
    Route(
        method="POST",
        path="/topics/{topic}/partitions/{partition}/messages/{offset}/resend",
        summary="Write one message again, to the same or another topic",
        handler=resend_message,
        body=Copy,
        answer=Written,
        status=HTTPStatus.CREATED,
    ),
    Route(
        method="GET",
        path="/topics/{topic}/follow",
        summary="New messages as they come: `message`, and `skipped` where there are too many",
        handler=follow_messages,
        query=FollowQuery,
        answer=EventStream,
    ),
    Route(
        method="POST",
        path="/topics/{topic}/messages",
        summary="Produce one message",
        handler=produce_message,
        body=NewMessage,
        answer=Written,
        status=HTTPStatus.CREATED,
    ),
)
