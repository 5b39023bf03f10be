"""Consumers that run through a restore get every new record, and the unused offsets hinder no other feature."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client import Admin, Consumer, ShareConsumer, TopicPartition
from raftkafka.model.backup import UNUSED_OFFSETS_MIN
from raftkafka.testing import Cluster
from tests.support.backups import contents, end_of, numbered, restore, source_in, with_backup, write
from tests.support.console.http_client import Browser
from tests.support.rk import rk_output
from tests.support.stores.tiers import TIERED, until_remote
from tests.support.waiting import eventually

T0 = TopicPartition("t", 0)


def saved_on_request(directory):
    return with_backup(directory) | {"backup.interval.ms": "3600000"}


async def read_until(consumer, last):
    """The numbers that kafka-python reads up to `last`."""
    numbers = []

    async def has_last():
        polled = await asyncio.to_thread(consumer.poll, 200)
        numbers.extend([int(record.value) for records in polled.values() for record in records])
        return last in numbers

    await eventually(has_last, f"the consumer reads {last}")
    return numbers


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize("restarts", [0, 1])
async def test_a_running_consumer_that_has_read_unsaved_records_gets_all_new_ones(tmp_path, restarts):
    """After a restart, its position has a leader epoch that the restored partition has not reached."""
    from kafka import KafkaConsumer
    from kafka import TopicPartition as KafkaPartition

    async with Cluster(properties=saved_on_request(tmp_path), topics=["t"]) as cluster:
        for _ in range(restarts):
            await cluster.restart(1)
        consumer = await asyncio.to_thread(
            KafkaConsumer, bootstrap_servers=cluster.bootstrap, auto_offset_reset="latest", metadata_max_age_ms=500
        )
        try:
            async with Admin(cluster.bootstrap) as admin:
                await write(cluster, "t", range(10))
                await admin.save_backup()
                await write(cluster, "t", range(10, 20))
                consumer.assign([KafkaPartition("t", 0)])
                consumer.seek(KafkaPartition("t", 0), 0)
                await read_until(consumer, 19)
                for first in (100, 200):  # No restore point has the first restored topic.
                    await admin.delete_topics(["t"])
                    await restore(admin, topic="t")
                    await write(cluster, "t", range(first, first + 30))
                    assert await read_until(consumer, first + 29) == list(range(first, first + 30))
        finally:
            await asyncio.to_thread(consumer.close)


async def test_in_a_new_cluster_every_old_position_leads_to_the_new_records(tmp_path):
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as lost, Admin(lost.bootstrap) as admin:
        await write(lost, "t", range(10))
        await admin.alter_consumer_group_offsets("done", {T0: 10})
        await admin.alter_consumer_group_offsets("behind", {T0: 8})
        await admin.save_backup()

    async with Cluster(nodes=3) as new, Admin(new.bootstrap) as admin:
        await restore(admin, source_in(tmp_path))
        end = await end_of(admin, "t")
        assert end >= 10 + UNUSED_OFFSETS_MIN
        assert (await new.committed("done"), await new.committed("behind")) == ({T0: end}, {T0: 8})
        assert (await rk_output("consume t --last 2 --until-end", new.bootstrap)).split() == ["8", "9"]

        await new.stop(await new.leader("t"))
        await write(new, "t", [10])
        assert await contents(new, "t") == [*numbered(0, 10), (end, 10)]
        async with Consumer(new.bootstrap, auto_offset_reset="none") as consumer:
            consumer.assign([T0])
            for position in (10, 11, 123_456_789, end):
                consumer.seek(T0, position)
                assert (await anext(consumer)).offset == end


@pytest.mark.parametrize("configs", [{}, TIERED], ids=["local", "tiered"])
async def test_the_restored_topic_is_saved_and_restored_again_with_several_billions_of_unused_offsets(
    tmp_path, configs
):
    async with Cluster(properties=with_backup(tmp_path)) as cluster, Admin(cluster.bootstrap) as admin:
        await cluster.create_topic("t", configs=configs)
        expected = []
        for first in range(0, 80, 20):
            end = await end_of(admin, "t")
            await write(cluster, "t", range(first, first + 20))
            expected += [(end + at, first + at) for at in range(20)]
            if configs:
                await until_remote(admin, T0, end + 1)
            await admin.save_backup()
            await admin.delete_topics(["t"])
            await restore(admin, topic="t")
            assert await contents(cluster, "t") == expected
        await cluster.restart(1)
        assert await contents(cluster, "t") == expected
        assert await end_of(admin, "t") > 4 * UNUSED_OFFSETS_MIN
        assert (await admin.verify_backup()).damaged == ()


async def test_a_queue_that_was_behind_gets_its_old_and_its_new_jobs(tmp_path):
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as cluster, Admin(cluster.bootstrap) as admin:
        await write(cluster, "t", range(5))
        await admin.alter_share_group_offsets("workers", {T0: 3})
        await admin.save_backup()
        await admin.delete_topics(["t"])
        await restore(admin, topic="t")
        await write(cluster, "t", [5])
        async with ShareConsumer(cluster.bootstrap, group_id="workers") as worker:
            worker.subscribe(["t"])
            jobs = []

            async def has_new_job():
                jobs.extend([int(each.value) for each in await worker.poll(200)])
                return 5 in jobs

            await eventually(has_new_job, "the worker gets the new job")
        assert jobs == [3, 4, 5]


async def test_the_console_pages_across_the_unused_offsets(tmp_path, new_cluster):
    cluster = new_cluster(1, with_backup(tmp_path / "store"))
    cluster.start()
    await cluster.ready()
    await cluster.create_topic("t")
    async with Admin(cluster.bootstrap) as admin:
        await write(cluster, "t", range(3))
        await admin.save_backup()
        await admin.delete_topics(["t"])
        await restore(admin, topic="t")
    await write(cluster, "t", [3])

    async def offsets(start, options=""):
        found = []
        while True:
            page = await Browser(cluster, 1).get(f"/topics/t/messages?from={start}{options}")
            found += [each["offset"] for each in page["messages"]]
            if page["end_reached"]:
                return found
            start = f"next:0:{page['next']['0']}"

    *restored, new = await offsets("earliest")
    assert (restored, new > UNUSED_OFFSETS_MIN) == ([0, 1, 2], True)
    assert await offsets("latest", "&backward=true") == [new, 2, 1, 0]
