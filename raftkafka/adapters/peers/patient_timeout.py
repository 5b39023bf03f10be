"""A timeout for a peer that grows while it runs, if the peer or this node turns out to be slow (ADR 38). Layer 4."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from types import TracebackType
from typing import Final

ROUND_TRIPS: Final = 3
"""A login, or a request that the controller must commit, may wait for a slow node this often."""
EXTENSION_MAX_S: Final = 120.0
"""More than any extension. Timeouts inside the block add this, so that they do not end it early."""
LATE_S: Final = 0.1


class PatientTimeout:
    """Like `asyncio.timeout`, but asks `slack_s` when the time is up. It also waits once more if this node was stalled
    at that time, because the response may be unread.
    """

    __slots__ = ("_base_s", "_deadline", "_loop", "_may_excuse", "_scope", "_slack_s", "_timer")

    def __init__(self, base_s: float, slack_s: Callable[[], float]) -> None:
        self._loop = asyncio.get_running_loop()
        self._base_s = base_s
        self._slack_s = slack_s
        self._deadline = self._loop.time() + base_s
        self._may_excuse = True
        self._scope = asyncio.timeout(None)

    async def __aenter__(self) -> None:
        await self._scope.__aenter__()
        self._timer = self._loop.call_at(self._deadline, self._on_timer, self._deadline)

    async def __aexit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        self._timer.cancel()
        await self._scope.__aexit__(kind, error, traceback)

    def _on_timer(self, due: float) -> None:
        now = max(due, self._loop.time())
        if now - due >= LATE_S and self._may_excuse:
            self._may_excuse = False
            self._deadline = max(self._deadline, now + min(self._base_s, now - due))
        due = self._deadline + ROUND_TRIPS * self._slack_s()
        if due > now:
            self._timer = self._loop.call_at(due, self._on_timer, due)
        else:
            self._scope.reschedule(0)
