"""Every command has an example that its own parser accepts, and that is safe to paste."""

from __future__ import annotations

import re
import shlex

import click
import pytest

from raftkafka.cli.commands import root
from raftkafka.cli.examples import EXAMPLES
from raftkafka.cli.main import main
from tests.support.command_lines.command_tree import commands


def test_every_command_has_one():
    assert set(EXAMPLES) == {"rk", *(" ".join(("rk", *path)) for path, command in commands(root) if not command.hidden)}


@pytest.mark.long
@pytest.mark.parametrize(("path", "example"), [(path, each) for path, some in EXAMPLES.items() for each in some])
def test_it_is_a_command_line(path, example):
    words = shlex.split(example.partition("$(")[2].partition(")")[0] or example)
    words = words[words.index("rk") + 1 :]
    words = words[: next((at for at, word in enumerate(words) if word in {"|", ">"}), len(words))]
    command, context = root, click.Context(root, info_name="rk", **root.context_settings)
    while isinstance(command, click.Group):
        command = command.get_command(context, words.pop(0))
        context = click.Context(command, parent=context, info_name=command.name)
    assert path in {"rk", context.command_path}
    options, _, _ = command.make_parser(context).parse_args(words)
    for option in command.params:
        if isinstance(option, click.Option) and option.name in options and not isinstance(option.type, click.Path):
            option.type_cast_value(context, options[option.name])


HARMLESS = re.compile(
    r"rk \w+ (list|describe|show|status|check|verify|dump|generate|dead-letters|find-hanging|may-stop|salvage)\b.*"
    r"|rk (up|broker|export|certs|lint|why|debug|capture|bench|profile|man|topic create|backup now|log (repair|replay))\b.*"
    r"|rk cluster elect-leaders.*|rk pod (start|join|leave).*|eval .*"
    r"|rk (consume(?!.*--group)|schema compatibility \S+$|group reset-offsets(?!.*--execute)).*"
)
"""These only read, work on this machine, or do what the cluster would do anyway."""
NEEDS_MORE = re.compile(
    r"rk (worker|jobs retry|reassign|deploy|user set|cluster add-voter|cluster remove-voter 99)\b.*"
    r"|rk (log prepare|link (resend|prepare-rollback|finish-rollback))\b.*"
)
"""These need the user's own module, files or password, or a node or a job that no cluster has."""


def test_no_example_does_harm_without_a_question():
    asking = {" ".join(("rk", *path)) for path, each in commands(root) if any("--yes" in it.opts for it in each.params)}
    # These ask about only some of their changes.
    asking -= {"rk config set", "rk link create"}
    harmful = [
        each
        for path, some in EXAMPLES.items()
        for each in some
        if (path not in asking or re.search(" --yes| -y", each))
        and not (HARMLESS.fullmatch(each) or NEEDS_MORE.fullmatch(each) or re.search(r" demo\b|--dry-run", each))
    ]
    assert harmful == []


def test_help_shows_them(capsys):
    assert main(["topic", "create", "-h"]) == 0
    assert (
        "\n  Examples:\n    rk topic create orders\n    rk topic create orders --partitions 6 "
        in capsys.readouterr().out
    )
