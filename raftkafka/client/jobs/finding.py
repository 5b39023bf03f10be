"""Finds a job by its id, and follows it from record to record.

A job moves from a schedule to its queue, and from there to retry topics and dead letters. Each record is written before
the one that it replaces is finished. Invariant: a job counts as ended only if all its known records were finished, and a
search after that has found no further one.
"""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import aclosing
from typing import TYPE_CHECKING, Final

from raftkafka.client.admin.dead_letters import letter_of
from raftkafka.client.admin.redrive_records import origin_in
from raftkafka.client.jobs.ids import key_of, needle_of, written_ms
from raftkafka.client.jobs.logs import Search, matches, partitions_of, searches_from
from raftkafka.client.jobs.marks import CANCELLED, Kind, letter_key
from raftkafka.client.jobs.queue_view import QueueView
from raftkafka.client.jobs.states import UNFINISHED, FoundJob, JobState, job_in, waits_in
from raftkafka.client.types import TopicPartition, WallClock
from raftkafka.model import dead_letters
from raftkafka.model.api.schedules import LISTED_MAX
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.queues import RATE_CONFIG
from raftkafka.model.redrives import progress_group
from raftkafka.model.schedules import owner_of, schedule_of
from raftkafka.record.iterate import Record

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

SKEW_MS: Final = 86_400_000
"""The clocks of a job's producer, its workers and the nodes may differ by this much."""
UNREAD_MS: Final = 300_000


async def find(admin: Admin, job_id: str, topics: Sequence[str], group: str | None = None) -> Trail | None:
    """The trail of the job in one of these queues, after its first `look`. Raises RaftKafkaError."""
    places = await partitions_of(admin, [*topics, *map(schedule_of, topics)])
    searches = await searches_from(admin, places, written_ms(job_id))
    # A topic may have replaced the record's timestamp, and another client may have made the id.
    earlier = [Search(admin, each.place, 0, each.offset) for each in searches if each.offset]
    first = await _first(searches, job_id) or await _first(earlier, job_id)
    for topic in topics if first is None else [first.topic]:
        trail = Trail(await QueueView.open(admin, topic, group), job_id, first)
        if await trail.look() is not None:
            return trail
    return None


async def require(admin: Admin, job_id: str, topics: Sequence[str], group: str | None = None) -> Trail:
    """Like `find`. Raises ApiError (RESOURCE_NOT_FOUND) if there is no such job."""
    if (trail := await find(admin, job_id, topics, group)) is None:
        text = f"no queue has a job {job_id!r}: it was not enqueued there, or retention has removed it"
        raise ApiError(ErrorCode.RESOURCE_NOT_FOUND, text)
    return trail


async def _first(searches: Sequence[Search], job_id: str) -> FoundJob | None:
    async with aclosing(matches(searches, needle_of(job_id))) as records:
        async for place, record in records:
            if (found := _with_id(job_id, owner_of(place.topic), place, record)) is not None:
                return found
    return None


def _with_id(job_id: str, topic: str, place: TopicPartition, record: Record) -> FoundJob | None:
    found = job_in(topic, place, record) if needle_of(job_id) in (record.value or b"") else None
    return found if found is not None and found.call.id == job_id else None


def _may_be_unread(job: FoundJob) -> bool:
    """A schedule lists a record only once it has read its log that far, which a burst of writes delays."""
    return WallClock().now_ms() - job.timestamp_ms < UNREAD_MS


class Trail:
    """The records of one job. `job` is the outcome of the last `look`. A later look reads only what is new."""

    job: FoundJob

    def __init__(self, queue: QueueView, job_id: str, first: FoundJob | None) -> None:
        self.queue = queue
        self.id = job_id
        self.unfinished: list[FoundJob] = []
        """The records from which the job could still start, whatever its mark says."""
        self.unsettled: list[FoundJob] = []
        """The letters that a redrive would send. A job that was delivered twice may have several."""
        self._records = [] if first is None else [first]
        self._letters: list[FoundJob] = []
        self._searches: dict[TopicPartition, Search] = {}

    @property
    def is_unique(self) -> bool:
        return any(each.is_unique for each in self._records)

    async def look(self) -> FoundJob | None:
        """None if no record of the job is left. Raises RaftKafkaError."""
        if await self._is_removed():
            self.job, self.unfinished = self._records[0]._replace(state=JobState.CANCELLED), []
            return self.job
        while True:
            judged = await self._judge()
            self.unfinished = [each for each in judged if each.state in UNFINISHED]
            letters = await self._waiting_letters()
            if self.unfinished or not await self._follow():
                break
        self.unfinished = self.unfinished or [each for each in self._undelivered() if _may_be_unread(each)]
        if not (judged or self._letters):
            return None
        self.job = await self._concluded(judged, letters)
        return self.job

    async def _is_removed(self) -> bool:
        """From its first schedule, so that it has no further record."""
        if not (self._records and self._records[0].is_scheduled):
            return False
        return any(each.kind is Kind.REMOVED for each in (await self.queue.marks.of(key_of(self.id))).values())

    async def _concluded(self, judged: list[FoundJob], waiting: list[FoundJob]) -> FoundJob:
        keys = [letter_key(self.queue.group, each.letter) for each in self._letters if each.letter is not None]
        marks = await self.queue.marks.of(key_of(self.id), *keys)
        job = max(judged or self._letters, key=lambda each: (not each.is_scheduled, each.attempts, each.timestamp_ms))
        if self.unfinished:
            job = min(self.unfinished, key=lambda each: UNFINISHED.index(each.state))
        elif job.state is JobState.DEAD:
            job = job._replace(state=JobState.DONE)
        letters = list(zip(keys, self._letters, strict=True))
        self.unsettled = [dead for key, dead in letters if key not in marks and dead in waiting]
        if self.unsettled and not self.unfinished:
            return self.unsettled[0]
        for key, dead in letters:
            if key in marks and marks[key].kind is Kind.DISCARDED and not self.unfinished:
                job = dead._replace(state=JobState.CANCELLED)
        if (mark := marks.get(key_of(self.id))) is None:
            return job
        # The canceller may have died after the schedule dropped the job, or have lost that response.
        is_dropped = mark.kind is Kind.ASKED and not self.unfinished and self._undelivered()
        return job._replace(state=JobState.CANCELLED) if mark.kind in CANCELLED or is_dropped else job

    async def _judge(self) -> list[FoundJob]:
        delivered = [each for each in self._records if not each.is_scheduled]
        shares = await self.queue.shares([each.place for each in delivered])
        judged = [each.in_group(shares.get(each.place)) for each in delivered]
        left = self._undelivered()
        return judged + [each if await self._waits(each) else each._replace(state=JobState.DONE) for each in left]

    def _undelivered(self) -> list[FoundJob]:
        arrived = {(each.place.topic, each.due_ms) for each in self._records if not each.is_scheduled}
        scheduled = [each for each in self._records if each.is_scheduled]
        return [each for each in scheduled if (owner_of(each.place.topic), each.due_ms) not in arrived]

    async def _waits(self, job: FoundJob) -> bool:
        return waits_in((await self.queue.admin.describe_schedule([job.place], limit=LISTED_MAX))[job.place], job)

    async def _waiting_letters(self) -> list[FoundJob]:
        """Those that no redrive has passed."""
        if not (places := sorted({each.place for each in self._letters})):
            return []
        passed = await self.queue.admin.list_share_group_offsets(progress_group(self.queue.group), places)
        return [each for each in self._letters if each.offset >= (passed[each.place].start_offset or 0)]

    async def _follow(self) -> bool:
        """Returns whether it has found further records."""
        known = len(self._records) + len(self._letters)
        if self._records and all(each.is_scheduled for each in self._records) and await self._find_delivery():
            return True
        queue = self.queue
        topics = [schedule_of(queue.retries), queue.retries]
        if not written_ms(self.id):  # another client, or release 0.6.0, may have put a copy into the queue itself
            topics += [schedule_of(queue.topic), queue.topic]
        elif await self._may_be_requeued():
            topics.append(queue.topic)
        async for place, record in matches(await self._searches_in(*topics), needle_of(self.id)):
            if (found := _with_id(self.id, queue.topic, place, record)) is not None and not self._knows(found):
                self._records.append(found)
        if len(self._records) + len(self._letters) == known and (topic := await queue.letters_topic()):
            # A letter without a copy names only the place of its record.
            needles = [_header(dead_letters.OFFSET, b"%d" % each.offset) for each in self._records]
            async for place, record in matches(await self._searches_in(topic), needle_of(self.id), *needles):
                self._note_letter(place, record)
        return len(self._records) + len(self._letters) > known

    async def _may_be_requeued(self) -> bool:
        """A worker moves the copy of a serial job, or of one with a rate, from the retry topic to the queue."""
        queue = self.queue
        if not (copies := [each for each in self._records if each.place.topic == queue.retries]):
            return False
        if any(each.is_serial for each in copies):
            return True
        rates = await queue.admin.describe_topic_config(RATE_CONFIG, [queue.topic])
        return queue.topic not in rates or bool(rates[queue.topic])

    def _knows(self, found: FoundJob) -> bool:
        return any((each.place, each.offset) == (found.place, found.offset) for each in self._records)

    async def _find_delivery(self) -> bool:
        """A delivered record has the time of its delivery, by one node's clock."""
        admin, first = self.queue.admin, self._records[0]
        if owner_of(first.place.topic) != self.queue.topic:
            return False
        places = await partitions_of(admin, [self.queue.topic])
        for time_ms in (first.due_ms or 0, (first.due_ms or 0) - SKEW_MS):
            if (found := await _first(await searches_from(admin, places, time_ms), self.id)) is not None:
                self._records.append(found)
                return True
        return False

    async def _searches_in(self, *topics: str) -> list[Search]:
        admin = self.queue.admin
        places = await partitions_of(admin, topics)
        new = [each for each in places if each not in self._searches]
        self._searches |= {each.place: each for each in await searches_from(admin, new, written_ms(self.id) - SKEW_MS)}
        return [self._searches[each] for each in places]

    def _note_letter(self, place: TopicPartition, record: Record) -> None:
        letter = letter_of(self.queue.group, place, record)
        origin = None if letter is None else origin_in(self.queue.group, letter)
        if letter is None or origin is None or origin.topic not in (self.queue.topic, self.queue.retries):
            return
        if letter.has_copy:
            found = _with_id(self.id, self.queue.topic, place, record)
        else:
            source = (letter.source, letter.source_offset)
            found = next((each for each in self._records if (each.place, each.offset) == source), None)
        if found is not None:
            self._letters.append(found.dead(letter))


def _header(name: str, value: bytes) -> bytes:
    """As a batch has it. The value is shorter than 64 bytes, so its length is a varint of one byte."""
    return name.encode() + bytes([2 * len(value)]) + value
