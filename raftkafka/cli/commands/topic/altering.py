"""`rk topic alter`: more partitions, or another replication factor."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

import click

from raftkafka.cli.admin import ask, with_admin
from raftkafka.cli.options import cluster_options
from raftkafka.operations.terminal.output import as_json, counted, joined, line, say

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.client.admin.replication_factor import Resizing

_LOOK_AGAIN_S: Final = 0.05


@click.command()
@click.argument("name", metavar="TOPIC")
@click.option(
    "--partitions",
    "-p",
    metavar="N",
    type=click.IntRange(min=1),
    help="The new total, which must exceed the current count.",
)
@click.option(
    "--replication-factor",
    "-r",
    "factor",
    metavar="N",
    type=click.IntRange(min=1),
    help="The new number of replicas of each partition, higher or lower.",
)
@click.option("--dry-run", is_flag=True, help="With --replication-factor: only show the new replicas.")
@click.option("--no-wait", is_flag=True, help="With --replication-factor: exit once the change has begun.")
@cluster_options
def alter(
    name: str,
    partitions: int | None,
    factor: int | None,
    dry_run: bool,
    no_wait: bool,
    bootstrap_server: str,
    timeout_ms: int,
    json: bool,
) -> None:
    """Add partitions, or change the replication factor.

    With more partitions, existing records do not move, but keys may map to other partitions afterwards.

    For a replication factor, the command waits until the new replicas are in sync. They go on copying after Ctrl-C, and
    the command may be repeated. To change configs, use `rk config set`.

    A change of the replication factor needs ALTER on the cluster and DESCRIBE_CONFIGS on the topic. It is refused if
    too few brokers can take replicas, below min.insync.replicas, while a partition that must change has no leader, and
    while a partition is moving to another number of replicas. The topic's schedule keeps its replicas.
    """
    from raftkafka.model.api.partitions import NewPartitions

    if factor is not None and partitions is None:
        plan = ask(
            bootstrap_server,
            timeout_ms,
            lambda admin: _resize(admin, name, factor, timeout_ms, dry_run=dry_run, waits=not no_wait),
        )
        _show(name, factor, plan, "planned" if dry_run else "started" if no_wait else "done", json=json)
        return
    if factor is not None or partitions is None:
        raise click.UsageError("choose one of --partitions and --replication-factor")
    if dry_run or no_wait:
        raise click.UsageError(f"{'--dry-run' if dry_run else '--no-wait'} needs --replication-factor")
    wanted = [NewPartitions(name=name, count=partitions)]
    with_admin(bootstrap_server, timeout_ms, lambda admin: admin.create_partitions(wanted))
    if json:
        as_json({"topic": name, "partitions": partitions})
    else:
        line(f"Topic {name} has {partitions} partitions now.")


async def _resize(admin: Admin, name: str, factor: int, timeout_ms: int, *, dry_run: bool, waits: bool) -> Resizing:
    from raftkafka.client.admin.added_replicas import until_copied
    from raftkafka.client.admin.replication_factor import resizing
    from raftkafka.model.disk_room import size_text

    survey = await admin.survey()
    (topic,) = await admin.describe_topics([name])
    plan = resizing(survey, topic, factor)
    if plan.targets and factor <= survey.min_insync_replicas[name]:
        say(f"with {counted(factor, 'replica')}, writes with acks=all stop while any broker of a partition is down")
    if plan.copy_bytes:
        say(f"{size_text(plan.copy_bytes)} to copy")
    await _tell_of_schedule(admin, name, factor)
    if dry_run:
        return plan
    if plan.targets:
        await admin.alter_partition_reassignments(plan.targets)
    if waits:
        if any(each.topic == name for each in await admin.list_partition_reassignments()):
            say("waiting for the replicas; `rk reassign list` shows the progress, which continues after Ctrl-C")
        await until_copied(admin, [name], (lambda cause: say(f"waiting for {cause}")) if survey.upkeep else None)
        await _check_reached(admin, name, factor, timeout_ms)
    return plan


async def _tell_of_schedule(admin: Admin, name: str, factor: int) -> None:
    """A schedule is an internal topic, so the user may not know that some of the records are there."""
    from raftkafka.model.escaping import shell_command
    from raftkafka.model.schedules import schedule_of

    if (schedule := schedule_of(name)) not in await admin.list_topics(include_internal=True):
        return
    if any(len(each.replica_nodes) < factor for it in await admin.known_topics([schedule]) for each in it.partitions):
        command = shell_command("rk topic alter", schedule, replication_factor=factor)
        say(f"the delayed records of {name} keep fewer replicas until you also run `{command}`")


async def _check_reached(admin: Admin, name: str, factor: int, timeout_ms: int) -> None:
    """The broker that answers may learn of the last move a little later than the controller."""
    import asyncio

    from raftkafka.model.errors import RaftKafkaError

    now = asyncio.get_running_loop().time
    deadline = now() + timeout_ms / 1000
    while any(len(each.replica_nodes) != factor for each in (await admin.describe_topics([name]))[0].partitions):
        if now() >= deadline:
            raise RaftKafkaError("another move or a cancellation came between; run the command again")
        await asyncio.sleep(_LOOK_AGAIN_S)


def _show(name: str, factor: int, plan: Resizing, state: str, *, json: bool) -> None:
    if json:
        moves = [{"partition": place.partition, "replicas": replicas} for place, replicas in plan.targets.items()]
        as_json({"topic": name, "replication_factor": factor, "state": state, "moves": moves})
    elif state == "planned":
        for place, replicas in plan.targets.items():
            line(f"{place} would have the replicas {joined(replicas)}.")
        line("Nothing was changed (--dry-run).")
    elif state == "started":
        line(f"Topic {name} is changing to replication factor {factor}. `rk reassign list` shows the progress.")
    else:
        line(f"Topic {name} has replication factor {factor} now.")
