"""With its defaults, `ShareConsumer.run` keeps jobs through outages, does long ones, and gets past hung ones."""

from __future__ import annotations

import asyncio
import subprocess
import sys
import threading
import time
from contextlib import suppress
from contextvars import ContextVar

import pytest

from raftkafka.client import BlockingProducer, Producer, ShareConsumer, WrongThreadError
from raftkafka.testing import BlockingCluster, Cluster
from raftkafka.testing.properties import node_properties
from tests.support.groups.worker_queue import SHORT_LOCK, Queue, accept, polled
from tests.support.waiting import PATIENCE_S, eventually

LIMIT = "share.delivery.count.limit"
DEFAULT_BACKOFF = "group.share.retry.backoff.ms"
HOLD_S = 1.0
"""With `SHORT_LOCK` and a lower `max_hold_ms`."""
HOUR_MS = 3_600_000
TENANT = ContextVar("tenant", default=None)


@pytest.fixture
async def queue():
    async with Cluster(topics=["jobs"]) as cluster:
        found = Queue(cluster)
        await found.configure({})
        yield found


@pytest.fixture
def as_in_production(monkeypatch):
    """The nodes of test clusters do not set a back-off."""

    def without_backoff(*arguments, **options):
        properties = node_properties(*arguments, **options)
        del properties[DEFAULT_BACKOFF]
        return properties

    monkeypatch.setattr("raftkafka.testing.node_files.node_properties", without_backoff)


def either(handler, is_plain):
    async def on_the_loop(record):
        handler(record)

    return handler if is_plain else on_the_loop


# Outages


@pytest.mark.release
@pytest.mark.parametrize("outage_s", [5, 30])
@pytest.mark.usefixtures("as_in_production")
async def test_a_short_outage_gives_up_no_job(outage_s):
    async def scenario(jobs, concurrency, is_plain, configs):
        async with Cluster(topics=["jobs"]) as cluster:
            await (queue := Queue(cluster)).configure(configs)
            await queue.put(jobs)
            calls = []

            def handle(record):
                calls.append(time.monotonic())
                if calls[-1] - calls[0] < outage_s:
                    raise ConnectionRefusedError

            async with ShareConsumer(cluster.bootstrap, group_id="g") as consumer:
                consumer.subscribe(["jobs"])
                running = asyncio.create_task(consumer.run(either(handle, is_plain), concurrency=concurrency))
                await cluster.wait_until_consumed("jobs", "g", timeout=2 * PATIENCE_S)
            await running
            return {state for state, _ in await queue.states()}

    no_renewals = {"share.renew.acknowledge.enable": "false"}
    shapes = [(1, 1, True, {}), (2_500, 8, False, {}), (300, 1, True, {}), (20, 64, False, no_renewals)]
    assert await asyncio.gather(*[scenario(*each) for each in shapes]) == [{"accepted"}] * len(shapes)


@pytest.mark.parametrize("is_plain", [False, True])
async def test_a_failed_job_waits_beside_the_others_until_the_drain(queue, is_plain):
    await queue.put(50)
    done = []

    def handle(record):
        done.append(1 / record.offset)

    async with queue.member(redelivery_delay_ms=HOUR_MS) as consumer:
        running = asyncio.create_task(consumer.run(either(handle, is_plain)))
        await eventually(lambda: len(done) == 49, "the healthy jobs")
        assert (await queue.states())[0] == ("acquired", 1)
        consumer.drain()
        await running
        assert await queue.states() == [("available", 1), *[("accepted", 1)] * 49]


@pytest.mark.parametrize("configs", [{"share.retry.backoff.ms": "1"}, {"share.retry.backoff.ms": "0"}, {LIMIT: "1"}])
async def test_the_worker_adds_no_wait_to_a_back_off_or_a_last_attempt(queue, configs):
    await queue.configure(configs)
    await queue.put(1)
    async with queue.worker(lambda record: 1 / 0, redelivery_delay_ms=HOUR_MS):
        await queue.consumed()
    assert await queue.states() == [("exhausted", int(configs.get(LIMIT, 5)))]


FAILING_WORKER = """
import asyncio, sys
from raftkafka.client import ShareConsumer

async def main():
    async with ShareConsumer(sys.argv[1], group_id="g") as consumer:
        consumer.subscribe(["jobs"])
        await consumer.run(lambda record: 1 / 0)

asyncio.run(main())
"""


@pytest.mark.parametrize("processes", [False, True])
def test_a_failing_job_of_another_process_is_given_up_within_the_default_timeout_of_a_test_cluster(processes):
    with BlockingCluster(topics=["jobs"], processes=processes) as cluster:
        cluster.configure_group("g", {"share.auto.offset.reset": "earliest", LIMIT: "10"})
        with BlockingProducer(cluster.bootstrap) as producer:
            producer.send("jobs", b"job")
        with subprocess.Popen([sys.executable, "-c", FAILING_WORKER, cluster.bootstrap]) as worker:
            try:
                cluster.wait_until_consumed("jobs", "g")
            finally:
                worker.kill()


async def gap_between_attempts(cluster, **options):
    await (queue := Queue(cluster)).configure({})
    await queue.put(1)
    times = []

    async def fail_once(record):
        times.append(time.monotonic())
        assert len(times) > 1
        consumer.drain()

    async with ShareConsumer(cluster.bootstrap, group_id="g", **options) as consumer, asyncio.timeout(PATIENCE_S):
        consumer.subscribe(["jobs"])
        await consumer.run(fail_once)
    return times[1] - times[0]


async def test_a_test_cluster_keeps_a_delay_that_the_program_passes_even_if_it_equals_the_default():
    async with Cluster(topics=["jobs"]) as cluster:
        assert await gap_between_attempts(cluster, redelivery_delay_ms=3_000) > 2.9


@pytest.mark.usefixtures("as_in_production")
async def test_a_failed_job_waits_by_default_in_other_clusters():
    async with Cluster(topics=["jobs"]) as cluster:
        assert await gap_between_attempts(cluster) > 2.9


async def test_the_back_off_of_the_brokers_applies_to_a_group_without_its_own():
    async with Cluster(topics=["jobs"], properties={DEFAULT_BACKOFF: "1000"}) as cluster:
        assert await gap_between_attempts(cluster) > 0.9


async def test_the_clock_of_the_test_cluster_ends_a_wait(queue):
    await queue.put(1)
    calls = []

    async def handle(record):
        calls.append(record.delivery_count)
        assert len(calls) > 1

    async with queue.worker(handle, redelivery_delay_ms=HOUR_MS):
        await eventually(lambda: calls, "the first attempt")
        await queue.cluster.advance(31)
        await queue.consumed()
    assert (await queue.states(), queue.failures) == ([("accepted", 2)], [])


# Long and hung jobs


@pytest.mark.parametrize("limit", [2, *[pytest.param(each, marks=pytest.mark.release) for each in (1, 3)]])
async def test_a_long_job_is_done_in_its_last_attempt(queue, limit):
    await queue.configure(SHORT_LOCK | {LIMIT: str(limit)})
    await queue.put(1)
    done = []

    async def export(record):
        await asyncio.sleep(2.5 * HOLD_S)
        done.append(record.delivery_count)

    async with queue.worker(export, max_hold_ms=1):
        await eventually(lambda: done, "the export")
        await queue.consumed()
    assert (done, await queue.states()) == ([limit], [("accepted", limit)])


@pytest.mark.release
@pytest.mark.parametrize("kind", ["coroutine", "thread", "stubborn"])
async def test_a_worker_gets_past_a_hung_job_which_may_still_end(queue, kind):
    await queue.configure(SHORT_LOCK | {LIMIT: "2"})
    await queue.put(1)
    started, done, finish = [], [], threading.Event()

    def thread(record):
        started.append(record.offset)
        if record.offset == 0:
            finish.wait(PATIENCE_S)
        done.append(record.offset)

    async def coroutine(record):
        started.append(record.offset)
        if record.offset == 0:
            await eventually(finish.is_set, "the end")
        done.append(record.offset)

    async def stubborn(record):
        while record.offset not in done:
            with suppress(asyncio.CancelledError):
                await coroutine(record)

    handler = {each.__name__: each for each in (thread, coroutine, stubborn)}[kind]
    async with queue.worker(handler, max_hold_ms=1):
        try:
            await eventually(lambda: len(started) == (1 if kind == "thread" else 2), "the handler that does not end")
            await queue.put(1)
            await queue.consumed()
            assert (done, await queue.states()) == ([1], [("exhausted", 2), ("accepted", 1)])
        finally:
            finish.set()
        await eventually(lambda: done == [1, 0], "the end of the long job")


async def test_a_drain_ends_although_a_last_attempt_hangs(queue):
    await queue.configure(SHORT_LOCK | {LIMIT: "2"})
    await queue.put(1)
    async with queue.member(max_hold_ms=1) as consumer, asyncio.timeout(PATIENCE_S):

        async def hangs(record):
            if record.delivery_count == 2:
                consumer.drain()
            await asyncio.Future()

        await consumer.run(hangs)
    assert await queue.states() == [("available", 1)]


# Contexts, threads and the loop


@pytest.mark.parametrize("kind", ["instant", "waiting", "plain"])
async def test_each_job_begins_with_the_context_of_the_run(queue, kind):
    await queue.put(200)
    found = []

    def plain(record):
        found.append(TENANT.get())
        TENANT.set(record.offset)

    async def waiting(record):
        plain(record)
        await asyncio.sleep(0)
        assert TENANT.get() == record.offset

    TENANT.set("none")
    async with queue.worker({"instant": either(plain, False), "waiting": waiting, "plain": plain}[kind], 3):
        await queue.consumed()
    assert found == ["none"] * 200


async def test_each_poll_lets_the_loop_run(queue):
    await queue.put(100)
    async with queue.member() as consumer:
        await consumer.poll()
        seen = 0
        while seen < 100:
            asyncio.get_running_loop().call_soon((turned := asyncio.Event()).set)
            seen += len(await consumer.poll(max_records=1 if seen else 100))
            assert turned.is_set()


async def test_any_thread_may_drain(queue):
    await queue.put(3)
    async with queue.member() as consumer, asyncio.timeout(PATIENCE_S):
        await consumer.run(lambda record: consumer.drain())
        assert await queue.states() == [("accepted", 1), ("available", 0), ("available", 0)]
        running = asyncio.create_task(consumer.run(accept))
        await queue.consumed()
        await asyncio.to_thread(consumer.drain)
        await running


async def test_other_calls_from_a_thread_are_refused_and_change_nothing(queue):
    async with Producer(queue.cluster.bootstrap) as producer:
        await producer.send_and_wait("jobs", b"job")
    async with queue.member() as consumer:
        (record,) = await polled(consumer, 1)
        calls = [lambda: consumer.acknowledge(record), lambda: consumer.subscribe(["other"])]
        waits = [consumer.stop, consumer.commit, consumer.poll, consumer.unsubscribe, lambda: consumer.run(accept)]
        for call in [*calls, *[lambda each=each: asyncio.run(each()) for each in waits]]:
            with pytest.raises(WrongThreadError):
                await asyncio.to_thread(call)
        assert consumer.subscription() == ["jobs"]
        consumer.acknowledge(record)
        await consumer.commit()
    assert await queue.states() == [("accepted", 1)]


@pytest.mark.parametrize("sends_in", ["the loop", "a plain handler", "an executor"])
async def test_a_job_is_done_only_when_what_it_has_sent_is_acknowledged(queue, sends_in):
    await queue.cluster.create_topic("results", configs={"max.message.bytes": "1000"})
    await queue.put(1)
    settings = {"bootstrap_servers": queue.cluster.bootstrap, "linger_ms": 60_000}
    blocking = BlockingProducer(**settings)

    def forward(record):
        sender = producer if sends_in == "the loop" else blocking
        sent.append(sender.send("results", bytes(2000 if record.delivery_count == 1 else 1)))

    async def forward_in_loop(record):
        forward(record)

    async def forward_in_executor(record):
        await asyncio.get_running_loop().run_in_executor(None, forward, record)

    sent = []
    handlers = {"the loop": forward_in_loop, "a plain handler": forward, "an executor": forward_in_executor}
    async with Producer(**settings) as producer, queue.worker(handlers[sends_in]):
        await queue.consumed()
        assert (await queue.states(), len(await queue.cluster.records("results"))) == ([("accepted", 2)], 1)
    assert sent[0].exception()
    await asyncio.to_thread(blocking.stop)
