"""The timer for the timeouts of open transactions. Layer 3. It aborts nothing: `shard.py` does, when the timer calls it.

Deadlines use the loop's clock: a change of the wall clock must neither end transactions early nor keep them open.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from math import inf
from typing import Final

from raftkafka.model.ids import TimestampMs
from raftkafka.transaction.decide import left_ms
from raftkafka.transaction.transaction import Transaction, TransactionState

AGAIN_S: Final = 0.2
"""Retry delay if a timeout could not be stored, or a request of the producer is being stored."""


class Deadlines:
    """Calls `on_due` once the first transaction has timed out, and again as long as there are any."""

    def __init__(self, on_due: Callable[[], None]) -> None:
        self._on_due = on_due
        self._deadlines: dict[str, float] = {}
        """Loop time by transactional id."""
        self._timer: asyncio.Handle | None = None
        self._rings_at = inf
        """When the timer fires. The timer cannot tell: uvloop returns a plain handle for a time that has passed."""

    def note(self, transaction: Transaction, now_ms: TimestampMs) -> None:
        """Update the deadline from the transaction's new state."""
        name = transaction.transactional_id
        if transaction.state is not TransactionState.ONGOING:
            self._deadlines.pop(name, None)
        elif name not in self._deadlines:
            left_s = left_ms(transaction, now_ms=now_ms) / 1000
            deadline = self._deadlines[name] = asyncio.get_running_loop().time() + left_s
            if deadline < self._rings_at:
                self._arm(deadline)

    def due(self) -> list[str]:
        """The ids whose transactions have timed out."""
        now = asyncio.get_running_loop().time()
        return [name for name, deadline in self._deadlines.items() if deadline <= now]

    def is_due(self, name: str) -> bool:
        return self._deadlines.get(name, inf) <= asyncio.get_running_loop().time()

    def stop(self) -> None:
        self._deadlines.clear()
        self._on_due = lambda: None  # ends the reference cycle with the shard
        if self._timer is not None:
            self._timer.cancel()

    def _arm(self, at: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer, self._rings_at = asyncio.get_running_loop().call_at(at, self._ring), at

    def _ring(self) -> None:
        self._timer, self._rings_at = None, inf
        if self._deadlines:
            if self.due():
                self._on_due()
            self._arm(max(min(self._deadlines.values()), asyncio.get_running_loop().time() + AGAIN_S))
