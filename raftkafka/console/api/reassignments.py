"""Reassignments: plan with size estimate, start, progress, cancel."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from contextlib import AsyncExitStack
from http import HTTPStatus
from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.reassignments import RefusedMovesError
from raftkafka.client.admin.throttles import moves_of
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.errors import bad_request
from raftkafka.console.api.listing import ListQuery, Total
from raftkafka.console.api.placements import (
    MOVES_MAX,
    NamedPartition,
    Replicas,
    Shown,
    check_shown,
    existing,
    moves_under_way,
    replica_size,
    target,
    targets_of_moves,
)
from raftkafka.console.api.reassignment_plans import Plan, PlanRequest, propose
from raftkafka.console.api.routes import INT32_MAX, Call, NoQuery, Nothing, Routes
from raftkafka.console.api.schema import INT64_MAX, Range, Says, Size
from raftkafka.console.context import Context
from raftkafka.console.own_broker import see
from raftkafka.console.sizes import Sizes, replica_sizes
from raftkafka.model.api.history import DescribePartitionHistoryResponse
from raftkafka.model.errors import ApiError
from raftkafka.model.frozen import frozen
from raftkafka.model.rights import AclOperation
from raftkafka.model.slices import sliced


@frozen
class MovingQuery(ListQuery):
    limit: Annotated[int, Range(1, INT32_MAX), Says("all by default")] = INT32_MAX


@frozen
class MovingPartition:
    topic: str
    topic_id: str
    partition: int
    replicas: tuple[int, ...]
    adding: tuple[int, ...]
    removing: tuple[int, ...]
    bytes_done: Annotated[int | None, Says("bytes already on the added brokers; null if one is down")]
    bytes_total: int | None


@frozen
class Moving:
    total: Total
    partitions: tuple[MovingPartition, ...]
    throttle_bytes_per_s: Annotated[
        int | None,
        Says(
            "the largest limit of a broker; null where there is none, or without DESCRIBE_CONFIGS on the cluster. It may outlive its moves"
        ),
    ]


@frozen
class Assignment(NamedPartition):
    replicas: Annotated[Replicas, Says("the preferred leader first")]
    before: Annotated[Replicas | None, Says("as in the plan; 409 if the partition now has others")] = None


@frozen
class Start:
    assignments: Annotated[tuple[Assignment, ...], Size(1, MOVES_MAX)]
    throttle_bytes_per_s: Annotated[
        int | None, Range(1, INT64_MAX), Says("per broker, until all moves have finished")
    ] = None
    list_refused: Annotated[bool, Says("list the partitions that the controller refuses, instead of failing")] = False
    validate_only: Annotated[bool, Says("only check `topic_id` and `before`")] = False


@frozen
class RefusedMove:
    topic: str
    partition: int
    error: str
    message: str


@frozen
class Started:
    partitions: Annotated[int, Says("the number of accepted assignments")]
    refused: tuple[RefusedMove, ...] = ()


@frozen
class CancelledMove(NamedPartition):
    target: Annotated[Replicas | None, Says("its `replicas` without `removing`; 409 if it now moves elsewhere")] = None


@frozen
class Cancel:
    partitions: Annotated[
        tuple[CancelledMove, ...] | None, Size(1, MOVES_MAX), Says("null selects all moving partitions")
    ] = None


@frozen
class Cancelled:
    cancelled: int
    ended: Annotated[tuple[NamedPartition, ...], Says("the partitions that were no longer moving")]


ROUTES: Final = Routes()


@ROUTES.add("POST", "/reassignments/plan", "Propose a placement of partitions on the given brokers; nothing is moved")
async def plan_reassignment(call: Call[NoQuery, PlanRequest]) -> Plan:
    return await propose(call.context, call.body)


@ROUTES.add("GET", "/reassignments", "The moves that are under way; `search` looks in TOPIC-PARTITION")
async def list_reassignments(call: Call[MovingQuery, None]) -> Moving:
    """Needs DESCRIBE on the cluster."""
    context, query = call.context, call.query
    keys = [TopicPartition(*each) for each in context.broker.view.moving()]
    if query.search:
        keys = await in_slices(lambda: [each for each in sliced(keys) if query.matches(str(each))])
    moving = await moves_under_way(context, query.page(keys[::-1] if query.descending else keys))
    sizes = await replica_sizes(context, sorted({each.topic for each in moving})) if moving else {}
    rows = await in_slices(lambda: [_moving(key, each, sizes) for key, each in sliced(moving.items())])
    return Moving(total=len(keys), partitions=tuple(rows), throttle_bytes_per_s=context.throttle.bytes_per_s)


@ROUTES.add("POST", "/reassignments", "Begin to move partitions", status=HTTPStatus.ACCEPTED)
async def start_reassignment(call: Call[NoQuery, Start]) -> Started:
    """Needs ALTER on the cluster. If the controller refuses some moves, the others begin.

    A throttle needs ALTER_CONFIGS on the cluster and on the topics. This node removes it when the moves end. If the
    node stops first, or the caller loses these permissions, the throttle stays until `DELETE
    /reassignments/throttle`.
    """
    context, wanted = call.context, call.body
    named = {each.key for each in wanted.assignments}
    on_the_way = await targets_of_moves(context, lambda key: key in named)
    found = await existing(context, wanted.assignments)
    # Before the throttles are set: they would slow down the running moves although this one is refused.
    context.broker.view.demand(AclOperation.ALTER, api="ALTER_PARTITION_REASSIGNMENTS")
    now = {key: on_the_way.get(key, each.replica_nodes) for key, each in found.items()}
    targets = await in_slices(_targets, wanted.assignments, now)
    if wanted.validate_only:
        return Started(partitions=len(targets))
    admin = await context.admin()
    async with AsyncExitStack() as limits:
        if wanted.throttle_bytes_per_s is not None:
            moves = moves_of(await admin.list_partition_reassignments(), targets, now)
            await limits.enter_async_context(context.throttle.limiting(moves, wanted.throttle_bytes_per_s))
        refused = await _alter(context, targets, must_take_all=not wanted.list_refused)
    # One request is one metadata change, so any of its partitions tells whether this node has it.
    if moved := next((key for key, each in targets.items() if each != now[key] and key not in refused), None):
        await _see_target(context, moved, targets[moved])
    rows = [
        RefusedMove(topic=key.topic, partition=key.partition, error=each.code.name, message=each.message)
        for key, each in refused.items()
    ]
    return Started(partitions=len(targets) - len(refused), refused=tuple(rows))


@ROUTES.add("DELETE", "/reassignments", "Cancel running moves")
async def cancel_reassignments(call: Call[NoQuery, Cancel]) -> Cancelled:
    """Needs ALTER on the cluster."""
    context, wanted = call.context, call.body.partitions
    named = None if wanted is None else list(await existing(context, wanted))
    moving = await (await context.admin()).list_partition_reassignments(named)
    shown = (
        Shown(each.key, each.target, target(move.replicas, move.removing_replicas))
        for each in wanted or ()
        if (move := moving.get(each.key)) is not None
    )
    await in_slices(check_shown, "target", shown)
    cancelled, keys = set(moving), list(moving)
    for at in range(0, len(keys), MOVES_MAX):
        # The controller refuses a cancellation only if the move or its topic has just ended.
        cancelled -= (await _alter(context, dict.fromkeys(keys[at : at + MOVES_MAX]), must_take_all=False)).keys()
    if moving and context.throttle.bytes_per_s is not None:
        context.throttle.ends_with_the_moves({key.topic for key in moving}, ())
    return Cancelled(
        cancelled=len(cancelled), ended=tuple([_named(each) for each in wanted or () if each.key not in cancelled])
    )


@ROUTES.add("DELETE", "/reassignments/throttle", "Remove all replication throttles from brokers and topics")
async def remove_throttle(call: Call[NoQuery, Nothing]) -> None:
    """Needs ALTER_CONFIGS on the cluster and on the throttled topics. It skips topics whose configs the caller may
    not see.
    """
    throttle = call.context.throttle
    await throttle.clear()

    async def is_gone() -> bool:
        return throttle.bytes_per_s is None

    await see(is_gone)


def _named(move: CancelledMove) -> NamedPartition:
    return NamedPartition(topic=move.topic, partition=move.partition, topic_id=move.topic_id)


def _targets(
    assignments: Sequence[Assignment], now: Mapping[TopicPartition, tuple[int, ...]]
) -> dict[TopicPartition, tuple[int, ...]]:
    """Raises HttpError if a partition is named twice, or has changed since its plan."""
    targets: dict[TopicPartition, tuple[int, ...]] = {}
    for each in sliced(assignments):
        if each.key in targets:
            raise bad_request(f"{each.key} is named twice")
        targets[each.key] = each.replicas
    check_shown("replicas", (Shown(each.key, each.before, now[each.key]) for each in assignments))
    return targets


async def _alter(
    context: Context, targets: Mapping[TopicPartition, Sequence[int] | None], *, must_take_all: bool
) -> Mapping[TopicPartition, ApiError]:
    """Returns the partitions that the controller has refused."""
    try:
        await (await context.admin()).alter_partition_reassignments(targets)
    except RefusedMovesError as error:
        if must_take_all:
            raise
        return error.refused
    return {}


async def _see_target(context: Context, key: TopicPartition, replicas: tuple[int, ...]) -> None:
    async def is_under_way() -> bool:
        state = await context.broker.history(*key)
        return state is None or target(state.replicas, state.removing) == replicas

    await see(is_under_way)


def _moving(key: TopicPartition, state: DescribePartitionHistoryResponse, sizes: Sizes) -> MovingPartition:
    known = sizes.get(key, {})
    size = replica_size(known, state.leader, state.isr)
    # A replica that has not started has no log yet.
    done = sum(min(known.get(node, 0), size or 0) for node in state.adding)
    return MovingPartition(
        topic=key.topic,
        topic_id=state.topic_id.hex(),
        partition=key.partition,
        replicas=state.replicas,
        adding=state.adding,
        removing=state.removing,
        bytes_done=None if size is None or set(state.adding) & set(state.fenced) else done,
        bytes_total=None if size is None else size * len(state.adding),
    )
