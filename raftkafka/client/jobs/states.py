"""What is known about a job. Pure."""

from __future__ import annotations

from enum import StrEnum
from itertools import chain
from typing import TYPE_CHECKING, Final, NamedTuple

from raftkafka.client.jobs.calls import Call, call_in
from raftkafka.client.retry_header import retry_mark
from raftkafka.client.share.errors import RejectRecord
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.share_state import DescribedSharePartition, RecordState
from raftkafka.model.job_keys import UNIQUE_HEADER, is_serial
from raftkafka.model.queues import QUEUE_PREFIX
from raftkafka.model.schedules import DUE_DIGITS, DUE_HEADER, owner_of
from raftkafka.model.topics import RETRY_PREFIX

if TYPE_CHECKING:
    from raftkafka.client.admin.dead_letters import DeadLetter
    from raftkafka.model.api.schedules import DescribedSchedule
    from raftkafka.record.iterate import Record


class JobState(StrEnum):
    """A RUNNING job is held by a worker. An UNKNOWN one was never enqueued, or retention has removed its records.

    A job that has failed without a dead letter counts as DONE. So does one that `rk schedule cancel` has dropped: use
    `Job.cancel` instead.
    """

    DELAYED = "delayed"
    WAITING = "waiting"
    RUNNING = "running"
    RETRYING = "retrying"
    DONE = "done"
    DEAD = "dead"
    CANCELLED = "cancelled"
    UNKNOWN = "unknown"


UNFINISHED: Final = (JobState.RUNNING, JobState.RETRYING, JobState.WAITING, JobState.DELAYED)


class Cancellation(StrEnum):
    """The outcome of `cancel`. Only CANCELLED is true: the job will not start, or start again."""

    CANCELLED = "cancelled"
    RUNNING = "running"
    ENDED = "ended"
    UNKNOWN = "unknown"

    def __bool__(self) -> bool:
        return self is Cancellation.CANCELLED


class FoundJob(NamedTuple):
    """A job in the queue with the topic `topic`, as its record at `offset` of `place` shows it.

    `attempts` have begun, as far as the cluster remembers. `due_ms` is set if the record has waited in a schedule. A job
    that has died has a `letter`, and the place is then the letter's.
    """

    call: Call
    topic: str
    state: JobState
    place: TopicPartition
    offset: int
    timestamp_ms: int
    attempts: int = 0
    due_ms: int | None = None
    letter: DeadLetter | None = None
    is_serial: bool = False
    is_unique: bool = False

    @property
    def queue(self) -> str:
        return self.topic.removeprefix(QUEUE_PREFIX)

    def arguments(self, chars_max: int) -> str:
        """As in a call, for display."""
        named = (f"{name}={shown(each, chars_max)}" for name, each in self.call.kwargs.items())
        text = ""
        for each in chain((shown(each, chars_max) for each in self.call.args), named):
            text += f", {each}" if text else each
            if len(text) > chars_max:
                break
        return cut(text, chars_max)

    @property
    def error(self) -> str | None:
        return None if self.letter is None else self.letter.error or self.letter.cause

    @property
    def is_scheduled(self) -> bool:
        return owner_of(self.place.topic) != self.place.topic

    def in_group(self, share: DescribedSharePartition | None) -> FoundJob:
        """With the state that its record has in a group. `share` is None before the group's first fetch."""
        state, deliveries = JobState.WAITING, 0
        if share is not None and self.offset < share.next_offset:
            span = next(
                (each for each in share.unfinished if each.first_offset <= self.offset <= each.last_offset), None
            )
            if span is None:
                return self._replace(state=JobState.DONE, attempts=self.attempts + 1)
            deliveries = span.delivery_count
            if span.state != RecordState.AVAILABLE:
                state = JobState.RUNNING
        attempts = self.attempts + deliveries
        return self._replace(
            state=JobState.RETRYING if attempts and state is JobState.WAITING else state, attempts=attempts
        )

    def dead(self, letter: DeadLetter) -> FoundJob:
        mark = retry_mark(self.topic, letter.headers)
        attempts = (self.attempts if mark is None else mark.attempts) + (letter.delivery_count or 0)
        place, offset, time_ms = letter.partition, letter.offset, letter.timestamp_ms
        return FoundJob(self.call, self.topic, JobState.DEAD, place, offset, time_ms, attempts, None, letter)


def waits_in(schedule: DescribedSchedule, job: FoundJob) -> bool:
    """A schedule lists only its next records. One that is due after all of them is not delivered yet."""
    own, listed = (job.due_ms or 0, job.offset), schedule.next
    if listed and schedule.waiting > len(listed) and own > (listed[-1].due_ms, listed[-1].offset):
        return True
    return any((each.due_ms, each.offset) == own for each in listed)


def shown(value: object, chars_max: int) -> str:
    """An argument or a result, as Python writes it."""
    try:
        return cut(repr(value), chars_max)
    except RecursionError:
        return "..."


def cut(text: str, chars_max: int) -> str:
    return text if len(text) <= chars_max else f"{text[: chars_max - 3]}..."


def job_in(topic: str, place: TopicPartition, record: Record) -> FoundJob | None:
    """With the state that it has while it waits in a schedule. None if the record is no job."""
    try:
        call = call_in(record.value)
    except RejectRecord:
        return None
    target = owner_of(place.topic)
    mark, due = retry_mark(topic, record.headers), dict(record.headers).get(DUE_HEADER) or b""
    state = JobState.RETRYING if target.startswith(RETRY_PREFIX) or mark else JobState.DELAYED
    due_ms = int(due) if len(due) == DUE_DIGITS and due.isdigit() else None
    job = FoundJob(call, topic, state, place, record.offset, record.timestamp_ms, mark.attempts if mark else 0, due_ms)
    return job._replace(is_serial=is_serial(record.headers), is_unique=UNIQUE_HEADER in dict(record.headers))
