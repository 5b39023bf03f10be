"""Reassignments: plan with size estimate, start, progress, cancel."""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from http import HTTPStatus
from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.replica_placement import SpreadError, machines_of, spread
from raftkafka.client.admin.throttles import moves_of, set_throttles
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.errors import bad_request
from raftkafka.console.api.routes import INT32_MAX, Call, NoQuery, Nothing, Routes
from raftkafka.console.api.schema import INT64_MAX, Range, Says, Size
from raftkafka.console.api.topic_changes import NAME
from raftkafka.console.context import Context
from raftkafka.console.own_broker import partition_of, see
from raftkafka.console.sizes import Sizes, replica_sizes
from raftkafka.model.api.cluster import PartitionMetadata
from raftkafka.model.api.history import DescribePartitionHistoryResponse
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId
from raftkafka.model.rights import AclOperation

Id = Annotated[int, Range(0, INT32_MAX)]
MOVES_MAX: Final = 10_000


@frozen
class PlanRequest:
    topics: Annotated[tuple[NAME, ...], Size(1, 1_000)]
    brokers: Annotated[tuple[Id, ...], Size(1, 1_000), Says("the target brokers for the replicas")]


@frozen
class PlannedMove:
    topic: str
    partition: int
    before: tuple[int, ...]
    after: tuple[int, ...]
    bytes_to_move: Annotated[int | None, Says("null if no broker reports the partition's size")]


@frozen
class Plan:
    assignments: tuple[PlannedMove, ...]
    bytes_to_move: Annotated[int, Says("counts only known sizes")]


@frozen
class MovingPartition:
    topic: str
    partition: int
    replicas: tuple[int, ...]
    adding: tuple[int, ...]
    removing: tuple[int, ...]
    bytes_done: Annotated[int | None, Says("bytes already on the added brokers; null if they do not respond")]
    bytes_total: int | None


@frozen
class Moving:
    partitions: tuple[MovingPartition, ...]
    throttle_bytes_per_s: Annotated[
        int | None,
        Says(
            "the largest limit of a broker; null where there is none, or without DESCRIBE_CONFIGS on the cluster. It may outlive its moves"
        ),
    ]


@frozen
class Assignment:
    topic: NAME
    partition: Id
    replicas: Annotated[tuple[Id, ...], Size(1, 1_000), Says("the preferred leader first")]


@frozen
class Start:
    assignments: Annotated[tuple[Assignment, ...], Size(1, MOVES_MAX)]
    throttle_bytes_per_s: Annotated[
        int | None, Range(1, INT64_MAX), Says("per broker, until all moves have finished")
    ] = None


@frozen
class Started:
    partitions: int


@frozen
class NamedPartition:
    topic: NAME
    partition: Id


@frozen
class Cancel:
    partitions: Annotated[
        tuple[NamedPartition, ...] | None, Size(1, MOVES_MAX), Says("null selects all moving partitions")
    ] = None


@frozen
class Cancelled:
    cancelled: int


ROUTES: Final = Routes()


@ROUTES.add("POST", "/reassignments/plan", "Propose a placement of partitions on the given brokers; nothing is moved")
async def plan_reassignment(call: Call[NoQuery, PlanRequest]) -> Plan:
    context, wanted = call.context, call.body
    topics = [await context.broker.topic(name) for name in dict.fromkeys(wanted.topics)]
    brokers = await context.broker.brokers()
    racks = {each.rack for each in brokers if each.node_id in wanted.brokers}
    machines = await machines_of(await context.admin())
    try:
        proposed = await in_slices(
            spread, topics, brokers, wanted.brokers, rack_aware=None not in racks, machines=machines
        )
    except SpreadError as error:
        raise bad_request(str(error), "INVALID_REPLICA_ASSIGNMENT") from error
    sizes = await replica_sizes(context, [topic.name for topic in topics])
    moves = [
        _planned(topic.name, partition, tuple(proposed[TopicPartition(topic.name, partition.partition)]), sizes)
        for topic in topics
        for partition in topic.partitions
        if TopicPartition(topic.name, partition.partition) in proposed
    ]
    return Plan(assignments=tuple(moves), bytes_to_move=sum(each.bytes_to_move or 0 for each in moves))


@ROUTES.add("GET", "/reassignments", "The moves that are under way")
async def list_reassignments(call: Call[NoQuery, None]) -> Moving:
    context = call.context
    moving: dict[TopicPartition, DescribePartitionHistoryResponse] = {}
    for topic, index in context.broker.view.moving():
        if (state := await context.broker.history(topic, index)) is not None:
            moving[TopicPartition(topic, index)] = state
        await asyncio.sleep(0)  # thousands of partitions may be moving
    sizes = await replica_sizes(context, sorted({each.topic for each in moving})) if moving else {}
    return Moving(
        partitions=tuple([_moving(key, each, sizes) for key, each in moving.items() if each.adding or each.removing]),
        throttle_bytes_per_s=context.throttle.bytes_per_s,
    )


@ROUTES.add("POST", "/reassignments", "Begin to move partitions", status=HTTPStatus.ACCEPTED)
async def start_reassignment(call: Call[NoQuery, Start]) -> Started:
    context, wanted = call.context, call.body
    targets: dict[TopicPartition, tuple[int, ...]] = {}
    now = await existing(context, wanted.assignments)
    for each in wanted.assignments:
        key = TopicPartition(each.topic, each.partition)
        if key in targets:
            raise bad_request(f"{key} is named twice")
        targets[key] = each.replicas
    admin = await context.admin()
    if wanted.throttle_bytes_per_s is None:
        await admin.alter_partition_reassignments(targets)
    else:
        # The throttles are set first, and would slow down the running moves although this one is refused.
        context.broker.view.demand(AclOperation.ALTER, api="ALTER_PARTITION_REASSIGNMENTS")
        ongoing = await admin.list_partition_reassignments()
        moves = moves_of(ongoing, targets, {key: each.replica_nodes for key, each in now.items()})
        await context.throttle.check({key.topic for key in moves})
        try:
            await set_throttles(admin, moves, wanted.throttle_bytes_per_s)
            await admin.alter_partition_reassignments(targets)
        finally:
            # Also after a refusal, to clear the throttles of moves that never started.
            limited = {node for each in moves.values() for nodes in each for node in nodes}
            context.throttle.ends_with_the_moves({key.topic for key in moves}, limited)

    async def is_under_way() -> bool:
        """One request is one metadata change, so any of its partitions tells."""
        key = next((key for key, each in targets.items() if each != now[key].replica_nodes), None)
        state = None if key is None else await context.broker.history(*key)
        return (
            key is None
            or state is None
            or tuple([each for each in state.replicas if each not in state.removing]) == targets[key]
        )

    await see(is_under_way)
    return Started(partitions=len(targets))


@ROUTES.add("DELETE", "/reassignments", "Cancel running moves")
async def cancel_reassignments(call: Call[NoQuery, Cancel]) -> Cancelled:
    context, wanted = call.context, call.body
    named = None if wanted.partitions is None else list(await existing(context, wanted.partitions))
    admin = await context.admin()
    moving = list(await admin.list_partition_reassignments(named))
    if moving:
        await admin.alter_partition_reassignments(dict.fromkeys(moving))
        if context.throttle.bytes_per_s is not None:
            context.throttle.ends_with_the_moves({key.topic for key in moving}, ())
    return Cancelled(cancelled=len(moving))


@ROUTES.add("DELETE", "/reassignments/throttle", "Remove all replication throttles from brokers and topics")
async def remove_throttle(call: Call[NoQuery, Nothing]) -> None:
    throttle = call.context.throttle
    await throttle.clear()

    async def is_gone() -> bool:
        return throttle.bytes_per_s is None

    await see(is_gone)


async def existing(
    context: Context, named: Sequence[NamedPartition | Assignment]
) -> dict[TopicPartition, PartitionMetadata]:
    """Raises HttpError for the first partition that does not exist or that the caller may not see."""
    topics = {name: await context.broker.topic(name) for name in dict.fromkeys([each.topic for each in named])}
    return {
        TopicPartition(each.topic, each.partition): partition_of(topics[each.topic], each.partition) for each in named
    }


def _planned(topic: str, partition: PartitionMetadata, after: tuple[int, ...], sizes: Sizes) -> PlannedMove:
    new = [node for node in after if node not in partition.replica_nodes]
    size = _size(sizes.get(TopicPartition(topic, partition.partition), {}), partition.leader_id, partition.isr_nodes)
    moved = 0 if not new else None if size is None else size * len(new)
    return PlannedMove(
        topic=topic, partition=partition.partition, before=partition.replica_nodes, after=after, bytes_to_move=moved
    )


def _moving(key: TopicPartition, state: DescribePartitionHistoryResponse, sizes: Sizes) -> MovingPartition:
    known = sizes.get(key, {})
    size = _size(known, state.leader, state.isr)
    # A replica that has not started has no log yet. Progress is unknown if its broker does not respond.
    done = sum(min(known.get(node, 0), size or 0) for node in state.adding)
    return MovingPartition(
        topic=key.topic,
        partition=key.partition,
        replicas=state.replicas,
        adding=state.adding,
        removing=state.removing,
        bytes_done=None if size is None else done,
        bytes_total=None if size is None else size * len(state.adding),
    )


def _size(known: dict[NodeId, int], leader: NodeId, isr: Sequence[NodeId]) -> int | None:
    """The size on the leader, otherwise on the largest in-sync replica."""
    if leader in known:
        return known[leader]
    return max((known[node] for node in isr if node in known), default=None)
