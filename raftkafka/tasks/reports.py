"""Asks the cluster about a job for a program, which may have no event loop. Layer 5."""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Sequence
from typing import Final, NamedTuple, TypeVar

from raftkafka.client.admin.admin import Admin
from raftkafka.client.jobs.calls import Call
from raftkafka.client.jobs.finding import find
from raftkafka.client.jobs.results import Result, ResultSearch
from raftkafka.client.jobs.states import FoundJob, JobState
from raftkafka.tasks.connection import client_settings, shared_producer
from raftkafka.tasks.diversions import DIVERSIONS

_T = TypeVar("_T")

TIMEOUT_MS: Final = 15_000
"""Of each request, as for `enqueue`."""


class Report(NamedTuple):
    """`changed_ms` is the time of the job's last record. A dead job has the `error_type` and the whole `error`."""

    call: Call
    topic: str
    state: JobState
    attempts: int
    changed_ms: int
    error_type: str | None = None
    error: str | None = None
    result: Result | None = None


def report_of(job: FoundJob, result: Result | None = None) -> Report:
    error_type = None if job.letter is None else job.letter.error_type
    return Report(job.call, job.topic, job.state, job.attempts, job.timestamp_ms, error_type, job.error, result)


async def report_on(job_id: str, topics: Sequence[str], *, with_result: bool) -> Report | None:
    """On the job in one of these queues. Raises RaftKafkaError."""
    if DIVERSIONS:
        return next(filter(None, [DIVERSIONS[-1]._report(topic, job_id) for topic in topics]), None)
    async with new_admin() as admin:
        if (trail := await find(admin, job_id, topics)) is None:
            return None
        has_result = with_result and trail.job.state is JobState.DONE
        result = await ResultSearch(admin, trail.job.topic, job_id).anywhere() if has_result else None
        return report_of(trail.job, result)


def new_admin() -> Admin:
    return Admin(default_api_timeout_ms=TIMEOUT_MS, **client_settings())


def blocking(work: Callable[[], Coroutine[object, None, _T]]) -> _T:
    """Run it on the event loop of the process's producer. With an `InMemoryQueue` it never waits, and needs no loop."""
    if DIVERSIONS:
        try:
            work().send(None)
        except StopIteration as end:
            outcome: _T = end.value
            return outcome
    outcomes: list[_T] = []

    async def run() -> None:
        outcomes.append(await work())

    shared_producer()._run_beside(run).result()
    return outcomes[0]
