"""Reads and searches the messages of a topic, page after page, merged by time."""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from functools import partial
from http import HTTPStatus
from typing import Annotated, Final, Literal

from raftkafka.broker.turns import in_slices
from raftkafka.client.consumer.consumer import Consumer
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.contents import Message
from raftkafka.console.api.errors import HttpError, bad_request, refused_by
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import Range, Says, Size
from raftkafka.console.api.selection import (
    FieldCondition,
    SearchPlaces,
    SearchText,
    WhichPartition,
    WholeKey,
    filter_of,
    is_number,
    partitions_of,
    readable_topic,
)
from raftkafka.console.context import Context
from raftkafka.console.examining import examine
from raftkafka.console.own_broker import partition_of
from raftkafka.console.reading import TIME_MAX_S, Budget, Reading, in_pieces
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE
from raftkafka.model.slices import sliced

MESSAGES_MAX: Final = 500
ANSWER_BYTES_MAX: Final = 4 << 20


@frozen
class MessagesQuery:
    partition: WhichPartition = "all"
    from_: Annotated[
        str,
        Size(1, 2_000_000),
        Says(
            "earliest, latest, offset:N, timestamp:MS, or next:0:17,1:4 with the positions from the previous response. Reading "
            "backwards starts at that offset, before that time, or below those positions"
        ),
    ] = "earliest"
    limit: Annotated[int, Range(1, MESSAGES_MAX)] = 50
    search: SearchText = ""
    in_: SearchPlaces = "key,value,headers"
    key: WholeKey = None
    field: FieldCondition = None
    backward: bool = False
    topic_id: Annotated[str | None, Size(0, 100), Says("that of the previous response; 409 if it has changed")] = None


@frozen
class Messages:
    """Messages of all partitions by timestamp, newest first if backwards. `end_reached`: there are no more for now."""

    messages: tuple[Message, ...]
    next: Annotated[Mapping[str, int], Says("the position to resume each partition at: from=next:PARTITION:OFFSET,...")]
    scanned: int
    end_reached: bool
    reached_ms: Annotated[int | None, Says("the timestamp that the scan has reached; null if no message was scanned")]
    without_leader: Annotated[tuple[int, ...], Says("partitions that were asked for and cannot be read at the moment")]
    undecoded: Annotated[int, Says("scanned messages that may match, but could not be decoded")]
    topic_id: str


ROUTES: Final = Routes()


@ROUTES.add(
    "GET", "/topics/{topic}/messages", "Read and search messages; one request scans at most 10,000 messages or 20 MB"
)
async def browse_messages(call: Call[MessagesQuery, None]) -> Messages:
    """Needs READ on the topic. Partitions are merged by timestamp, and each stays in log order. A response may have
    fewer matches than `limit`, so continue at `next` until `end_reached` is true. docs/guides/console.md explains
    the filters.

    The list has the first 64 KiB of each key, value and header, and up to 100 headers or 256 KiB of them. A part
    above 16 MiB is not decoded. A batch that decompresses to more than 64 MiB causes the status 413.
    """
    return await _page(call.context, call.path["topic"], call.query)


@ROUTES.add(
    "POST", "/topics/{topic}/messages/search", "As GET /topics/{topic}/messages, for a `from` too long for a URL"
)
async def search_messages(call: Call[NoQuery, MessagesQuery]) -> Messages:
    return await _page(call.context, call.path["topic"], call.body)


async def _page(context: Context, name: str, query: MessagesQuery) -> Messages:
    topic = await readable_topic(context, name)
    if query.topic_id not in (None, topic.topic_id.hex()):
        raise HttpError(HTTPStatus.CONFLICT, ErrorCode.UNKNOWN_TOPIC_ID.name, f"{name} was deleted and created again")
    wanted = filter_of(query)
    is_schedule = name in context.broker.view.schedules_of(name)
    given = await in_slices(_given, query.from_)
    partitions = partitions_of(topic, query.partition)
    if isinstance(given, dict):
        partitions = [each for each in partitions if each.partition in given]
        for number in given:
            partition_of(topic, number)
        if not partitions:
            raise refused_by(ErrorCode.LEADER_NOT_AVAILABLE, f"none of these partitions of {topic.name} has a leader")
    async with context.clients.reader(max(1, len(partitions))) as consumer:
        budget = Budget(
            records=query.limit, answer_bytes=ANSWER_BYTES_MAX, until=asyncio.get_running_loop().time() + TIME_MAX_S
        )
        earliest = await in_pieces(consumer.beginning_offsets, partitions)
        latest = await in_pieces(consumer.end_offsets, partitions)
        ends = earliest if query.backward else latest
        await asyncio.sleep(0)  # each pass over thousands of partitions gets a turn of its own
        reading = Reading(
            consumer,
            examine=partial(examine, context=context, consumer=consumer, wanted=wanted, is_schedule=is_schedule),
            budget=budget,
            starts=await _starts(consumer, given, earliest, latest, backward=query.backward),
            ends=ends,
            backward=query.backward,
        )
        await reading.read()
    reached = reading.places
    await asyncio.sleep(0)
    places = {each.partition: place for each, place in reached.items()}
    # A partition that loses its leader between two pages resumes when it has a leader again.
    missing = (
        {number: place for number, place in given.items() if number not in places} if isinstance(given, dict) else {}
    )
    return Messages(
        messages=tuple(
            sorted(
                budget.found, key=lambda each: (each.timestamp_ms, each.partition, each.offset), reverse=query.backward
            )
        ),
        next={str(number): place for number, place in sorted({**missing, **places}.items())},
        scanned=budget.scanned,
        undecoded=budget.undecoded,
        end_reached=reached == ends,
        reached_ms=reading.reached_ms,
        without_leader=tuple(
            [each.partition for each in topic.partitions if each.leader_id == NO_NODE]
            if query.partition == "all"
            else []
        ),
        topic_id=topic.topic_id.hex(),
    )


Given = Literal["earliest", "latest"] | tuple[Literal["offset", "timestamp"], int] | dict[int, int]


def _given(text: str) -> Given:
    """Parse the `from` parameter. May pause."""
    if text == "earliest":
        return "earliest"
    if text == "latest":
        return "latest"
    word, _, rest = text.partition(":")
    if word == "offset" and is_number(rest):
        return ("offset", int(rest))
    if word == "timestamp" and is_number(rest):
        return ("timestamp", int(rest))
    if word == "next":
        places: dict[int, int] = {}
        for part in sliced(rest.split(",")):
            number, colon, offset = part.partition(":")
            if not colon or not is_number(number) or not is_number(offset) or int(number) in places:
                break
            places[int(number)] = int(offset)
        else:
            return places
    raise bad_request("query.from: has to be earliest, latest, offset:N, timestamp:MS or next:PARTITION:OFFSET,...")


async def _starts(
    consumer: Consumer,
    given: Given,
    earliest: Mapping[TopicPartition, int],
    latest: Mapping[TopicPartition, int],
    *,
    backward: bool,
) -> dict[TopicPartition, int]:
    """The first offsets to read or, backwards, the exclusive upper bounds."""
    wanted: dict[TopicPartition, int]
    if given == "earliest":
        wanted = dict(earliest)
    elif given == "latest":
        wanted = dict(latest)
    elif isinstance(given, dict):
        wanted = {each: given[each.partition] for each in earliest}
    else:
        kind, number = given
        if kind == "offset":
            wanted = dict.fromkeys(earliest, number + 1 if backward else number)
        else:
            found = await in_pieces(lambda some: consumer.offsets_for_times(dict.fromkeys(some, number)), [*earliest])
            wanted = {each: latest[each] if place is None else place.offset for each, place in found.items()}
    return {each: min(max(place, earliest[each]), latest[each]) for each, place in wanted.items()}
