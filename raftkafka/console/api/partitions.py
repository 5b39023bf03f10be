"""Selects partitions from this node's metadata, for the lists that span all topics."""

from __future__ import annotations

from typing import Annotated, Final, NamedTuple

from raftkafka.broker.turns import in_slices
from raftkafka.console.api.listing import Limit, ListQuery
from raftkafka.console.api.schema import Says, Size
from raftkafka.console.context import Context
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE
from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.ports.caller_view import PartitionView

TopicPart = Annotated[str, Size(0, 249), Says("a case-insensitive substring of the topic name")]
PartitionSearch = Annotated[str, Size(0, 1_000), Says("a case-insensitive substring of a name such as orders-0")]
HasController = Annotated[bool, Says("false: leaders and ISRs are the last agreed ones, and their brokers may be down")]
BY_NAME: Final = "topic"
"""The order in which `selected` returns the partitions."""


class Named(NamedTuple):
    topic: str
    partition: PartitionView


@frozen
class PartitionsQuery(ListQuery):
    topic: TopicPart = ""
    search: PartitionSearch = ""
    limit: Limit = 500


async def selected(context: Context, topic: str, search: str) -> list[Named]:
    """The caller's partitions by name and number, those of internal topics last."""
    names = [each.name for each in await context.broker.topics(topic)]
    wanted = search.lower()

    def of_topic(name: str) -> list[Named]:
        partitions, lower = sliced_sparsely(context.broker.view.partitions(name)), name.lower()
        if wanted not in lower:
            partitions = (each for each in partitions if wanted in f"{lower}-{each.index}")
        return [Named(name, each) for each in partitions]

    return await in_slices(lambda: [each for name in sliced(names) for each in of_topic(name)])


def node_or_none(node_id: int) -> int | None:
    return None if node_id == NO_NODE else node_id
