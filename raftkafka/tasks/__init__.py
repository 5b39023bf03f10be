"""Functions that run as background jobs, in `rk worker MODULE` (docs/guides/tasks.md)."""

from raftkafka.client.jobs.states import Cancellation, JobState
from raftkafka.client.retry_later import RetryLater
from raftkafka.client.share.errors import RejectRecord
from raftkafka.tasks.connection import client_settings, shared_producer
from raftkafka.tasks.definition import Task, task
from raftkafka.tasks.errors import JobFailedError
from raftkafka.tasks.in_memory import InMemoryQueue, WaitingJob
from raftkafka.tasks.job import Enqueued, Job
from raftkafka.tasks.running import RunningJob, current_job

__all__ = [
    "Cancellation",
    "Enqueued",
    "InMemoryQueue",
    "Job",
    "JobFailedError",
    "JobState",
    "RejectRecord",
    "RetryLater",
    "RunningJob",
    "Task",
    "WaitingJob",
    "client_settings",
    "current_job",
    "shared_producer",
    "task",
]
