"""The command lines of `rk` and Kafka's scripts: commands, arguments, options (types, defaults, choices, variables)."""

from __future__ import annotations

import tomllib
from collections.abc import Iterator
from importlib import import_module

import click

from raftkafka.cli.commands import root
from raftkafka.cli.spelling import in_our_words
from raftkafka.operations.kafka_scripts.options import Tool
from tests.support.paths import ROOT

_PROJECT = ROOT / "pyproject.toml"
_RENAMED = ("restore",)
"""Commands of an earlier release that the help lists under another name now."""
Found = Iterator[tuple[str, str]]


def of_rk() -> Found:
    yield from _command("rk", root, None)
    context = click.Context(root, info_name="rk", **root.context_settings)
    for earlier_name in _RENAMED:
        name, _ = in_our_words([earlier_name, "--help"], root)
        command = root.get_command(context, name)
        assert command is not None
        yield from _command(f"rk {earlier_name}", command, context)


def _command(path: str, command: click.Command, parent: click.Context | None) -> Found:
    settings = {} if parent is not None else command.context_settings
    context = click.Context(command, info_name=path.rpartition(" ")[2], parent=parent, **settings)
    yield path, "group" if isinstance(command, click.Group) else "command"
    places = 0
    for each in command.get_params(context):
        if isinstance(each, click.Option):
            yield from _option(path, each, context)
        else:
            places += 1
            yield from _argument(f"{path} argument {places}", each)
    for name in command.list_commands(context) if isinstance(command, click.Group) else ():
        inner = command.get_command(context, name)
        assert inner is not None
        yield from _command(f"{path} {name}", inner, context)


def _argument(name: str, argument: click.Parameter) -> Found:
    demand = "required " if argument.required else ""
    yield name, f"{demand}{_type(argument.type)}{', any number' if argument.nargs == -1 else ''}"
    yield from _choices(name, argument.type)


def _option(path: str, option: click.Option, context: click.Context) -> Found:
    first, *others = sorted(option.opts, key=len, reverse=True)
    name = f"{path} {first}"
    demand = "required " if option.required else ""
    if option.is_flag:
        sets = f", sets {option.name} to {option.flag_value}" if isinstance(option.flag_value, str) else ""
        yield name, f"{demand}flag{sets}"
    else:
        yield name, f"{demand}{_type(option.type)}{', repeatable' if option.multiple else ''}"
        default = option.get_default(context)
        # Versions of click represent a missing default differently.
        yield f"{name} default", str(default) if isinstance(default, str | int | float) else "none"
        yield from _choices(name, option.type)
    for other in others:
        yield f"{path} {other}", f"as {first}"
    for other in option.secondary_opts:
        yield f"{path} {other}", f"not {first}"
    variables = [option.envvar] if isinstance(option.envvar, str) else option.envvar or ()
    for variable in variables:
        yield f"{name} from ${variable}", "yes"


def _type(kind: click.ParamType) -> str:
    if isinstance(kind, click.IntRange | click.FloatRange):
        ends = [f"from {kind.min}"] if kind.min is not None else []
        ends += [f"to {kind.max}"] if kind.max is not None else []
        return " ".join((kind.name.removesuffix(" range"), *ends))
    return kind.name


def _choices(name: str, kind: click.ParamType) -> Found:
    for choice in kind.choices if isinstance(kind, click.Choice) else ():
        yield f"{name} {choice}", "choice"


def of_scripts() -> Found:
    """The option tables of the scripts have no types and defaults: the scripts check values themselves."""
    for script, entry in tomllib.loads(_PROJECT.read_text(encoding="utf-8"))["project"]["scripts"].items():
        if not script.endswith(".sh"):
            continue
        yield script, "script"
        module = import_module(entry.partition(":")[0])
        if usage := getattr(module, "USAGE", None):
            yield f"{script} usage", usage
        tool: Tool | None = getattr(module, "TOOL", None)
        for option in () if tool is None else tool.options:
            implied = "" if option.implied is None else f", {option.implied!r} without one"
            yield f"{script} --{option.name}", "flag" if option.argument is None else f"takes a value{implied}"
