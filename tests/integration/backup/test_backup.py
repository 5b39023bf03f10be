"""A backup from its first point to a restore, of a lost cluster and of one topic."""

from __future__ import annotations

import pytest

from raftkafka.client import Admin, TopicPartition
from raftkafka.testing import Cluster
from tests.support.backups import contents, end_of, numbered, restore, source_in, until_saved, with_backup, write
from tests.support.stores.tiers import TIERED, until_remote

T0 = TopicPartition("t", 0)


@pytest.mark.core
async def test_a_lost_cluster_comes_back_on_another_number_of_nodes(tmp_path):
    async with Cluster(nodes=3, properties=with_backup(tmp_path)) as lost, Admin(lost.bootstrap) as admin:
        await lost.create_topic("t", partitions=2, configs={"retention.ms": "-1"})
        await lost.create_topic("tiered", configs=TIERED)
        await write(lost, "t", range(30))
        await write(lost, "tiered", range(40))
        await until_remote(admin, TopicPartition("tiered", 0), 20)
        await admin.delete_records({T0: 7})
        await admin.alter_consumer_group_offsets("readers", {T0: 12})
        await until_saved(admin)

    async with Cluster(nodes=1) as new, Admin(new.bootstrap) as admin:
        report = await restore(admin, source_in(tmp_path))
        assert (report.topics, report.partitions, report.groups) == (2, 3, 1)
        end = await end_of(admin, "t")
        await write(new, "t", [30])
        assert await contents(new, "t") == [*numbered(7, 30), (end, 30)]
        assert await contents(new, "tiered") == numbered(0, 40)
        assert (await admin.list_consumer_group_offsets("readers"))[T0].offset == 12


async def test_a_topic_comes_back_as_it_was(tmp_path):
    async with Cluster(nodes=3, properties=with_backup(tmp_path)) as cluster, Admin(cluster.bootstrap) as admin:
        await cluster.create_topic("t")
        await write(cluster, "t", range(10))
        before = await until_saved(admin)
        await write(cluster, "t", range(10, 20))
        await until_saved(admin)

        await restore(admin, topic="t", new_name="earlier", at_ms=before)
        assert await contents(cluster, "earlier") == numbered(0, 10)

        await admin.delete_topics(["t"])
        await until_saved(admin)
        await restore(admin, topic="t")
        assert await contents(cluster, "t") == numbered(0, 20)
        verified = await admin.verify_backup()
        assert (verified.damaged, verified.checked_points) == ((), verified.points)
