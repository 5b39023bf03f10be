"""Retries or discards one dead job, by settling its letters (`single_letters.py`)."""

from __future__ import annotations

from asyncio.tasks import sleep
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager
from typing import TYPE_CHECKING

from raftkafka.client.admin.dead_letters import DeadLetter
from raftkafka.client.jobs.ids import key_of
from raftkafka.client.jobs.marks import FRESH_S, Kind, Mark, letter_key
from raftkafka.client.jobs.single_letters import read_letter, redrive_turn, send
from raftkafka.client.jobs.states import FoundJob, JobState
from raftkafka.model.errors import ApiError, ErrorCode

if TYPE_CHECKING:
    from raftkafka.client.jobs.finding import Trail
    from raftkafka.client.producer.producer import Producer


async def retry(trail: Trail) -> None:
    """Give a dead job to its group again. Raises RaftKafkaError: INVALID_REQUEST if the job is not dead."""
    queue, admin = trail.queue, trail.queue.admin

    async def forget_cancellation(producer: Producer) -> None:
        """One that came too late must not stop this run."""
        if await queue.marks.of(key_of(trail.id)):
            await queue.marks.write(producer, key_of(trail.id), None)
            await sleep(FRESH_S)

    async with _still_dead(trail) as letter:
        if letter is None:
            raise ApiError(ErrorCode.INVALID_REQUEST, f"only a dead job can be retried, and this is {trail.job.state}")
        whole = await read_letter(admin, queue.group, letter.partition, letter.offset)
        await send(admin, queue.group, whole or letter, forget_cancellation)
        await _settle(trail, trail.unsettled[1:], Kind.RETRIED)


async def discard(trail: Trail) -> None:
    """Afterwards the trail's job is not dead: it is cancelled, or a redrive was quicker. Raises RaftKafkaError."""
    queue = trail.queue
    async with _still_dead(trail) as letter:
        # The queue may have a second copy, which the trail does not look for. That of a unique job may stand for others.
        if letter is not None and not trail.is_unique:
            mark = Mark(Kind.PROMISED, letter.partition, letter.offset)
            async with queue.admin._producer_of_copies() as producer:
                await queue.marks.write(producer, key_of(trail.id), mark)
            await sleep(FRESH_S)
        while trail.job.state is JobState.DEAD:
            await _settle(trail, trail.unsettled, Kind.DISCARDED)
            await trail.look()


async def _settle(trail: Trail, jobs: Sequence[FoundJob], kind: Kind) -> None:
    queue = trail.queue
    for letter in [each.letter for each in jobs if each.letter is not None]:
        async with queue.admin._producer_of_copies() as producer:
            mark = Mark(kind, letter.partition, letter.offset)
            await queue.marks.write(producer, letter_key(queue.group, letter), mark)


@asynccontextmanager
async def _still_dead(trail: Trail) -> AsyncIterator[DeadLetter | None]:
    """Yields the job's letter, which no one else sends during the block, or None if the job is not dead."""
    queue = trail.queue
    if trail.job.state is not JobState.DEAD:
        yield None
        return
    await queue.marks.provide()
    async with redrive_turn(queue.admin, queue.group, trail.job.place.topic):
        await trail.look()
        yield trail.job.letter if trail.job.state is JobState.DEAD else None
