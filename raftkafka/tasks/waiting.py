"""Waits for the result of a job.

A failure is read from the job's dead letter, so it is reported also if the job's process was killed.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from typing import Any, Final

from raftkafka.client.jobs.finding import find
from raftkafka.client.jobs.report import Report, report_of
from raftkafka.client.jobs.results import Result, ResultSearch
from raftkafka.client.jobs.states import UNFINISHED, JobState
from raftkafka.tasks.diversions import DIVERSIONS
from raftkafka.tasks.errors import JobFailedError
from raftkafka.tasks.reports import new_admin

PAUSE_FIRST_S: Final = 0.01
PAUSE_MAX_S: Final = 0.5


async def result_of(job_id: str, topic: str, timeout_s: float) -> Any:
    """Raises as `Job.result` does. It looks at least once, however short the timeout is."""
    if DIVERSIONS:
        return _value(job_id, DIVERSIONS[-1]._report(topic, job_id))
    now = asyncio.get_running_loop().time
    deadline, pause_s = now() + timeout_s, PAUSE_FIRST_S
    async with new_admin() as admin:
        results, trail = ResultSearch(admin, topic, job_id), await find(admin, job_id, [topic])
        while trail is not None and trail.job.state in UNFINISHED and now() < deadline:
            if (result := await results.recent()) is not None:
                return _stored(job_id, result)
            await sleep(min(pause_s, deadline - now()))
            pause_s = min(2 * pause_s, PAUSE_MAX_S)
            await trail.look()
        has_ended = trail is None or trail.job.state is JobState.DONE
        if has_ended and (result := await results.anywhere()) is not None:  # it may outlive the job's record
            return _stored(job_id, result)
        return _value(job_id, None if trail is None else report_of(trail.job))


def _stored(job_id: str, result: Result) -> Any:
    if result.error is not None:
        raise JobFailedError(job_id, JobState.DONE, result.error)
    return result.value


def _value(job_id: str, report: Report | None) -> Any:
    if report is None:
        raise LookupError(f"job {job_id} is unknown: it was not enqueued in this queue, or retention has removed it")
    if report.result is not None:
        return _stored(job_id, report.result)
    if report.state in UNFINISHED:
        raise TimeoutError(f"{report.call} has no result yet: it is {report.state}")
    if report.state is JobState.DONE:
        raise LookupError(f"{report.call} is done, but its task lacks result=True, or its result has expired")
    raise JobFailedError(job_id, report.state, report.error)
