"""Parses the partitions and search conditions of a message request."""

from __future__ import annotations

from typing import Annotated, Final, Protocol

from raftkafka.client.types import TopicPartition
from raftkafka.console.api.errors import bad_request, refused_by
from raftkafka.console.api.schema import INT64_MAX, Says, Size
from raftkafka.console.context import Context
from raftkafka.console.matching import Filter
from raftkafka.console.own_broker import partition_of
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_NODE
from raftkafka.schemas.json_field import json_field

_PARTS: Final = frozenset({"key", "value", "headers"})

WhichPartition = Annotated[str, Size(1, 10), Says("a number, or all")]
SearchText = Annotated[str, Size(0, 1_000), Says("a substring of the bytes or of the decoded text, ignoring case")]
SearchPlaces = Annotated[str, Size(1, 30), Says("where to search: key,value,headers or some of them")]
WholeKey = Annotated[str | None, Size(0, 1_000), Says("the whole key, as it is stored or decoded")]
FieldCondition = Annotated[
    str | None,
    Size(0, 1_000),
    Says(
        "a field of a JSON or decoded value: `customer.id = 7`, `$.items[0].sku = A-1`, or `customer.id` for all that have it"
    ),
]


class Search(Protocol):
    """A query with the conditions of a search."""

    @property
    def search(self) -> str: ...

    @property
    def in_(self) -> str: ...

    @property
    def key(self) -> str | None: ...

    @property
    def field(self) -> str | None: ...


def filter_of(query: Search) -> Filter:
    parts = set(query.in_.split(","))
    if not parts <= _PARTS:
        raise bad_request("query.in: has to be key, value, headers, or some of them with commas between")
    try:
        field = json_field(query.field) if query.field else None
    except ValueError as error:
        raise bad_request(f"query.field: {error}") from error
    return Filter(
        search=query.search or None,
        in_key="key" in parts,
        in_value="value" in parts,
        in_headers="headers" in parts,
        key=query.key,
        field=field,
    )


async def readable_topic(context: Context, name: str) -> TopicMetadata:
    """The broker's refusal comes here, because an empty topic needs no Fetch, and a stream has already sent its status."""
    topic = await context.broker.topic(name)
    await context.broker.admit_to_records(topic)
    return topic


def partitions_of(topic: TopicMetadata, which: str) -> list[TopicPartition]:
    """The partition that the query names, or for `all` those that have a leader."""
    name = topic.name
    if which == "all":
        led = [TopicPartition(name, each.partition) for each in topic.partitions if each.leader_id != NO_NODE]
        if not led:
            raise refused_by(ErrorCode.LEADER_NOT_AVAILABLE, f"no partition of {name} has a leader")
        return led
    if not is_number(which):
        raise bad_request("query.partition: has to be a number or all")
    if partition_of(topic, int(which)).leader_id == NO_NODE:
        raise refused_by(ErrorCode.LEADER_NOT_AVAILABLE, f"{name}-{which} has no leader")
    return [TopicPartition(name, int(which))]


def is_number(text: str) -> bool:
    return text.isascii() and text.isdigit() and len(text) <= 19 and int(text) <= INT64_MAX
