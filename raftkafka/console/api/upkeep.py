"""The controller's goals: plan, start, watch and cancel a balance, a drain or a removal."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from http import HTTPStatus
from typing import Annotated, Final, Literal

from raftkafka.broker.turns import in_slices
from raftkafka.console.api.errors import bad_request, changed_meanwhile
from raftkafka.console.api.placements import Digest, Id, PlannedMove, digest_of
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import INT64_MAX, Range, Says, Size
from raftkafka.console.context import Context
from raftkafka.model.api.upkeep import AlterUpkeepResponse, BrokerLoad, DescribeUpkeepResponse, LeavingBroker
from raftkafka.model.frozen import frozen
from raftkafka.model.slices import sliced

Action = Literal["balance", "drain", "remove"]


@frozen
class Goal:
    action: Action
    brokers: Annotated[tuple[Id, ...], Size(0, 1_000), Says("the brokers to drain or remove; none for a balance")] = ()
    throttle_bytes_per_s: Annotated[
        int | None, Range(1, INT64_MAX), Says("per broker; null keeps the current or configured rate")
    ] = None


@frozen
class ConfirmedGoal(Goal):
    digest: Digest = None


@frozen
class Load:
    replicas: int
    leaders: Annotated[int, Says("the partitions that prefer the broker as their leader")]
    bytes: int


@frozen
class BrokerInPlan:
    id: int
    rack: str | None
    machine: str
    voter: bool
    before: Load
    after: Load


@frozen
class GoalPlan:
    brokers: tuple[BrokerInPlan, ...]
    assignments: Annotated[tuple[PlannedMove, ...], Says("at most 10,000, of the topics that the caller may describe")]
    partitions: Annotated[int, Says("the number of partitions that change")]
    copies: Annotated[int, Says("the number of new replicas")]
    bytes_to_move: int
    throttle_bytes_per_s: int | None
    warning: Annotated[str | None, Says("what the plan cannot achieve, and why")]
    digest: Annotated[str, Says("changes with the moves, the brokers and the rate, but not with sizes")]


@frozen
class Leaving:
    id: int
    replicas: Annotated[int, Says("the number that the broker still holds")]


@frozen
class Goals:
    automatic: Annotated[bool, Says("cluster.auto.balance.enable")]
    balancing: bool
    draining: Annotated[tuple[Leaving, ...], Says("a drained broker stays listed until its drain is cancelled")]
    removing: tuple[Leaving, ...]
    absent: Annotated[tuple[Leaving, ...], Says("brokers that stay away, and whose replicas are rebuilt elsewhere")]
    moving: int
    queued: int
    bytes_left: Annotated[int, Says("counts begun copies in full")]
    throttle_bytes_per_s: int | None
    waiting_for: Annotated[str | None, Says("what prevents progress")]
    warning: Annotated[str | None, Says("why the last balance has not given every broker its share")]


@frozen
class Withdrawal:
    brokers: Annotated[tuple[Id, ...], Size(0, 1_000), Says("the brokers to keep; none cancels the balance")] = ()
    action: Annotated[Action | None, Says("the goal to cancel; 409 unless the controller has it now")] = None


ROUTES: Final = Routes()


@ROUTES.add("GET", "/upkeep", "The controller's goals and their progress")
async def get_upkeep(call: Call[NoQuery, None]) -> Goals:
    """Needs DESCRIBE on the cluster."""
    found = await (await call.context.admin()).describe_upkeep()
    return Goals(
        automatic=found.automatic,
        balancing=found.balancing,
        draining=_leaving(found.draining),
        removing=_leaving(found.removing),
        absent=_leaving(found.absent),
        moving=found.moving,
        queued=found.queued,
        bytes_left=found.bytes_left,
        throttle_bytes_per_s=found.throttled_rate or None,
        waiting_for=found.waiting_for,
        warning=found.warning,
    )


@ROUTES.add("POST", "/upkeep/plan", "Plan a balance, a drain or a removal; nothing is changed")
async def plan_upkeep(call: Call[NoQuery, Goal]) -> GoalPlan:
    """Needs ALTER on the cluster."""
    return await _submit(call.context, call.body, validate_only=True)


@ROUTES.add(
    "POST", "/upkeep", "Make the controller balance the cluster, or drain or remove brokers", status=HTTPStatus.ACCEPTED
)
async def start_upkeep(call: Call[NoQuery, ConfirmedGoal]) -> GoalPlan:
    """Needs ALTER on the cluster."""
    context, goal = call.context, call.body
    if goal.digest is not None and goal.digest != (await _submit(context, goal, validate_only=True)).digest:
        raise changed_meanwhile("the cluster has changed, and this goal now has another plan")
    return await _submit(context, goal, validate_only=False)


@ROUTES.add("DELETE", "/upkeep", "Cancel a balance, a drain or a removal; moves that have begun still finish")
async def cancel_upkeep(call: Call[NoQuery, Withdrawal]) -> None:
    """Needs ALTER on the cluster."""
    admin, action, brokers = await call.context.admin(), call.body.action, call.body.brokers
    if action is not None:
        _check_brokers(action, brokers)
        _check_pursued(action, brokers, await admin.describe_upkeep())
    await (admin.cancel_drain(brokers) if brokers else admin.cancel_balance())


def _check_brokers(action: Action, brokers: Sequence[int]) -> None:
    if (action == "balance") == bool(brokers):
        raise bad_request(f"body.brokers: {action} takes {'no brokers' if brokers else 'at least one broker'}")


def _check_pursued(action: Action, brokers: Sequence[int], goals: DescribeUpkeepResponse) -> None:
    """One request cancels both a drain and a removal, and a drain may have become a removal."""
    if action == "balance" and not goals.balancing:
        raise changed_meanwhile("the balance has ended")
    pursued, what = (goals.draining, "drained") if action == "drain" else (goals.removing, "removed")
    if others := set(brokers) - {each.node_id for each in pursued}:
        raise changed_meanwhile(f"broker {min(others)} is no longer being {what}, or has another goal")


async def _submit(context: Context, goal: Goal, *, validate_only: bool) -> GoalPlan:
    _check_brokers(goal.action, goal.brokers)
    admin, rate = await context.admin(), goal.throttle_bytes_per_s or 0
    if goal.action == "balance":
        plan = await admin.balance_cluster(throttled_rate=rate, validate_only=validate_only)
    else:
        ask = admin.drain_brokers if goal.action == "drain" else admin.remove_brokers
        plan = await ask(goal.brokers, throttled_rate=rate, validate_only=validate_only)
    return await in_slices(_plan, plan, {each.name: each.topic_id for each in await context.broker.topics()})


def _plan(plan: AlterUpkeepResponse, shown: Mapping[str, bytes]) -> GoalPlan:
    """`shown` has the ids of the topics that the caller may describe."""
    brokers = [
        BrokerInPlan(
            id=each.node_id,
            rack=each.rack,
            machine=each.machine,
            voter=each.is_voter,
            before=_load(each.before),
            after=_load(each.after),
        )
        for each in plan.brokers
    ]
    moves = [
        PlannedMove(
            topic=each.topic,
            partition=each.partition,
            before=each.before,
            after=each.after,
            bytes_to_move=each.size_bytes * len(set(each.after) - set(each.before)),
        )
        for each in sliced(plan.moves)
        if each.topic in shown
    ]
    seats = [(each.id, each.voter, each.after.replicas, each.after.leaders) for each in brokers]
    listed = [(shown[each.topic], each.partition, each.before, each.after) for each in sliced(moves)]
    return GoalPlan(
        brokers=tuple(brokers),
        assignments=tuple(moves),
        partitions=plan.move_count,
        copies=plan.copy_count,
        bytes_to_move=plan.copy_bytes,
        throttle_bytes_per_s=plan.throttled_rate or None,
        warning=plan.warning,
        digest=digest_of([(plan.move_count, plan.copy_count, plan.throttled_rate), *seats, *listed]),
    )


def _load(load: BrokerLoad) -> Load:
    return Load(replicas=load.replicas, leaders=load.leaders, bytes=load.size_bytes)


def _leaving(brokers: Sequence[LeavingBroker]) -> tuple[Leaving, ...]:
    return tuple([Leaving(id=each.node_id, replicas=each.replicas) for each in brokers])
