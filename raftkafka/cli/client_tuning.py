"""The properties of a --command-config file that do not concern security.

Invariant: no property can make a command fail that works without it. One file often serves applications too, whose
timeouts, sessions and quotas do not suit `rk`. So few properties apply, and a terminal is told about the others.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Callable, Mapping
from typing import TYPE_CHECKING, Any, Final

import click

from raftkafka.cli.conflicts import was_typed
from raftkafka.model.errors import ConfigurationError
from raftkafka.operations.client_properties.security import client_properties, is_security_key
from raftkafka.operations.terminal.output import say

if TYPE_CHECKING:
    from raftkafka.operations.client_properties.reading import ClientProperties

_REQUEST_BYTES_MIN: Final = 1 << 20
"""The producer's default. Scripts rely on it, whatever their file says."""
_APPLIED: Final[Mapping[str, Mapping[str, Callable[[str], object]]]] = {
    "rk produce": {"max.request.size": lambda text: max(int(text), _REQUEST_BYTES_MIN)},
    "rk consume": {"client.rack": str},
}
"""The parser of each property that a command applies. The client's argument has the same name, with underscores."""

_PRODUCER_KEY: Final = re.compile(
    r"acks|retries|enable\.idempotence|max\.in\.flight.*|transaction.*|partitioner.*|.*\.serializer"
    r"|batch\.size|buffer\.memory|compression\..*|delivery\.timeout\.ms|linger\.ms|max\.block\.ms|max\.request\.size"
)
_CONSUMER_KEY: Final = re.compile(
    r"group\..*|auto\.offset\.reset|enable\.auto\..*|isolation\.level|max\.poll\..*|partition\.assignment\..*"
    r"|.*\.deserializer|auto\.commit\..*|client\.rack|(max\.partition\.)?fetch\..*|heartbeat\..*|session\.timeout\.ms"
)
_PRODUCING: Final = ("rk produce", "rk bench", "rk worker")
_CONSUMING: Final = ("rk consume", "rk bench", "rk worker", "rk capture")

_OPTIONS: Final = {
    "acks": "acks",
    "auto.offset.reset": "from_beginning",
    "compression.type": "compression",
    "default.api.timeout.ms": "timeout_ms",
    "delivery.timeout.ms": "delivery_timeout_ms",
    "group.id": "group",
    "isolation.level": "isolation_level",
    "max.block.ms": "timeout_ms",
}
"""The parameter of the option that sets the same as a property."""
_SPELLINGS: Final = {
    ("acks", "-1"): "all",
    ("auto.offset.reset", "earliest"): "True",
    ("auto.offset.reset", "latest"): "False",
}
"""The values that an option spells differently."""
_KEY: Final = re.compile(r"acks|retries|debug|[a-z]+(?:[._-][a-z0-9]+)+")


def tuning(given: Mapping[str, str], context: click.Context) -> dict[str, Any]:
    """The arguments for the client of `rk produce` or `rk consume`. Tells a terminal which properties have no effect."""
    properties = client_properties(given)
    parsers = _APPLIED.get(context.command_path, {})
    arguments: dict[str, Any] = {}
    unused = []
    for key in properties.untaken:
        if is_security_key(key) or key == "bootstrap.servers" or _is_for_another_client(key, context.command_path):
            continue
        if key not in parsers:
            if not _agrees_with_option(key, given[key].strip(), context):
                unused.append(_named(key, properties, context))
            continue
        try:
            arguments[key.replace(".", "_")] = parsers[key](properties.take(key) or "")
        except ValueError, ConfigurationError:
            unused.append(f"{key} (its value is unusable)")
    # A script may read stderr, and cron mails it.
    if unused and sys.stderr.isatty():
        say(f"these client properties have no effect on {context.command_path}: {', '.join(unused)}")
    return arguments


def _is_for_another_client(key: str, command: str) -> bool:
    if _PRODUCER_KEY.fullmatch(key):
        return not command.startswith(_PRODUCING)
    if _CONSUMER_KEY.fullmatch(key):
        return not command.startswith(_CONSUMING)
    return False


def _agrees_with_option(key: str, value: str, context: click.Context) -> bool:
    """Whether the command does what the property asks anyway, or the user has overridden it."""
    if (parameter := _OPTIONS.get(key)) not in context.params:
        return False
    return was_typed(parameter) or _SPELLINGS.get((key, value), value) == str(context.params[parameter])


def _named(key: str, properties: ClientProperties, context: click.Context) -> str:
    if not _KEY.fullmatch(key):
        # Such a line may be a part of a secret that lacks its backslash.
        return f"the line {properties.label(key).removesuffix(key).rstrip(': ')}"
    options = [each.opts[0] for each in context.command.params if each.name == _OPTIONS.get(key, "")]
    return f"{key} (use {options[0]})" if options else key
