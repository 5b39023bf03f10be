"""The invariants Q1 to Q3 of docs/internals/invariants.md."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import islice

from raftkafka.tasks import JobState
from tests.simulation.tasks.history import TaskHistory


def every_job_ends(history: TaskHistory) -> Iterator[str]:
    """The product's word is not enough: it calls a lost job done."""
    for job_id, fate in history.jobs.items():
        is_true = {
            JobState.DONE: fate.has_returned,
            JobState.CANCELLED: fate.is_asked_to_cancel,
            JobState.DEAD: job_id in history.letters,
        }
        if fate.state is None or is_true.get(fate.state):
            continue
        if fate.state in is_true:
            yield f"Q1: job {job_id} counts as {fate.state}, but is not: {fate}"
        else:
            yield f"Q1: job {job_id} is {fate.state} in the end"


def cancelled_jobs_rest(history: TaskHistory) -> Iterator[str]:
    for job_id, fate in history.jobs.items():
        if late := [each - fate.cancelled_at for each in fate.admissions if each > fate.cancelled_at]:
            yield f"Q2: job {job_id} starts {late[0]:.4f} s after its cancellation"


def each_tick_once(history: TaskHistory) -> Iterator[str]:
    for tick in sorted({*history.due_ticks, *history.enqueued_ticks}):
        if (count := history.enqueued_ticks[tick]) != (wanted := int(tick in history.due_ticks)):
            yield f"Q3: the tick {tick} is enqueued {count} times instead of {wanted}"


def violations(history: TaskHistory) -> list[str]:
    checks = (every_job_ends, cancelled_jobs_rest, each_tick_once)
    return [each for check in checks for each in islice(check(history), 3)]
