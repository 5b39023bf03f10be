"""Repeats and retries background work, and tells the node's table of problems how it goes.

These functions run inside a task of `background.start`, whose kind and subject name its problems. Invariant: a
task counts as busy unless it is inside `idle`, so a wait that the task did not expect always raises the alarm.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager, suppress
from contextvars import ContextVar
from typing import Final

from raftkafka.broker.jobs.problems import Job, ProblemKey
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError

RETRIES: Final = Backoff(first_s=0.1, max_s=10.0)
GRACE_S: Final = 15.0
"""An expected error is a problem only if it lasts this long, because every election and restart causes some."""

CURRENT_JOB: Final[ContextVar[Job | None]] = ContextVar("job", default=None)

Errors = tuple[type[Exception], ...]


def current_job() -> Job | None:
    """The job that runs this code, or whose slices or child tasks do. None in a request."""
    job = CURRENT_JOB.get()
    if job is None or job.has_ended:
        return None
    return job


def progressed() -> None:
    """Restart the current job's alarm. Work that may take longer than `problems.STALL_S` calls this after each step."""
    job = current_job()
    if job is not None and job.busy_since is not None:
        job.busy_since = job.problems.now()


async def idle[T](waiting: Awaitable[T]) -> T:
    """Wait without an alarm: for new work, for a timer, or for another job that has an alarm of its own."""
    job = current_job()
    # A child task inherits the job, but its waits must not hide that the job itself hangs.
    if job is None or job.task is not asyncio.current_task():
        return await waiting
    if job.busy_since is None:
        return await waiting  # The end of this wait must not end an enclosing `idle`.
    job.busy_since = None
    try:
        return await waiting
    finally:
        job.busy_since = job.problems.now()


async def pause(delay_s: float, *, wake: asyncio.Event | None = None) -> None:
    """Be idle for `delay_s` seconds, or until `wake` is set."""
    if wake is None:
        await idle(sleep(delay_s))
        return
    with suppress(TimeoutError):
        async with asyncio.timeout(delay_s):
            await idle(wake.wait())


def failed(*causes: str, grace_s: float = GRACE_S, age_s: float = 0.0) -> None:
    """Note why the current job cannot do its work. Without causes, this does nothing.

    The problem ends with `succeeded`, with a round of `repeat` that does not fail, or with the job.
    """
    job = current_job()
    if job is not None and causes:
        job.problems.note(job.key, *causes, grace_s=grace_s, age_s=age_s)
        attach(job, job.key)


def succeeded() -> None:
    """End the problem that `failed` has noted for the current job. This also counts as progress."""
    job = current_job()
    if job is None:
        return
    progressed()
    if job.key in job.noted:
        job.noted.remove(job.key)
        job.problems.solve(job.key)
    if job.round is not None:
        job.round.discard(job.key)


def attach(job: Job, key: ProblemKey) -> None:
    """Let a problem end with the job, or with its next round that does not meet the problem again."""
    job.noted.add(key)
    if job.round is not None:
        job.round.add(key)


def cause_of(error: Exception) -> str:
    """An expected error, as a sentence for the operator."""
    if isinstance(error, ApiError) and error.message:
        return error.message
    return str(error) or type(error).__name__


async def retry[T](
    attempt: Callable[[], Awaitable[T]], *, on: Errors, backoff: Backoff = RETRIES, grace_s: float = GRACE_S
) -> T:
    """Call `attempt` until it returns, and return its result. The errors in `on` are the job's problem until then."""
    failures = 0
    while True:
        try:
            result = await attempt()
        except on as error:
            failures += 1
            failed(cause_of(error), grace_s=grace_s)
        else:
            succeeded()
            return result
        await pause(backoff.delay_s(failures))


async def repeat(
    work: Callable[[], Awaitable[object]],
    *,
    every_s: float | Callable[[], float],
    on: Errors = (),
    backoff: Backoff | None = None,
    grace_s: float = GRACE_S,
    wake: asyncio.Event | None = None,
) -> None:
    """Run `work` now, and again `every_s` seconds after each round, until the task is cancelled.

    Args:
        every_s: A function is asked after each round.
        on: The errors that a round expects. They are the job's problem until a round succeeds.
        backoff: The pauses after such errors. By default, they are as long as after a success.
        wake: Setting this event ends a pause. It is cleared before each round.
    """
    failures = 0
    while True:
        if wake is not None:
            wake.clear()
        with _round():
            try:
                await work()
            except on as error:
                failures += 1
                failed(cause_of(error), grace_s=grace_s)
            else:
                failures = 0

        if failures and backoff is not None:
            delay_s = backoff.delay_s(failures)
        elif callable(every_s):
            delay_s = every_s()
        else:
            delay_s = every_s
        await pause(delay_s, wake=wake)


@contextmanager
def _round() -> Iterator[None]:
    """Solve the job's problems that the block does not meet again. After an exception, nothing is known to be solved."""
    job = current_job()
    if job is None:
        yield
        return
    met: set[ProblemKey] = set()
    job.round = met
    yield  # After an exception the round stays open, so that `background.report` attaches the exception to it.
    job.round = None
    for key in job.noted - met:
        job.problems.solve(key)
    job.noted = met
