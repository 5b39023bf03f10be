"""`kafka-consumer-groups.sh`: list, describe, delete, delete-offsets, reset-offsets.

As in Kafka, errors go to stdout as "Error: ...". The exit code is then 1, while older Kafka versions return 0.
"""

from __future__ import annotations

import sys
from collections.abc import Awaitable, Callable, Sequence
from typing import TYPE_CHECKING, Any, Final, NoReturn

from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, COMMAND_CONFIG, ZOOKEEPER, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed, UsageError
from raftkafka.operations.terminal.output import line, one_line, printable

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.client.admin.group_descriptions import GroupDescription
    from raftkafka.client.types import TopicPartition
    from raftkafka.model.api.groups import ListedGroup

_ACTIONS: Final = ("list", "describe", "delete", "reset-offsets", "delete-offsets")
_TARGETS: Final = (
    "to-offset",
    "to-datetime",
    "by-duration",
    "to-earliest",
    "to-latest",
    "to-current",
    "shift-by",
    "from-file",
)
_TYPES: Final = ("classic", "consumer")
_STATES: Final = ("PreparingRebalance", "CompletingRebalance", "Stable", "Dead", "Empty", "Assigning", "Reconciling")
_NO_EXECUTE: Final = "WARN: No action will be performed as the --execute option is missing.\n"
_PATIENCE_MS: Final = 5_000

GROUP_OPTIONS: Final = (
    Option("list", "Print the group ids."),
    Option("delete", "Delete empty groups and their offsets."),
    Option("members", "With --describe: show the members."),
    Option("state", "Show group states. With --list, a value filters by state.", "state", ""),
    Option("dry-run", "Preview --reset-offsets without applying it."),
    Option("execute", "Execute --reset-offsets."),
    Option("export", "Print --reset-offsets as CSV."),
    Option("to-offset", "Move to this offset.", "offset"),
    Option("to-datetime", "Move to this time: YYYY-MM-DDTHH:mm:SS.sss.", "datetime"),
    Option("to-earliest", "Move to the start of the log."),
    Option("to-latest", "Move to the end of the log."),
    Option("from-file", "Move to the offsets in this CSV file.", "path"),
)
"""The options that kafka-share-groups.sh has too."""

TOOL: Final = tool(
    "kafka-consumer-groups.sh",
    "Shows and manages consumer groups and their offsets.",
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    ZOOKEEPER,
    *GROUP_OPTIONS,
    Option("describe", "Show a group's offsets and lag, members or state."),
    Option("reset-offsets", "Change an empty group's offsets; only a preview without --execute."),
    Option("delete-offsets", "Delete a group's offsets for a topic."),
    Option("group", "Select this group; may be repeated.", "consumer group"),
    Option("all-groups", "Select every group."),
    Option("topic", "The topic: name, or name:0,1,2 for some of its partitions; may be repeated.", "topic"),
    Option("all-topics", "With --reset-offsets: every topic for which the group has offsets."),
    Option("offsets", "With --describe: show partitions and lag (the default)."),
    Option("type", "With --list: show group types. A value (classic, consumer) filters by type.", "types", ""),
    Option("validate-regex", "Check the regular expression of a subscription (RE2); needs no other option.", "regex"),
    Option("verbose", "With --describe: also show epochs, and the members' partitions and targets."),
    Option("by-duration", "Move to this long before now: PnDTnHnMnS.", "duration"),
    Option("to-current", "Keep the committed offset, or use the end of the log if there is none."),
    Option("shift-by", "Move forward by this many records; a negative number moves back.", "n"),
    Option("timeout", "The timeout in milliseconds; default: 5000.", "timeout (ms)"),
)


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    from raftkafka.model.errors import ApiError
    from raftkafka.operations.kafka_scripts.admin import admin_of

    if parsed.has("validate-regex"):
        return _validate(parsed.needed("validate-regex"))
    action = _checked(parsed)

    async def act() -> int:
        async with admin_of(parsed, patience_ms=parsed.number("timeout") or _PATIENCE_MS) as admin:
            match action:
                case "list":
                    return await _list(admin, parsed)
                case "describe":
                    return await _describe(admin, parsed)
                case "delete":
                    return await _delete(admin, parsed)
                case "reset-offsets":
                    return await _reset(admin, parsed)
            return await _delete_offsets(admin, parsed)

    try:
        return run_async(act())
    except ApiError as error:
        return print_error(f"Executing consumer group command failed due to {error}")


def _validate(regex: str) -> int:
    """Apply the coordinator's check of a subscription. Exit code 0 in either case, as in Kafka."""
    from raftkafka.coordinators.groups.regexes import compile_regex
    from raftkafka.model.errors import ApiError

    try:
        compile_regex(regex)
    except ApiError as error:
        reason = error.message.rpartition("' cannot be used: ")[2]
        sys.stdout.write(f"The regular expression `{regex}` is invalid: {reason}.\n")
    else:
        sys.stdout.write(f"The regular expression `{regex}` is valid.\n")
    return 0


def print_error(text: str) -> int:
    sys.stdout.write(f"\nError: {one_line(text)}\n")
    return 1


def _checked(parsed: Parsed) -> str:
    """The action; raises UsageError as ConsumerGroupCommandOptions.checkArgs."""
    actions = [name for name in _ACTIONS if parsed.has(name)]
    if len(actions) != 1:
        raise UsageError(
            "Command must include exactly one action: --list, --describe, --delete, --reset-offsets, --delete-offsets"
        )
    action = actions[0]
    parsed.check_required("bootstrap-server")
    parsed.check_apart("group", ("all-groups",))
    if action == "delete-offsets":
        parsed.check_required("group", "topic")
    elif action != "list" and not parsed.has("group") and not parsed.has("all-groups"):
        raise UsageError(f"Option [{action}] takes one of these options: [all-groups], [group]")
    if action == "describe":
        if sum(map(parsed.has, ("members", "offsets", "state"))) > 1:
            raise UsageError("Option [describe] takes at most one of these options: [members], [offsets], [state]")
        if parsed.text("state"):
            raise UsageError("Option [describe] does not take a value for [state]")
    if action != "list" and parsed.has("type"):
        raise UsageError(f'Option "[type]" can\'t be used with option "[{action}]"')
    if action == "delete" and parsed.has("topic"):
        raise UsageError("The consumer does not support topic-specific offset deletion from a consumer group.")
    if action == "reset-offsets":
        if parsed.has("dry-run") and parsed.has("execute"):
            raise UsageError("Option [reset-offsets] only accepts one of [execute] and [dry-run]")
        if sum(map(parsed.has, _TARGETS)) != 1:
            raise UsageError(
                f"Option [reset-offsets] requires one of these options: {', '.join(f'[{each}]' for each in _TARGETS)}"
            )
        if not any(map(parsed.has, ("topic", "all-topics", "from-file"))):
            raise UsageError("One of the reset scopes should be defined: --all-topics, --topic.")
    return action


async def _groups(admin: Admin, parsed: Parsed) -> list[str]:
    if not parsed.has("all-groups"):
        return list(dict.fromkeys(parsed.many("group")))
    return [each.group_id for each in _of_consumers(await admin.list_consumer_groups())]


def _of_consumers(groups: Sequence[ListedGroup]) -> list[ListedGroup]:
    """Without the groups of other programs, such as Kafka Connect. kafka-groups.sh lists those."""
    return [each for each in groups if each.protocol_type in ("consumer", "")]


async def _list(admin: Admin, parsed: Parsed) -> int:
    """List groups. --type and --state add columns, and their values act as filters."""
    types, states = _listed(parsed.text("type")), _listed(parsed.text("state"))
    if unknown := [each for each in types if each not in _TYPES]:
        raise UsageError(f"Invalid types list '{','.join(unknown)}'. Valid types are: Consumer, Classic")
    if not set(states) <= set(map(str.lower, _STATES)):
        raise UsageError(f"Invalid state list '{parsed.text('state')}'. Valid states are: {', '.join(_STATES)}")
    groups = _of_consumers(await admin.list_consumer_groups(states=states, types=types))
    if not parsed.has("type") and not parsed.has("state"):
        sys.stdout.write("".join(printable(each.group_id) + "\n" for each in groups))
        return 0
    rows = [("GROUP", "TYPE", "STATE")]
    rows += [(printable(each.group_id), each.group_type.capitalize(), each.group_state) for each in groups]
    width = max([15, *(len(group) for group, _, _ in rows)]) + 10
    for group, kind, state in rows:
        columns = [f"{text:<20}" for name, text in (("type", kind), ("state", state)) if parsed.has(name)]
        sys.stdout.write(f"{group:<{width}} {' '.join(columns)}\n")
    return 0


def _listed(text: str | None) -> list[str]:
    return [each.strip().lower() for each in (text or "").split(",") if each.strip()]


async def _describe(admin: Admin, parsed: Parsed) -> int:
    from raftkafka.client.admin import group_lag as group_reports
    from raftkafka.operations.kafka_scripts.consumer_groups import tables

    groups = await _groups(admin, parsed)
    found = await admin.describe_consumer_groups(groups, omit_forbidden=parsed.has("all-groups"))
    described = sorted(found, key=lambda each: each.group_id)
    there = [each for each in described if _is_there(each)]
    verbose = parsed.has("verbose")
    if parsed.has("members"):
        for each in there:
            sys.stdout.write(tables.members(each, verbose=verbose))
    elif parsed.has("state"):
        brokers = {each.node_id: f"{each.host}:{each.port}" for each in (await admin.describe_cluster()).brokers}
        for each in there:
            sys.stdout.write(tables.state(each, brokers.get(each.coordinator, "-"), verbose=verbose))
    else:
        reports = await group_reports.report(admin, there)
        for report in reports:
            sys.stdout.write(tables.offsets(report, verbose=verbose))
        await group_reports.check_whole(admin, reports)
    return 0 if len(there) == len(described) else 1


def _is_there(group: GroupDescription) -> bool:
    """Print any notice about the group's state, and return whether the group exists."""
    if group.state == "Dead":
        print_error(f"Consumer group '{group.group_id}' does not exist.")
        return False
    sys.stdout.flush()
    if group.state == "Empty":
        sys.stderr.write(f"\nConsumer group '{printable(group.group_id)}' has no active members.\n")
    elif group.state != "Stable":
        sys.stderr.write(f"\nWarning: Consumer group '{printable(group.group_id)}' is rebalancing.\n")
    return True


async def _delete(admin: Admin, parsed: Parsed) -> int:
    return await delete_each(await _groups(admin, parsed), lambda group: admin.delete_groups([group]), "consumer")


async def delete_each(groups: Sequence[str], delete: Callable[[str], Awaitable[None]], kind: str) -> int:
    """Print the outcomes, and return the exit code."""
    from raftkafka.model.errors import ApiError

    failed: dict[str, ApiError] = {}
    deleted: list[str] = []
    for group in groups:
        try:
            await delete(group)
        except ApiError as error:
            failed[group] = error
        else:
            deleted.append(group)
    names = ", ".join(f"'{one_line(group)}'" for group in deleted)
    if not failed:
        sys.stdout.write(f"Deletion of requested {kind} groups ({names}) was successful.\n")
        return 0
    print_error(f"Deletion of some {kind} groups failed:")
    for group, reason in failed.items():
        line(f"* Group '{group}' could not be deleted due to: {reason}")
    if deleted:
        sys.stdout.write(f"\nThese {kind} groups were deleted successfully: {names}\n")
    return 1


async def _delete_offsets(admin: Admin, parsed: Parsed) -> int:
    from raftkafka.model.errors import ApiError
    from raftkafka.operations.kafka_scripts.consumer_groups import tables

    group, topics = parsed.needed("group"), parsed.many("topic")
    partitions = await scope_of(admin, group, topics)
    outcomes: dict[TopicPartition, str] = {}
    failed: ApiError | None = None
    for each in partitions:
        try:
            await admin.delete_consumer_group_offsets(group, [each])
        except ApiError as error:
            failed = error
            outcomes[each] = f"Error: {error}"
        else:
            outcomes[each] = "Successful"
    if failed is None:
        sys.stdout.write(f"Request succeeded for deleting offsets from group {group}.\n")
    else:
        print_error("Encountered some partition-level error, see the follow-up details.")
    sys.stdout.write(tables.deleted_offsets(outcomes))
    return 0 if failed is None else 1


async def _reset(admin: Admin, parsed: Parsed) -> int:
    from raftkafka.operations.kafka_scripts.consumer_groups import tables

    execute = parsed.has("execute")
    if not execute and not parsed.has("dry-run"):
        sys.stderr.write(_NO_EXECUTE)
    moved: dict[str, dict[TopicPartition, int]] = {}
    code = 0
    for group in await admin.describe_consumer_groups(await _groups(admin, parsed)):
        if group.state not in {"Empty", "Dead"}:
            code = print_error(
                f"Assignments can only be reset if the group '{group.group_id}' is inactive, "
                f"but the current state is {group.state}."
            )
            moved[group.group_id] = {}
            continue
        reset = reset_of(parsed, group.group_id)
        wanted = await scope_of(admin, group.group_id, parsed.many("topic"), reset, all_topics=parsed.has("all-topics"))
        moved[group.group_id] = await admin.reset_consumer_group_offsets(
            group.group_id, wanted, reset, dry_run=not execute
        )
    if not parsed.has("export"):
        sys.stdout.write(tables.new_offsets(moved))
        return code
    from raftkafka.operations.text_formats.offsets_file import print_offsets

    for name, offsets in moved.items():
        print_offsets(name, offsets, with_group=len(moved) > 1)
    return code


def reset_of(parsed: Parsed, group: str) -> Any:
    """Build the reset from the target option. Raises UsageError."""
    from pathlib import Path

    import click

    from raftkafka.operations.text_formats import reset_targets as targets

    # A script that works here must also work with Kafka's tool, which lacks the short durations of `rk`.
    if (duration := parsed.text("by-duration")) is not None and not duration.startswith("P"):
        raise UsageError(f"Invalid value for --by-duration: {duration!r} is not like P1DT2H30M or PT15M")
    path = parsed.text("from-file")
    how = {
        "to_earliest": parsed.has("to-earliest"),
        "to_latest": parsed.has("to-latest"),
        "to_current": parsed.has("to-current"),
        "to_offset": parsed.number("to-offset"),
        "to_datetime": parsed.text("to-datetime"),
        "by_duration": parsed.text("by-duration"),
        "shift_by": parsed.number("shift-by"),
        "from_file": None if path is None else Path(path),
    }
    try:
        return targets.reset_of(how, group)
    except click.UsageError as error:
        raise UsageError(error.format_message()) from error


async def scope_of(
    admin: Admin, group: str, topics: Sequence[str], reset: Any = None, *, all_topics: bool = False
) -> list[TopicPartition]:
    """The partitions that --topic or --all-topics selects. Raises UsageError, or ApiError if one does not exist."""
    import click

    from raftkafka.operations.text_formats import reset_scope as scope
    from raftkafka.operations.text_formats.reset_targets import partitions_of

    try:
        return await partitions_of(admin, group, scope.scope_of(topics), reset, all_topics=all_topics)
    except click.UsageError as error:
        raise UsageError(error.format_message()) from error
