"""The delayed records of a deleted topic never reach the next topic of its name (D9)."""

from __future__ import annotations

from raftkafka.client import Admin, NewTopic, Producer
from raftkafka.model.schedules import TARGET_CONFIG
from raftkafka.testing import Cluster
from tests.support.backups import restore, until_saved, with_backup
from tests.support.schedules import DAY_S, HOUR_S, SCHEDULE, TARGET, delivered, due_in, schedule


async def test_a_running_producer_delays_records_for_the_new_topic():
    async with (
        Cluster(topics=[TARGET], properties={"auto.create.topics.enable": "false"}) as cluster,
        Admin(cluster.bootstrap) as admin,
        Producer(cluster.bootstrap) as producer,
    ):
        await producer.send(TARGET, b"old", delay=HOUR_S)
        await admin.delete_topics([TARGET])
        await cluster.create_topic(TARGET)
        await producer.send(TARGET, b"new", delay=2 * HOUR_S)
        await cluster.advance(DAY_S)
        assert await delivered(cluster, 1) == [b"new"]


async def test_the_only_replica_of_a_named_schedule_is_down_meanwhile():
    async with Cluster(nodes=3) as cluster, Admin(cluster.bootstrap) as admin:
        target = NewTopic(name=TARGET, assignments=((0, (1,)),))
        later = NewTopic(name="later", assignments=((0, (3,)),), configs=((TARGET_CONFIG, TARGET),))
        await admin.create_topics([target, later])
        async with Producer(cluster.bootstrap) as producer:
            await producer.send("later", b"old", headers=due_in(HOUR_S))
            await cluster.stop(3)
            await admin.delete_topics([TARGET])
            await admin.create_topics([target])
            await cluster.advance(DAY_S)
            await cluster.restart(3)
            await producer.send("later", b"new", headers=due_in(2 * HOUR_S))
        assert await delivered(cluster, 1) == [b"new"]


async def test_a_restore_brings_the_records_back_into_the_emptied_schedule(tmp_path):
    async with Cluster(properties=with_backup(tmp_path), topics=[TARGET]) as cluster, Admin(cluster.bootstrap) as admin:
        await schedule(cluster, (b"old", HOUR_S))
        before_ms = await until_saved(admin)
        await admin.delete_topics([TARGET])
        for name in (TARGET, SCHEDULE):
            await restore(admin, topic=name, at_ms=before_ms)
        await cluster.advance(DAY_S)
        assert await delivered(cluster, 1) == [b"old"]
