"""Limits the bytes that the connections of a node receive in one loop iteration.

The event loop reads every readable socket before it runs a timer, and each socket may hold megabytes.
"""

from __future__ import annotations

import asyncio
from typing import Final

TURN_BYTES: Final = 4 << 20
READ_MAX_BYTES: Final = 1 << 20
READ_MIN_BYTES: Final = 4 << 10
"""Every connection may read this much, so small requests never wait for large ones."""


class ReadBudget:
    """`read_max_bytes` is the size of the next read."""

    __slots__ = ("_left", "read_max_bytes")

    def __init__(self) -> None:
        self._renew()

    def spend(self, count: int) -> bool:
        """Count a read of at least `READ_MIN_BYTES`. False if the connection must stop until the next iteration."""
        before = self._left
        self._left -= count
        if before >= TURN_BYTES // 2 > self._left:
            asyncio.get_running_loop().call_soon(self._renew)
        if self._left <= 0:
            self.read_max_bytes = READ_MIN_BYTES
        return self._left > 0

    def _renew(self) -> None:
        self._left = TURN_BYTES
        self.read_max_bytes = READ_MAX_BYTES
