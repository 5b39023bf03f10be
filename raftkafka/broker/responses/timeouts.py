"""The deadlines of waiting requests. They share one timer, because nearly all of them end long before theirs."""

from __future__ import annotations

import asyncio
from math import inf
from typing import Final, Protocol

from raftkafka.broker.turns import in_slices
from raftkafka.model.slices import sliced_rows

TIMEOUT_STEP_S: Final = 0.02
"""The waiting requests are searched for expired ones at most this often."""


class Expiring(Protocol):
    def expire(self) -> None:
        """End the wait. May pause."""


class Timeouts:
    """A request removes itself from `deadlines` when its wait ends, also in `expire`. No wait exceeds `wait_max_s`."""

    def __init__(self, wait_max_s: float = inf) -> None:
        self.deadlines: dict[Expiring, float] = {}
        self._wait_max_s = wait_max_s
        self._loop = asyncio.get_running_loop()
        self._now = self._loop.time
        self._timer: asyncio.TimerHandle | None = None
        self._due_at = inf

    def add(self, request: Expiring, timeout_s: float) -> None:
        """Set or replace the deadline of the request."""
        deadline = self.deadlines[request] = self._now() + min(self._wait_max_s, timeout_s)
        if deadline < self._due_at:
            self._wake_at(deadline)

    def _wake_at(self, due_at: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._due_at = due_at
        self._timer = self._loop.call_at(due_at, in_slices, self._expire, due_at)

    def _expire(self, due_at: float) -> None:
        now, earliest = max(due_at, self._now()), inf  # a timer may fire slightly early
        if due_at == self._due_at:
            self._timer, self._due_at = None, inf
        for request in sliced_rows(list(self.deadlines)):
            deadline = self.deadlines.get(request, inf)
            if deadline <= now:
                request.expire()
            elif deadline < earliest:
                earliest = deadline
        if (due_at := max(earliest, now + TIMEOUT_STEP_S)) < self._due_at:
            self._wake_at(due_at)
