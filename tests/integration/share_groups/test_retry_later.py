"""`RetryLater` in the handlers of a share consumer."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client import Admin, Producer, RetryLater, ShareConsumer
from raftkafka.client.admin.job_topics import provide_retry_topic
from raftkafka.testing import Cluster
from tests.support.groups.worker_queue import SHORT_LOCK, Queue, accept, polled
from tests.support.waiting import PATIENCE_S, eventually

HOUR_S = 3_600
RETRIES = "__retry.g.jobs"
LETTERS = {"errors.deadletterqueue.topic.name": "dlq.g", "errors.deadletterqueue.copy.record.enable": "true"}


@pytest.fixture
async def queue():
    async with Cluster(topics=["jobs"]) as cluster:
        await cluster.create_topic("dlq.g", configs={"errors.deadletterqueue.group.enable": "true"})
        queue = Queue(cluster)
        await queue.configure(LETTERS)
        yield queue


async def cause_of_letter(queue):
    await queue.cluster.records("dlq.g", at_least=1, timeout=PATIENCE_S)
    [letter] = await queue.cluster.records("dlq.g")
    return b" ".join(content for _, content in letter.headers).decode()


async def test_a_job_waits_without_a_lock_until_its_attempts_are_used_up(queue):
    seen = []

    def handler(record):
        seen.append((record.attempt, record[:3], record.key, record.value, record.headers[0]))
        if record.attempt == 2:
            raise ValueError("an ordinary failure")
        raise RetryLater(HOUR_S, attempts=4) from OSError("no mail server")

    async with Producer(queue.cluster.bootstrap) as producer:
        await producer.send_and_wait("jobs", b"mail", key=b"k", headers=[("h", b"v")])
    async with queue.worker(handler):
        await queue.consumed()
        await queue.cluster.advance(HOUR_S / 2)
        assert await queue.states() == [("accepted", 1)]
        await queue.cluster.advance(HOUR_S)  # the worker's clock stays behind, so the later copies are due at once
        assert "no retry is left after 4 attempts: OSError: no mail server" in await cause_of_letter(queue)
    assert seen == [(attempt, ("jobs", 0, 0), b"k", b"mail", ("h", b"v")) for attempt in (1, 2, 3, 4)]
    assert len(await queue.cluster.records("jobs")) == 1


async def once_more(record):
    if record.attempt == 1:
        raise RetryLater(0)


async def test_a_job_that_fits_only_compressed_is_retried_from_a_task_group(queue):
    seen = []

    async def handler(record):
        seen.append(len(record.value))
        async with asyncio.TaskGroup() as group:
            group.create_task(once_more(record))

    async with Producer(queue.cluster.bootstrap, compression_type="gzip", max_request_size=5 << 20) as producer:
        await producer.send_and_wait("jobs", bytes(3 << 20))
    async with queue.worker(handler):
        await queue.cluster.records(RETRIES, at_least=1, timeout=PATIENCE_S)
        await queue.consumed()
    assert (seen, await queue.states()) == ([3 << 20] * 2, [("accepted", 1)])


async def test_a_poll_gets_a_retry_that_arrived_while_the_group_had_no_members(queue):
    await queue.configure({"share.auto.offset.reset": "latest"})
    async with Admin(queue.cluster.bootstrap) as admin, Producer(queue.cluster.bootstrap) as producer:
        await provide_retry_topic(admin, "g", "jobs")
        await producer.send_and_wait(RETRIES, b"again", headers=[("retry-of", b"jobs 0 7")])
    async with queue.member() as consumer:
        [record] = await polled(consumer, 1)
        assert (record[:3], consumer.subscription()) == (("jobs", 0, 7), ["jobs"])
        consumer.acknowledge(record)
        await consumer.commit()
    assert [each.state for each in await queue.cluster.share_records(RETRIES, "g")] == ["accepted"]


async def test_a_worker_that_may_not_read_its_retry_topic_does_the_other_jobs(queue, caplog):
    async with Admin(queue.cluster.bootstrap) as admin:
        await provide_retry_topic(admin, "g", "jobs")
        await queue.cluster.fail("ShareFetch", "TOPIC_AUTHORIZATION_FAILED", times=None, topic=RETRIES)

        async def has_dropped_it():
            return [each.topics for each in (await admin.describe_share_groups(["g"]))[0].members] == [("jobs",)]

        async with queue.worker(accept):
            await eventually(has_dropped_it, "the member leaves the retry topic out")
            await queue.put(1)
            await queue.consumed()
    assert caplog.text.count("may not read the retry topic") == 1


async def test_another_group_skips_a_copy_that_an_older_worker_has_written(queue):
    await queue.put(1)
    async with Producer(queue.cluster.bootstrap) as producer:
        await producer.send_and_wait("jobs", b"0", headers=[("retry-for", b"1 jobs g")])
    await queue.cluster.configure_group("other", {"share.auto.offset.reset": "earliest"})
    seen = []
    async with ShareConsumer(queue.cluster.bootstrap, group_id="other") as other:
        other.subscribe(["jobs"])
        running = asyncio.create_task(other.run(seen.append))
        await queue.cluster.wait_until_consumed("jobs", "other", timeout=PATIENCE_S)
    await running
    assert [each.offset for each in seen] == [0]


async def test_a_topic_for_retries_keeps_the_copy_from_all_other_readers(queue):
    seen = []

    async def handler(record):
        seen.append((record.topic, record.attempt))
        if record.attempt < 3:
            raise RetryLater(0, topic="again")

    await queue.cluster.create_topic("again")
    async with queue.worker(handler) as consumer:
        consumer.subscribe(["jobs", "again"])
        await queue.put(1)
        await eventually(lambda: len(seen) == 3, "three attempts")
    assert seen == [("jobs", 1), ("again", 2), ("again", 3)]
    assert len(await queue.cluster.records("jobs")) == 1


async def test_a_topic_that_the_worker_does_not_read_fails_the_job(queue):
    def handler(record):
        raise RetryLater(0, topic="typo")

    await queue.put(1)
    async with queue.worker(handler):
        assert "'typo', which this worker does not read" in await cause_of_letter(queue)
    async with Admin(queue.cluster.bootstrap) as admin:
        assert not await admin.known_topics(["typo", "__schedule.typo"])


async def test_an_overdue_job_gets_no_copy_beside_its_next_delivery(queue):
    await queue.configure(SHORT_LOCK)
    may_end = asyncio.Event()

    async def overdue(record):
        await may_end.wait()
        raise RetryLater(HOUR_S)

    await queue.put(1)
    async with queue.worker(overdue, max_hold_ms=1, cancel_overdue="never") as consumer:
        await eventually(lambda: _has_state(queue, "acquired"), "the job runs")
        consumer.drain()
        await eventually(lambda: _has_state(queue, "available"), "the job is overdue")
        may_end.set()
        await eventually(lambda: not consumer._handlers.tasks, "the handler ends")
    async with Admin(queue.cluster.bootstrap) as admin:
        assert not await admin.known_topics([RETRIES, f"__schedule.{RETRIES}"])


async def _has_state(queue, state):
    return [each for each, _ in await queue.states()] == [state]


async def test_a_job_whose_copy_is_refused_is_delivered_again(queue):
    await queue.put(1)
    await queue.cluster.fail("Produce", "TOPIC_AUTHORIZATION_FAILED", topic=f"__schedule.{RETRIES}")
    async with queue.worker(once_more):
        await queue.consumed()
    assert await queue.states() == [("accepted", 2)]
    assert await queue.cluster.records(f"__schedule.{RETRIES}") == []
