"""What a program learns about a job, from a cluster or from a test's queue."""

from __future__ import annotations

from typing import NamedTuple

from raftkafka.client.jobs.calls import Call
from raftkafka.client.jobs.results import Result
from raftkafka.client.jobs.states import FoundJob, JobState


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
