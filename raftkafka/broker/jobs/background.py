"""Runs background tasks, and keeps an unexpected exception within the unit that `task_kinds` gives the task.

Layer 3. Invariant: every such exception reaches the event loop's handler at once, where the node logs and counts it,
and ends if the unit is the node. asyncio alone hides a task's exception while the task is referenced.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Final

from raftkafka.broker.jobs.task_kinds import TaskKind

KIND: Final = "raftkafka_task"
"""The key under which an exception handler finds the kind of the task that has failed."""
RESTART_MIN_S: Final = 0.1
RESTART_MAX_S: Final = 10.0
"""The pause before a restart doubles up to this limit. It is short again once a task has run for as long."""

Work = Callable[[], Awaitable[object]]
OnFailure = Callable[[str], object]
"""Stops the unit, or prepares the next attempt. It gets a description of the failure for a status or a response."""


def report(kind: TaskKind, error: BaseException, *, of: object = None) -> str:
    """Pass an unexpected exception to the loop's handler, and return its description. `of` names the unit."""
    name = kind if of is None else f"{kind} ({of})"
    asyncio.get_running_loop().call_exception_handler({"message": f"{name} has failed", "exception": error, KIND: kind})
    # The exception's text may quote records or secrets, so only the log has it.
    return f"{kind} has failed with {type(error).__name__}; see the node's log"


@contextmanager
def contained(kind: TaskKind, *, of: object = None, on_failure: OnFailure | None = None) -> Iterator[None]:
    """Report an exception of the block, and continue after it. A task that serves many units puts each in a block."""
    try:
        yield
    except Exception as error:  # noqa: BLE001 - reported
        problem = report(kind, error, of=of)
        if on_failure is not None:
            with contained(kind, of=of):
                on_failure(problem)


def start(kind: TaskKind, work: Work, *, of: object = None, on_failure: OnFailure | None = None) -> asyncio.Task[None]:
    """Run `work` on the running loop, and again after a failure if its kind restarts. The task never raises."""
    return asyncio.get_running_loop().create_task(_supervise(kind, work, of, on_failure), name=kind)


async def _supervise(kind: TaskKind, work: Work, of: object, on_failure: OnFailure | None) -> None:
    now, pause_s = asyncio.get_running_loop().time, 0.0
    while True:
        began, has_failed = now(), True
        with contained(kind, of=of, on_failure=on_failure):
            await attempt(kind, work)
            has_failed = False
        if not (has_failed and kind.restarts):
            return
        pause_s = min(2 * pause_s, RESTART_MAX_S) if pause_s and now() - began < RESTART_MAX_S else RESTART_MIN_S
        await sleep(pause_s)


def attempt(kind: TaskKind, work: Work) -> Awaitable[object]:
    """One run of a task. The simulator replaces this function to inject exceptions."""
    return work()


class Single:
    """A background task that runs at most once at a time."""

    def __init__(self, kind: TaskKind, work: Work, *, of: object = None, on_failure: OnFailure | None = None) -> None:
        self._start = partial(start, kind, work, of=of, on_failure=on_failure)
        self._task: asyncio.Task[None] | None = None

    def start(self) -> asyncio.Task[None]:
        """Start the task, unless it is running or waits for its restart."""
        if self._task is None or self._task.done():
            self._task = self._start()
        return self._task

    def cancel(self) -> None:
        """Cancel the task without waiting."""
        if self._task is not None:
            self._task.cancel()
            self._task = None

    async def stop(self) -> None:
        if self._task is not None:
            self._task.cancel()
            await asyncio.wait([self._task])


class Tasks:
    """Background tasks that their owner stops together."""

    def __init__(self) -> None:
        self._running: dict[asyncio.Task[None], None] = {}

    def start(self, kind: TaskKind, work: Work, *, of: object = None, on_failure: OnFailure | None = None) -> None:
        task = start(kind, work, of=of, on_failure=on_failure)
        self._running[task] = None
        task.add_done_callback(self._running.pop)

    def cancel(self) -> None:
        """Cancel the tasks without waiting."""
        for task in list(self._running):
            task.cancel()

    async def stop(self) -> None:
        self.cancel()
        if self._running:
            await asyncio.wait(list(self._running))
