"""The page of commands matches their `--help`."""

from __future__ import annotations

import re

import click
import pytest

from raftkafka.cli.commands import root
from tests.support.paths import ROOT
from tools.pages.commands import page
from tools.pages.markdown import inline, paragraphs

PAGE = ROOT / "docs" / "reference" / "commands.md"


def test_the_page_is_current() -> None:
    assert PAGE.read_text(encoding="utf-8") == page(), (
        "run: python -m tools.pages.commands > docs/reference/commands.md"
    )


def test_every_command_has_a_section_with_all_its_options() -> None:
    found = re.findall(r"^#+ (rk .+)\n((?:(?!#).*\n)*)", PAGE.read_text(encoding="utf-8"), re.MULTILINE)
    sections = dict(found)
    context = click.Context(root)
    commands = {f"rk {name}": root.get_command(context, name) for name in root.list_commands(context)}
    for path, command in list(commands.items()):
        commands |= {f"{path} {name}": it for name, it in getattr(command, "commands", {}).items() if not it.hidden}
    assert sorted(path for path, _ in found) == sorted(commands)
    for path, command in commands.items():
        options = [each for each in command.params if isinstance(each, click.Option) and not each.hidden]
        assert {name for each in options for name in each.opts} <= set(re.findall(r"-[\w-]+", sections[path])), path


@pytest.mark.parametrize(
    ("text", "markdown"),
    [
        ("With --dry-run,\n  nothing", "With `--dry-run`, nothing"),
        ("`rk up --load *` and ssl.*", r"`rk up --load *` and ssl.\*"),
        ("__consumer_offsets <N>", r"\_\_consumer_offsets \<N>"),
        ("See docs/guides/topics.md.", "See [docs/guides/topics.md](../guides/topics.md)."),
        ("See ops/README.md.", "See [ops/README.md](../../ops/README.md)."),
    ],
)
def test_plain_text_is_not_taken_for_markup(text: str, markdown: str) -> None:
    assert inline(text) == markdown


def test_a_paragraph_that_click_does_not_wrap_keeps_its_lines() -> None:
    assert paragraphs("One\nline.\n\n\b\na  first\nb  second") == ["One line.", "```text\na  first\nb  second\n```"]
