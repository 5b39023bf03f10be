"""Retries or discards one dead job.

Both happen in a turn of the group's redrives, and leave a mark that later redrives heed. Invariant: a letter is marked as
retried only after its copy is stored, so a crash in between repeats the job, and does not lose it.
"""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import AsyncIterator
from contextlib import aclosing, asynccontextmanager
from typing import TYPE_CHECKING

from raftkafka.client.admin.dead_letters import RECORDS_MAX, DeadLetter, LogReader, letter_of
from raftkafka.client.admin.redrive_records import FailedRecords
from raftkafka.client.admin.redrive_targets import Targets
from raftkafka.client.admin.redrive_turns import Turns
from raftkafka.client.jobs.ids import key_of
from raftkafka.client.jobs.marks import FRESH_S, Kind, Mark, letter_key
from raftkafka.client.jobs.settled import SettledLetters
from raftkafka.client.jobs.states import JobState
from raftkafka.model.errors import ApiError, ErrorCode

if TYPE_CHECKING:
    from raftkafka.client.jobs.finding import Trail
    from raftkafka.client.jobs.queue_view import QueueView


async def retry(trail: Trail) -> None:
    """Give a dead job to its group again. Raises RaftKafkaError: INVALID_REQUEST if the job is not dead."""
    queue, admin = trail.queue, trail.queue.admin
    async with _still_dead(trail) as letter:
        if letter is None:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"only a dead job can be retried, and this is {trail.job.state}")
        reader = LogReader(admin._router, admin._timeout_s, portions=admin._portions)
        record = await reader.record_at(letter.partition, letter.offset)  # with all its headers
        whole = None if record is None else letter_of(queue.group, letter.partition, record)
        copy = await FailedRecords(admin, reader, queue.group).record_of(whole or letter)
        if isinstance(copy, str):
            raise ApiError(ErrorCode.INVALID_REQUEST, f"the job's letter cannot be sent back: {copy}")
        targets = Targets(admin, queue.group)
        await targets.prepare(queue.topic, creates=True)
        async with admin._producer_of_copies() as producer:
            # This also proves the right to mark the letter, before the job is sent.
            was_asked = await queue.marks.of(key_of(trail.id))
            await queue.marks.write(producer, key_of(trail.id), None)
            if was_asked:  # a cancellation that came too late must not stop this run
                await sleep(FRESH_S)
            headers = copy.origin.put_in(copy.headers)
            await producer.send_and_wait(targets.name(queue.topic), copy.value, key=copy.key, headers=headers)
            mark = Mark(Kind.RETRIED, letter.partition, letter.offset)
            await queue.marks.write(producer, letter_key(queue.group, letter), mark)


async def discard(trail: Trail) -> bool:
    """Returns False if the job is no longer dead. Raises RaftKafkaError."""
    queue = trail.queue
    async with _still_dead(trail) as letter:
        if letter is not None:
            async with queue.admin._producer_of_copies() as producer:
                mark = Mark(Kind.DISCARDED, letter.partition, letter.offset)
                await queue.marks.write(producer, letter_key(queue.group, letter), mark)
    return letter is not None


@asynccontextmanager
async def _still_dead(trail: Trail) -> AsyncIterator[DeadLetter | None]:
    """Yields the job's letter, which no one else sends during the block, or None if the job is not dead."""
    queue, admin = trail.queue, trail.queue.admin
    if trail.job.state is not JobState.DEAD:
        yield None
        return
    await queue.marks.provide()
    topic = trail.job.place.topic
    turns = Turns(queue.group, topic, router=admin._router, random=admin._random, timeout_s=admin._timeout_s)
    await turns.store((await admin._waiting_letters(queue.group, topic, None)).starts)  # as in `Redrive.run`
    try:
        await turns.take()
        await trail.look()
        yield trail.job.letter if trail.job.state is JobState.DEAD else None
    finally:
        await turns.release()
    await _pass_settled(queue, topic, turns)


async def _pass_settled(queue: QueueView, topic: str, turns: Turns) -> None:
    """Retention keeps a letter until the progress of redrives has passed it."""
    waiting = await queue.admin._waiting_letters(queue.group, topic, None, needs_all_headers=False)
    settled = SettledLetters(queue.admin, queue.group, must_know=False)
    passed, stopped = {}, set()
    async with aclosing(waiting.pages(10 * RECORDS_MAX)) as pages:
        async for page in pages:
            if page.partition not in stopped:
                others = await settled.others(page.letters)
                passed[page.partition] = others[0].offset if others else page.next_offset
                if others:
                    stopped.add(page.partition)
    await turns.store(passed)
