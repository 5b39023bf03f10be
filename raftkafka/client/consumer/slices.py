"""Lets the event loop run while a reader works through buffered records."""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from typing import Final

SLICE_S: Final = 0.002
BLOCKED_S: Final = 0.05
REST_SHARE: Final = 0.02
REST_MAX_S: Final = 0.1
"""After it was blocked for `BLOCKED_S`, the loop runs for a share of that time. One turn would not be enough: a commit
that needs a new connection takes a dozen, and would time out."""


class Slices:
    """Await `rest` once the loop's time has reached `ends_at`."""

    __slots__ = ("_has_turned", "_loop", "ends_at")

    def __init__(self) -> None:
        self._loop = asyncio.get_running_loop()
        self._begin()

    async def rest(self) -> None:
        if not self._has_turned:
            blocked_s = self._loop.time() - self.ends_at
            await sleep(0 if blocked_s < BLOCKED_S else min(blocked_s * REST_SHARE, REST_MAX_S))
        self._begin()

    def _begin(self) -> None:
        self.ends_at = self._loop.time() + SLICE_S
        self._has_turned = False
        self._loop.call_soon(self._turned)

    def _turned(self) -> None:
        self._has_turned = True
