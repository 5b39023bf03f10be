"""Asks the cluster about a job for a program, which may have no event loop."""

from __future__ import annotations

from collections.abc import Callable, Coroutine, Sequence
from typing import Final

from raftkafka.client.admin.admin import Admin
from raftkafka.client.jobs.finding import find
from raftkafka.client.jobs.report import Report, report_of
from raftkafka.client.jobs.results import ResultSearch
from raftkafka.client.jobs.states import JobState
from raftkafka.tasks.connection import client_settings, shared_producer
from raftkafka.tasks.diversions import DIVERSIONS

TIMEOUT_MS: Final = 15_000
"""Of each request, as for `enqueue`."""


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


def blocking[T](work: Callable[[], Coroutine[object, None, T]]) -> T:
    """Run it on the event loop of the process's producer. With an `InMemoryQueue` it never waits, and needs no loop."""
    if DIVERSIONS:
        try:
            work().send(None)
        except StopIteration as end:
            outcome: T = end.value
            return outcome
    outcomes: list[T] = []

    async def run() -> None:
        outcomes.append(await work())

    shared_producer()._run_beside(run).result()
    return outcomes[0]
