"""The topic of a queue keeps unfinished records past their retention, and only those."""

from __future__ import annotations

import pytest

from raftkafka.client import (
    Admin,
    AlterableConfig,
    ConfigResource,
    Producer,
    ResourceType,
    ShareConsumer,
    TopicPartition,
)
from raftkafka.client.admin.config_losses import why_records_go
from raftkafka.model.api.configs import AlterConfigs, AlterConfigsResource, AlterOperation
from raftkafka.model.queues import GROUPS_CONFIG, group_item
from raftkafka.testing import Cluster

GROUP, JOBS = "Mail, urgent", TopicPartition("jobs", 0)
RESOURCE = ConfigResource(ResourceType.TOPIC, JOBS.topic)
MONTH_S = 30 * 86_400


async def fill(cluster: Cluster) -> None:
    """Six jobs, each in a segment of its own."""
    await cluster.create_topic(JOBS.topic, configs={GROUPS_CONFIG: group_item(GROUP), "segment.bytes": "1024"})
    async with Producer(cluster.bootstrap) as producer:
        for _ in range(6):
            await producer.send_and_wait(JOBS.topic, bytes(600))


async def finish(cluster: Cluster, count: int) -> list[int]:
    """Accept the next jobs, and leave the group."""
    offsets: list[int] = []
    async with ShareConsumer(cluster.bootstrap, group_id=GROUP) as consumer:
        consumer.subscribe([JOBS.topic])
        while len(offsets) < count:
            for record in await consumer.poll(1_000, max_records=1):
                consumer.acknowledge(record)
                offsets.append(record.offset)
        await consumer.commit()
    return offsets


async def left_after_a_month(cluster: Cluster) -> list[int]:
    await cluster.advance(MONTH_S)
    return [each.offset for each in await cluster.records(JOBS.topic)]


async def test_only_finished_jobs_expire_also_after_a_restart_and_on_a_new_leader():
    async with Cluster(nodes=3) as cluster:
        await fill(cluster)
        assert await left_after_a_month(cluster) == [0, 1, 2, 3, 4, 5]
        assert await finish(cluster, 2) == [0, 1]
        assert await left_after_a_month(cluster) == [2, 3, 4, 5]
        assert await finish(cluster, 2) == [2, 3]
        await cluster.stop(first := await cluster.leader(JOBS.topic))
        assert await left_after_a_month(cluster) == [4, 5]
        await cluster.restart(first)
        assert await finish(cluster, 2) == [4, 5]
        assert await left_after_a_month(cluster) == []


@pytest.mark.parametrize("change", ["reset", "group deleted", "offsets deleted", "topic recreated"])
async def test_jobs_that_are_no_longer_finished_stay(change):
    async with Cluster() as cluster, Admin(cluster.bootstrap) as admin:
        await fill(cluster)
        await finish(cluster, 4)
        if change == "reset":
            await admin.alter_share_group_offsets(GROUP, {JOBS: 1})
        elif change == "group deleted":
            await admin.delete_consumer_groups([GROUP])
        elif change == "offsets deleted":
            await admin.delete_share_group_offsets(GROUP, [JOBS.topic])
        else:
            await admin.delete_topics([JOBS.topic])
            await fill(cluster)
        kept = list(range(change == "reset", 6))
        assert [await left_after_a_month(cluster), await left_after_a_month(cluster)] == [kept, kept]
        await admin.delete_records({JOBS: 5})
        assert await finish(cluster, 1) == [5]


async def test_the_hold_ends_only_by_a_change_that_names_it_and_that_counts_as_a_loss():
    async with Cluster() as cluster, Admin(cluster.bootstrap) as admin:
        await fill(cluster)
        hour = (AlterableConfig(name="retention.ms", value="3600000"),)
        resource = AlterConfigsResource(resource_type=ResourceType.TOPIC, resource_name=JOBS.topic, configs=hour)
        replaced = await admin._change(AlterConfigs(resources=(resource,)), lambda it: it.resources[0].error_code)
        assert not replaced.resources[0].error_code
        assert len(await left_after_a_month(cluster)) == 6

        async def loss(operation: AlterOperation, value: str | None) -> str | None:
            change = AlterableConfig(name=GROUPS_CONFIG, operation=operation, value=value)
            return await why_records_go(admin, RESOURCE, [change])

        assert await loss(AlterOperation.APPEND, "other") is None
        assert await loss(AlterOperation.SUBTRACT, "other") is None
        assert await loss(AlterOperation.SET, f"other,{group_item(GROUP)}") is None
        assert GROUP in await loss(AlterOperation.SET, "other")
        assert GROUP in await loss(AlterOperation.SUBTRACT, group_item(GROUP))
        assert GROUP in await loss(AlterOperation.DELETE, None)
        await admin.alter_configs({RESOURCE: [AlterableConfig(name=GROUPS_CONFIG, operation=AlterOperation.DELETE)]})
        assert await left_after_a_month(cluster) == []
