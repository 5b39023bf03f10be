"""Tells the node's table of problems how long work on logs goes: its progress, and the logs in which it fails.

The storage layer knows nothing of background jobs. It runs its steps through a function that the caller passes,
so that function reports the progress.
"""

from __future__ import annotations

from collections.abc import Callable
from contextvars import copy_context
from functools import partial

from raftkafka.broker.jobs import runner
from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.turns import in_slices
from raftkafka.model.slices import PAUSE


async def run_step[T](step: Callable[[], T], /) -> T:
    """Run one step of long work in slices. Its end counts as progress of the current job."""
    result = await in_slices(step)
    runner.progressed()
    return result


async def run_long_step[T](step: Callable[[], T], /) -> T:
    """As `run_step`, for a step that may take minutes, such as the removal of a large log. Each yield point is progress."""
    return await in_slices(_with_progress, step)


def _with_progress[T](step: Callable[[], T]) -> T:
    pause_if_due = PAUSE.get()
    assert pause_if_due is not None

    def yield_point() -> None:
        runner.progressed()
        pause_if_due()

    token = PAUSE.set(yield_point)
    try:
        return step()
    finally:
        PAUSE.reset(token)


def progress_callback() -> Callable[[], None]:
    """A function that reports progress of the current job, even if a callback of other work calls it."""
    return partial(copy_context().run, runner.progressed)


class PassProblems:
    """The problems of work that passes over many logs. A log's problem ends with the first pass that does not meet it.

    So the problem also ends if the log is deleted, or no longer needs the work.
    """

    def __init__(self, kind: TaskKind) -> None:
        self._kind = kind
        self._of_last_pass: set[ProblemKey] = set()
        self._of_this_pass: set[ProblemKey] = set()

    def note(self, log_name: str, cause: str) -> None:
        """The current pass has failed in this log."""
        key = ProblemKey(self._kind, log_name)
        node_problems().note(key, cause)
        self._of_this_pass.add(key)

    def end_pass(self) -> None:
        """The current pass has looked at every log."""
        for key in self._of_last_pass - self._of_this_pass:
            node_problems().solve(key)
        self._of_last_pass = self._of_this_pass
        self._of_this_pass = set()
