"""Spreads the regular check of idle partitions over time, so that a fetch does not pay for all of them. Pure."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from math import ceil
from typing import Final

STEP_S: Final = 0.25
ITEMS_PER_S: Final = 2_000


class Rounds[T]:
    """Visits a changing collection at ITEMS_PER_S, or faster if a round would otherwise exceed `longest_s`."""

    __slots__ = ("_left", "_longest_s", "_stepped_at")

    def __init__(self, *, now: float, longest_s: float) -> None:
        self._stepped_at = now
        self._longest_s = longest_s
        self._left: list[T] = []

    def is_due(self, now: float) -> bool:
        return now - self._stepped_at >= STEP_S

    def due(self, items: Collection[T], now: float) -> Sequence[T]:
        """The items to check now. Some of them may have left the collection."""
        elapsed_s = now - self._stepped_at
        if elapsed_s < STEP_S:
            return ()
        self._stepped_at = now
        count = ceil(elapsed_s * max(ITEMS_PER_S, len(items) / self._longest_s))
        if count >= len(items):
            self._left = []
            return list(items)
        left = self._left or list(items)
        self._left = left[count:]
        return left[:count]

    def clear(self) -> None:
        self._left = []
