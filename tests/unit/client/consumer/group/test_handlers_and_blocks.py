"""What `run`, `batch` and `async for` share: commits from within, lost outputs, and room in the producers."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from random import Random

import pytest

from raftkafka.client import ApiError, BufferFullError, Producer, RecordsLostError, TopicPartition, outputs
from tests.support.waiting import eventually
from tests.unit.client.consumer.group.reading import T0, committed, refuse_outputs

T1 = TopicPartition("t", 1)


@pytest.fixture(params=["run", "batch", "async for"])
def read(request):
    """`await read(consumer, handle, last)` handles one record at a time, up to the offset `last`."""

    async def in_batches(consumer, handle, last) -> None:
        while True:
            async with consumer.batch(10_000, 1) as [record]:
                await handle(record)
            if record.offset == last:
                return

    async def in_a_run(consumer, handle, last) -> None:
        async def handle_until_last(record) -> None:
            await handle(record)
            if record.offset == last:
                consumer.drain()

        await consumer.run(handle_until_last)

    async def in_a_loop(consumer, handle, last) -> None:
        async for record in consumer:
            await handle(record)
            if record.offset == last:
                break
        consumer.pause(T0)
        await consumer.poll()  # the last record is done
        consumer.resume(T0)

    return {"run": in_a_run, "batch": in_batches, "async for": in_a_loop}[request.param]


@pytest.fixture
async def manual(topic, member_of):
    topic(records=5)
    async with member_of(enable_auto_commit=False) as made:
        made.subscribe(["t"])
        yield made


async def test_a_commit_includes_the_own_record_for_good(manual, coordinator, read):
    async def handle(record) -> None:
        seen.append(record.offset)
        await manual.commit()
        assert committed(coordinator) == record.offset + 1
        if record.offset == 1:
            raise KeyError

    seen = []
    with suppress(KeyError):
        await read(manual, handle, 4)
    await read(manual, handle, 4)
    await manual.stop()
    assert seen == [0, 1, 2, 3, 4]


async def test_a_commit_in_an_except_block_counts_when_the_record_is_finished(manual, coordinator, read):
    async def handle(record) -> None:
        try:
            raise KeyError
        except KeyError:
            await manual.commit()
        await asyncio.sleep(0.002)
        assert committed(coordinator) == record.offset

    await read(manual, handle, 2)
    assert committed(coordinator) == 3


@pytest.mark.parametrize("then", ["reads", "ends"])
@pytest.mark.parametrize("error", [KeyError, SystemExit])
@pytest.mark.parametrize("through", ["a call", "shield", "a task", "a thread"])
async def test_a_commit_in_a_finally_block_leaves_out_the_record_that_fails(
    manual, coordinator, read, through, error, then
):
    async def commit() -> None:
        await manual.commit()

    async def handle(record) -> None:
        seen.append(record.offset)
        try:
            if seen == [0, 1]:
                raise error
        finally:
            if through == "a thread":
                await asyncio.to_thread(lambda: asyncio.run_coroutine_threadsafe(manual.commit(), loop).result())
            elif through == "a task":
                await asyncio.create_task(commit())
            else:
                await (asyncio.shield(manual.commit()) if through == "shield" else manual.commit())

    seen, loop = [], asyncio.get_running_loop()
    with suppress(error):
        await read(manual, handle, 2)
    assert committed(coordinator) == 1
    if then == "reads":
        await read(manual, handle, 2)
        assert seen == [0, 1, 1, 2]
    await manual.stop()
    assert committed(coordinator) == (3 if then == "reads" else 1)


async def test_a_task_of_an_earlier_record_does_not_commit_the_present_one(manual, coordinator, read):
    async def commit_later() -> None:
        await is_next.wait()
        await manual.commit()

    async def handle(record) -> None:
        if record.offset == 0:
            tasks.append(asyncio.create_task(commit_later()))
        else:
            is_next.set()
            await tasks[0]

    tasks, is_next = [], asyncio.Event()
    await read(manual, handle, 1)
    assert committed(coordinator) == 1


async def test_a_handler_in_a_thread_commits_its_record(manual, coordinator):
    def handle(record) -> None:
        asyncio.run_coroutine_threadsafe(manual.commit(), loop).result()
        manual.drain()

    loop = asyncio.get_running_loop()
    await manual.run(handle)
    assert committed(coordinator) == 1


async def test_a_handler_commits_neither_the_record_of_another_nor_behind_its_commit(topic, member_of, coordinator):
    async def handle(record) -> None:
        running.add(record.partition)
        await eventually(lambda: len(running) == 2, poll_s=0.002)
        if record.partition == 0:
            await consumer.commit()
            assert (committed(coordinator), committed(coordinator, T1)) == (1, 0)
            running.add("has committed")
            await eventually(lambda: committed(coordinator, T1))
            consumer.drain()
        else:
            await eventually(lambda: "has committed" in running, poll_s=0.002)
            await consumer.commit()

    topic(partitions=2, records=1)
    running = set()
    async with member_of(enable_auto_commit=False) as consumer:
        consumer.subscribe(["t"])
        await consumer.run(handle, concurrency=2)
    assert (committed(coordinator), committed(coordinator, T1)) == (1, 1)


@pytest.mark.parametrize("noticed_by", ["a commit", "a commit whose error is caught", "a commit after a seen failure"])
async def test_after_a_lost_output_reading_begins_at_the_last_commit(
    cluster, manual, coordinator, producer, read, noticed_by
):
    async def handle(record) -> None:
        seen.append(record.offset)
        if seen == [0, 1]:
            refuse_outputs(cluster, coordinator)
        producer.send("out", record.value).cancel()
        if seen == [0, 1, 2] and "seen" in noticed_by:
            future = producer.send("out", b"awaited")
            await producer.flush()
            assert isinstance(future.exception(), ApiError)
        with suppress(RecordsLostError if "caught" in noticed_by else ()):
            if record.offset % 2 == 0:
                await manual.commit()
        if seen == [0, 1, 2]:
            cluster.script = coordinator.answer
            await asyncio.sleep(0.002)

    seen = []
    try:
        await read(manual, handle, 4)
    except RecordsLostError:
        cluster.script = coordinator.answer
        await read(manual, handle, 4)
    assert (committed(coordinator), seen[-4:]) == (5, [1, 2, 3, 4])
    assert set(cluster.topics["out"][0].values()) == {b"0-%d" % at for at in range(5)}


async def test_a_run_repeats_what_followed_a_seek_also_if_the_loss_was_not_raised(
    cluster, manual, coordinator, producer, caplog
):
    async def handle(record) -> None:
        seen.append(record.offset)
        if seen == [2]:
            producer.send("out", b"x").cancel()
            await producer.flush()
        elif seen == [2, 3]:
            raise KeyError
        else:
            manual.drain()

    seen = []
    await manual.poll(10_000)
    await manual.commit()
    manual.seek(T0, 2)
    refuse_outputs(cluster, coordinator)
    with suppress(KeyError):
        await manual.run(handle)
    await manual.run(handle)
    assert seen == [2, 3, 2]
    assert "reading begins at the last commit, because 1 record was not acknowledged" in caplog.text


@pytest.mark.parametrize("read", ["run", "batch"], indirect=True)
@pytest.mark.parametrize("group", ["g", None])
async def test_reading_waits_for_room_in_the_producer(cluster, topic, member_of, read, group):
    async def handle(record) -> None:
        used.append(producer._accumulator.used_bytes)
        producer.send("out", bytes(1_000))

    topic(records=30)
    [out], used = cluster.add_topic("out", 1), []
    producer = Producer(
        "b1:9092", connect=cluster.connect, random=Random(1), linger_ms=60_000, buffer_memory=5_000, batch_size=0
    )
    async with member_of(group) as consumer, producer:
        consumer.assign([T0])
        await read(consumer, handle, 29)
    assert (len(out.values()), max(used) <= 2_500) == (30, True)


async def test_each_running_handler_may_overdraw_the_buffer_within_a_limit(cluster, topic, member_of, monkeypatch):
    async def handle(record) -> None:
        await barrier.wait()
        for _ in range(4):
            producer.send("out", bytes(1_000))
        # A handler that ends would flush the outputs, which renews the overdraft.
        if await barrier.wait() == 0:
            with pytest.raises(BufferFullError):
                [producer.send("out", bytes(1_000)) for _ in range(10)]
            consumer.drain()
        await barrier.wait()

    monkeypatch.setattr(outputs, "OVERDRAFT_BYTES", 5_000)
    topic(partitions=3, records=1)
    cluster.add_topic("out", 1)
    barrier = asyncio.Barrier(3)
    producer = Producer("b1:9092", connect=cluster.connect, random=Random(1), linger_ms=60_000, buffer_memory=5_000)
    async with member_of() as consumer, producer:
        consumer.subscribe(["t"])
        await consumer.run(handle, concurrency=3)
        await producer.flush()
        with pytest.raises(BufferFullError):
            [producer.send("out", bytes(1_000)) for _ in range(5)]


async def test_a_drain_does_not_wait_for_room(cluster, manual):
    async def handle(record) -> None:
        producer.send("stuck", bytes(3_000)).cancel()
        asyncio.get_running_loop().call_later(0.01, manual.drain)

    cluster.add_topic("stuck", -1)
    producer = Producer("b1:9092", connect=cluster.connect, random=Random(1), buffer_memory=5_000)
    await producer.start()
    await manual.run(handle)
    assert await manual.position(T0) == 1
    await producer.stop(flush=False)


async def test_a_new_run_that_waits_for_outputs_can_be_drained(manual, producer):
    async def handle(record) -> None:
        producer.send("stuck", b"x").cancel()
        raise KeyError

    with suppress(KeyError):
        await manual.run(handle)
    asyncio.get_running_loop().call_later(0.01, manual.drain)
    await manual.run(handle)
    assert await manual.position(T0) == 0


async def test_the_failed_outputs_of_a_failed_attempt_do_not_hold_back_its_repetition(
    cluster, manual, coordinator, producer, read
):
    async def handle(record) -> None:
        futures = [producer.send("out", record.value) for _ in range(2)]
        await producer.flush()
        futures[1].cancel()
        await futures[0]

    refuse_outputs(cluster, coordinator)
    with pytest.raises(ApiError):
        await read(manual, handle, 4)
    cluster.script = coordinator.answer
    await read(manual, handle, 4)
    await manual.commit()
    assert committed(coordinator) == 5


async def test_a_seek_that_repeats_a_record_does_not_hide_an_earlier_loss(cluster, manual, coordinator, producer, read):
    async def handle(record) -> None:
        seen.append(record.offset)
        if seen == [0]:
            producer.send("out", b"x").cancel()
        elif seen == [0, 1, 2]:
            manual.seek(T0, 2)
        elif seen == [0, 1, 2, 2]:
            await manual.commit()

    seen = []
    refuse_outputs(cluster, coordinator)
    with pytest.raises(RecordsLostError):
        await read(manual, handle, 4)
    await read(manual, handle, 1)
    assert seen == [0, 1, 2, 2, 0, 1]
