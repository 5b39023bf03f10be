"""No commit passes a record whose outputs are not acknowledged, whichever code has sent them."""

from __future__ import annotations

import asyncio
import contextvars
import threading
from contextlib import suppress
from random import Random

import pytest

from raftkafka.client import ApiError, ErrorCode, Producer, RecordsLostError
from raftkafka.client.outputs import Outputs
from tests.support.waiting import eventually
from tests.unit.client.consumer.group.reading import T0, committed, read_three, refuse_outputs


def without_context(work):
    return asyncio.get_running_loop().create_task(work, context=contextvars.Context())


@pytest.mark.parametrize(
    "how", ["unknown topic", "known topic", "batch", "other task", "without context", "awaited in another task"]
)
async def test_a_commit_waits_for_the_outputs(cluster, consumer, producer, how):
    async def send() -> None:
        producer.send("out", b"x")

    if how == "known topic":
        await producer.partitions_for("out")
    await read_three(consumer)
    match how:
        case "batch":
            await producer.send_batch("out", [b"x"])
        case "other task":
            await asyncio.create_task(send())
        case "without context":
            await without_context(send())
        case "awaited in another task":
            sending = asyncio.create_task(producer.send_and_wait("out", b"x"))
            await asyncio.sleep(0)
            assert not sending.done()
        case _:
            await send()
    await consumer.commit()
    assert cluster.topics["out"][0].values() == [b"x"]


async def test_a_commit_waits_for_a_producer_in_the_loop_of_another_thread(consumer, coordinator, fakes):
    async def serve() -> None:
        elsewhere = fakes.FakeCluster()
        stored.extend(elsewhere.add_topic("out", 1))
        async with Producer("b1:9092", connect=elsewhere.connect, random=Random(1), linger_ms=60_000) as producer:
            producer.send("out", b"x")
            await asyncio.to_thread(lambda: (has_sent.set(), may_end.wait()))

    stored, has_sent, may_end = [], threading.Event(), threading.Event()
    await read_three(consumer)
    serving = asyncio.get_running_loop().run_in_executor(None, asyncio.run, serve())
    try:
        await asyncio.to_thread(has_sent.wait)
        await consumer.commit()
        assert (stored[0].values(), committed(coordinator)) == ([b"x"], 3)
    finally:
        may_end.set()
        await serving


async def test_a_commit_does_not_wait_for_what_was_sent_while_the_consumer_had_no_records(
    consumer, producer, coordinator
):
    async def send_elsewhere() -> None:
        others.extend([producer.send("stuck", b"x"), producer.send("unknown", b"x")])

    others = []
    await producer.partitions_for("out")
    async with consumer.batch(10_000, 1):
        pass
    await without_context(send_elsewhere())
    await read_three(consumer)
    producer.send("out", b"x")
    await consumer.commit()
    assert committed(coordinator) == 3
    for each in others:
        each.cancel()


async def test_a_commit_whose_outputs_take_too_long_is_not_sent(topic, member_of, coordinator, producer):
    topic(records=3)
    async with member_of(enable_auto_commit=False) as consumer:
        consumer.subscribe(["t"])
        await read_three(consumer)
        consumer._api_timeout_s = 0.01
        producer.send("stuck", b"x").cancel()
        with pytest.raises(ApiError, match="not acknowledged yet"):
            await consumer.commit()
    assert committed(coordinator) is None


@pytest.mark.parametrize("read", ["anext", "poll"])
async def test_after_a_lost_output_no_commit_is_stored_and_reading_begins_at_the_last_one(
    cluster, consumer, coordinator, producer, read
):
    refuse_outputs(cluster, coordinator)
    await read_three(consumer)
    producer.send("out", b"x").cancel()
    for _ in range(2):
        with pytest.raises(RecordsLostError):
            await consumer.commit()
    assert committed(coordinator) is None
    await (anext(consumer) if read == "anext" else consumer.poll(10_000, 1))
    await consumer.commit()
    assert committed(coordinator) == 1


async def test_a_failure_that_the_program_has_got_holds_back_no_commit(cluster, consumer, coordinator, producer):
    refuse_outputs(cluster, coordinator)
    await read_three(consumer)
    producer.send("out", b"x").add_done_callback(lambda done: done.exception())
    await consumer.commit()
    assert committed(coordinator) == 3


async def test_automatic_commits_go_on_after_a_failure_that_a_callback_has_got(
    cluster, topic, member_of, coordinator, producer
):
    async def copy() -> None:
        async for record in consumer:
            producer.send("out", record.value).add_done_callback(lambda done: done.exception())

    topic(records=3)
    refuse_outputs(cluster, coordinator)
    async with member_of(auto_commit_interval_ms=1) as consumer:
        consumer.subscribe(["t"])
        copying = asyncio.create_task(copy())
        await eventually(lambda: committed(coordinator) == 3, poll_s=0.002)
    await copying


@pytest.mark.parametrize("sends", ["send", "send_and_wait"])
@pytest.mark.parametrize("then", ["stops", "commits in finally", "reads again"])
async def test_the_failed_output_of_a_done_record_counts_if_its_error_leaves_the_loop(
    cluster, consumer, coordinator, producer, sends, then
):
    async def copy() -> None:
        futures = []
        async for record in consumer:
            futures.append(asyncio.ensure_future(getattr(producer, sends)("out", record.value)))
            await asyncio.sleep(0)
            if record.offset == 2:
                flushing = asyncio.create_task(producer.flush())
                failures = await asyncio.gather(*futures, flushing, return_exceptions=True)
                raise failures[0]

    refuse_outputs(cluster, coordinator)
    with suppress(ApiError):
        try:
            await copy()
        finally:
            if then == "commits in finally":
                await consumer.commit()
    if then == "reads again":
        assert (await anext(aiter(consumer))).offset == 0
    await consumer.stop()
    assert not committed(coordinator)


async def test_the_failed_output_of_the_current_record_holds_back_no_earlier_one(
    cluster, consumer, coordinator, producer
):
    refuse_outputs(cluster, coordinator)
    await read_three(consumer)
    future = producer.send("out", b"x")
    await producer.flush()
    await consumer.__aexit__(ApiError, future.exception(), None)
    assert committed(coordinator) == 2


async def test_a_read_raises_the_loss_that_holds_back_an_automatic_commit(
    cluster, topic, member_of, coordinator, producer
):
    topic(records=3)
    refuse_outputs(cluster, coordinator)

    async def copy() -> None:
        async with member_of(auto_commit_interval_ms=1) as consumer:
            consumer.subscribe(["t"])
            async for record in consumer:
                producer.send("out", record.value).cancel()

    with pytest.raises(RecordsLostError) as raised:
        await asyncio.wait_for(copy(), 10)
    assert raised.value.code is ErrorCode.TOPIC_AUTHORIZATION_FAILED
    assert not committed(coordinator)


async def test_the_last_commit_is_left_out_after_the_producer_has_raised_a_loss(
    cluster, consumer, coordinator, producer
):
    refuse_outputs(cluster, coordinator)
    await read_three(consumer)
    producer.send("out", b"x").cancel()
    with pytest.raises(RecordsLostError):
        await producer.stop()
    await consumer.stop()
    assert committed(coordinator) is None


async def test_a_seen_failure_does_not_excuse_the_record_that_failed_with_it(cluster, consumer, coordinator, producer):
    refuse_outputs(cluster, coordinator)
    await consumer.poll(10_000)
    seen, unseen = producer.send("out", b"x"), producer.send("out", b"y")
    await producer.flush()
    assert seen.exception()
    with pytest.raises(RecordsLostError, match="1 record was"):
        await consumer.commit()
    assert (committed(coordinator), await consumer.position(T0), bool(unseen.exception())) == (None, 5, True)


async def test_a_cancelled_send_and_wait_remains_an_output(cluster, consumer, coordinator, producer):
    refuse_outputs(cluster, coordinator)
    await read_three(consumer)
    with suppress(TimeoutError):
        await asyncio.wait_for(producer.send_and_wait("out", b"x"), 0.001)
    with pytest.raises(RecordsLostError):
        await consumer.commit()


async def test_the_caller_of_anext_has_outputs_although_its_context_has_another_consumer(
    cluster, consumer, coordinator, producer
):
    refuse_outputs(cluster, coordinator)
    Outputs().watch_this_context()
    await asyncio.ensure_future(anext(consumer))
    producer.send("out", b"x").cancel()
    with pytest.raises(RecordsLostError):
        await consumer.commit()


async def test_later_records_that_wait_for_their_topic_do_not_prolong_a_commit(
    cluster, consumer, coordinator, producer
):
    await read_three(consumer)
    producer.send("out", b"x")
    committing = asyncio.create_task(consumer.commit())
    await asyncio.sleep(0)
    producer.send("unknown", b"x").cancel()
    await committing
    assert (committed(coordinator), cluster.topics["out"][0].values()) == (3, [b"x"])


@pytest.mark.parametrize(("awaits", "offset"), [("an earlier send", None), ("its own send", 1)])
async def test_a_handler_that_returns_accepts_no_failure_that_another_is_raising(
    cluster, topic, member_of, coordinator, producer, awaits, offset
):
    async def handle(record) -> None:
        if record.partition == 1:
            await has_seen.wait()
            has_returned.set()
            return
        if record.offset == (awaits == "its own send"):
            futures.append(producer.send("out", b"x"))
        if record.offset == 1:
            await producer.flush()
            error = futures[0].exception()
            has_seen.set()
            await has_returned.wait()
            raise error

    topic(partitions=2, records=2)
    refuse_outputs(cluster, coordinator)
    futures, has_seen, has_returned = [], asyncio.Event(), asyncio.Event()
    async with member_of() as consumer:
        consumer.subscribe(["t"])
        with pytest.raises(ApiError):
            await consumer.run(handle, concurrency=2)
    assert committed(coordinator) == offset
