"""What a commit has confirmed is final, and a commit in an `except` block counts once its records are done."""

from __future__ import annotations

import asyncio
import sys
from contextlib import suppress

import pytest

from raftkafka.client import ApiError, ConsumerRebalanceListener, ErrorCode, RecordsLostError, TopicPartition
from raftkafka.model.api.committed_offsets import OffsetCommit
from tests.support.waiting import eventually
from tests.unit.client.consumer.group.reading import T0, committed, refuse_outputs


async def poll(consumer, count=None) -> list[int]:
    return [each.offset for each in (await consumer.poll(10_000, count))[T0]]


@pytest.mark.parametrize(("offsets", "offset"), [(None, 3), ({T0: 2}, 2), ({T0: 4}, 4)])
async def test_an_exception_after_a_commit_goes_back_only_to_that_commit(consumer, coordinator, offsets, offset):
    with suppress(KeyError):
        async with consumer.batch(10_000, 3):
            await consumer.commit(offsets)
            raise KeyError
    assert await poll(consumer, 1) == [min(offset, 3)]
    await consumer.__aexit__(KeyError, KeyError(), None)
    assert committed(coordinator) == offset


@pytest.mark.parametrize("seek", [lambda it: it.seek(T0, 0), lambda it: it.seek_to_beginning()])
async def test_a_seek_goes_behind_a_commit(consumer, coordinator, seek):
    await poll(consumer)
    await consumer.commit()
    seek(consumer)
    assert await poll(consumer, 1) == [0]
    await consumer.stop()
    assert committed(coordinator) == 1


async def test_given_offsets_go_behind_a_commit(consumer, coordinator):
    await poll(consumer)
    await consumer.commit()
    await consumer.commit({T0: 1})
    assert committed(coordinator) == 1


async def test_a_commit_before_the_first_read_stays(topic, member_of, coordinator):
    topic(records=5)
    async with member_of() as consumer:
        consumer.assign([T0])
        await consumer.commit({T0: 4})
        await poll(consumer, 1)
    assert committed(coordinator) >= 4


async def test_an_automatic_commit_that_is_overtaken_is_dropped(consumer, coordinator):
    await poll(consumer, 2)
    consumer._group._auto._make_due()
    await poll(consumer)  # it starts the automatic commit, which has not run yet
    await consumer.commit()
    await consumer._group._auto._task
    assert [each.topics[0].partitions[0].committed_offset for each in coordinator.sent(OffsetCommit)] == [5]


async def test_a_commit_whose_answer_is_not_awaited_stays(consumer, coordinator):
    await poll(consumer)
    committing = asyncio.create_task(consumer.commit())
    while not committed(coordinator):
        await asyncio.sleep(0)
    assert committing.cancel()
    await consumer.__aexit__(KeyError, KeyError(), None)
    assert committed(coordinator) == 5


async def test_a_refused_commit_finishes_nothing(consumer, coordinator):
    await poll(consumer)
    coordinator.refuse(OffsetCommit, ErrorCode.OFFSET_METADATA_TOO_LARGE)
    with pytest.raises(ApiError) as raised:
        await consumer.commit()
    await consumer.__aexit__(ApiError, raised.value, None)
    assert committed(coordinator) == 0


async def test_a_commit_after_a_caught_exception_counts_at_once(consumer, coordinator):
    async def step() -> None:
        await consumer.poll(10_000)
        raise KeyError

    with suppress(KeyError):
        await step()
    await consumer.commit()
    assert committed(coordinator) == 5


async def test_a_commit_leaves_out_the_records_of_a_cancelled_reader(consumer, coordinator):
    async def read() -> None:
        await consumer.poll(10_000)
        asyncio.current_task().cancel()
        await asyncio.sleep(100)

    await asyncio.wait([asyncio.create_task(read())])
    await consumer.commit()
    assert await poll(consumer, 1) == [0]
    assert committed(coordinator) == 0


@pytest.mark.parametrize(
    ("then", "offset"), [("reads", 3), ("ends", 3), ("unsubscribes", 3), ("exits", 0), ("fails", 0)]
)
async def test_a_commit_in_an_except_block_counts_once_the_poll_is_done(topic, member_of, coordinator, then, offset):
    topic(records=5)
    with suppress(KeyError, SystemExit):
        async with member_of(enable_auto_commit=False) as consumer:
            consumer.subscribe(["t"])
            try:
                await consumer.poll(10_000, 3)
                raise ValueError
            except ValueError:
                await consumer.commit()
            assert committed(coordinator) == 0
            if then == "reads":
                assert await poll(consumer) == [3, 4]
            elif then == "unsubscribes":
                await consumer.unsubscribe()
            elif then == "exits":
                sys.exit(0)
            if then != "ends":
                raise KeyError
    assert committed(coordinator) == offset


@pytest.mark.parametrize("error", [KeyError, asyncio.CancelledError])
async def test_a_commit_in_a_finally_block_of_a_task_that_fails_leaves_out_its_records(consumer, coordinator, error):
    async def read() -> None:
        try:
            await consumer.poll(10_000)
            raise error
        finally:
            await consumer.commit()

    await asyncio.wait([asyncio.create_task(read())])
    await consumer.stop()
    assert committed(coordinator) == 0


async def test_a_commit_of_another_partition_keeps_a_postponed_one(topic, member_of, coordinator):
    topic(records=3)
    async with member_of(enable_auto_commit=False) as consumer:
        consumer.subscribe(["t"])
        await poll(consumer)
        try:
            raise KeyError
        except KeyError:
            await consumer.commit()
        await consumer.commit({TopicPartition("u", 0): 1})
    assert committed(coordinator) == 3


async def test_the_loss_that_a_listener_meets_is_a_note_on_the_programs_exception(
    cluster, topic, member_of, coordinator, producer
):
    class CommitFirst(ConsumerRebalanceListener):
        async def on_partitions_revoked(self, partitions) -> None:
            await consumer.commit()

    async def fail() -> None:
        async with consumer:
            consumer.subscribe(["t"], listener=CommitFirst())
            await poll(consumer)
            producer.send("out", b"x").cancel()
            raise KeyError

    topic(records=3)
    refuse_outputs(cluster, coordinator)
    consumer = member_of(enable_auto_commit=False)
    with pytest.raises(KeyError) as raised:
        await fail()
    assert "1 record was not acknowledged" in raised.value.__notes__[0]


async def test_a_commit_that_waits_while_the_consumer_goes_back_stores_nothing(
    cluster, consumer, coordinator, producer
):
    refuse_outputs(cluster, coordinator)
    async with consumer.batch(10_000):
        producer.send("out", b"x").cancel()
    with pytest.raises(RecordsLostError):
        await consumer.commit()
    async with consumer._group.commits._one_at_a_time:
        late = asyncio.create_task(consumer.commit())
        await eventually(lambda: consumer._group.commits._one_at_a_time._waiters, poll_s=0.002)
        async with consumer.batch(10_000, 1) as records:
            assert records[0].offset == 0
    with pytest.raises(RecordsLostError):
        await late
    await consumer.commit()
    assert committed(coordinator) == 1


@pytest.mark.parametrize(("then", "offset"), [("seeks and commits", 1), ("seeks to the commit", 0)])
async def test_a_seek_withdraws_a_postponed_commit(topic, member_of, coordinator, then, offset):
    topic(records=5)
    async with member_of(enable_auto_commit=False) as consumer:
        consumer.subscribe(["t"])
        await poll(consumer, 3)
        try:
            raise KeyError
        except KeyError:
            await consumer.commit()
        if then == "seeks and commits":
            consumer.seek(T0, 1)
            await consumer.commit()
        else:
            await consumer.seek_to_committed()
        assert await poll(consumer, 1) == [offset]
    assert committed(coordinator) == offset


async def test_a_commit_that_waits_during_a_rebalance_leaves_out_what_was_revoked(topic, member_of, coordinator):
    topic(records=5)
    async with member_of(enable_auto_commit=False) as consumer:
        consumer.subscribe(["t"])
        await poll(consumer, 2)
        async with consumer._group.commits._one_at_a_time:
            late = asyncio.create_task(consumer.commit())
            await eventually(lambda: consumer._group.commits._one_at_a_time._waiters, poll_s=0.002)
            coordinator.group().offsets[T0] = (4, "of another member", -1)
            consumer.enforce_rebalance()
            assert await poll(consumer) == [4]
        await late
    assert committed(coordinator) == 4
