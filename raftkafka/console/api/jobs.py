"""The jobs of tasks: lists, one job by its id, retries and cancellations."""

from __future__ import annotations

from contextlib import aclosing
from dataclasses import replace
from typing import Annotated, Final

from raftkafka.client.jobs import cancelling, dead_jobs
from raftkafka.client.jobs.calls import topic_of
from raftkafka.client.jobs.finding import Trail, require
from raftkafka.client.jobs.listing import LISTED_STATES, list_jobs
from raftkafka.client.jobs.queue_view import QueueView, queue_topics
from raftkafka.client.jobs.results import visible_result
from raftkafka.client.jobs.states import FoundJob, shown
from raftkafka.console.api.errors import bad_request
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import Range, Says, Size
from raftkafka.console.context import Context
from raftkafka.model.frozen import frozen
from raftkafka.model.queues import QUEUE_PREFIX

JOBS_MAX: Final = 100
_SHOWN_CHARS: Final = 2_000


@frozen
class JobsQuery:
    queue: Annotated[str, Size(0, 249), Says("by default the first that the caller may see")] = ""
    limit: Annotated[int, Range(1, JOBS_MAX), Says("of each state")] = 20


@frozen
class JobName:
    id: Annotated[str, Size(1, _SHOWN_CHARS)]
    queue: Annotated[str, Size(0, 249), Says("by default all that the caller may see")] = ""


@frozen
class Job:
    """Each text is cut after 2,000 characters."""

    id: str
    queue: str
    state: Annotated[str, Says("delayed, waiting, running, retrying, done, dead or cancelled")]
    task: str
    arguments: Annotated[str, Says("as in a call in Python")]
    attempts: int
    enqueued_ms: int | None
    due_ms: int | None
    error: str | None
    result: Annotated[str | None, Says("as in Python; null in a list, and unless the caller may read a stored one")] = (
        None
    )


@frozen
class Jobs:
    queues: tuple[str, ...]
    queue: Annotated[str | None, Says("that of the jobs; null if there is none")]
    jobs: tuple[Job, ...]


@frozen
class JobCancellation:
    outcome: Annotated[str, Says("cancelled, running, ended or unknown. Only after the first, the job will not start")]
    reason: str | None


ROUTES: Final = Routes()


@ROUTES.add("GET", "/jobs", "The first dead and unfinished jobs of a queue")
async def get_jobs(call: Call[JobsQuery, None]) -> Jobs:
    context, admin = call.context, await call.context.admin()
    queues = tuple([each.removeprefix(QUEUE_PREFIX) for each in await queue_topics(admin)])
    if not (queue := call.query.queue or next(iter(queues), "")):
        return Jobs(queues=(), queue=None, jobs=())
    view = await QueueView.open(admin, await _readable_topic(context, queue))
    jobs = []
    async with context.workload.whole_reads, aclosing(list_jobs(view, LISTED_STATES, call.query.limit)) as found:
        async for each in found:
            await context.workload.pace.pause()  # a large job takes as long to show as to decode
            jobs.append(_job(each))
            await context.workload.pace.pause()
    return Jobs(queues=queues, queue=queue, jobs=tuple(jobs))


@ROUTES.add("GET", "/jobs/job", "One job by its id, with its error or result")
async def get_job(call: Call[JobName, None]) -> Job:
    async with call.context.workload.whole_reads:
        trail = await _trail(call.context, call.query)
        result = await visible_result(trail.queue.admin, trail.job)
    if result is None:
        return _job(trail.job)
    if result.error is not None:
        return replace(_job(trail.job), error=result.error[:_SHOWN_CHARS])
    return replace(_job(trail.job), result=shown(result.value, _SHOWN_CHARS))


@ROUTES.add("POST", "/jobs/retry", "Give a dead job to its group again")
async def retry_job(call: Call[NoQuery, JobName]) -> None:
    async with call.context.workload.whole_reads:
        await dead_jobs.retry(await _trail(call.context, call.body))


@ROUTES.add("POST", "/jobs/cancel", "Keep a job from starting, or discard a dead one")
async def cancel_job(call: Call[NoQuery, JobName]) -> JobCancellation:
    async with call.context.workload.whole_reads:
        outcome, reason = await cancelling.cancel(await _trail(call.context, call.body))
    return JobCancellation(outcome=outcome.value, reason=reason)


async def _trail(context: Context, name: JobName) -> Trail:
    admin = await context.admin()
    topics = [await _readable_topic(context, name.queue)] if name.queue else await queue_topics(admin)
    return await require(admin, name.id, topics)


async def _readable_topic(context: Context, queue: str) -> str:
    try:
        topic = topic_of(queue)
    except ValueError as error:
        raise bad_request(str(error)) from None
    await context.broker.admit_to_records(await context.broker.topic(topic))
    return topic


def _job(found: FoundJob) -> Job:
    return Job(
        id=found.call.id[:_SHOWN_CHARS],
        queue=found.queue,
        state=found.state.value,
        task=found.call.task[:_SHOWN_CHARS],
        arguments=found.arguments(_SHOWN_CHARS),
        attempts=found.attempts,
        enqueued_ms=found.call.enqueued_ms,
        due_ms=found.due_ms,
        error=found.error and found.error[:_SHOWN_CHARS],
    )
