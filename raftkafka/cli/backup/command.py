"""The subcommands of `rk backup`. Layer 5."""

from __future__ import annotations

import time
from asyncio import CancelledError
from contextlib import closing
from dataclasses import replace
from typing import TYPE_CHECKING, Any, Final

import click

from raftkafka.cli.admin import ask
from raftkafka.cli.backup import report
from raftkafka.cli.backup.source import not_empty, source_of, source_options
from raftkafka.cli.consume.times import Time
from raftkafka.cli.ending import FAILED
from raftkafka.cli.live_line import LiveLine
from raftkafka.cli.options import cluster_options
from raftkafka.cli.output import as_json, counted, say, sentence, show
from raftkafka.model.api.backup import DescribeBackupResponse, DescribedRestore, VerifyBackupResponse
from raftkafka.model.backup import RestoreReport, RestoreState
from raftkafka.model.disk_room import size_text
from raftkafka.model.errors import ApiError, ErrorCode

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

_PERSISTS_S: Final = 2.0
"""A shorter problem is not shown: new partitions, for example, have no leader for a moment."""
_HINT: Final = "follow it with `rk backup status --wait`, or end it with `rk backup cancel`"
_HINTS: Final = {
    ErrorCode.RESOURCE_NOT_FOUND: "see `rk backup status`",
    ErrorCode.KAFKA_STORAGE_ERROR: "put the object back, or run `rk backup cancel` and find a point with `rk backup verify`",
    ErrorCode.CLUSTER_AUTHORIZATION_FAILED: f"restored ACLs may apply, and the restore goes on; as another user, {_HINT}",
}

_at_option: Final = click.option(
    "--at",
    metavar="TIME",
    type=Time(),
    help="Use the newest point up to this time: 2024-05-31T13:30:00Z (UTC if it has no zone), or 90m for 90 minutes ago.",
)


@click.group(no_args_is_help=True)
def backup() -> None:
    """Inspect the continuous backup, and restore from it.

    Nodes with backup.enable=true save points to their object store. The nodes also read a backup, so this machine needs
    no access to it.
    """


@backup.command()
@click.option("--wait", is_flag=True, help="Follow a running restore until it ends.")
@cluster_options
def status(wait: bool, bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """Show the age of the last point, a problem, and the last restore."""

    async def describe(admin: Admin) -> DescribeBackupResponse:
        found = await admin.describe_backup()
        if not wait or found.restore is None or found.restore.state is not RestoreState.RUNNING:
            return found
        try:
            await _follow(admin, found.restore.restore_id)
        except ApiError as error:
            if error.code not in (ErrorCode.RESOURCE_NOT_FOUND, ErrorCode.KAFKA_STORAGE_ERROR):
                raise
        return await admin.describe_backup()

    found = ask(bootstrap_server, timeout_ms, describe)
    show(report.document(found) if json else report.status(found))


@backup.command("list")
@click.option("--all", "shows_all", is_flag=True, help="Show every point, not a selection of the older ones.")
@source_options
def list_points(shows_all: bool, bootstrap_server: str, timeout_ms: int, json: bool, **options: Any) -> None:
    """List the points of each cluster that has a backup in a store."""
    source = source_of(**options)
    backups = ask(bootstrap_server, timeout_ms, lambda admin: admin.list_backups(source))
    if json:
        as_json({"backups": [report.document(each) for each in backups]})
    for each in () if json else backups:
        report.show_points(each, shows_all=shows_all)


@backup.command()
@_at_option
@source_options
def verify(at: int | None, bootstrap_server: str, timeout_ms: int, json: bool, **options: Any) -> int:
    """Read and check all that the points need.

    With --at, it goes back from that point to the first sound one. Exits with 1 if an object is missing or damaged.
    """
    source, at_ms = source_of(**options), -1 if at is None else at

    def tell(it: VerifyBackupResponse) -> None:
        live.report(f"{it.checked_points} of {counted(it.points, 'point')} checked, {size_text(it.checked_bytes)} read")

    with closing(LiveLine()) as live:
        found = ask(bootstrap_server, timeout_ms, lambda it: it.verify_backup(source, at_ms=at_ms, on_progress=tell))
    show(report.document(found) if json else report.verified(found))
    if found.damaged_objects:
        say(f"the backup has {counted(found.damaged_objects, 'damaged object')}")
    return FAILED if found.damaged_objects else 0


@backup.command()
@_at_option
@click.option("--topic", metavar="NAME", callback=not_empty, help="Restore only this topic and its group offsets.")
@click.option("--as", "new_name", metavar="NEW", callback=not_empty, help="The name that this topic gets.")
@click.option("--partial", is_flag=True, help="Also accept a partial point, in which transactions may be torn.")
@click.option("--dry-run", is_flag=True, help="Only show the plan.")
@click.option("--no-wait", is_flag=True, help="Return when the restore has begun.")
@source_options
def restore(
    at: int | None,
    topic: str,
    new_name: str,
    partial: bool,
    dry_run: bool,
    no_wait: bool,
    bootstrap_server: str,
    timeout_ms: int,
    json: bool,
    **options: Any,
) -> None:
    """Restore everything into an empty cluster, or one topic into any cluster.

    Records keep their offsets. A restore overwrites nothing, and only reads the backup. The cluster carries it out, so
    it goes on after Ctrl-C.
    """
    if new_name and not topic:
        raise click.UsageError("--as needs --topic", click.get_current_context())
    source, at_ms, plan = source_of(**options), -1 if at is None else at, RestoreReport()
    names = {"topic": topic, "new_name": new_name}

    def on_plan(found: RestoreReport) -> bool:
        nonlocal plan
        plan = found
        if not json:
            show(report.restore("plan: restore", topic, new_name, plan))
        return not dry_run

    async def run(admin: Admin) -> tuple[str | None, RestoreReport | None]:
        try:
            begun = await admin.restore_backup(source, at_ms=at_ms, allows_partial=partial, on_plan=on_plan, **names)
        except CancelledError:
            say(f"the restore may have begun; {_HINT}" if plan.time_ms else "nothing was changed")
            raise
        return begun, None if begun is None or no_wait else await _follow(admin, begun)

    restore_id, done = ask(bootstrap_server, timeout_ms, run)
    if json:
        state = "done" if done else "running" if restore_id else "planned"
        names["new_name"] = new_name or topic
        as_json({"restore_id": restore_id, "state": state, **names, "report": report.document(done or plan)})
    elif done is not None:
        news = replace(done, notes=tuple([each for each in done.notes if each not in plan.notes]))
        show(report.restore("restored", topic, new_name, news, has_groups=True))
    else:
        show(["nothing was changed" if dry_run else f"the restore has begun; {_HINT}"])


@backup.command()
@cluster_options
def cancel(bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """End the running restore, and delete the topics that it was filling."""

    async def end(admin: Admin) -> str:
        found = (await admin.describe_backup()).restore
        if found is None or found.state is not RestoreState.RUNNING:
            raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, "no restore is running")
        await admin.cancel_restore(found.restore_id)
        return found.restore_id

    restore_id = ask(bootstrap_server, timeout_ms, end)
    show({"restore_id": restore_id, "state": "cancelled"} if json else ["the restore is cancelled"])


async def _follow(admin: Admin, restore_id: str) -> RestoreReport:
    sound_s, told = time.monotonic(), None

    def tell(problem: str | None) -> None:
        nonlocal sound_s, told
        if problem is None:
            sound_s, told = time.monotonic(), None
        elif problem != told and time.monotonic() - sound_s >= _PERSISTS_S:
            live.say(f"waiting: {problem}")
            sound_s, told = time.monotonic(), problem

    def on_progress(found: DescribedRestore) -> None:
        live.report(report.progress(found))
        tell(found.problem)

    with closing(LiveLine()) as live:
        try:
            return await admin.wait_for_restore(restore_id, on_progress, lambda error: tell(sentence(error)))
        except CancelledError:
            live.say(f"the restore goes on; {_HINT}")
            raise
        except ApiError as error:
            hint = _HINTS.get(error.code, f"the restore goes on; {_HINT}")
            raise ApiError(error.code, f"{error.message.rstrip('.')}; {hint}") from error
