"""A producer that ends flushes its records, or raises their loss."""

from __future__ import annotations

import asyncio
import sys
from contextlib import suppress
from random import Random
from unittest.mock import Mock

import pytest

from raftkafka.client import ApiError, ErrorCode, NotRunningError, Producer, RecordsLostError, WrongThreadError, losses
from raftkafka.client.tracing import TracedProducer
from raftkafka.model.api.produce import Produce, ProduceResponse


def producer_of(cluster, **settings) -> Producer:
    return Producer("b1:9092", connect=cluster.connect, random=Random(1), **settings)


def refuse_all(cluster) -> None:
    def script(_, request):
        if not isinstance(request, Produce):
            return NotImplemented
        refusals = [cluster.refuse(each, ErrorCode.TOPIC_AUTHORIZATION_FAILED) for each in request.partitions]
        return ProduceResponse(partitions=tuple(refusals))

    cluster.script = script


@pytest.fixture
def impatient(monkeypatch):
    monkeypatch.setattr(losses, "ENDING_TIMEOUT_S", 0.01)


@pytest.mark.parametrize("kind", [KeyError, asyncio.CancelledError, SystemExit, KeyboardInterrupt])
async def test_an_exception_flushes_and_goes_on(cluster, kind):
    [partition] = cluster.add_topic("t", 1)

    async def fail() -> None:
        async with producer_of(cluster, linger_ms=60_000) as producer:
            producer.send("t", b"x")
            raise kind

    with pytest.raises(kind):
        await fail()
    assert partition.values() == [b"x"]


@pytest.mark.usefixtures("impatient")
@pytest.mark.parametrize("topic", ["leaderless", "unknown"])
async def test_after_an_exception_the_flush_is_short_and_its_loss_is_a_note(cluster, topic, caplog):
    cluster.add_topic("leaderless", -1)

    async def fail() -> None:
        async with producer_of(cluster) as producer:
            futures.extend(producer.send(topic, b"x") for _ in range(3))
            raise KeyError

    futures = []
    with pytest.raises(KeyError) as raised:
        await fail()
    [note], [logged] = raised.value.__notes__, caplog.records
    assert note.startswith("RecordsLostError: REQUEST_TIMED_OUT: 3 records were not acknowledged")
    assert (logged.levelname, f"RecordsLostError: {logged.message}") == ("ERROR", note)
    assert futures[0].exception().code is ErrorCode.REQUEST_TIMED_OUT


@pytest.mark.usefixtures("impatient")
async def test_a_timeout_during_the_last_flush_stays_a_timeout(cluster, caplog):
    async def end_too_late() -> None:
        async with asyncio.timeout(None) as timeout, producer_of(cluster) as producer:
            producer.send("unknown", b"x").cancel()
            timeout.reschedule(asyncio.get_running_loop().time())

    with pytest.raises(TimeoutError):
        await end_too_late()
    assert "1 record was not acknowledged" in caplog.text


@pytest.mark.parametrize("end", ["stop", "async with"])
async def test_a_producer_that_runs_within_an_except_block_raises_its_loss(cluster, end):
    cluster.add_topic("t", 1)
    refuse_all(cluster)
    producer = producer_of(cluster)
    try:
        raise KeyError
    except KeyError:
        await producer.start()
        producer.send("t", b"x").cancel()
        with pytest.raises(RecordsLostError):
            await (producer.stop() if end == "stop" else producer.__aexit__(None, None, None))


async def test_a_cancellation_during_the_last_flush_loses_nothing(cluster):
    [partition] = cluster.add_topic("t", 1)
    producer = producer_of(cluster)
    await producer.start()
    producer.send("t", b"x")
    stopping = asyncio.create_task(producer.stop())
    await asyncio.sleep(0)
    stopping.cancel()
    with pytest.raises(asyncio.CancelledError):
        await stopping
    assert partition.values() == [b"x"]


async def send(producer, how):
    return await producer.send_batch("t", [b"x", b"y"]) if how == "batch" else producer.send("t", b"x", key=b"k")


@pytest.mark.parametrize("how", ["single", "batch"])
@pytest.mark.parametrize("use", ["none", "polled", "cancelled", "awaited", "callback", "read later"])
async def test_stop_raises_the_failures_that_no_future_has_passed_on(cluster, how, use):
    cluster.add_topic("t", 1)
    refuse_all(cluster)
    producer = producer_of(cluster, linger_ms=60_000 if use == "cancelled" else 0)
    await producer.start()
    future = await send(producer, how)
    if use == "cancelled":
        future.cancel()
    elif use == "polled":
        assert not future.done()
    elif use == "callback":
        future.add_done_callback(lambda done: done.exception())
    elif use == "awaited":
        with pytest.raises(ApiError):
            await future
    await producer.flush()
    if use == "read later":
        assert future.exception().code is ErrorCode.TOPIC_AUTHORIZATION_FAILED
    if use in ("none", "polled", "cancelled"):
        with pytest.raises(RecordsLostError) as raised:
            await producer.stop()
        assert (raised.value.code, raised.value.count) == (ErrorCode.TOPIC_AUTHORIZATION_FAILED, 1 + (how == "batch"))
    await producer.stop()
    assert future.cancelled() or future.exception()


@pytest.mark.parametrize("method", ["send", "send_and_wait"])
@pytest.mark.parametrize("is_known", [True, False])
async def test_a_failure_that_was_seen_excuses_no_other_record_of_its_batch(cluster, method, is_known):
    async def send_elsewhere() -> None:
        ignored.append(producer.send("t", b"of another task"))

    cluster.add_topic("t", 1)
    refuse_all(cluster)
    producer = producer_of(cluster, linger_ms=60_000)
    await producer.start()
    if is_known:
        await producer.partitions_for("t")
    ignored = [producer.send("t", b"before")]
    await asyncio.create_task(send_elsewhere())
    ignored.append(producer.send("t", b"after"))
    flushing = asyncio.create_task(producer.flush())
    with pytest.raises(ApiError):
        await getattr(producer, method)("t", b"awaited")
    await flushing
    with pytest.raises(RecordsLostError, match="3 records were"):
        await producer.stop()
    assert all(each.exception() for each in ignored)


async def test_a_program_that_stops_at_its_first_failed_future_hears_of_the_others(cluster):
    cluster.add_topic("t", 1, 2)
    refuse_all(cluster)
    producer = producer_of(cluster, batch_size=0, max_in_flight_requests_per_connection=1)
    await producer.start()
    futures = [producer.send("t", b"x", partition=at % 2) for at in range(6)]
    with pytest.raises(ApiError):
        await futures[0]
    with pytest.raises(RecordsLostError, match="5 records were"):
        await producer.stop()
    assert all(each.exception() for each in futures)


async def test_tracing_does_not_hide_a_loss(cluster):
    cluster.add_topic("t", 1)
    refuse_all(cluster)
    producer, tracer = producer_of(cluster), Mock(**{"carrier.return_value": {}})
    await producer.start()
    TracedProducer(producer, tracer).send("t", b"x")
    with pytest.raises(RecordsLostError, match="1 record was"):
        await producer.stop()
    assert tracer.begin().fail.call_args.args[0] == "TOPIC_AUTHORIZATION_FAILED"


@pytest.mark.parametrize("other", ["has failed before", "is sent afterwards", "fails differently"])
async def test_a_seen_failure_excuses_no_other_failure(cluster, other):
    cluster.add_topic("t", 1)
    refuse_all(cluster)
    producer = producer_of(cluster, partitioner=lambda key, count: int(key))
    await producer.start()
    if other != "is sent afterwards":
        ignored = producer.send("t", b"x", key=b"0" if other == "has failed before" else b"no number")
    if other == "has failed before":
        await producer.flush()
    with pytest.raises(ApiError):
        await producer.send("t", b"x", partition=0)
    if other == "is sent afterwards":
        ignored = producer.send("t", b"x", partition=0)
    with pytest.raises(RecordsLostError, match="1 record was"):
        await producer.stop()
    assert ignored.exception()


@pytest.mark.usefixtures("impatient")
async def test_a_timeout_around_send_and_wait_stays_a_timeout(cluster):
    with pytest.raises(TimeoutError):
        async with asyncio.timeout(0.01), producer_of(cluster) as producer:
            await producer.send_and_wait("unknown", b"x")


async def test_an_earlier_loss_does_not_replace_a_cancellation(cluster, caplog):
    cluster.add_topic("t", 1)
    refuse_all(cluster)

    async def serve() -> None:
        async with producer_of(cluster) as producer:
            producer.send("t", b"x").cancel()
            await producer.flush()
            raise asyncio.CancelledError

    with pytest.raises(asyncio.CancelledError):
        await serve()
    assert "1 record was not acknowledged" in caplog.text


async def test_every_record_that_is_accepted_during_a_stop_is_written(cluster):
    [partition] = cluster.add_topic("t", 1)

    async def keep_sending() -> None:
        with suppress(NotRunningError):
            while True:
                sent.append(producer.send("t", b"x"))
                await asyncio.sleep(0)

    sent = []
    async with producer_of(cluster) as producer:
        sending = asyncio.create_task(keep_sending())
        await producer.send_and_wait("t", b"x")
    await sending
    assert len(partition.values()) == len(sent) + 1


async def test_stop_without_a_flush_reports_nothing(cluster):
    async with producer_of(cluster) as producer:
        future = producer.send("unknown", b"x")
        await producer.stop(flush=False)
    assert isinstance(future.exception(), ApiError)


def test_many_losses_keep_their_sum():
    kept = losses.Losses()
    for _ in range(5 * losses.LOSSES_MAX):
        kept.add(losses.Loss(ApiError(ErrorCode.INVALID_RECORD), 2))
    assert len(kept._losses) <= 2 * losses.LOSSES_MAX
    assert kept.report().count == 10 * losses.LOSSES_MAX
    assert kept.report() is None


@pytest.mark.parametrize("turns", range(12))
@pytest.mark.parametrize("is_stopped", [True, False])
def test_the_end_of_the_event_loop_flushes_at_any_step_of_connecting(cluster, caplog, turns, is_stopped):
    """`asyncio.run` cancels the producer's own tasks before the program's cleanup runs."""
    [partition] = cluster.add_topic("t", 1)
    cluster.tasks = Uncancelled()

    async def main() -> None:
        producer = producer_of(cluster, request_timeout_ms=100)
        await producer.start()
        try:
            producer.send("t", b"x")
            for _ in range(turns):
                await asyncio.sleep(0)
            asyncio.get_running_loop().call_soon(sys.exit)
            await asyncio.sleep(100)
        finally:
            if is_stopped:
                await producer.stop()

    with suppress(SystemExit):
        asyncio.run(main())
    assert partition.values() == [b"x"]
    assert not caplog.records


class Uncancelled(set):
    """A real broker does not end with the client's event loop."""

    def add(self, task) -> None:
        asyncio.tasks._unregister_task(task)
        super().add(task)


@pytest.mark.usefixtures("impatient")
def test_a_producer_that_is_not_stopped_says_what_is_lost(cluster, caplog):
    async def forget() -> None:
        producer = producer_of(cluster)
        await producer.start()
        futures.extend([producer.send("unknown", b"one"), producer.send("unknown", b"two")])

    futures = []
    asyncio.run(forget())
    [warning] = [each.getMessage() for each in caplog.records]
    assert warning.startswith("a producer was not stopped, and 2 records were not acknowledged")
    assert futures[0].exception()


async def test_calls_from_another_thread_or_loop_are_refused(cluster):
    [partition] = cluster.add_topic("t", 1)
    async with producer_of(cluster, linger_ms=60_000) as producer:
        await producer.partitions_for("t")
        producer.send("t", b"opens a batch")
        with pytest.raises(WrongThreadError, match="BlockingProducer"):
            await asyncio.to_thread(producer.send, "t", b"x")
        for call in (producer.send_and_wait("t", b"x"), producer.send_batch("t", [b"x"]), producer.stop()):
            with pytest.raises(WrongThreadError, match="another event loop"):
                await asyncio.to_thread(asyncio.run, call)
    assert partition.values() == [b"opens a batch"]


def test_a_program_may_send_between_two_runs_of_its_loop(cluster):
    [partition] = cluster.add_topic("t", 1)
    producer = producer_of(cluster)
    with asyncio.Runner() as runner:
        runner.run(producer.start())
        producer.send("t", b"x")
        runner.run(producer.stop())
    assert partition.values() == [b"x"]


async def test_a_record_that_cannot_be_encoded_fails_alone(cluster):
    [partition] = cluster.add_topic("t", 1)
    async with producer_of(cluster) as producer:
        producer.send("t", b"x", headers=[("größe", b"")])
        with pytest.raises(UnicodeEncodeError):
            producer.send("t", b"y", headers=[("\udc80", b"")])
        await producer.partitions_for("t")
        with pytest.raises(ValueError, match="64 bits"):
            producer.send("t", b"y", timestamp_ms=1 << 70)
    assert partition.values() == [b"x"]
