"""A consumer says when it loses its position, and never applies one to a topic that was created again."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client import Admin, ApiError, Consumer, ErrorCode, Producer, TopicPartition, WrongThreadError
from raftkafka.testing import Cluster
from tests.support.waiting import eventually

PRICES = TopicPartition("prices", 0)


@pytest.fixture
async def running():
    async with Cluster() as cluster:
        await fill(cluster, b"old", 10)
        yield cluster


async def fill(cluster, value: bytes, count: int) -> None:
    await cluster.create_topic("prices")
    async with Producer(cluster.bootstrap) as producer:
        await producer.send_batch("prices", [value] * count)


async def recreate(cluster) -> None:
    async with Admin(cluster.bootstrap) as admin:
        await admin.delete_topics(["prices"])
    await fill(cluster, b"new", 15)


async def read_all_and_pause(consumer) -> None:
    consumer.assign([PRICES])
    consumer.seek_to_beginning()
    while (await anext(consumer)).offset < 9:
        pass
    consumer.pause(PRICES)
    await eventually(lambda: not consumer._fetcher.states[PRICES].in_flight, "no fetch is in flight", poll_s=0.01)
    await consumer._router.rest()  # the consumer learns nothing of the cluster until it resumes


async def resume(consumer) -> None:
    consumer.resume(PRICES)
    await consumer._router.start()


def consumer_of(cluster, group_id, reset, **settings) -> Consumer:
    settings |= {"fetch_max_wait_ms": 10, "allow_auto_create_topics": False}
    return Consumer(cluster.bootstrap, group_id=group_id, auto_offset_reset=reset, **settings)


@pytest.mark.parametrize("group_id", [None, "shop"])
@pytest.mark.parametrize("reset", ["earliest", "latest", "none"])
async def test_a_recreated_topic_is_reported_and_read_from_its_beginning(running, caplog, group_id, reset):
    async with consumer_of(running, group_id, reset) as consumer:
        await read_all_and_pause(consumer)
        await recreate(running)
        await resume(consumer)
        if reset == "none":
            with pytest.raises(ApiError, match="OFFSET_OUT_OF_RANGE"):
                await anext(consumer)
        else:
            record = await anext(consumer)
            assert (record.offset, record.value) == (0, b"new")
    assert "topic 'prices' was deleted and created again" in caplog.text


async def test_offsets_that_came_with_the_new_topic_count(running):
    async with consumer_of(running, "shop", "earliest") as consumer, consumer_of(running, "shop", "none") as restore:
        await read_all_and_pause(consumer)
        await recreate(running)
        await restore.commit({PRICES: 4})
        await resume(consumer)
        assert (await anext(consumer)).offset == 4


async def test_a_seek_after_the_topic_was_recreated_counts(running):
    async with consumer_of(running, None, "latest") as consumer:
        await read_all_and_pause(consumer)
        await recreate(running)
        consumer.seek(PRICES, 2)
        await resume(consumer)
        assert (await anext(consumer)).offset == 2


async def test_a_position_in_the_deleted_topic_is_not_committed_for_the_new_one(running):
    async with consumer_of(running, "shop", "earliest") as consumer:
        await read_all_and_pause(consumer)
        await recreate(running)
        with pytest.raises(ApiError) as refused:
            await consumer.commit()
        assert refused.value.code is ErrorCode.UNKNOWN_TOPIC_ID
        assert await running.committed("shop") == {}


@pytest.mark.parametrize(("reset", "offset", "words"), [("latest", 10, "skips"), ("earliest", 5, "first record")])
async def test_a_position_that_retention_has_overtaken_is_reported(running, caplog, reset, offset, words):
    async with Admin(running.bootstrap) as admin, consumer_of(running, None, reset) as consumer:
        await admin.delete_records({PRICES: 5})
        consumer.assign([PRICES])
        consumer.seek(PRICES, 2)

        async def is_reset():
            return await consumer.position(PRICES) == offset

        await eventually(is_reset, "the position is reset")
    [warning] = [each for each in caplog.messages if "offset 2 of prices-0 is out of range" in each]
    assert words in warning


@pytest.mark.parametrize(("committed", "offset", "words"), [(2, 5, "first record"), (12, 10, "skips")])
async def test_a_group_whose_offset_was_deleted_reads_the_records_that_are_left(
    running, caplog, committed, offset, words
):
    async with Admin(running.bootstrap) as admin, consumer_of(running, "shop", "latest") as consumer:
        await consumer.commit({PRICES: committed})
        await admin.delete_records({PRICES: 5})
        consumer.assign([PRICES])

        async def is_reset():
            return await consumer.position(PRICES) != committed

        await eventually(is_reset, "the position is reset")
        assert await consumer.position(PRICES) == offset
    [warning] = [each for each in caplog.messages if f"offset {committed} of prices-0 is out of range" in each]
    assert words in warning


@pytest.mark.parametrize(("topic", "is_reported"), [("prices", True), ("empty", False)])
async def test_a_group_without_offsets_says_that_it_skips_records(running, caplog, topic, is_reported):
    await running.create_topic("empty")
    async with consumer_of(running, "shop", "latest") as consumer:
        consumer.assign([TopicPartition(topic, 0)])
        await consumer.position(TopicPartition(topic, 0))
    assert (f"no committed offset in {topic}-0" in caplog.text) == is_reported


async def test_admin_refuses_another_event_loop(running):
    async with Admin(running.bootstrap) as admin:
        with pytest.raises(WrongThreadError):
            await asyncio.to_thread(asyncio.run, admin.list_topics())
