"""A queue keeps its jobs for the group `tasks` if that group reads it, also when another group starts at the same time."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.cli.commands.worker import default_group
from raftkafka.client import Admin
from raftkafka.client.admin.offset_resets import ToEarliest
from raftkafka.client.types import TopicPartition
from raftkafka.model.queues import GROUPS_CONFIG, groups_in
from raftkafka.testing import Cluster
from tests.integration.share_groups.task_programs import TOPIC
from tests.support.waiting import PATIENCE_S


@pytest.fixture
async def admin():
    async with Cluster() as cluster, Admin(cluster.bootstrap) as admin:
        await admin.create_topic(TOPIC, configs={GROUPS_CONFIG: "tasks,audit"})
        yield admin


async def named(admin):
    return set(groups_in((await admin.describe_topic_config(GROUPS_CONFIG, [TOPIC]))[TOPIC]))


async def start_group(admin):
    await admin.reset_share_group_offsets("tasks", [TopicPartition(TOPIC, 0)], ToEarliest())


async def test_a_group_that_has_started_is_not_released(admin):
    await start_group(admin)
    await default_group.release(admin, TOPIC)
    assert await named(admin) == {"tasks", "audit"}


async def test_a_group_that_starts_during_its_release_is_named_again(admin, monkeypatch):
    alter_configs = admin.alter_configs

    async def after_the_start(*arguments):
        await start_group(admin)
        await alter_configs(*arguments)

    monkeypatch.setattr(admin, "alter_configs", after_the_start)
    await default_group.release(admin, TOPIC)
    assert await named(admin) == {"tasks", "audit"}


async def test_a_group_that_starts_after_its_release_is_named_again(admin):
    confirming = asyncio.create_task(default_group.confirm(admin, [TOPIC]))
    await default_group.release(admin, TOPIC)
    assert await named(admin) == {"audit"}
    await start_group(admin)
    await asyncio.wait_for(confirming, PATIENCE_S)
    assert await named(admin) == {"tasks", "audit"}
