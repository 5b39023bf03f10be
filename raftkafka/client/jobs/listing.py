"""Lists the first jobs of a queue that are unfinished or dead."""

from __future__ import annotations

from collections.abc import AsyncGenerator, Collection
from contextlib import aclosing
from itertools import chain, islice
from typing import Final

from raftkafka.client.admin.dead_letters import DeadLetter
from raftkafka.client.admin.redrive_records import origin_in
from raftkafka.client.jobs.ids import key_of
from raftkafka.client.jobs.logs import partitions_of
from raftkafka.client.jobs.marks import CANCELLED, MarkedKeys
from raftkafka.client.jobs.queue_view import QueueView
from raftkafka.client.jobs.settled import SettledLetters
from raftkafka.client.jobs.states import UNFINISHED, FoundJob, JobState, job_in
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.api.schedules import LISTED_MAX
from raftkafka.model.schedules import schedule_of
from raftkafka.record.iterate import Record

LISTED_STATES: Final = (JobState.DEAD, *UNFINISHED)
SCANNED_MAX: Final = 10_000
"""The records of one partition that a list looks at."""

_Jobs = AsyncGenerator[FoundJob]


async def list_jobs(queue: QueueView, states: Collection[JobState], limit: int) -> _Jobs:
    """Up to `limit` jobs in each of these states, without cancelled ones. Raises RaftKafkaError."""
    cancelled = MarkedKeys(queue.marks, CANCELLED)
    await cancelled.catch_up()
    room = {state: limit if state in states else 0 for state in JobState}
    sources = [
        (_dead(queue), [JobState.DEAD]),
        (_delivered(queue, room), [JobState.RUNNING, JobState.RETRYING, JobState.WAITING]),
        (_scheduled(queue, queue.retries), [JobState.RETRYING]),
        (_scheduled(queue, queue.topic), [JobState.DELAYED]),
    ]
    for source, its_states in sources:
        async with aclosing(source):
            while any(room[each] for each in its_states) and (job := await anext(source, None)) is not None:
                if room[job.state] and key_of(job.call.id) not in cancelled.keys:
                    room[job.state] -= 1
                    yield job


async def _dead(queue: QueueView) -> _Jobs:
    admin = queue.admin
    if (topic := await queue.letters_topic()) is None or not await partitions_of(admin, [topic]):
        return
    waiting = await admin._waiting_letters(queue.group, topic, None, needs_all_headers=False)
    settled = SettledLetters(admin, queue.group, must_know=True)
    async with aclosing(waiting.pages(SCANNED_MAX)) as pages:
        async for page in pages:
            async for job in dead_jobs_in(queue, page.letters, settled):
                yield job


async def dead_jobs_in(queue: QueueView, letters: list[DeadLetter], settled: SettledLetters) -> _Jobs:
    """The queue's jobs whose letters are among these, and are not settled. Raises RaftKafkaError."""
    origins = [(each, origin_in(queue.group, each)) for each in letters]
    own = [each for each, origin in origins if origin and origin.topic in (queue.topic, queue.retries)]
    for letter in await settled.others(own):
        assert letter.source is not None
        record: Record | None = Record(letter.offset, letter.timestamp_ms, letter.key, letter.value, ())
        if not letter.has_copy:
            record = await queue.admin.record_at(letter.source, letter.source_offset or 0)
        if record is not None and (job := job_in(queue.topic, letter.source, record)) is not None:
            yield job.dead(letter)


async def _delivered(queue: QueueView, room: dict[JobState, int]) -> _Jobs:
    admin = queue.admin
    places = await partitions_of(admin, [queue.retries, queue.topic])
    shares = await queue.shares(places)
    firsts, ends = [await admin.list_offsets(dict.fromkeys(places, each)) for each in (EARLIEST, LATEST)]
    for place in places:
        share = shares.get(place)
        begun = [range(each.first_offset, each.last_offset + 1) for each in share.unfinished] if share else []
        fresh = range(max(firsts[place].offset, share.next_offset if share else 0), ends[place].offset)
        async for job in _at(queue, place, list(islice(chain(*begun, fresh), SCANNED_MAX))):
            job_now = job.in_group(share)
            yield job_now
            if job.offset in fresh and not room[job_now.state]:
                break


async def _scheduled(queue: QueueView, target: str) -> _Jobs:
    """In the order in which they are due."""
    places = await partitions_of(queue.admin, [schedule_of(target)])
    described = await queue.admin.describe_schedule(places, limit=LISTED_MAX) if places else {}
    entries = sorted([(each.due_ms, place, each.offset) for place, it in described.items() for each in it.next])
    for start in range(0, len(entries), 20):
        some = entries[start : start + 20]
        for place in sorted({place for _, place, _ in some}):
            async for job in _at(queue, place, [offset for _, at, offset in some if at == place]):
                yield job


async def _at(queue: QueueView, place: TopicPartition, offsets: list[int]) -> _Jobs:
    async for record in queue.admin.records_at(place, offsets):
        if (job := job_in(queue.topic, place, record)) is not None:
            yield job
