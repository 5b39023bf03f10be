"""The subcommands of `rk backup`.

The controller does all the work, so each command sends requests and prints the responses. A "point" in the
output is a restore point: one moment to which a backup can bring the cluster back.
"""

from __future__ import annotations

from asyncio import CancelledError
from collections.abc import Sequence
from contextlib import closing, suppress
from dataclasses import replace
from datetime import datetime
from typing import TYPE_CHECKING, Any, Final, Literal, NamedTuple

import click

from raftkafka.cli.admin import ask
from raftkafka.cli.commands.backup import report
from raftkafka.cli.commands.backup.consent import Consent
from raftkafka.cli.commands.backup.following import HINT, follow
from raftkafka.cli.commands.backup.now import now
from raftkafka.cli.commands.backup.source import not_empty, source_of, source_options, words_of
from raftkafka.cli.commands.consume.times import Time
from raftkafka.cli.conflicts import one_value_each
from raftkafka.cli.options import cluster_options
from raftkafka.cli.questions import confirm_deletion, yes_option
from raftkafka.model.api.backup import DescribeBackupResponse, VerifyBackupResponse
from raftkafka.model.backup import AT_NEWEST, RestoreReport, RestoreState
from raftkafka.model.disk_room import size_text
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.operations.terminal.ending import FAILED
from raftkafka.operations.terminal.live_line import LiveLine
from raftkafka.operations.terminal.output import as_json, counted, say, show

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin


class _ZonedTime(Time):
    """A time that says so if it is taken as UTC, because the operator may have read it from a local clock."""

    def convert(self, value: str, param: click.Parameter | None, ctx: click.Context | None) -> int:
        time_ms = super().convert(value, param, ctx)
        with suppress(ValueError):
            if not value.isdecimal() and datetime.fromisoformat(value).tzinfo is None:
                say(f"{value} has no zone, and is taken as UTC")
        return time_ms


_at_option: Final = click.option(
    "--at",
    metavar="TIME",
    type=_ZonedTime(),
    help="Use the newest complete restore point up to this time: 2024-05-31T13:30:00Z (UTC if it has no zone), "
    "or 90m for 90 minutes ago.",
)


class _Outcome(NamedTuple):
    """How far `rk backup restore` has come. `report` is the plan, until the restore is done.

    The final report may lack notes of the plan, so the JSON output has both. A dry run has no `restore_id`.
    """

    state: Literal["planned", "running", "done"]
    restore_id: str | None
    report: RestoreReport


def _at_ms(at: int | None) -> int:
    """The value of --at as the requests take it: -1 asks for no particular time."""
    return -1 if at is None else at


def _configs(pairs: Sequence[str]) -> dict[str, str]:
    configs = []
    for pair in pairs:
        key, equals, value = pair.partition("=")
        if not equals or not key.strip():
            raise click.BadParameter(f"{pair!r} is not KEY=VALUE", param_hint="--config")
        configs.append((key.strip(), value.strip()))
    return one_value_each(configs, "--config")


@click.group(no_args_is_help=True)
def backup() -> None:
    """Inspect the continuous backup, and restore from it.

    Nodes with backup.enable=true save restore points to their object store. The nodes also read a backup, so this
    machine needs no access to it.

    `rk backup status` needs DESCRIBE on the cluster, and the other commands need ALTER. Following or cancelling a
    restore needs both. A directory in --from must have the same path on every node.
    """


backup.add_command(now)


@backup.command()
@click.option("--wait", is_flag=True, help="Follow a running restore until it ends.")
@cluster_options
def status(wait: bool, bootstrap_server: str, timeout_ms: int, json: bool) -> int:
    """Show the age of the last restore point, a problem, and the last restore.

    The first restore point is complete only once all records are uploaded.

    With --wait, it exits with 1 if the restore that it follows cannot go on or is cancelled.
    """
    is_unfinished = False

    async def describe(admin: Admin) -> DescribeBackupResponse:
        nonlocal is_unfinished
        found = await admin.describe_backup()
        if not wait or found.restore is None or found.restore.state is not RestoreState.RUNNING:
            return found
        try:
            await follow(admin, found.restore.restore_id)
        except ApiError as error:
            # The status below shows a restore that is cancelled or stuck.
            if error.code not in (ErrorCode.RESOURCE_NOT_FOUND, ErrorCode.KAFKA_STORAGE_ERROR):
                raise
            is_unfinished = True
        return await admin.describe_backup()

    found = ask(bootstrap_server, timeout_ms, describe)
    show(report.document(found) if json else report.status(found))
    if is_unfinished:
        say("the restore is not done")
        return FAILED
    return 0


@backup.command("list")
@click.option("--all", "shows_all", is_flag=True, help="Show every restore point, also the older ones.")
@source_options
def list_points(shows_all: bool, bootstrap_server: str, timeout_ms: int, json: bool, **options: Any) -> None:
    """List the restore points of each cluster that has a backup in an object store."""
    source = source_of(**options)
    backups = ask(bootstrap_server, timeout_ms, lambda admin: admin.list_backups(source))
    if json:
        as_json({"backups": [report.document(each) for each in backups]})
        return
    for each in backups:
        report.show_points(each, shows_all=shows_all)


@backup.command()
@_at_option
@click.option("--newest", is_flag=True, help="Use the newest complete restore point, whatever its time.")
@source_options
def verify(at: int | None, newest: bool, bootstrap_server: str, timeout_ms: int, json: bool, **options: Any) -> int:
    """Read and check all that the restore points need.

    With --at or --newest, it checks that restore point, and goes back only until one is intact. With --from or
    --from-config, it chooses the backup as a restore of everything does. Exits with 1 if an object is missing or damaged.
    """
    if newest and at is not None:
        raise click.UsageError("choose either --at or --newest", click.get_current_context())
    at_ms = AT_NEWEST if newest else _at_ms(at)
    source = source_of(**options)

    def on_progress(so_far: VerifyBackupResponse) -> None:
        points = f"{so_far.checked_points} of {counted(so_far.points, 'point')}"
        live.report(f"{points} checked, {size_text(so_far.checked_bytes)} read")

    async def run(admin: Admin) -> VerifyBackupResponse:
        return await admin.verify_backup(source, at_ms=at_ms, on_progress=on_progress)

    with closing(LiveLine()) as live:
        result = ask(bootstrap_server, timeout_ms, run)
    show(report.document(result) if json else report.verified(result))
    if result.damaged_objects:
        say(f"the backup has {counted(result.damaged_objects, 'damaged object')}")
        return FAILED
    return 0


@backup.command()
@_at_option
@click.option("--topic", metavar="NAME", callback=not_empty, help="Restore only this topic and its group offsets.")
@click.option("--as", "new_name", metavar="NEW", callback=not_empty, help="The name that this topic gets.")
@click.option(
    "--config",
    metavar="KEY=VALUE",
    multiple=True,
    help="A config of the restored topics, except _schemas; may be repeated.",
)
@click.option("--accept-expiry", is_flag=True, help="Raise no retention, even if it deletes restored records at once.")
@click.option(
    "--partial",
    is_flag=True,
    help="Also accept a partial restore point, in which transactions may be incomplete, and the loss of the records in damaged objects.",
)
@click.option("--skip-users", is_flag=True, help="Leave out the saved SCRAM users.")
@click.option("--skip-acls", is_flag=True, help="Leave out the saved ACLs, also those that deny.")
@click.option(
    "--include-revoked", is_flag=True, help="Also restore the users, passwords and ACLs that were revoked later."
)
@click.option("--yes", "-y", is_flag=True, help="Do not ask on a terminal before users and ACLs are restored.")
@click.option("--dry-run", is_flag=True, help="Only show the plan.")
@click.option("--no-wait", is_flag=True, help="Return when the restore has begun.")
@source_options
def restore(
    at: int | None,
    topic: str,
    new_name: str,
    config: Sequence[str],
    accept_expiry: bool,
    partial: bool,
    skip_users: bool,
    skip_acls: bool,
    include_revoked: bool,
    yes: bool,
    dry_run: bool,
    no_wait: bool,
    bootstrap_server: str,
    timeout_ms: int,
    json: bool,
    **options: Any,
) -> int:
    """Restore everything into an empty cluster, or one topic into any cluster.

    Records keep their offsets. A restore replaces only topics that have never had a record, and only reads the backup.
    The cluster carries it out, so it goes on after Ctrl-C. On a terminal, the command asks before it restores users
    and ACLs.

    If the retention of a topic would soon delete restored records, the restore raises it. The report names 200 such
    topics, and the controller's log has the others. That log also has every gap that does not fit into the report.

    A queue keeps its unfinished jobs for its share groups, also under a new name. While _schemas is restored, requests
    to the registry may wait or fail.

    The plan of a whole restore names up to 50 users and 50 ACLs that were deleted after the restore point. To look them
    up without restoring anything, use --dry-run.

    If other clusters have saved the same topic, the command watches their backups for up to 20 s. If they all still
    run, and this cluster cannot be the successor of one, it takes this cluster's own backup. Otherwise, or to avoid
    the wait, choose one with --cluster. A successor has the same id, or a link, a copy or a restore from that cluster.

    A time in the future is refused. With delete.topic.enable=false, the restore cannot replace an empty topic.
    """
    from raftkafka.metadata.ignored_configs import remarks
    from raftkafka.model.api.configs import ResourceType

    if new_name and not topic:
        raise click.UsageError("--as needs --topic", click.get_current_context())
    source = source_of(**options)
    configs = _configs(config)
    for remark in remarks(ResourceType.TOPIC, configs):
        say(remark)
    plan = RestoreReport()  # It stays empty until the controller has sent one.
    consent = Consent(is_given=yes or dry_run)

    def on_plan(received: RestoreReport) -> bool:
        """Show the plan, and say whether to carry it out."""
        nonlocal plan
        is_shown = received.time_ms == plan.time_ms and not consent.lacking(received)
        plan = received
        if json:
            for note in consent.lacking(plan):
                say(note)
        elif not is_shown:
            show(report.restore("plan: restore", topic, new_name, plan))
        return not dry_run and not consent.lacking(plan)

    async def run(admin: Admin) -> _Outcome:
        try:
            restore_id = await admin.restore_backup(
                source,
                at_ms=_at_ms(at),
                topic=topic,
                new_name=new_name,
                allows_partial=partial,
                configs=configs,
                accepts_expiry=accept_expiry,
                skips_users=skip_users,
                skips_acls=skip_acls,
                includes_revoked=include_revoked,
                on_plan=on_plan,
            )
        except CancelledError:
            say(f"the restore may have begun; {HINT}" if plan.time_ms else "nothing was changed")
            raise
        if restore_id is None:
            return _Outcome(state="planned", restore_id=None, report=plan)
        if no_wait:
            return _Outcome(state="running", restore_id=restore_id, report=plan)
        # Without --cluster, `verify` may not find the backup that is being restored, beside this cluster's own.
        words = words_of(options["url"], options["path"], options["cluster"] or plan.cluster_id)
        return _Outcome(state="done", restore_id=restore_id, report=await follow(admin, restore_id, words))

    outcome = ask(bootstrap_server, timeout_ms, run)
    while consent.lacking(plan):
        if not consent.ask(plan):
            # A declined restore exits with 1, whereas a declined deletion exits with 130.
            say("nothing was changed; --skip-users and --skip-acls restore without them")
            return FAILED
        # The answer may take long, so the restore is planned again. Other users or ACLs need another answer.
        outcome = ask(bootstrap_server, timeout_ms, run)
    _show_outcome(outcome, plan, topic, new_name, json=json)
    return 0


def _show_outcome(outcome: _Outcome, plan: RestoreReport, topic: str, new_name: str, *, json: bool) -> None:
    if json:
        # The plan is not shown, and only it says what the choice of the point leaves out.
        all_notes = tuple(dict.fromkeys([*plan.notes, *outcome.report.notes]))
        as_json(
            {
                "restore_id": outcome.restore_id,
                "state": outcome.state,
                "topic": topic,
                # Both names are empty in a restore of a whole cluster.
                "new_name": new_name or topic,
                "report": report.document(replace(outcome.report, notes=all_notes)),
            }
        )
    elif outcome.state == "done":
        new_notes = tuple([note for note in outcome.report.notes if note not in plan.notes])
        show(report.restore("restored", topic, new_name, replace(outcome.report, notes=new_notes), has_groups=True))
    elif outcome.state == "running":
        show([f"the restore has begun; {HINT}"])
    else:
        show(["nothing was changed"])
    if outcome.state == "done" and not outcome.report.is_complete:
        say("the restore is done, but not complete: its notes in `rk backup status` say what it lacks")


@backup.command()
@yes_option
@cluster_options
def cancel(bootstrap_server: str, timeout_ms: int, json: bool) -> None:
    """End the running restore, and delete the topics that it was filling."""
    asked: list[str | None] = []

    async def look(admin: Admin) -> list[str]:
        found = (await admin.describe_backup()).restore
        asked.append(None if found is None else found.restore_id)
        return ["the running restore, with the topics that it is filling"]

    async def end(admin: Admin) -> str:
        found = (await admin.describe_backup()).restore
        if found is None or found.state is not RestoreState.RUNNING:
            raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, "no restore is running")
        if asked not in ([], [found.restore_id]):
            raise ApiError(ErrorCode.INVALID_REQUEST, "another restore began after the question, and goes on")
        await admin.cancel_restore(found.restore_id)
        return found.restore_id

    confirm_deletion(look, bootstrap_server, timeout_ms)
    restore_id = ask(bootstrap_server, timeout_ms, end)
    show({"restore_id": restore_id, "state": "cancelled"} if json else ["the restore is cancelled"])
