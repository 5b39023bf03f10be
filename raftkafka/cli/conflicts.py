"""Makes sure that `rk` drops no option silently.

click keeps only the last of several values, so every command line is checked here before click parses it. Values from
the environment are defaults, and conflict with nothing.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping, Sequence
from typing import Final, NamedTuple

import click

from raftkafka.operations.terminal.output import say

Pairs = Mapping[str, Sequence[tuple[str, str]]]
"""Pairs of options, by the command or group that has them. `--name=value` matches only that value."""

EXCLUSIVE: Final[Pairs] = {
    "rk": [
        ("--server-properties", "--command-config"),
        ("--profile", "--bootstrap-server"),
        ("--profile", "--command-config"),
        ("--profile", "--server-properties"),
    ],
    "rk acl remove": [("--literal", "--prefixed")],
    "rk apply": [("--check", "--dry-run"), ("--check", "--reset-password")],
    "rk consume": [
        ("--json", "--format=value"),
        ("--json", "--format=offset"),
        ("--template", "--format"),
        ("--template", "--json"),
    ],
    "rk deploy": [("--found-again", "--rotate-secret")],
    "rk export": [("--prefix", "--scope-of")],
    "rk group reset-offsets": [("--all-topics", "--topic"), ("--json", "--export")],
    "rk lint": [("--certs", "--trusted-network")],
    "rk schema compatibility": [("--set", "--reset")],
    "rk up": [("--no-schema-registry", "--schema-registry-port")],
    "rk worker": [("--processes", "--concurrency")],
}
"""Options that ask for different things. The command is refused."""

NEEDLESS: Final[Pairs] = {"rk broker": [("--with-parent", "--check")], "rk link promote": [("--quiet-ms", "--force")]}
"""The first option adjusts a step that the second one skips. The command says so, and runs."""


class Typed(NamedTuple):
    """One occurrence of an option. A flag has no value."""

    option: click.Option
    name: str
    value: str | None

    def __str__(self) -> str:
        return self.name if self.value is None else f"{self.name}={self.value}"


def check_options(typed: Sequence[Typed], context: click.Context) -> None:
    """Raise UsageError if the command cannot honor all of its options. Saying the same thing twice is allowed."""
    words = {word for each in typed for word in (each.name, str(each))}
    if words.intersection(context.help_option_names):
        return
    firsts: dict[str | None, Typed] = {}
    for each in typed:
        first = firsts.setdefault(each.option.name, each)
        if each.option.multiple or each == first:
            continue
        if each.name != first.name:
            raise click.UsageError(f"choose one of {first.name} and {each.name}", context)
        raise click.UsageError(f"{each.name} takes one value, but got {first.value!r} and {each.value!r}", context)
    for one, other in _present(EXCLUSIVE, words, context):
        raise click.UsageError(f"choose one of {one} and {other}", context)
    for one, other in _present(NEEDLESS, words, context):
        say(f"{one} has no effect with {other}")


def one_value_each[Key, Value](pairs: Iterable[tuple[Key, Value]], hint: str) -> dict[Key, Value]:
    """Collect KEY=VALUE arguments. Raises BadParameter if a key has two values, and omits them: they may be secret."""
    found: dict[Key, Value] = {}
    for key, value in pairs:
        if found.setdefault(key, value) != value:
            raise click.BadParameter(f"{key} is given twice, with different values", param_hint=hint)
    return found


def was_typed(parameter: str) -> bool:
    """Whether the running command got this parameter from its command line."""
    context = click.get_current_context(silent=True)
    return context is not None and context.get_parameter_source(parameter) is click.core.ParameterSource.COMMANDLINE


def _present(table: Pairs, words: set[str], context: click.Context) -> list[tuple[str, str]]:
    rows = [pairs for path, pairs in table.items() if f"{context.command_path} ".startswith(f"{path} ")]
    return [pair for pairs in rows for pair in pairs if words.issuperset(pair)]
