"""Turns the plain text of help texts and docstrings into Markdown."""

from __future__ import annotations

import inspect
import re
import textwrap
from typing import Final

_LINE_MAX: Final = 160
_SPECIAL: Final = re.compile(
    r"""
    (?P<code>`[^`]+`)
    | (?<![\w/])docs/(?P<page>[\w/-]+\.md(?:\#[\w-]+)?)
    | (?P<runbook>(?<![\w/])ops/[\w/-]+\.md(?:\#[\w-]+)?)
    | (?P<option>(?<![\w-])--[a-z][\w-]*)
    | (?P<sign>[*\\]|<(?!=)|(?<![^\W_])_|\](?=\())
    """,
    re.VERBOSE,
)


def inline(text: str) -> str:
    """One line for a page in docs/reference. Options become code, and paths of pages become links."""
    return _SPECIAL.sub(_marked, " ".join(text.split()))


def _marked(found: re.Match[str]) -> str:
    match found.lastgroup:
        case "page":
            return f"[{found[0]}](../{found['page']})"
        case "runbook":
            return f"[{found[0]}](../../{found[0]})"
        case "option":
            return f"`{found[0]}`"
        case "sign":
            return f"\\{found[0]}"
    return found[0]


def paragraphs(text: str | None) -> list[str]:
    """The paragraphs of a docstring. One that begins with click's mark `\\b` keeps its lines, as a block."""
    return [_paragraph(each) for each in inspect.cleandoc(text or "").split("\n\n") if each.strip()]


def _paragraph(text: str) -> str:
    if text.startswith("\b"):
        return block(text.removeprefix("\b").strip("\n"))
    return textwrap.fill(inline(text), _LINE_MAX, break_long_words=False, break_on_hyphens=False)


def block(text: str) -> str:
    return f"```text\n{text}\n```"


def anchor(heading: str) -> str:
    """The anchor that GitHub derives from a heading."""
    return re.sub(r"[^\w -]", "", heading.lower()).replace(" ", "-")
