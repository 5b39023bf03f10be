"""The jobs of tasks: lists, one job by its id, retries and cancellations."""

from __future__ import annotations

import re
from contextlib import aclosing
from dataclasses import replace
from http import HTTPStatus
from typing import Annotated, Final, Literal

from raftkafka.client.jobs import cancelling, dead_jobs
from raftkafka.client.jobs.calls import topic_of
from raftkafka.client.jobs.finding import Trail, require
from raftkafka.client.jobs.listing import LISTED_STATES, list_jobs
from raftkafka.client.jobs.queue_view import QueueView, queue_topics
from raftkafka.client.jobs.results import visible_result
from raftkafka.client.jobs.states import FoundJob, JobState, cut, shown
from raftkafka.console.api.errors import HttpError, bad_request
from raftkafka.console.api.listing import After, Next
from raftkafka.console.api.routes import Call, NoQuery, Routes
from raftkafka.console.api.schema import Range, Says, Size
from raftkafka.console.context import Context
from raftkafka.console.job_pages import JobPage, Place
from raftkafka.console.letter_search import Sought
from raftkafka.model.frozen import frozen
from raftkafka.model.queues import QUEUE_PREFIX

JOBS_MAX: Final = 100
_SHOWN_CHARS: Final = 2_000
_PLACE: Final = re.compile(r"([0-9])-([0-9]{1,9})-([0-9]{1,18})")


@frozen
class JobsQuery:
    """With `state`, `search` or `after`, the answer is a page of one list. Otherwise it has the first jobs of each state."""

    queue: Annotated[str, Size(0, 249), Says("by default the first that the caller may see")] = ""
    limit: Annotated[int, Range(1, JOBS_MAX), Says("of the page, or of each state")] = 20
    state: Literal["any", "dead", "running", "retrying", "waiting", "delayed"] | None = None
    search: Annotated[str, Size(0, 1_000), Says("a case-insensitive substring of the id, task, arguments or error")] = (
        ""
    )
    after: After = None


@frozen
class JobName:
    id: Annotated[str, Size(1, _SHOWN_CHARS)]
    queue: Annotated[str, Size(0, 249), Says("by default all that the caller may see")] = ""


@frozen
class SeenJob(JobName):
    """A step is refused with 409 if the job has died, or has left the state `dead`, since the caller has seen it."""

    state: Annotated[str | None, Size(1, 20)] = None
    attempts: Annotated[int | None, Range()] = None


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
    next: Next = None


@frozen
class JobCancellation:
    outcome: Annotated[str, Says("cancelled, running, ended or unknown. Only after the first, the job will not start")]
    reason: str | None


ROUTES: Final = Routes()


@ROUTES.add("GET", "/jobs", "The dead and unfinished jobs of a queue")
async def get_jobs(call: Call[JobsQuery, None]) -> Jobs:
    """Returns the first jobs of each state. With `state` or `search`, it returns a page of one list."""
    context, query, admin = call.context, call.query, await call.context.admin()
    queues = tuple([each.removeprefix(QUEUE_PREFIX) for each in await queue_topics(admin)])
    if not (queue := query.queue or next(iter(queues), "")):
        return Jobs(queues=(), queue=None, jobs=())
    view = await QueueView.open(admin, await _readable_topic(context, queue))
    states = LISTED_STATES if query.state in (None, "any") else (JobState(query.state),)
    page = JobPage(admin, view, states, Sought(query.search), context.workload.pace)
    if query.state or query.search or query.after:
        source = page.jobs(_place(query.after), query.limit)
    else:
        source = list_jobs(view, states, query.limit)
    jobs = []
    async with context.workload.whole_reads, aclosing(source) as found:
        async for each in found:
            await context.workload.pace.pause()  # a large job takes as long to show as to decode
            jobs.append(_job(each))
            await context.workload.pace.pause()
    return Jobs(queues=queues, queue=queue, jobs=tuple(jobs), next=page.next and "-".join(map(str, page.next)))


@ROUTES.add("GET", "/jobs/job", "One job by its id, with its error or result")
async def get_job(call: Call[JobName, None]) -> Job:
    """Searches all queues unless it gets a `queue`. The status is 404 if there is no such job."""
    async with call.context.workload.whole_reads:
        trail = await _trail(call.context, call.query)
        result = await visible_result(trail.queue.admin, trail.job)
    if result is None:
        return _job(trail.job)
    if result.error is not None:
        return replace(_job(trail.job), error=cut(result.error, _SHOWN_CHARS))
    return replace(_job(trail.job), result=shown(result.value, _SHOWN_CHARS))


@ROUTES.add("POST", "/jobs/retry", "Give a dead job to its group again")
async def retry_job(call: Call[NoQuery, SeenJob]) -> None:
    """The status is 400 unless the job is dead."""
    async with call.context.workload.whole_reads:
        await dead_jobs.retry(await _as_seen(call.context, call.body))


@ROUTES.add("POST", "/jobs/cancel", "Keep a job from starting, or discard a dead one")
async def cancel_job(call: Call[NoQuery, SeenJob]) -> JobCancellation:
    async with call.context.workload.whole_reads:
        outcome, reason = await cancelling.cancel(await _as_seen(call.context, call.body))
    return JobCancellation(outcome=outcome.value, reason=reason)


def _place(after: str | None) -> Place:
    if not after:
        return Place()
    if (found := _PLACE.fullmatch(after)) is None:
        raise bad_request("after: this is no place in a list of jobs")
    return Place(*map(int, found.groups()))


async def _as_seen(context: Context, seen: SeenJob) -> Trail:
    trail = await _trail(context, seen)
    job, is_dead = trail.job, trail.job.state is JobState.DEAD
    has_moved = seen.state is not None and (seen.state == JobState.DEAD) != is_dead
    if has_moved or (is_dead and seen.attempts not in (None, job.attempts)):
        text = f"the job has changed since it was shown: it is {job.state} now, after {job.attempts} attempts"
        raise HttpError(HTTPStatus.CONFLICT, "JOB_CHANGED", text)
    return trail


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
        error=found.error and cut(found.error, _SHOWN_CHARS),
    )
