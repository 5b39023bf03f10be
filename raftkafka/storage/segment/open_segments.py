"""Limits the number of closed segments with an open file, across all logs of a node.

Pure. The active segment of a log stays open. Closed segments are opened when they are read, and the least
recently used one releases its descriptor and indexes.
"""

from __future__ import annotations

from typing import Final, Protocol

OPEN_MAX: Final = 1_024


class Unloads(Protocol):
    """The part of a segment's interface that the budget uses."""

    def unload(self) -> None: ...


class OpenSegments:
    """One instance per node, shared by its logs."""

    def __init__(self, limit: int = OPEN_MAX) -> None:
        self._limit = max(1, limit)
        self._order: dict[Unloads, None] = {}

    def __len__(self) -> int:
        return len(self._order)

    def __contains__(self, segment: object) -> bool:
        return segment in self._order

    def touch(self, segment: Unloads) -> None:
        """Mark a closed segment as recently used, before it is read."""
        order = self._order
        order.pop(segment, None)
        order[segment] = None
        while len(order) > self._limit:
            oldest = next(iter(order))
            del order[oldest]
            oldest.unload()

    def forget(self, segment: Unloads) -> None:
        """Stop tracking a segment that was deleted or is active again."""
        self._order.pop(segment, None)
