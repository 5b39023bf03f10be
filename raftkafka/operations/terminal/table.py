"""A table that fits the terminal, with a bold header and problems in red."""

from __future__ import annotations

import os
import shutil
import unicodedata
from collections.abc import Iterator, Sequence
from typing import Final

TROUBLE: Final = frozenset({"fenced", "none", "not connected", "offline", "Dead", "stopped", "connected, no vote"})
"""Cell values that indicate a problem."""
_BOLD, _RED, _PLAIN = "\x1b[1m", "\x1b[31m", "\x1b[0m"
_GAP: Final = 2
_NARROWEST: Final = 6


def lines(rows: Sequence[Sequence[str]]) -> Iterator[str]:
    """The first row is the header."""
    widths = _fitting([max(_width(row[column]) for row in rows) for column in range(len(rows[0]))])
    coloured = "NO_COLOR" not in os.environ and os.environ.get("TERM") != "dumb"
    for number, row in enumerate(rows):
        cells = []
        for text, width in zip(row, widths, strict=True):
            shown = _cut(text, width)
            padding = " " * (width - _width(shown))
            colour = "" if not coloured else _BOLD if number == 0 else _RED if text in TROUBLE else ""
            cells.append(f"{colour}{shown}{_PLAIN}{padding}" if colour else shown + padding)
        yield (" " * _GAP).join(cells).rstrip()


def _fitting(widths: list[int]) -> list[int]:
    """Shrink the widest columns until the table fits or all reach the minimum width."""
    room = shutil.get_terminal_size().columns - _GAP * (len(widths) - 1)
    while sum(widths) > room and max(widths) > _NARROWEST:
        widest = widths.index(max(widths))
        widths[widest] -= 1
    return widths


def _width(text: str) -> int:
    """In columns: Korean, Chinese and Japanese characters take two."""
    return len(text) + sum(unicodedata.east_asian_width(each) in "WF" for each in text if each > "\u1100")


def _cut(text: str, width: int) -> str:
    if _width(text) <= width:
        return text
    while _width(text) > width - 1:
        text = text[:-1]
    return f"{text}…"
