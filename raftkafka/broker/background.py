"""Long-running tasks of the broker, whose failures are reported immediately.

Layer 3. asyncio hides a task's exception while the task is referenced, so a follower could silently stop fetching, or a
broker stop sending heartbeats. This module passes the exception to the event loop's handler, where the node decides how
to react.
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from typing import Any, Final, TypeVar

T = TypeVar("T")
DUTY: Final = "raftkafka_duty"
"""The key under which an exception handler finds the name of the background task that has stopped."""


def start(work: Coroutine[Any, Any, T], *, name: str) -> asyncio.Task[T]:
    """Run `work` on the running loop. `name` identifies the task in the log if it fails."""
    task = asyncio.get_running_loop().create_task(work, name=name)
    task.add_done_callback(_tell)
    return task


def _tell(task: asyncio.Task[Any]) -> None:
    if task.cancelled():
        return
    error = task.exception()
    if error is not None:
        task.get_loop().call_exception_handler(
            {"message": f"{task.get_name()} has stopped", "exception": error, "task": task, DUTY: task.get_name()}
        )


class Tasks:
    """Background tasks that their owner stops together."""

    def __init__(self, name: str) -> None:
        self._name = name
        self._running: dict[asyncio.Task[Any], None] = {}

    def start(self, work: Coroutine[Any, Any, object]) -> None:
        task = start(work, name=self._name)
        self._running[task] = None
        task.add_done_callback(lambda done: self._running.pop(done, None))

    def cancel(self) -> None:
        """Cancel the tasks without waiting."""
        for task in list(self._running):
            task.cancel()

    async def stop(self) -> None:
        tasks = list(self._running)
        for task in tasks:
            task.cancel()
        if tasks:
            await asyncio.wait(tasks)
