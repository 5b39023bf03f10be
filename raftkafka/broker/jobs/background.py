"""Runs background tasks, and keeps an unexpected exception within the unit that `task_kinds` gives the task.

Invariant: every such exception reaches the event loop's handler at once, where the node logs and counts it,
and ends if the unit is the node. asyncio alone hides a task's exception while the task is referenced. The exception also
enters the node's table of problems, which watches every task for stalls.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Hashable, Iterator
from contextlib import contextmanager
from functools import partial
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.problems import Job, ProblemKey, Symptom, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind

KIND: Final = "raftkafka_task"
"""The key under which an exception handler finds the kind of the task that has failed."""
EXCEPTION_LASTS_S: Final = 30.0
"""An exception is a problem until it has not recurred for this long. That is longer than the pause before a restart."""

Work = Callable[[], Awaitable[object]]
OnFailure = Callable[[str], object]
"""Stops the unit, or prepares the next attempt. It gets a description of the failure for a status or a response."""


def report(kind: TaskKind, error: BaseException, *, of: Hashable = None) -> str:
    """Pass an unexpected exception to the loop's handler, and return its description. `of` names the unit."""
    key = ProblemKey(kind, of, Symptom.EXCEPTION)
    asyncio.get_running_loop().call_exception_handler({"message": f"{key} has failed", "exception": error, KIND: kind})
    # The exception's text may quote records or secrets, so only the log has it.
    cause = f"{kind} has failed with {type(error).__name__}; see the node's log"
    job = runner.current_job()
    if job is not None and job.round is not None and job.key.kind.restarts:
        # The next round may be minutes away, and only it can tell whether the work has recovered. A job that does not
        # restart may have no next round, and would take the problem with it.
        job.problems.note(key, cause)
        runner.attach(job, key)
    else:
        node_problems().note(key, cause, lasts_s=EXCEPTION_LASTS_S)
    return cause


@contextmanager
def contained(kind: TaskKind, *, of: Hashable = None, on_failure: OnFailure | None = None) -> Iterator[None]:
    """Report an exception of the block, and continue after it. A task that serves many units puts each in a block."""
    try:
        yield
    except Exception as error:  # noqa: BLE001 - reported
        problem = report(kind, error, of=of)
        if on_failure is not None:
            with contained(kind, of=of):
                on_failure(problem)


def start(
    kind: TaskKind, work: Work, *, of: Hashable = None, on_failure: OnFailure | None = None
) -> asyncio.Task[None]:
    """Run `work` on the running loop, and again after a failure if its kind restarts. The task never raises."""
    return asyncio.get_running_loop().create_task(_supervise(kind, work, of, on_failure), name=kind)


async def _supervise(kind: TaskKind, work: Work, of: Hashable, on_failure: OnFailure | None) -> None:
    problems = node_problems()
    job = Job(kind, of, problems)
    runner.CURRENT_JOB.set(job)
    problems.add_job(job)
    try:
        failures = 0
        while True:
            began = problems.now()
            has_failed = True
            with contained(kind, of=of, on_failure=on_failure):
                await attempt(kind, work)
                has_failed = False
            job.round = None  # An exception leaves its round open.
            if not (has_failed and kind.restarts):
                return
            if problems.now() - began >= runner.RETRIES.max_s:
                failures = 0  # The task has worked for a while, so the next attempt comes soon.
            failures += 1
            await runner.pause(runner.RETRIES.delay_s(failures))
    finally:
        problems.remove_job(job)


def attempt(kind: TaskKind, work: Work) -> Awaitable[object]:
    """One run of a task. The simulator replaces this function to inject exceptions."""
    return work()


class Single:
    """A background task that runs at most once at a time."""

    def __init__(self, kind: TaskKind, work: Work, *, of: Hashable = None, on_failure: OnFailure | None = None) -> None:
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

    def start(self, kind: TaskKind, work: Work, *, of: Hashable = None, on_failure: OnFailure | None = None) -> None:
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
