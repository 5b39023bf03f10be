"""Reads a page of a queue's dead and unfinished jobs, from any place on.

The logs of a queue are its *lanes*. They are read in a fixed order, each by partition and offset, so that a place names
where a list continues. One page reads a bounded number of records.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncGenerator, Collection
from contextlib import aclosing
from enum import IntEnum
from typing import Final, NamedTuple

from raftkafka.broker.turns import in_slices
from raftkafka.client.jobs.ids import key_of
from raftkafka.client.jobs.listing import dead_jobs_in
from raftkafka.client.jobs.logs import partitions_of
from raftkafka.client.jobs.marks import CANCELLED, MarkedKeys
from raftkafka.client.jobs.queue_view import QueueView
from raftkafka.client.jobs.settled import SettledLetters
from raftkafka.client.jobs.states import FoundJob, JobState, job_in, waits_in
from raftkafka.client.types import TopicPartition
from raftkafka.console.letter_search import Sought
from raftkafka.console.own_admin import OwnAdmin
from raftkafka.console.workload import Pace
from raftkafka.model.api.offsets import EARLIEST, LATEST
from raftkafka.model.api.schedules import LISTED_MAX
from raftkafka.model.schedules import schedule_of

SCANNED_MAX: Final = 5_000
SCAN_S: Final = 2.0


class Lane(IntEnum):
    LETTERS = 0
    RETRIES = 1
    QUEUE = 2
    SCHEDULED_RETRIES = 3
    SCHEDULE = 4


_DELIVERED: Final = (JobState.RUNNING, JobState.RETRYING, JobState.WAITING)
_STATES: Final = {
    Lane.LETTERS: (JobState.DEAD,),
    Lane.RETRIES: _DELIVERED,
    Lane.QUEUE: _DELIVERED,
    Lane.SCHEDULED_RETRIES: (JobState.RETRYING,),
    Lane.SCHEDULE: (JobState.DELAYED, JobState.RETRYING),
}


class Place(NamedTuple):
    lane: int = 0
    partition: int = 0
    offset: int = 0


_Steps = AsyncGenerator[tuple[Place, FoundJob | None]]
"""The place after each step of a search, and the job that the step has found."""


class JobPage:
    """The jobs in one of `states`. After `jobs` has ended, `next` is where the list continues, or None at its end."""

    def __init__(
        self, admin: OwnAdmin, queue: QueueView, states: Collection[JobState], sought: Sought, pace: Pace
    ) -> None:
        self.next: Place | None = None
        self._admin = admin
        self._queue = queue
        self._states = states
        self._sought = sought
        self._pace = pace

    async def jobs(self, start: Place, limit: int) -> AsyncGenerator[FoundJob]:
        """Without cancelled ones. Raises RaftKafkaError."""
        cancelled = MarkedKeys(self._queue.marks, CANCELLED)
        await cancelled.catch_up()
        now, scanned = asyncio.get_running_loop().time, 0
        deadline = now() + SCAN_S
        for lane in Lane:
            if lane < start.lane or not any(each in self._states for each in _STATES[lane]):
                continue
            first = start if lane == start.lane else Place(lane)
            async with aclosing(self._letters(first) if lane is Lane.LETTERS else self._records(lane, first)) as steps:
                async for after, job in steps:
                    if job is not None and job.state in self._states and key_of(job.call.id) not in cancelled.keys:
                        limit -= 1
                        yield job
                    await self._pace.pause()  # a large job takes long to decode
                    scanned += 1
                    if not limit or scanned >= SCANNED_MAX or now() > deadline:
                        self.next = after
                        return

    async def _letters(self, start: Place) -> _Steps:
        admin, queue = self._admin, self._queue
        if (topic := await queue.letters_topic()) is None or not await partitions_of(admin, [topic]):
            return
        waiting = await admin.waiting_letters(queue.group, topic)
        waiting.skip_to(start.partition, start.offset)
        settled = SettledLetters(admin, queue.group, must_know=True)
        async with aclosing(waiting.pages(None)) as pages:
            async for page in pages:
                # The job of a letter without a copy is known only once its record is read.
                found = await in_slices(self._sought.letters_among, page.letters, or_without_copy=True)
                async for job in dead_jobs_in(queue, found, settled):
                    is_sought = await in_slices(self._is_dead_job_sought, job)
                    yield Place(Lane.LETTERS, page.partition.partition, job.offset + 1), job if is_sought else None
                yield Place(Lane.LETTERS, page.partition.partition, page.next_offset), None

    def _is_dead_job_sought(self, job: FoundJob) -> bool:
        if job.letter is None or job.letter.has_copy or self._sought.is_in_letter(job.letter):
            return True
        text = f"{job.call.id}\n{job.call.task}\n{job.arguments(1 << 20)}"
        return self._sought.is_in(text.encode(errors="replace"))

    async def _records(self, lane: Lane, start: Place) -> _Steps:
        admin, queue = self._admin, self._queue
        target = queue.retries if lane in (Lane.RETRIES, Lane.SCHEDULED_RETRIES) else queue.topic
        is_schedule = lane >= Lane.SCHEDULED_RETRIES
        places = await partitions_of(admin, [schedule_of(target) if is_schedule else target])
        if not (places := [each for each in sorted(places) if each.partition >= start.partition]):
            return
        shares = {} if is_schedule else await queue.shares(places)
        firsts, ends = [await admin.list_offsets(dict.fromkeys(places, each)) for each in (EARLIEST, LATEST)]
        for place in places:
            first = max(firsts[place].offset, start.offset if place.partition == start.partition else 0)
            end: int = ends[place].offset
            share, schedule = shares.get(place), None
            if is_schedule:
                schedule = (await admin.describe_schedule([place], limit=LISTED_MAX))[place]
                if schedule.waiting == len(schedule.next):  # it lists all of them
                    offsets = [each.offset for each in schedule.next]
                    first, end = max(first, min(offsets, default=end)), max(offsets, default=-1) + 1
            elif share is not None:
                first = max(first, min([each.first_offset for each in share.unfinished], default=share.next_offset))
            async with aclosing(self._between(place, first, end)) as found:
                async for offset, job in found:
                    if job is not None and schedule is not None:
                        now = job if waits_in(schedule, job) else None
                    else:
                        now = job and job.in_group(share)
                    yield Place(lane, place.partition, offset + 1), now

    async def _between(
        self, place: TopicPartition, offset: int, end: int
    ) -> AsyncGenerator[tuple[int, FoundJob | None]]:
        reader = self._admin.log_reader()
        while offset < end:
            records, after = await reader.read(place, offset)
            if after == offset:  # retention has deleted the records meanwhile, or the log has become shorter
                after = (await self._admin.list_offsets({place: EARLIEST}))[place].offset
                if after <= offset:
                    return
            sought = await in_slices(self._sought.offsets_among, records)
            for each in records:
                yield each.offset, job_in(self._queue.topic, place, each) if each.offset in sought else None
            offset = after
