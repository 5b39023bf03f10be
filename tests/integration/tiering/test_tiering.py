"""A tiered topic from its first upload to its deletion, on three nodes."""

from __future__ import annotations

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.model.api.offsets import EARLIEST, LATEST_TIERED, MAX_TIMESTAMP
from raftkafka.testing import Cluster
from tests.support.stores.tiers import TIERED, objects_in, offset_of, until_remote, with_store
from tests.support.waiting import eventually

T0 = TopicPartition("t", 0)


async def write(cluster, numbers):
    async with Producer(cluster.bootstrap) as producer:
        for number in numbers:
            await producer.send("t", b"%500d" % number, timestamp_ms=1_000 + number * 10)


async def numbers_in(cluster):
    return [int(each.value) for each in await cluster.records("t")]


@pytest.mark.core
async def test_history_leaves_the_disks_and_stays_readable(tmp_path):
    async with Cluster(nodes=3, properties=with_store(tmp_path)) as cluster, Admin(cluster.bootstrap) as admin:
        await cluster.create_topic("t", configs=TIERED)
        away = await cluster.leader("t") % 3 + 1
        await write(cluster, range(20))
        await cluster.stop(away)
        await write(cluster, range(20, 100))
        await until_remote(admin, T0, 100)
        assert await numbers_in(cluster) == list(range(100))
        assert [await offset_of(admin, T0, each) for each in (EARLIEST, LATEST_TIERED, MAX_TIMESTAMP, 1_335)] == [
            *(0, 99, 99, 34)
        ]

        await cluster.restart(away)

        async def is_in_sync():
            return away in (await admin.describe_topics(["t"]))[0].partitions[0].isr_nodes

        await eventually(is_in_sync, "the replica starts after the uploaded records")
        assert await admin.delete_records({T0: 41}) == {T0: 41}
        await cluster.kill(await cluster.leader("t"))
        await write(cluster, range(100, 110))
        assert await numbers_in(cluster) == list(range(41, 110))
        assert await offset_of(admin, T0, 0) == 41

        await admin.delete_topics(["t"])

        async def is_swept():
            return not objects_in(tmp_path)

        await eventually(is_swept, "the objects are deleted")


@pytest.mark.long
async def test_uploads_do_not_pile_up_in_the_raft_journal(tmp_path, monkeypatch):
    monkeypatch.setattr("raftkafka.services.object_store.service.ENTRIES_MIN", 5)
    directory = tmp_path / "cluster"
    async with Cluster(directory=directory, properties=with_store(tmp_path)) as cluster:
        await cluster.create_topic("t", configs=TIERED)

        async def has_snapshot():
            await write(cluster, range(1))
            return any(directory.glob("**/__cluster_metadata/snapshot"))

        await eventually(has_snapshot, "a snapshot replaces the entries")
