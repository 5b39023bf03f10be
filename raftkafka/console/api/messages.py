"""Messages one by one: look one up, follow new ones, produce, send one again."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import ExitStack, asynccontextmanager
from http import HTTPStatus
from typing import Annotated, Any, Final, Literal

from starlette.responses import Response
from starlette.types import ASGIApp

from raftkafka.client.consumer.marking import MarkingConsumer
from raftkafka.client.portions import HEAVY_BYTES
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.contents import Message, taken
from raftkafka.console.api.encoding import SchemaChoice, encoded
from raftkafka.console.api.errors import HttpError
from raftkafka.console.api.pieces import PiecewiseResponse, pieces_of, response_of
from raftkafka.console.api.routes import INT32_MAX, Call, EventStream, NoQuery, Routes
from raftkafka.console.api.schema import Range, Says, Size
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
from raftkafka.console.api.whole_message import whole_message
from raftkafka.console.context import Context
from raftkafka.console.examining import decoded
from raftkafka.console.followed import Followed
from raftkafka.console.following import follow
from raftkafka.console.reading import TIME_MAX_S, in_pieces
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.record.cursor import Cursor, Portion, Wanted

_Exported = Annotated[str | None, Says("ignored; a line of the console's export may have it")]
_Encoded = Annotated[SchemaChoice | None, Says("with a schema, the text is JSON, whatever `encoding` says")]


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
    headers_encoding: Annotated[Literal["text", "base64"] | None, Says("replaces `encoding` for header values")] = None
    key_schema: _Encoded = None
    value_schema: _Encoded = None
    decoded_key: _Exported = None
    decoded_value: _Exported = None
    key_message: _Exported = None
    value_message: _Exported = None
    transaction: _Exported = None
    delivery: _Exported = None


@frozen
class Copy:
    topic: Annotated[str, Size(1, 249), Says("the target topic; the copy has the same bytes and a new timestamp")]
    partition: Annotated[
        int | None,
        Range(0, INT32_MAX),
        Says("null is any partition if there is no key, else the message's own within its topic, else by key"),
    ] = None
    timestamp_ms: Annotated[int | None, Says("that of the message; 409 if the offset now holds another one")] = None


@frozen
class Written:
    partition: int
    offset: int
    timestamp_ms: int


ROUTES: Final = Routes()


@ROUTES.add("GET", "/topics/{topic}/partitions/{partition}/messages/{offset}", "One whole message", answer=Message)
async def get_message(call: Call[NoQuery, None]) -> Response:
    """Needs READ on the topic. A node reads four whole messages at once, and further requests wait."""
    context = call.context
    with ExitStack() as download:
        await context.workload.whole_reads.acquire()
        download.callback(context.workload.whole_reads.release)
        async with _reading(call) as (consumer, partition, portion):
            [record], [parts] = portion.records, await decoded(context, partition.topic, portion.records, None)
            marks = await consumer.marks(partition, consumer.writers(partition, [record.offset]))
        unread = portion.omitted_headers.get(record.offset, 0)
        pieces = pieces_of(whole_message(partition.partition, record, parts, marks.get(record.offset), unread))
        if portion.weight > HEAVY_BYTES:
            return PiecewiseResponse(pieces, HTTPStatus.OK, on_end=download.pop_all().close)
        return await response_of(pieces, HTTPStatus.OK)


@ROUTES.add(
    "POST",
    "/topics/{topic}/partitions/{partition}/messages/{offset}/resend",
    "Write one message again, to the same or another topic",
    status=HTTPStatus.CREATED,
)
async def resend_message(call: Call[NoQuery, Copy]) -> Written:
    """Needs READ on the topic, and WRITE on the target. The node makes the copy, because a list has only the start
    of a large message. Only `rk` can copy a message with over 100,000 headers.
    """
    context, to = call.context, call.body
    await context.broker.topic(to.topic)
    if to.partition is not None:
        await context.broker.partition(to.topic, to.partition)
    async with _reading(call) as (_, source, portion):
        [record] = portion.records
        if to.timestamp_ms not in (None, record.timestamp_ms):
            why = f"offset {record.offset} of {source} now holds another message"
            raise HttpError(HTTPStatus.CONFLICT, "MESSAGE_CHANGED", why)
        if portion.omitted_headers:
            raise ApiError(ErrorCode.MESSAGE_TOO_LARGE, "the console cannot read all headers of this message")
        partition = to.partition
        if partition is None and record.key is not None and to.topic == source.topic:
            partition = source.partition  # its producer may have another partitioner than ours
        headers = list(record.headers)
        return await _write(context, to.topic, partition=partition, key=record.key, value=record.value, headers=headers)


@asynccontextmanager
async def _reading(call: Call[Any, Any]) -> AsyncIterator[tuple[MarkingConsumer, TopicPartition, Portion]]:
    """Yield the one record that the path names, with the consumer that has read it."""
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
            while not (polled := await consumer.poll_batches(250)):
                if await consumer.position(partition) > offset:
                    raise nothing
        cursor = Cursor(polled[0].records, offset)
        async with context.workload.portion(partition, cursor, Wanted(1, below=offset + 1)) as portion:
            if not portion.records:
                raise nothing
            yield consumer, partition, portion


@ROUTES.add(
    "GET",
    "/topics/{topic}/follow",
    "New messages as they come: `message`, `skipped` where there are too many, `undecoded`, `decided` and `without_leader`",
    answer=EventStream,
)
async def follow_messages(call: Call[FollowQuery, None]) -> ASGIApp:
    """The stream has what is written after the response begins, also in added partitions. `undecoded` counts records
    that may match but cannot be decoded. `decided` gives the outcome of an open transaction's message.
    `without_leader` lists the partitions that cannot be read. If the caller loses READ on the topic, the stream ends
    with `refused`.
    """
    context = call.context
    wanted = filter_of(call.query)
    topic = await readable_topic(context, call.path["topic"])
    partitions = partitions_of(topic, call.query.partition)
    # The ends are known before the response begins, so that the stream has every message that is written afterwards.
    since_ms = context.node.clock.now_ms()
    async with context.clients.reader() as consumer:
        ends = await in_pieces(consumer.end_offsets, partitions)
    followed = Followed(context.broker, topic, ends, since_ms=since_ms, is_whole=call.query.partition == "all")
    return call.stream(lambda: follow(context, followed, wanted))


@ROUTES.add("POST", "/topics/{topic}/messages", "Produce one message", status=HTTPStatus.CREATED)
async def produce_message(call: Call[NoQuery, NewMessage]) -> Written:
    """Needs WRITE on the topic. With `key_schema` or `value_schema`, that part is encoded as by `rk produce
    --subject`. This needs READ on the subject and on those that it refers to. JSON that does not fit gets 400 with
    `INVALID_RECORD`.
    """
    context, new = call.context, call.body
    topic = call.path["topic"]
    await context.broker.topic(topic)
    if new.partition is not None:
        await context.broker.partition(topic, new.partition)
    encoding = new.headers_encoding or new.encoding
    headers = [(name, taken(value, encoding, f"body.headers[{at}][1]")) for at, (name, value) in enumerate(new.headers)]
    key = await _bytes_of(context, "key", new.key, new.encoding, new.key_schema)
    value = await _bytes_of(context, "value", new.value, new.encoding, new.value_schema)
    # Deserializers prefer these headers to the new prefix.
    outdated = {"__key_schema_id": new.key_schema, "__value_schema_id": new.value_schema}
    headers = [(name, content) for name, content in headers if outdated.get(name) is None]
    return await _write(context, topic, partition=new.partition, key=key, value=value, headers=headers)


async def _write(
    context: Context,
    topic: str,
    *,
    partition: int | None,
    key: bytes | None,
    value: bytes | None,
    headers: list[tuple[str, bytes | None]],
) -> Written:
    try:
        async with context.clients.writer(await context.broker.topic(topic)) as producer:
            written = await producer.send(topic, value, key=key, partition=partition, headers=headers)
    except ApiError as error:
        # A user who may write to no topic gets no producer id. That refusal names the cluster.
        if error.code is ErrorCode.CLUSTER_AUTHORIZATION_FAILED:
            raise ApiError(
                ErrorCode.TOPIC_AUTHORIZATION_FAILED, f"not authorized to write to topic {topic!r}"
            ) from error
        raise
    return Written(partition=written.partition, offset=written.offset, timestamp_ms=written.timestamp_ms)


async def _bytes_of(
    context: Context, part: str, text: str | None, encoding: str, schema: SchemaChoice | None
) -> bytes | None:
    if schema is None:
        return taken(text, encoding, f"body.{part}")
    return await encoded(context, part, text, schema)
