"""Limits the total memory that the connections of a node hold.

Each connection has its own limits, but a client can open many: twenty that request 55 MB and never read would
hold a gigabyte. Invariant: while the total exceeds `max_bytes`, the connection that holds the most is closed.
"""

from __future__ import annotations

from typing import Final, Protocol

HELD_MAX_BYTES: Final = 1 << 30
LIGHT_BYTES: Final = 256 << 10
"""Connections that hold less are not counted; `max.connections` bounds their total."""


class Holder(Protocol):
    @property
    def held_bytes(self) -> int:
        """The bytes received but not yet dispatched, plus the response bytes not yet sent."""
        ...

    def cut(self, reason: str) -> None:
        """Close immediately and release all buffers."""
        ...


class HeldBytes:
    """Sums the last reported values, and measures them again before it closes a connection."""

    def __init__(self, max_bytes: int = HELD_MAX_BYTES) -> None:
        self._max_bytes = max_bytes
        self._of: dict[Holder, int] = {}
        self.total = 0

    def report(self, holder: Holder, held: int) -> None:
        """Record that `holder` now holds `held` bytes."""
        self.total += held - self._of.get(holder, 0)
        if held < LIGHT_BYTES:
            self.total -= held
            self._of.pop(holder, None)
        else:
            self._of[holder] = held
        if self.total > self._max_bytes:
            self._relieve()

    def forget(self, holder: Holder) -> None:
        self.total -= self._of.pop(holder, 0)

    def _relieve(self) -> None:
        self._of = {each: held for each in self._of if (held := each.held_bytes) >= LIGHT_BYTES}
        self.total = sum(self._of.values())
        while self.total > self._max_bytes:
            largest = max(self._of, key=self._of.__getitem__)
            held = self._of.pop(largest)
            self.total -= held
            largest.cut(f"all connections together hold more than {self._max_bytes} bytes, and this one {held} of them")
