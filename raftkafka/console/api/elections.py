"""Preferred leader elections: the partitions that need one, and the election."""

from __future__ import annotations

from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Annotated, Final, Literal, NamedTuple

from raftkafka.broker.turns import in_slices
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.errors import bad_request, changed_meanwhile
from raftkafka.console.api.listing import ListQuery, Search, Total, natural
from raftkafka.console.api.placements import (
    MOVES_MAX,
    TOPICS_MAX,
    Digest,
    Id,
    NamedPartition,
    Shown,
    check_shown,
    digest_of,
    existing,
)
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import Says, Size
from raftkafka.console.context import Context
from raftkafka.model.api.cluster import PartitionMetadata, TopicMetadata
from raftkafka.model.api.elections import ElectedPartition, ElectionType
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE
from raftkafka.model.rights import AclOperation
from raftkafka.model.slices import sliced

TopicNames = Annotated[tuple[str, ...], Size(0, TOPICS_MAX), Says("none selects all topics")]
Obstacle = Literal["down", "behind"]


@frozen
class ElectionQuery(ListQuery):
    """`search` looks in TOPIC-PARTITION."""

    topics: TopicNames = ()
    sort: Literal["topic", "partition", "preferred"] = "topic"


@frozen
class DisplacedLeader:
    topic: str
    topic_id: str
    partition: int
    leader: int | None
    replicas: tuple[int, ...]
    isr: tuple[int, ...]
    obstacle: Annotated[Obstacle | None, Says("why the first replica cannot lead now; behind means not in sync")]


@frozen
class ElectionPlan:
    total: Total
    partitions: tuple[DisplacedLeader, ...]
    unknown_topics: Annotated[tuple[str, ...], Says("those that do not exist, or that the caller may not describe")]
    digest: Annotated[str, Says("stands for the matching partitions of all pages, and their preferred leaders")]


@frozen
class Candidate(NamedPartition):
    preferred: Annotated[Id | None, Says("its first replica; 409 if that is now another")] = None


@frozen
class Elect:
    """Without `partitions`, all that need an election and match `topics` and `search`."""

    partitions: Annotated[tuple[Candidate, ...] | None, Size(1, MOVES_MAX)] = None
    topics: TopicNames = ()
    search: Search = ""
    digest: Digest = None


@frozen
class Elected:
    topic: str
    partition: int
    error: Annotated[str | None, Says("ELECTION_NOT_NEEDED, PREFERRED_LEADER_NOT_AVAILABLE, ...")]


@frozen
class Elections:
    results: tuple[Elected, ...]


class _Row(NamedTuple):
    topic: TopicMetadata
    state: PartitionMetadata


_ORDERS: Final[Mapping[str, Callable[[_Row], int]]] = {
    "partition": lambda row: row.state.partition,
    "preferred": lambda row: row.state.replica_nodes[0],
}

ROUTES: Final = Routes()


@ROUTES.add("POST", "/elections/plan", "The partitions that their first replica does not lead; nothing is changed")
async def plan_elections(call: Call[NoQuery, ElectionQuery]) -> ElectionPlan:
    context, query = call.context, call.body
    topics = await _topics(context, query.topics)
    rows = await in_slices(_displaced, topics, query)
    digest = await in_slices(_digest, rows)
    if query.sort in _ORDERS:
        rows = await in_slices(query.ordered, rows, _ORDERS[query.sort])
    elif query.descending:
        rows.reverse()
    running = {each.node_id for each in await context.broker.brokers() if not each.fenced}
    return ElectionPlan(
        total=len(rows),
        partitions=tuple([_listed(*each, running) for each in query.page(rows)]),
        unknown_topics=tuple(sorted(set(query.topics) - {each.name for each in topics})),
        digest=digest,
    )


@ROUTES.add("POST", "/elections/preferred", "Elect the first replica of each partition as its leader, if it is in sync")
async def elect_preferred(call: Call[NoQuery, Elect]) -> Elections:
    """Needs ALTER on the cluster."""
    context = call.context
    named = await _chosen(context, call.body)
    context.broker.view.demand(AclOperation.ALTER, api="ELECT_LEADERS")  # also if nothing matches
    admin = await context.admin()
    outcomes: dict[TopicPartition, ElectedPartition] = {}
    for some in [None] if named is None else [named[at : at + MOVES_MAX] for at in range(0, len(named), MOVES_MAX)]:
        outcomes |= await admin.elect_leaders(ElectionType.PREFERRED, some)
    shown = {each.name for each in await context.broker.topics()}
    results = await in_slices(
        lambda: [_elected(key, outcomes[key].error_code) for key in sliced(sorted(outcomes)) if key.topic in shown]
    )
    return Elections(results=tuple(results))


async def _chosen(context: Context, wanted: Elect) -> list[TopicPartition] | None:
    """None leaves the choice to the controller. Raises HttpError if the partitions are not as shown."""
    is_filtered = bool(wanted.topics or wanted.search or wanted.digest is not None)
    if wanted.partitions is not None:
        if is_filtered:
            raise bad_request("body: partitions excludes topics, search and digest")
        found = await existing(context, wanted.partitions)
        shown = (
            Shown(each.key, (each.preferred,), found[each.key].replica_nodes[:1])
            for each in wanted.partitions
            if each.preferred is not None
        )
        await in_slices(check_shown, "preferred leader", shown)
        return list(found)
    if not is_filtered:
        return None
    rows = await in_slices(_displaced, await _topics(context, wanted.topics), ListQuery(search=wanted.search))
    if wanted.digest not in (None, await in_slices(_digest, rows)):
        raise changed_meanwhile("the list of partitions that need an election has changed")
    return [TopicPartition(topic.name, each.partition) for topic, each in rows]


async def _topics(context: Context, names: Sequence[str]) -> list[TopicMetadata]:
    return await (context.broker.known(names) if names else context.broker.topics())


def _displaced(topics: Sequence[TopicMetadata], query: ListQuery) -> list[_Row]:
    """By topic and partition."""
    found = [
        (natural(topic.name), rows)
        for topic in sliced(topics)
        if (rows := [_Row(topic, each) for each in topic.partitions if each.leader_id != each.replica_nodes[0]])
    ]
    return [
        row
        for _, rows in sorted(found, key=lambda each: each[0])
        for row in sliced(rows)
        if not query.search or query.matches(f"{row.topic.name}-{row.state.partition}")
    ]


def _digest(rows: Sequence[_Row]) -> str:
    return digest_of((topic.topic_id, each.partition, each.replica_nodes[0]) for topic, each in rows)


def _obstacle(partition: PartitionMetadata, running: Collection[int]) -> Obstacle | None:
    preferred = partition.replica_nodes[0]
    return "down" if preferred not in running else "behind" if preferred not in partition.isr_nodes else None


def _listed(topic: TopicMetadata, partition: PartitionMetadata, running: Collection[int]) -> DisplacedLeader:
    return DisplacedLeader(
        topic=topic.name,
        topic_id=topic.topic_id.hex(),
        partition=partition.partition,
        leader=None if partition.leader_id == NO_NODE else partition.leader_id,
        replicas=partition.replica_nodes,
        isr=partition.isr_nodes,
        obstacle=_obstacle(partition, running),
    )


def _elected(key: TopicPartition, code: ErrorCode) -> Elected:
    return Elected(topic=key.topic, partition=key.partition, error=None if code is ErrorCode.NONE else code.name)
