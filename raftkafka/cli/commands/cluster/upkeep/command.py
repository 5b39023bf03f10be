"""`rk cluster balance`, `drain` and `remove`: give the controller a goal, print its plan and wait for it.

Repeating a command follows its goal again, and --throttle then changes its rate. The exit code is 1 if another client
cancels the goal.
"""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Any, Final

import click

from raftkafka.cli.admin import admin_of, client_of
from raftkafka.cli.options import bootstrap_option, json_option, node_option, timeout_option
from raftkafka.operations.terminal.ending import FAILED
from raftkafka.operations.terminal.output import as_json, line, say

if TYPE_CHECKING:
    from raftkafka.cli.commands.cluster.upkeep.goals import Goal
    from raftkafka.model.api.upkeep import AlterUpkeepResponse

_NODE_IDS: Final = click.argument(
    "node_ids", metavar="ID...", nargs=-1, required=True, type=click.IntRange(min=0, max=(1 << 31) - 1)
)


def _goal_options[Command: Callable[..., Any]](command: Command) -> Command:
    options = (
        click.option("--dry-run", is_flag=True, help="Print the plan and change nothing."),
        click.option("--no-wait", is_flag=True, help="Exit as soon as the controller has accepted the goal."),
        click.option("--cancel", is_flag=True, help="Withdraw the goal. Moves that have begun still finish."),
        click.option(
            "--throttle",
            metavar="BYTES_PER_S",
            type=click.IntRange(min=1, max=(1 << 63) - 1),
            help="What each broker may receive for moves. Default: the current rate, or cluster.balance.throttled.rate.",
        ),
        bootstrap_option,
        node_option,
        timeout_option,
        json_option,
    )
    for option in reversed(options):
        command = option(command)
    return command


@click.command()
@_goal_options
def balance(**options: Any) -> int:
    """Even out replicas, bytes and leaders over the brokers.

    Prints the plan, starts it and waits until it is done. The controller moves the replicas, and continues if this
    command ends. The exit code is 1 if another client cancels the balance, or if the cluster has changed since the
    balance ended.

    The plan includes the internal topics, and gives a new broker its share of each topic. It ignores a difference of
    less than 64 KiB. A balance ends by electing the preferred leaders. A rate from --throttle applies until the moves
    are done. The plan and rk cluster status warn if the moving partitions are written faster than the throttle allows.

    With cluster.auto.balance.enable, the controller starts a balance for a new node, once no node has joined or left
    for broker.session.timeout.ms.

    If moves to a broker are withdrawn for lack of space, it gets no move for 10 seconds. That pause doubles up to 10
    minutes if withdrawals recur, and repeating the command ends it. A balance waits for a broker that does not report
    its disks, whereas a drain or a repair plans without it after 10 seconds.
    """
    from raftkafka.cli.commands.cluster.upkeep.goals import Balance

    return _run(Balance(), **options)


@click.command()
@_NODE_IDS
@_goal_options
def drain(node_ids: Sequence[int], **options: Any) -> int:
    """Move all replicas off brokers.

    Prints the plan, starts it and waits until it is done. The brokers stay in the cluster, and get no new replicas
    until the drain is withdrawn with --cancel. No other broker's replicas move. The exit code is 1 if another client
    cancels the drain.
    """
    from raftkafka.cli.commands.cluster.upkeep.goals import Drain

    return _run(Drain(node_ids), **options)


@click.command()
@_NODE_IDS
@click.option("--if-exists", is_flag=True, help="Skip ids that are not in the cluster.")
@_goal_options
def remove(node_ids: Sequence[int], if_exists: bool, **options: Any) -> int:
    """Remove running or dead nodes from the cluster.

    Prints the plan, starts it and waits until it is done. The controller moves the nodes' replicas away, takes their
    votes and unregisters them. Stop the nodes afterwards: one that is started again joins as a new, empty broker
    without a vote. A removed node that keeps running stays idle, and reports that it is not ready. The exit code is 1
    if another client cancels the removal, or if a removed node has joined again before the command ends.
    """
    from raftkafka.cli.commands.cluster.upkeep.goals import Removal

    return _run(Removal(node_ids, if_exists=if_exists), **options)


def _run(
    goal: Goal,
    *,
    dry_run: bool,
    no_wait: bool,
    cancel: bool,
    throttle: int | None,
    bootstrap_server: str,
    server_properties: str | None,
    timeout_ms: int,
    json: bool,
) -> int:
    from raftkafka.cli.commands.cluster.upkeep.following import follow
    from raftkafka.cli.commands.cluster.upkeep.goals import State
    from raftkafka.cli.commands.cluster.upkeep.report import plan_document, show_plan
    from raftkafka.operations.terminal.session import run, told_when_slow

    if cancel and (dry_run or throttle is not None):
        raise click.UsageError(f"--cancel cannot be combined with {'--dry-run' if dry_run else '--throttle'}")
    plan: AlterUpkeepResponse | None = None

    async def withdraw() -> State:
        async with admin_of(bootstrap_server, timeout_ms, server_properties=server_properties) as admin:
            return await goal.cancel(admin)

    async def pursue() -> State:
        nonlocal plan
        servers, client = client_of(bootstrap_server, timeout_ms, server_properties=server_properties)
        async with client as admin:
            with told_when_slow(servers, timeout_ms):
                plan = await goal.start(admin, throttled_rate=throttle or 0, validate_only=dry_run)
            if plan is None:
                return State.UNNEEDED
            if not json:
                show_plan(plan, goal.lost_voters(plan))
                sys.stdout.flush()
            return State.PLANNED if dry_run else State.STARTED if no_wait else await follow(admin, goal)

    try:
        state = run(withdraw() if cancel else pursue())
    except KeyboardInterrupt:
        if not dry_run and not cancel:
            certainty = "may have accepted the goal" if plan is None else "continues"
            say(f"the controller {certainty}: see `rk cluster status`, or stop it with `{goal.command} --cancel`")
        raise
    if json:
        # The states `cancelled` and `unneeded` have no plan.
        shown = None if plan is None else plan_document(plan)
        as_json({"action": goal.action, "node_ids": list(goal.node_ids), "state": state.value, "plan": shown})
    if state is State.ABANDONED:
        say(goal.sentence(state))
        return FAILED
    if not json:
        line(goal.sentence(state))
    return 0
