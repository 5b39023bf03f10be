"""Keeps a list in a message short."""

from __future__ import annotations

from collections.abc import Collection
from itertools import islice


def some(items: Collection[object], most: int, *, separator: str = ", ") -> str:
    """The first `most` items and a count of the others, as in "a, b and 7 more"."""
    shown = separator.join([str(each) for each in islice(items, most)])
    others = len(items) - most
    if others > 0:
        return f"{shown} and {others} more"
    return shown


def counted(count: int, noun: str) -> str:
    """A number and its noun, as in "1 topic" and "2 topics"."""
    if count == 1:
        return f"1 {noun}"
    return f"{count} {noun}s"
