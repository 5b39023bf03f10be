"""The timer with which the controller ends sessions that have timed out.

Invariant: a pause of this node ends no session, because its heartbeats may wait unread in the node's sockets.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

CHECKS_PER_TIMEOUT: Final = 10


class SessionTimer:
    """Calls `check` ten times within `timeout_s`. It calls `restart` instead if it fires more than half a timeout late."""

    def __init__(self, *, timeout_s: float, check: Callable[[], None], restart: Callable[[], None]) -> None:
        self._timeout_s = timeout_s
        self._check = check
        self._restart = restart
        self._handle: asyncio.TimerHandle | None = None
        self._due_at = 0.0

    def start(self) -> None:
        """Restart all sessions, and check them from now on."""
        self._restart()
        self._due_at = asyncio.get_running_loop().time()
        self._fire()

    def cancel(self) -> None:
        """Stop checking."""
        if self._handle is not None:
            self._handle.cancel()
            self._handle = None

    def _fire(self) -> None:
        loop = asyncio.get_running_loop()
        now = loop.time()
        late_s = now - self._due_at
        self._due_at = now + self._timeout_s / CHECKS_PER_TIMEOUT
        self._handle = loop.call_at(self._due_at, self._fire)
        if late_s > self._timeout_s / 2:
            self._restart()
        else:
            self._check()
