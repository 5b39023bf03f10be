"""Translates command lines in the style of Kafka's scripts or docker to `rk` syntax.

`rk topics --create --topic x` becomes `rk topic create x`. An unknown command is refused with suggestions.
"""

from __future__ import annotations

import difflib
from collections.abc import Container, Iterator, Mapping, Sequence
from typing import Final

import click

from raftkafka.cli.conflicts import Typed, check_options
from raftkafka.operations.terminal.ending import why_not_text

COMMANDS: Final[Mapping[str, Sequence[str]]] = {
    "backups": ("backup",),
    "cat": ("consume",),
    "completions": ("completion",),
    "configs": ("config",),
    "consumer": ("consume",),
    "consumer-group": ("group",),
    "consumer-groups": ("group",),
    "groups": ("group",),
    "info": ("cluster", "status"),
    "links": ("link",),
    "ls": ("topic", "list"),
    "producer": ("produce",),
    "profiles": ("profile",),
    "ps": ("cluster", "status"),
    "restore": ("rebuild",),
    "schemas": ("schema",),
    "status": ("cluster", "status"),
    "tail": ("consume",),
    "topics": ("topic",),
    "transactions": ("transaction",),
    "txn": ("transaction",),
    "version": ("--version",),
}
"""Aliases of top-level commands."""

ACTIONS: Final[Mapping[str, str]] = {
    "add": "create",
    "del": "delete",
    "get": "describe",
    "info": "describe",
    "inspect": "describe",
    "ls": "list",
    "new": "create",
    "remove": "delete",
    "rm": "delete",
    "show": "describe",
}
"""Aliases of subcommands. A real subcommand of the same name takes precedence."""

OPTIONS: Final[Mapping[str, str]] = {
    "--bootstrap": "--bootstrap-server",
    "--bootstrap-servers": "--bootstrap-server",
    "--broker-list": "--bootstrap-server",
    "--brokers": "--bootstrap-server",
    "--consumer-group": "--group",
    "--group-id": "--group",
    "--num-partitions": "--partitions",
    "--replicas": "--replication-factor",
    "--replication": "--replication-factor",
    "-b": "--bootstrap-server",
}
"""Option aliases, used if the command has no option of that name."""

ARGUMENTS: Final[Mapping[str, Sequence[str]]] = {
    "TOPIC": ("--topic", "--topics", "--name", "-t"),
    "GROUP": ("--group", "--groups", "--name", "-g"),
    "TRANSACTIONAL-ID": ("--transactional-id", "--transactionalId", "--name"),
}
"""Options that map to positional arguments."""

_NAMES: Final = frozenset({"TOPIC", "GROUP", "KEY", "KEY=VALUE", "TOPIC-PARTITION", "TRANSACTIONAL-ID"})
"""Arguments that go into requests; the others are files, which may have any name."""
_CLOSE: Final = 0.6


def in_our_words(arguments: Sequence[str], root: click.Group) -> list[str]:
    """Translate a command line.

    Raises:
        click.UsageError: the command is missing or unknown, or its options conflict.
    """
    rest = list(arguments)
    if rest[:1] == ["help"]:
        rest = [*rest[1:], "--help"]
    path: list[str] = []
    command: click.Command = root
    context = click.Context(root, info_name="rk", **root.context_settings)
    while isinstance(command, click.Group) and rest:
        word = rest[0]
        if word == "--":
            del rest[0]
            continue
        names = command.list_commands(context)
        action = word.removeprefix("--")
        if word not in names and action != "help":
            if command is root and word in COMMANDS:
                rest[:1] = COMMANDS[word]
                word = rest[0]
            elif command is not root and (meant := _action(action, names)) is not None:
                rest[0] = word = meant
        if word.startswith("-"):
            return [*path, *rest]
        if word not in names:
            raise click.UsageError(_unknown(word, names), ctx=context)
        found = command.get_command(context, word)
        assert found is not None, "the group has named it"
        command, context = found, click.Context(found, info_name=word, parent=context)
        path.append(rest.pop(0))
    if isinstance(command, click.Group):
        # click 8.1 would print the help to standard output and report success.
        raise click.UsageError(command.get_help(context), ctx=context)
    return [*path, *_options(rest, command, context)]


def _action(word: str, names: Sequence[str]) -> str | None:
    meant = word if word in names else ACTIONS.get(word)
    return meant if meant in names else None


def _unknown(word: str, names: Sequence[str]) -> str:
    close = difflib.get_close_matches(word, names, cutoff=_CLOSE)
    if not close:
        return f"No such command {word!r}."
    return f"No such command {word!r}. Did you mean {' or '.join(map(repr, close))}?"


def _options(words: Sequence[str], command: click.Command, context: click.Context) -> list[str]:
    """The options and arguments of one command, `--topic x` in the place of the argument TOPIC."""
    known = {name: each for each in command.get_params(context) for name in (*each.opts, *each.secondary_opts)}
    argument = next((each for each in command.params if isinstance(each, click.Argument)), None)
    metavar = "" if argument is None else argument.get_usage_pieces(context)[0].strip("[].")
    named: list[str] = []
    plain: list[str] = []
    rest: list[str] = []
    typed: list[Typed] = []
    left = iter(words)
    for word in left:
        if word == "--":
            rest.append(word)
            break
        name, equals, value = word.partition("=")
        if name not in known and name in ARGUMENTS.get(metavar, ()):
            named.append(value if equals else _value_of(name, left, known, context))
            if argument is not None and argument.nargs == 1 and len(named) > 1:
                raise click.UsageError(f"{name} takes one value, but got {named[0]!r} and {named[1]!r}", context)
            continue
        if name not in known and OPTIONS.get(name) in known:
            name = OPTIONS[name]
        rest.append(name + equals + value)
        option = known.get(name)
        if not isinstance(option, click.Option):
            plain.append(word)
        elif option.is_flag:
            typed.append(Typed(option, name, None))
        else:
            if not equals:
                value = _value_of(name, left, known, context)
                rest.append(value)
            if not isinstance(option.type, click.Path):
                _check_text(value, context)
            typed.append(Typed(option, name, value))
    last = list(left)
    for value in [*named, *plain, *last] if metavar in _NAMES else ():
        _check_text(value, context)
    check_options(typed, context)
    if any(each.startswith("-") for each in named):
        # Only `--` keeps click from reading such a name as an option. Unknown options stay in front, to be refused.
        unknown = [each for each in plain if each.startswith("-")]
        return [*map(str, typed), *unknown, "--", *named, *plain, *last]
    return [*named, *rest, *last]


def _value_of(name: str, left: Iterator[str], known: Container[str], context: click.Context) -> str:
    """Take the next word. If a shell variable was empty, that is the next option, which must not pass for a value."""
    value = next(left, None)
    if value is None:
        raise click.UsageError(f"{name} needs a value", context)
    if value.startswith("--") and value.partition("=")[0] in known:
        raise click.UsageError(f"{name} needs a value; if that is {value}, join the two with =", context)
    return value


def _check_text(value: str, context: click.Context) -> None:
    """Reject lone surrogates, which come from bytes invalid in the terminal's encoding and cannot be sent."""
    try:
        value.encode()
    except UnicodeEncodeError:
        raise click.UsageError(why_not_text(value), ctx=context) from None
