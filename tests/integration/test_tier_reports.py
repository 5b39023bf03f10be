"""What operators and consumers are told about tiered topics."""

from __future__ import annotations

import pytest

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.testing import Cluster
from tests.tiers import TIERED, until_remote, with_store

pytestmark = pytest.mark.integration

T0 = TopicPartition("t", 0)


async def write(cluster, count=40):
    async with Producer(cluster.bootstrap) as producer:
        for number in range(count):
            await producer.send("t", b"%500d" % number)


async def test_any_node_reports_the_sizes_by_tier(tmp_path):
    async with Cluster(nodes=3, properties=with_store(tmp_path)) as cluster, Admin(cluster.bootstrap) as admin:
        await cluster.create_topic("t", configs=TIERED)
        await cluster.create_topic("plain")
        await write(cluster)
        await until_remote(admin, T0, 40)
        for address in cluster.bootstrap.split(","):
            async with Admin(address) as other:
                [row] = (await other.describe_tiers()).partitions
            assert (row.topic, row.start_offset, row.local_start_offset, row.remote_end_offset) == ("t", 0, 40, 40)
            assert row.local_bytes == row.waiting_bytes == 0
            assert 40 * 500 < row.remote_bytes == row.total_bytes < 40 * 600
        assert not (await admin.describe_tiers(["plain"])).partitions
