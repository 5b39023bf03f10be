"""Repeats what has failed at another cluster, without making the caller wait for the same timeout again."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Coroutine, Hashable
from typing import Any, Final

WAIT_S: Final = 1.0


class Retrials:
    """At most one retrial runs for each key. It ends by the timeouts of its requests."""

    def __init__(self) -> None:
        self._running: dict[Hashable, asyncio.Task[None]] = {}

    async def run(self, key: Hashable, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        """Start `work` unless it still runs, and wait up to WAIT_S for it. It goes on after that."""
        if key in self._running:
            return
        task = self._running[key] = asyncio.get_running_loop().create_task(work())
        task.add_done_callback(lambda _: self._running.pop(key))
        await asyncio.wait([task], timeout=WAIT_S)
        if task.done() and not task.cancelled():
            task.result()

    def close(self) -> None:
        for task in self._running.values():
            task.cancel()
