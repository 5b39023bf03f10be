"""Timeouts of groups.

Thousands can be due at the same moment, for example one session timeout after a failover, so they are served in slices.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from heapq import heappop, heappush
from math import inf

from raftkafka.broker.backlog import Backlog
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.model.slices import pause


class Timers[K: str]:
    """At most one timer for each key. `on_due` checks for itself whether there is still something to do."""

    def __init__(self, on_due: Callable[[K], None]) -> None:
        self._on_due = on_due
        self._loop = asyncio.get_running_loop()
        self._times: dict[K, float] = {}
        self._heap: list[tuple[float, K]] = []
        """May also hold times that an earlier one has replaced."""
        self._timer: asyncio.Handle | None = None
        self._rings_at = inf
        self._backlog = Backlog()
        self._stopped = False

    def set(self, key: K, at: float) -> None:
        """Call `on_due` at the loop's time `at`, unless the key already has an earlier timer."""
        if at < self._times.get(key, inf) and not self._stopped:
            self._times[key] = at
            heappush(self._heap, (at, key))
            self._arm()

    def stop(self) -> None:
        self._stopped = True
        self._on_due = lambda _: None  # ends the reference cycle with the owner
        self._times.clear()
        self._heap.clear()
        if self._timer is not None:
            self._timer.cancel()

    def _retry(self, key: K, problem: str) -> None:
        self.set(key, self._loop.time() + runner.RETRIES.max_s)

    def _arm(self) -> None:
        if self._heap and (at := self._heap[0][0]) < self._rings_at:
            if self._timer is not None:
                self._timer.cancel()
            self._timer, self._rings_at = self._loop.call_at(at, self._backlog.add, self._ring), at

    def _ring(self) -> None:
        now = self._loop.time()
        try:
            while self._heap and self._heap[0][0] <= now:
                at, key = heappop(self._heap)
                if self._times.get(key) == at:
                    del self._times[key]
                    retry = partial(self._retry, key)
                    with background.contained(TaskKind.GROUP_TIMER, of=key, on_failure=retry):
                        self._on_due(key)
                pause()
        finally:
            if self._timer is not None:
                self._timer.cancel()
            self._timer, self._rings_at = None, inf
            self._arm()
