"""`kafka-share-groups.sh`: list, describe, delete, delete-offsets, reset-offsets.

As in Kafka, errors go to stdout as "Error: ...". The exit code is then 1, while Kafka's tool mostly returns 0.
"""

from __future__ import annotations

import sys
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka.operations.kafka_scripts.consumer_groups.command import (
    GROUP_OPTIONS,
    delete_each,
    print_error,
    reset_of,
    scope_of,
)
from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, COMMAND_CONFIG, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed, UsageError
from raftkafka.operations.terminal.output import printable

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.client.types import TopicPartition

_ACTIONS: Final = ("list", "describe", "delete", "reset-offsets", "delete-offsets")
_TARGETS: Final = ("from-file", "to-current", "to-datetime", "to-earliest", "to-latest", "to-offset")
_SCOPES: Final = ("all-topics", "from-file", "topic")
_VIEWS: Final = ("members", "offsets", "state")
_STATES: Final = ("Stable", "Empty", "Dead")
_PATIENCE_MS: Final = 30_000

TOOL: Final = tool(
    "kafka-share-groups.sh",
    "Shows and manages share groups and their start offsets.",
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    *GROUP_OPTIONS,
    Option("describe", "Show a group's start offsets and lag, members or state."),
    Option("reset-offsets", "Change an empty group's start offsets; needs --dry-run or --execute."),
    Option("delete-offsets", "Make an empty group forget a topic."),
    Option("group", "Select this group; may be repeated with --describe and --delete.", "group id"),
    Option("all-groups", "Select every share group."),
    Option("topic", "The topic; may be repeated. With --reset-offsets, name:0,1,2 selects partitions.", "topic"),
    Option("all-topics", "With --reset-offsets: every topic that the group has subscribed to."),
    Option("offsets", "With --describe: show start offsets and lag (the default)."),
    Option("verbose", "With --describe: also show epochs."),
    Option("to-current", "Keep the start offset, or use the end of the log if there is none."),
    Option("timeout", f"The timeout in milliseconds; default: {_PATIENCE_MS}.", "timeout (ms)"),
)


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    from raftkafka.model.errors import ApiError
    from raftkafka.operations.kafka_scripts.admin import admin_of

    action = dict(zip(_ACTIONS, (_list, _describe, _delete, _reset, _delete_offsets), strict=True))[_checked(parsed)]

    async def act() -> int:
        async with admin_of(parsed, patience_ms=parsed.number("timeout") or _PATIENCE_MS) as admin:
            return await action(admin, parsed)

    try:
        return run_async(act())
    except ApiError as error:
        return print_error(f"Executing share group command failed due to {error}")


def _checked(parsed: Parsed) -> str:
    """The action. Raises UsageError for the command lines that Kafka's tool refuses."""
    parsed.check_required("bootstrap-server")
    actions = [name for name in _ACTIONS if parsed.has(name)]
    if len(actions) != 1:
        raise UsageError(f"Command must include exactly one action: {', '.join(f'--{each}' for each in _ACTIONS)}")
    action = actions[0]
    parsed.check_apart("group", ("all-groups", "list"))
    parsed.check_apart("topic", ("list", "describe", "delete"))
    if action != "describe":
        parsed.check_apart(action, ("members", "offsets", "verbose", *(() if action == "list" else ("state",))))
    if action in ("describe", "delete"):
        _check_one_of(parsed, action, ("all-groups", "group"))
    if action == "describe":
        if sum(map(parsed.has, _VIEWS)) > 1:
            raise UsageError("Option [describe] takes at most one of these options: [members], [offsets], [state]")
        if parsed.text("state"):
            raise UsageError("Option [describe] does not take a value for [state]")
    parsed.check_apart("delete", ("all-topics",))
    if action == "delete-offsets":
        parsed.check_required("group", "topic")
    if action == "reset-offsets":
        parsed.check_required("group")
        for options in (("dry-run", "execute"), _SCOPES, _TARGETS):
            _check_one_of(parsed, action, options)
    return action


def _check_one_of(parsed: Parsed, action: str, options: tuple[str, ...]) -> None:
    if sum(map(parsed.has, options)) != 1:
        raise UsageError(f"Option [{action}] takes one of these options: {', '.join(f'[{each}]' for each in options)}")


async def _names(admin: Admin) -> list[str]:
    return [each.group_id for each in await admin.list_groups(types=["share"])]


async def _list(admin: Admin, parsed: Parsed) -> int:
    from raftkafka.operations.kafka_scripts.share_groups import tables

    if not parsed.has("state"):
        sys.stdout.write("".join(printable(each) + "\n" for each in await _names(admin)))
        return 0
    text = parsed.needed("state")
    states = [each.strip().capitalize() for each in text.split(",")] if text else []
    if not set(states) <= set(_STATES):
        raise UsageError(f"Invalid state list '{text}'. Valid states are: {', '.join(_STATES)}")
    sys.stdout.write(tables.listing(await admin.list_groups(states=states, types=["share"])))
    return 0


async def _describe(admin: Admin, parsed: Parsed) -> int:
    from raftkafka.client.admin.group_lag import log_ends
    from raftkafka.client.admin.leaderless import check_deleted
    from raftkafka.operations.kafka_scripts.share_groups import tables

    unknown: set[TopicPartition] = set()
    names, verbose = set(parsed.many("group") or await _names(admin)), parsed.has("verbose")
    code = 0
    for group in await admin.describe_share_groups(sorted(names), omit_forbidden=parsed.has("all-groups")):
        name = printable(group.group_id)
        if group.state == "Dead":
            code = print_error(f"Share group '{name}' does not exist.")
            continue
        if not group.members and (parsed.has("members") or parsed.has("state")):
            sys.stdout.flush()
            sys.stderr.write(f"\nShare group '{name}' has no active members.\n")
        if parsed.has("members"):
            sys.stdout.write(tables.members(group, verbose=verbose))
        elif parsed.has("state"):
            brokers = {each.node_id: f"{each.host}:{each.port}" for each in (await admin.describe_cluster()).brokers}
            sys.stdout.write(tables.state(group, brokers.get(group.coordinator, "-"), verbose=verbose))
        elif offsets := await admin.list_share_group_offsets(group.group_id):
            sys.stdout.write(tables.offsets(group.group_id, offsets, verbose=verbose))
            unknown |= {place for place, each in offsets.items() if each.lag is None}
        else:
            sys.stdout.write(f"\nShare group '{name}' has no offset information.\n")
    await check_deleted(admin, unknown - (await log_ends(admin, unknown)).keys())
    return code


async def _delete(admin: Admin, parsed: Parsed) -> int:
    from raftkafka.model.errors import ApiError, ErrorCode

    known = await _names(admin)

    async def delete(name: str) -> None:
        if name not in known:
            raise ApiError(ErrorCode.GROUP_ID_NOT_FOUND, f"there is no share group {name!r}")
        await admin.delete_groups([name])

    return await delete_each(list(dict.fromkeys(parsed.many("group"))) or known, delete, "share")


async def _delete_offsets(admin: Admin, parsed: Parsed) -> int:
    from raftkafka.model.errors import ApiError, ErrorCode
    from raftkafka.operations.kafka_scripts.share_groups import tables

    outcomes: dict[str, str] = {}
    code = 0
    for topic in sorted(set(parsed.many("topic"))):
        try:
            await admin.delete_share_group_offsets(parsed.needed("group"), [topic])
        except ApiError as error:
            if error.code not in (ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, ErrorCode.TOPIC_AUTHORIZATION_FAILED):
                return print_error(str(error))
            outcomes[topic], code = f"Error: {error}", 1
        else:
            outcomes[topic] = "Successful"
    sys.stdout.write(tables.deleted_offsets(outcomes))
    return code


async def _reset(admin: Admin, parsed: Parsed) -> int:
    from raftkafka.operations.kafka_scripts.consumer_groups.tables import new_offsets
    from raftkafka.operations.text_formats.offsets_file import write_offsets

    name = parsed.needed("group")
    reset = reset_of(parsed, name)
    if parsed.has("all-topics"):
        wanted = list(await admin.list_share_group_offsets(name))
    else:
        wanted = await scope_of(admin, name, parsed.many("topic"), reset)
    moved = await admin.reset_share_group_offsets(name, wanted, reset, dry_run=not parsed.has("execute"))
    if parsed.has("export"):
        sys.stdout.write(write_offsets(name, sorted(moved.items()), with_group=False) + "\n")
    else:
        sys.stdout.write(new_offsets({name: moved} if moved else {}))
    return 0
