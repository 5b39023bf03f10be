"""`kafka-groups.sh`: lists the groups of every type and protocol."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, Final, NoReturn

from raftkafka.operations.kafka_scripts.entry import BOOTSTRAP_SERVER, COMMAND_CONFIG, run_async, start, tool
from raftkafka.operations.kafka_scripts.options import Option, Parsed, UsageError
from raftkafka.operations.terminal.output import printable

if TYPE_CHECKING:
    from raftkafka.model.api.groups import ListedGroup

_TYPES: Final = ("classic", "consumer", "share", "streams")
_SHORTCUTS: Final = ("consumer", "share", "streams")
_COLUMN_MIN: Final = 20

TOOL: Final = tool(
    "kafka-groups.sh",
    "Lists groups with their types and protocols.",
    BOOTSTRAP_SERVER,
    COMMAND_CONFIG,
    Option("list", "Print the groups."),
    Option("group-type", f"Only groups of this type: {', '.join(_TYPES)}.", "type"),
    Option("protocol", "Only groups with this protocol type, such as consumer or connect.", "protocol"),
    Option("consumer", "Only groups of consumers, of either type."),
    Option("share", "Only share groups."),
    Option("streams", "Only Streams groups."),
)


def run() -> NoReturn:
    start(TOOL, main)


def main(parsed: Parsed) -> int:
    from raftkafka.model.errors import ApiError
    from raftkafka.operations.kafka_scripts.admin import admin_of

    parsed.check_required("bootstrap-server")
    if not parsed.has("list"):
        raise UsageError("Command must include exactly one action: --list.")
    is_wanted = _filter(parsed)

    async def ask() -> list[ListedGroup]:
        async with admin_of(parsed) as admin:
            return await admin.list_groups()

    try:
        groups = run_async(ask())
    except ApiError as error:
        sys.stdout.write(f"Error while executing groups command : {error}\n")
        return 1
    sys.stdout.write(_table([each for each in groups if is_wanted(each)]))
    return 0


def _filter(parsed: Parsed) -> Callable[[ListedGroup], bool]:
    """Raises UsageError."""
    for name in _SHORTCUTS:
        parsed.check_apart(name, ("group-type", "protocol", *(each for each in _SHORTCUTS if each != name)))
    if parsed.has("consumer"):
        return lambda group: group.protocol_type in ("consumer", "")
    kind = next((each for each in _SHORTCUTS if parsed.has(each)), parsed.text("group-type"))
    wanted, protocol = kind and kind.lower(), parsed.text("protocol")
    if wanted is not None and wanted not in _TYPES:
        raise UsageError(f"--group-type must be one of {', '.join(_TYPES)}")
    return lambda group: wanted in (None, group.group_type) and protocol in (None, group.protocol_type)


def _table(groups: Sequence[ListedGroup]) -> str:
    """As in Kafka, all columns have one width, and a row ends with a space."""
    rows = [(printable(each.group_id), each.group_type.capitalize(), printable(each.protocol_type)) for each in groups]
    width = max([_COLUMN_MIN, *(len(cell) for row in rows for cell in row)])
    lines = [" ".join(title.ljust(width) for title in ("GROUP", "TYPE", "PROTOCOL"))]
    lines += ["".join(f"{cell:<{width}} " for cell in row) for row in rows]
    return "".join(f"{line}\n" for line in lines)
