"""A job by its id, in an `InMemoryQueue`, and the worker's gate."""

from __future__ import annotations

import asyncio
import json
from types import SimpleNamespace
from uuid import UUID

import pytest

from raftkafka.client.jobs.ids import key_of, needle_of, new_id, tick_id, written_ms
from raftkafka.client.jobs.marks import FRESH_S, Kind, mark_in
from raftkafka.client.types import ShareRecord
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.queues import marks_topic, results_topic
from raftkafka.model.topics import why_illegal
from raftkafka.tasks import (
    Cancellation,
    InMemoryQueue,
    Job,
    JobFailedError,
    JobState,
    RejectRecord,
    RetryLater,
    current_job,
    definition,
    gate,
    in_memory,
    running,
    task,
)
from raftkafka.tasks.registry import Registry

TOPIC = "tasks.default"


@pytest.fixture
def queue(monkeypatch):
    registry = Registry()
    for module in (definition, in_memory, running):
        monkeypatch.setattr(module, "REGISTRY", registry)
    with InMemoryQueue() as queue:
        yield queue


def test_an_id_is_a_uuid_that_tells_its_time():
    made = new_id(1_800_000_000_123, b"\xff" * 10)
    assert (str(UUID(made)), UUID(made).version, written_ms(made)) == (made, 7, 1_800_000_000_123)
    assert 1_799_999_990_000 <= written_ms(tick_id("a@b", 1_800_000_000)) <= 1_799_999_995_000
    assert written_ms("7") == written_ms("x@y") == written_ms("x@0001-01-01T00:00:00Z") == 0


@pytest.mark.parametrize("job_id", ["7", "", 'a"b', "é-1", "日本", "a\nb"])
def test_the_needle_of_an_id_is_in_any_encoding_of_it(job_id):
    assert all(needle_of(job_id) in json.dumps(job_id, ensure_ascii=each).encode() for each in (True, False))


def test_the_longest_queue_has_its_marks_and_results():
    assert [why_illegal(each("tasks." + "q" * 243)) for each in (marks_topic, results_topic)] == [None, None]


def test_only_a_cancellation_that_holds_is_true():
    assert [each for each in Cancellation if each] == [Cancellation.CANCELLED]


@pytest.mark.parametrize("timeout", [None, 60])
def test_a_result_arrives_equal_in_value_and_type(queue, timeout):
    @task(result=True, timeout=timeout)
    def pair(value):
        return value, [value]

    job = pair.using(delay=5).enqueue(1)
    assert job.state() is JobState.DELAYED
    with pytest.raises(TimeoutError):
        job.result(60)
    queue.run(advance=5)
    assert (job.state(), pair.job(job.id).result(0), job.cancel()) == (JobState.DONE, (1, [1]), Cancellation.ENDED)


async def test_a_result_that_is_not_json_kills_the_job(queue):
    @task(result=True)
    async def odd():
        return {1}

    job = await odd.aenqueue()
    with pytest.raises(RejectRecord):
        await queue.arun()
    with pytest.raises(JobFailedError, match="is dead: RejectRecord: TypeError: the result is not JSON"):
        await job.aresult(0)
    assert await job.acancel()
    assert job.state() is JobState.CANCELLED


def test_a_task_stores_no_result_unless_it_opts_in(queue):
    @task
    def plain():
        return 1

    job = plain.enqueue()
    queue.run()
    for each in (job, Job(job.id, "other")):
        with pytest.raises(LookupError):
            each.result(0)


def test_a_cancelled_job_does_not_start_again(queue):
    outcomes = []

    @task
    def flaky(cancels):
        outcomes.append(Job(current_job().id).cancel() if cancels else None)
        raise RetryLater(60)

    waiting, retrying, cancelled_meanwhile = flaky.enqueue_many([(False,), (False,), (True,)])
    assert waiting.cancel()
    queue.run()
    assert retrying.state() is JobState.RETRYING
    assert retrying.cancel()
    queue.run(advance=600)
    assert (outcomes, cancelled_meanwhile.state()) == ([None, Cancellation.RUNNING], JobState.CANCELLED)


class Marks:
    """In place of those of a cluster. The first `failures` reads fail, the last of them by finding no topic."""

    place = SimpleNamespace(topic="marks")

    def __init__(self):
        self.stored, self.keys, self.written = set(), set(), []
        self.reads = self.failures = 0

    async def provide(self):
        pass

    start = provide

    async def write(self, _, key, mark):
        self.written.append((key, mark))

    async def catch_up(self):
        self.reads, self.failures = self.reads + 1, self.failures - 1
        if self.failures > 0:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT)
        self.keys = set(self.stored) if self.failures else set()
        return self.failures < 0


async def test_the_gate_opens_only_with_fresh_marks_and_reads_them_once_for_many_jobs(monkeypatch):
    marks, now = Marks(), [0.0]
    monkeypatch.setattr(gate, "QueueView", lambda *_: SimpleNamespace(marks=marks, topic=TOPIC))
    monkeypatch.setattr(gate, "MarkedKeys", lambda *_: marks)
    monkeypatch.setattr(gate, "sleep", lambda _: asyncio.sleep(0))
    its, record = gate.Gate(None, marks, "tasks", lambda: now[0]), ShareRecord(TOPIC, 0, 5, 0, None, b"", (), 1)
    await its.watch(TOPIC)
    assert not its.is_open(TOPIC, "a")
    assert all(await asyncio.gather(*[its.admits(record, each) for each in "abc"]))
    assert (its.is_open(TOPIC, "a"), its.is_open("other", "a"), marks.reads) == (True, True, 2)
    marks.stored.add(key_of("a"))
    now[0], marks.failures = FRESH_S, 2
    assert not its.is_open(TOPIC, "b")
    assert not await its.admits(record, "a")
    assert (its.is_open(TOPIC, "a"), its.is_open(TOPIC, "b")) == (False, True)
    key, mark = marks.written[-1]
    assert (key, mark.kind, mark_in(mark.encoded())) == (key_of("a"), Kind.SKIPPED, mark)
