"""The topic list and topic details."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from functools import partial
from operator import attrgetter
from typing import Annotated, Final, Literal

from raftkafka.broker.turns import in_slices
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.config_values import ConfigValue, config_values
from raftkafka.console.api.listing import ListQuery, Total
from raftkafka.console.api.partitions import HasController
from raftkafka.console.api.routes import Call, Routes
from raftkafka.console.api.schema import Says
from raftkafka.console.context import Context
from raftkafka.console.sizes import figures_of, log_sizes
from raftkafka.model.api.cluster import PartitionMetadata, TopicMetadata
from raftkafka.model.api.tiers import TieredPartition
from raftkafka.model.backup import RESTORE_MARK
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.schedules import HIDDEN_PREFIXES
from raftkafka.model.slices import sliced
from raftkafka.model.topics import INTERNAL_TOPICS

Figures = Annotated[bool, Says("false leaves offsets and sizes null, and asks no other broker")]


@frozen
class TopicsQuery(ListQuery):
    sort: Literal["name", "partitions", "replication_factor", "health", "records", "size", "records_in", "bytes_in"] = (
        "name"
    )
    internal: Annotated[bool, Says("include internal topics")] = False
    figures: Figures = True


@frozen
class TopicQuery:
    figures: Figures = True


@frozen
class Tiers:
    local_bytes: int
    remote_bytes: int
    waiting_bytes: Annotated[int, Says("closed segments that are not uploaded yet")]
    total_bytes: Annotated[int, Says("counts once what both tiers have")]


@frozen
class TopicSummary:
    name: str
    id: str
    internal: bool
    partitions: int
    replication_factor: int
    under_replicated: int
    offline: int
    records: Annotated[int | None, Says("the number of offsets in use; null unless every leader responds")]
    size_bytes: Annotated[
        int | None,
        Says("the size of the leaders' logs; null unless every leader reports it, which needs DESCRIBE on the cluster"),
    ]
    tiers: Annotated[Tiers | None, Says("null unless the topic is tiered and its size is known")]
    records_in_per_s: Annotated[float | None, Says("null until it has been measured, a second after the first request")]
    bytes_in_per_s: Annotated[float | None, Says("null until it has been measured, and whenever the size is null")]


@frozen
class Topics:
    total: Total
    has_controller: HasController
    topics: tuple[TopicSummary, ...]


@frozen
class PartitionState:
    partition: int
    leader: Annotated[int | None, Says("null while there is no leader")]
    leader_epoch: int
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    elr: tuple[int, ...]
    adding: tuple[int, ...]
    removing: tuple[int, ...]
    earliest: int | None
    latest: int | None
    size_bytes: Annotated[int | None, Says("the size of the leader's log")]
    tiers: Tiers | None


@frozen
class TopicDescription:
    name: str
    id: str
    internal: bool
    read_only: Annotated[bool, Says("a link copies the topic and has not promoted it, or a restore fills it")]
    restoring: bool
    link: Annotated[str | None, Says("the link of a read-only topic; null without DESCRIBE on the cluster")]
    partitions: tuple[PartitionState, ...]
    configs: Annotated[tuple[ConfigValue, ...], Says("empty without DESCRIBE_CONFIGS on the topic")]
    has_schedules: Annotated[bool, Says("it is a schedule, or the target of one that the caller may see")]
    has_controller: HasController
    is_protected: Annotated[bool, Says("it holds the cluster's own state, and cannot be deleted or grow")]
    is_schedule: bool = False


ROUTES: Final = Routes()


_OF_METADATA: Final[Mapping[str, Callable[[TopicMetadata], object]]] = {
    "name": attrgetter("name"),
    "partitions": lambda topic: len(topic.partitions),
    "replication_factor": lambda topic: len(topic.partitions[0].replica_nodes),
}
_OF_SUMMARY: Final[Mapping[str, Callable[[TopicSummary], object]]] = {
    "health": attrgetter("offline", "under_replicated"),
    "records": attrgetter("records"),
    "size": lambda topic: topic.size_bytes if topic.tiers is None else topic.tiers.total_bytes,
    "records_in": attrgetter("records_in_per_s"),
    "bytes_in": attrgetter("bytes_in_per_s"),
}
"""These orders need the figures of every topic, and not only of those on the page."""


@ROUTES.add("GET", "/topics", "Topics, internal ones last")
async def list_topics(call: Call[TopicsQuery, None]) -> Topics:
    context, query = call.context, call.query
    if query.figures:
        context.throughput.look(partial(log_sizes, context))
    topics = [each for each in await context.broker.topics(query.search) if query.internal or not each.is_internal]
    if query.sort in _OF_METADATA:
        ordered = await in_slices(query.ordered, topics, _OF_METADATA[query.sort])
        page = await _summaries(call, query.page(sorted(ordered, key=attrgetter("is_internal"))))
    else:
        summaries = await in_slices(query.ordered, await _summaries(call, topics), _OF_SUMMARY[query.sort])
        page = query.page(sorted(summaries, key=attrgetter("internal")))
    return Topics(total=len(topics), has_controller=await context.broker.has_controller(), topics=tuple(page))


async def _summaries(call: Call[TopicsQuery, None], topics: list[TopicMetadata]) -> list[TopicSummary]:
    context = call.context
    found, sizes, tiers = await figures_of(context, topics) if call.query.figures else ({}, {}, {})
    under_replicated = {each.name: await _under_replicated(context, each) for each in topics}

    def summary(topic: TopicMetadata) -> TopicSummary:
        names = [(each, TopicPartition(topic.name, each.partition)) for each in sliced(topic.partitions)]
        size_bytes = _sum([sizes.get(each, {}).get(partition.leader_id) for partition, each in names])
        rate = context.throughput.by_topic.get(topic.name)
        return TopicSummary(
            name=topic.name,
            id=topic.topic_id.hex(),
            internal=topic.is_internal,
            partitions=len(topic.partitions),
            replication_factor=len(topic.partitions[0].replica_nodes),
            under_replicated=under_replicated[topic.name],
            offline=sum([each.leader_id == NO_NODE for each in topic.partitions]),
            records=_sum([found[each].latest - found[each].earliest if each in found else None for _, each in names]),
            size_bytes=size_bytes,
            tiers=_tiers([tiers.get(each) for _, each in names]),
            records_in_per_s=None if rate is None else round(rate.records_per_s, 1),
            bytes_in_per_s=None if rate is None or size_bytes is None else round(rate.bytes_per_s, 1),
        )

    return await in_slices(lambda: [summary(each) for each in topics])


async def _under_replicated(context: Context, topic: TopicMetadata) -> int:
    """As in Kafka, replicas that a reassignment is still adding do not count as missing."""
    short = [each.partition for each in topic.partitions if len(each.isr_nodes) < len(each.replica_nodes)]
    states = [await context.broker.history(topic.name, each) for each in short]
    return sum([len(each.isr) < len(each.replicas) - len(each.adding) for each in states if each is not None])


def _sum(parts: list[int | None]) -> int | None:
    known = [each for each in parts if each is not None]
    return sum(known) if len(known) == len(parts) else None


def _tiers(rows: list[TieredPartition | None]) -> Tiers | None:
    return None if None in rows else Tiers(**{key: sum(map(attrgetter(key), rows)) for key in Tiers.__annotations__})


@ROUTES.add("GET", "/topics/{topic}", "One topic with its partitions and configs")
async def get_topic(call: Call[TopicQuery, None]) -> TopicDescription:
    context = call.context
    topic = await context.broker.topic(call.path["topic"])
    found, sizes, tiers = await figures_of(context, [topic]) if call.query.figures else ({}, {}, {})
    # Only a partition that lacks a replica in sync has an ELR, or a reassignment that is not about to end.
    short = [each.partition for each in topic.partitions if len(each.isr_nodes) < len(each.replica_nodes)]
    histories = {each: await context.broker.history(topic.name, each) for each in short}

    def state(partition: PartitionMetadata) -> PartitionState:
        key = TopicPartition(topic.name, partition.partition)
        extent, history = found.get(key), histories.get(partition.partition)
        return PartitionState(
            partition=partition.partition,
            leader=None if partition.leader_id == NO_NODE else partition.leader_id,
            leader_epoch=partition.leader_epoch,
            replicas=partition.replica_nodes,
            isr=partition.isr_nodes,
            elr=() if history is None else history.elr,
            adding=() if history is None else history.adding,
            removing=() if history is None else history.removing,
            earliest=None if extent is None else extent.earliest,
            latest=None if extent is None else extent.latest,
            size_bytes=sizes.get(key, {}).get(partition.leader_id),
            tiers=_tiers([tiers.get(key)]),
        )

    partitions = await in_slices(lambda: [state(each) for each in sliced(topic.partitions)])
    view = context.broker.view
    link, schedules = view.mirrored_by(topic.name), view.schedules_of(topic.name)
    return TopicDescription(
        name=topic.name,
        id=topic.topic_id.hex(),
        internal=topic.is_internal or topic.name.startswith(HIDDEN_PREFIXES),
        read_only=link is not None,
        restoring=link == RESTORE_MARK,
        link=link if link != RESTORE_MARK and view.offers(AclOperation.DESCRIBE, AclResourceType.CLUSTER) else None,
        partitions=tuple(partitions),
        configs=config_values(await context.broker.configs(topic.name) or ()),
        has_schedules=bool(schedules),
        has_controller=await context.broker.has_controller(),
        is_protected=topic.name in INTERNAL_TOPICS,
        is_schedule=topic.name in schedules,
    )
