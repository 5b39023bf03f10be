"""A job by its id.

The modules that ask the cluster are imported on first use: most programs only enqueue.
"""

from __future__ import annotations

from functools import partial
from typing import Any, NamedTuple

from raftkafka.client.jobs.calls import DEFAULT_QUEUE, topic_of
from raftkafka.client.jobs.states import Cancellation, JobState
from raftkafka.client.producer.due_times import Delay
from raftkafka.model.queues import QUEUE_PREFIX
from raftkafka.model.schedules import owner_of
from raftkafka.tasks.diversions import DIVERSIONS
from raftkafka.tasks.limits import seconds_of


class Job:
    """The job with this id in this queue. Each call asks the cluster, and may raise RaftKafkaError.

    The calls block, and each has an async form.

    An id from `enqueue` or cron tells where the job's record is. The search for any other id reads the whole queue. For
    a job that has run, it also reads the retries and dead letters since the job's time.
    """

    def __init__(self, id: str, queue: str = DEFAULT_QUEUE) -> None:  # noqa: A002 - the name of the field
        if not isinstance(id, str):
            raise TypeError(f"a job's id must be a str, not {type(id).__name__}")
        self.id = id
        self.queue = queue
        self._topic = topic_of(queue)

    def __repr__(self) -> str:
        return f"Job({self.id!r}, {self.queue!r})"

    def state(self) -> JobState:
        from raftkafka.tasks.reports import blocking

        return blocking(self.astate)

    def cancel(self) -> Cancellation:
        """Keep the job from starting, or discard it if it is dead. The outcome is true only if it will not start again.

        A running job is not interrupted, but workers do not start it again unless it is unique. The outcome is UNKNOWN
        if the job is not found, or may still run for one of these reasons:

        - The job is unique, and has left its schedule.
        - A worker is older than 0.7.0, or lacks the permissions for `tasks-marks.QUEUE`.
        - Several groups take the queue's jobs.
        - The cluster has ACLs, and no worker runs.

        A cancellation is a mark in the compacted topic `tasks-marks.QUEUE`. A busy worker reads the marks four times a
        second, so the call takes a quarter of a second, and jobs wait while that topic is unavailable. Workers remove a
        mark after a week, once retention has removed its job. The call cannot foresee a worker that starts later and
        reads no marks, and cannot stop an attempt that has lost its lock.
        """
        from raftkafka.tasks.reports import blocking

        return blocking(self.acancel)

    def result(self, timeout: Delay) -> Any:
        """Wait for the value that a task with `result=True` returns. `timeout` is a timedelta, or seconds.

        Raises:
            JobFailedError: the job is dead or cancelled.
            TimeoutError: the job has not ended yet.
            LookupError: the job is unknown, or is done without a stored result.
        """
        from raftkafka.tasks.reports import blocking

        return blocking(partial(self.aresult, timeout))

    async def astate(self) -> JobState:
        from raftkafka.tasks.reports import report_on

        report = await report_on(self.id, [self._topic], with_result=False)
        return JobState.UNKNOWN if report is None else report.state

    async def acancel(self) -> Cancellation:
        from raftkafka.client.jobs.cancelling import cancel
        from raftkafka.client.jobs.finding import find
        from raftkafka.tasks.reports import new_admin

        if DIVERSIONS:
            return DIVERSIONS[-1]._cancel(self._topic, self.id)
        async with new_admin() as admin:
            trail = await find(admin, self.id, [self._topic])
            return Cancellation.UNKNOWN if trail is None else (await cancel(trail)).cancellation

    async def aresult(self, timeout: Delay) -> Any:  # noqa: ASYNC109 - as in `result`
        from raftkafka.tasks.waiting import result_of

        return await result_of(self.id, self._topic, seconds_of("timeout", timeout, least_s=0))


class Enqueued(NamedTuple):
    """A stored job, and the place of its record, which for a delayed job is in a schedule. It has the calls of `Job`."""

    id: str
    topic: str
    partition: int
    offset: int

    def state(self) -> JobState:
        return self._job().state()

    def cancel(self) -> Cancellation:
        return self._job().cancel()

    def result(self, timeout: Delay) -> Any:
        return self._job().result(timeout)

    async def astate(self) -> JobState:
        return await self._job().astate()

    async def acancel(self) -> Cancellation:
        return await self._job().acancel()

    async def aresult(self, timeout: Delay) -> Any:  # noqa: ASYNC109 - as in `result`
        return await self._job().aresult(timeout)

    def _job(self) -> Job:
        return Job(self.id, owner_of(self.topic).removeprefix(QUEUE_PREFIX))
