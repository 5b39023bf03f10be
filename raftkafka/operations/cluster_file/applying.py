"""One run of `rk apply`: check everything, then change the cluster, and say what happened.

Invariant: nothing changes unless the file, the plan and the brokers' validation have no mistake, and every guarded
change has its option.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Collection, Sequence
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.admin.asked_topics import AskedTopics
from raftkafka.client.admin.config_losses import broker_configs
from raftkafka.model.errors import RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.operations.cluster_file.connection import Operator
from raftkafka.operations.cluster_file.contents import Contents, MistakesError
from raftkafka.operations.cluster_file.execution import batches, refusals, send
from raftkafka.operations.cluster_file.passwords import Passwords, outdated
from raftkafka.operations.cluster_file.plan.changes import Change, Guard, Plan
from raftkafka.operations.cluster_file.plan.whole import plan_of
from raftkafka.operations.cluster_file.report import Report
from raftkafka.operations.cluster_file.scope import WHOLE_CLUSTER
from raftkafka.operations.cluster_file.state import state_of
from raftkafka.operations.cluster_file.stored_scopes import store_prefixes, stored_prefixes
from raftkafka.operations.terminal.output import counted, say

_NO_CHANGE: Final = "Nothing to change."


@frozen
class Options:
    dry_run: bool
    only_compares: bool
    as_json: bool
    allowed: Collection[Guard]
    keeps_unlisted: bool
    resets: Collection[str]
    passwords: Passwords
    confirm: Callable[[Admin, Sequence[Change]], Awaitable[None]] | None = None
    """Gets the changes before the first is made, and raises to prevent them all."""


async def apply_contents(wanted: Contents, options: Options, admin: Admin, operator: Operator) -> bool:
    """Returns whether the cluster differed from the file. Raises MistakesError, or another RaftKafkaError."""
    state = await state_of(admin, wanted.scope)
    stored = await stored_prefixes(admin)
    existing = {name: user for name, user in (wanted.users or {}).items() if name in (state.contents.users or {})}
    to_set = await outdated(admin, existing, options.passwords, only_compares=options.only_compares)
    plan = plan_of(
        wanted,
        state,
        await broker_configs(admin, state.brokers),
        operator,
        password_of=options.passwords.of,
        resets={*options.resets, *to_set},
        stored=stored,
        keeps_unlisted=options.keeps_unlisted,
        only_compares=options.only_compares,
    )
    # The brokers validate a change only for a user that may make it, and a comparison needs no such right.
    to_validate = [] if options.only_compares else plan.in_order()
    refused = await refusals(admin, to_validate, state.asked, has_authorizer=state.contents.acls is not None)
    faulty = {each.line for each in plan.mistakes} - {0}
    if plan.mistakes or refused:
        raise MistakesError([*plan.mistakes, *[each for each in refused if each.line not in faulty]])
    for note in dict.fromkeys(plan.notes):
        say(note)
    if plan.kept:
        say(f"--keep-unlisted keeps {counted(plan.kept, 'item')} that the file does not list")
    if stored is None and wanted.scope != WHOLE_CLUSTER:
        say("overlapping scopes are not detected until all nodes are upgraded")
    report = Report(plan, options.allowed, as_json=options.as_json)
    try:
        if options.only_compares:
            _show_drift(plan, report)
        elif await _may_proceed(admin, changes := plan.in_order(), state.asked, options, report):
            if stored is not None:
                await store_prefixes(admin, wanted, stored)
            admin.allows_lockout |= Guard.LOCKOUT in options.allowed
            await _make(admin, changes, state.asked, report)
    finally:
        report.end()
    return plan.has_drifted


def _show_drift(plan: Plan, report: Report) -> None:
    report.changes(plan.in_order())
    report.lines([f"! {text}" for _, text in sorted(plan.conflicts)])
    count = len(plan.changes) + len(plan.conflicts)
    report.lines([f"The cluster has drifted: {counted(count, 'difference')}." if count else _NO_CHANGE])


async def _may_proceed(
    admin: Admin, changes: Sequence[Change], asked: AskedTopics, options: Options, report: Report
) -> bool:
    """False in a dry run. Raises if an option or the user's answer is missing."""
    missing = [guard for guard in Guard if guard not in options.allowed and any(guard in it.needs for it in changes)]
    if missing:
        report.changes(changes)
        deletes = Guard.DELETION in missing or any(each.text.startswith("-") for each in changes)
        other = "; --keep-unlisted keeps what the file does not list" if deletes else ""
        raise RaftKafkaError(f"nothing was changed: this needs {' '.join([each.value for each in missing])}{other}")
    if options.dry_run:
        report.changes(changes)
        report.lines([f"Dry run: {counted(len(changes), 'change')}, none made." if changes else _NO_CHANGE])
        return False
    if changes and options.confirm is not None:
        await options.confirm(admin, changes)
        await asked.check_same(admin, _topics_of(changes))
    return True


async def _make(admin: Admin, changes: Sequence[Change], asked: AskedTopics, report: Report) -> None:
    for batch in batches(changes):
        try:
            await asked.check_same(admin, _topics_of(batch))
            await send(admin, batch, asked)
        except BaseException:  # Ctrl-C too
            say(
                f"stopped after {report.made} of {counted(len(changes), 'change')}. The next {len(batch)}, from "
                f"'{batch[0].text}' on, may have been made. Run the command again to make the rest."
            )
            raise
        report.made += len(batch)
        report.changes(batch)
    report.lines([f"Made {counted(report.made, 'change')}." if changes else _NO_CHANGE])


def _topics_of(changes: Sequence[Change]) -> list[str]:
    return [str(item) for section, item in [each.item for each in changes] if section == "topics"]
