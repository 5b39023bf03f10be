"""Detects overdue responses from leaders.

A suspended process or a partitioned machine keeps its connections open. Waiting for the request timeout would stall its
partitions for half a minute, long after a new leader was elected.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from raftkafka.client.connection.router import Router

OVERDUE_AFTER_S: Final = 1.0
"""When a response is this late, check whether leadership has moved."""

LOOK_AGAIN_S: Final = 0.3
"""The interval between checks while a response is overdue."""


class AwaitedAnswers[Asked]:
    """Tracks pending requests and keeps refreshing metadata while one is overdue.

    Calls `abandon` for a request once `moved` reports that one of its partitions has a new leader.
    """

    def __init__(
        self,
        *,
        router: Router,
        moved: Callable[[Asked], bool],
        abandon: Callable[[Asked], None],
        overdue_after_s: float,
    ) -> None:
        self._router = router
        self._moved = moved
        self._abandon = abandon
        self._overdue_after_s = overdue_after_s
        self._due: dict[Asked, float] = {}
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        router.on_update.append(self._look)

    def add(self, asked: Asked, *, due_s: float = 0.0) -> None:
        """An answer is due `due_s` seconds from now."""
        self._due[asked] = self._loop.time() + due_s + self._overdue_after_s
        if self._timer is None:
            self._timer = self._loop.call_later(self._overdue_after_s, self._watch)

    def discard(self, asked: Asked) -> None:
        """Stop tracking a request that has completed or failed."""
        self._due.pop(asked, None)

    def stop(self) -> None:
        self._router.on_update.remove(self._look)
        if self._timer is not None:
            self._timer.cancel()

    def _watch(self) -> None:
        self._timer = None
        if self._due:
            overdue = self._overdue()
            if overdue:
                self._router.request_update()
            self._timer = self._loop.call_later(LOOK_AGAIN_S if overdue else self._overdue_after_s, self._watch)

    def _overdue(self) -> list[Asked]:
        now = self._loop.time()
        return [asked for asked, due in self._due.items() if due <= now]

    def _look(self) -> None:
        for asked in self._overdue():
            if self._moved(asked):
                self._abandon(asked)
