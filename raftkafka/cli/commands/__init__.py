"""The list of all `rk` commands. A command's module is imported on first use."""

from __future__ import annotations

import sys
from importlib import import_module
from typing import Final

import click

from raftkafka import __version__
from raftkafka.cli.examples import add_examples
from raftkafka.cli.units import accept_units

GROUPS: Final = {
    "Get started": ("up", "demo", "profile"),
    "Topics and records": ("topic", "produce", "consume", "schema", "schedule", "transaction", "capture"),
    "Consumers and queues": ("group", "worker", "jobs"),
    "Configs and access": ("config", "user", "acl", "export", "apply"),
    "Install and run nodes": ("deploy", "broker", "certs", "lint", "pod"),
    "Operate a cluster": ("cluster", "why", "debug", "reassign", "link", "bench"),
    "Back up and repair": ("backup", "rebuild", "log"),
    "Shell": ("completion", "man"),
}
"""The commands under the headings of `rk --help`."""

COMMANDS: Final = tuple(name for names in GROUPS.values() for name in names)
"""Each name is a module of this package that defines a command of the same name."""


class _Root(click.Group):
    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in COMMANDS:
            return None
        command: click.Command = getattr(import_module(f"raftkafka.cli.commands.{cmd_name}"), cmd_name)
        _prepare(command, f"rk {cmd_name}")
        return command

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, COMMANDS))
        with formatter.section("Commands"):
            for heading, names in GROUPS.items():
                commands = [(name, self.get_command(ctx, name)) for name in names]
                with formatter.section(heading):
                    formatter.write_dl([(name.ljust(width), each.short_help or "") for name, each in commands if each])


def _prepare(command: click.Command, path: str) -> None:
    """Give a command and its subcommands what all commands have."""
    add_examples(command, path)
    accept_units(command)
    # The whole first sentence: click would cut it at the end of the line.
    command.short_help = command.get_short_help_str(limit=sys.maxsize)
    if isinstance(command, click.Group):
        for name, inner in command.commands.items():
            _prepare(inner, f"{path} {name}")


@click.group(
    cls=_Root,
    no_args_is_help=True,
    context_settings={"max_content_width": 110, "help_option_names": ["-h", "--help"]},
    help=(
        "raftkafka: a Kafka-compatible broker without ZooKeeper.\n\n"
        "Durations and sizes in options and configs may have a unit, as in 90s, 7d, 10GB or 10GiB."
    ),
)
@click.version_option(__version__, "--version", message="raftkafka %(version)s")
def root() -> None:
    """Options before the command."""


add_examples(root, "rk")
