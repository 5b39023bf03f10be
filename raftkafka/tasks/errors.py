"""The error of a job without a result."""

from __future__ import annotations

from raftkafka.client.jobs.states import JobState
from raftkafka.model.errors import RaftKafkaError


class JobFailedError(RaftKafkaError):
    """The job is dead or cancelled, as its `state` says. `error` is the last line of its traceback, if it has failed."""

    def __init__(self, job_id: str, state: JobState, error: str | None) -> None:
        super().__init__(f"job {job_id} is {state}" + (f": {error}" if error else ""))
        self.state = state
        self.error = error
