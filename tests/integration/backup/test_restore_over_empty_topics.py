"""A topic that an early client has created blocks a restore only if it has records, and never loses one."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client import Admin, ErrorCode
from raftkafka.model.backup import RestoreState
from raftkafka.services.backup.controller import empty_topics
from raftkafka.testing import Cluster
from tests.support.backups import (
    assert_refused,
    contents,
    end_of,
    numbered,
    restore,
    saved_cluster,
    source_in,
    with_backup,
    write,
)
from tests.support.waiting import eventually


async def test_a_lost_cluster_is_restored_over_the_empty_topics_that_its_successor_has_saved(tmp_path):
    await saved_cluster(tmp_path)
    early = ["t", "other", "_schemas"]
    async with Cluster(nodes=3, properties=with_backup(tmp_path), topics=early) as new, Admin(new.bootstrap) as admin:
        await admin.save_backup()
        restore_id = await admin.restore_backup()
        # The topic is closed from the start, so this record waits for the restored ones.
        await asyncio.gather(write(new, "t", [10]), admin.wait_for_restore(restore_id))
        assert await contents(new, "t") == [*numbered(0, 10), (await end_of(admin, "t") - 1, 10)]
        assert {"t", "other"} <= set(await admin.list_topics())


async def test_a_deleted_topic_is_restored_over_the_one_that_a_client_has_created_again(tmp_path):
    async with Cluster(properties=with_backup(tmp_path), topics=["t"]) as cluster, Admin(cluster.bootstrap) as admin:
        await write(cluster, "t", range(10))
        await admin.save_backup()
        await admin.delete_topics(["t"])
        await admin.create_topic("t")
        await admin.save_backup()
        await restore(admin, topic="t")
        assert await contents(cluster, "t") == numbered(0, 10)
        await assert_refused(admin, ErrorCode.TOPIC_ALREADY_EXISTS, "topic 't' exists", topic="t")


@pytest.mark.parametrize("topic", ["", "t"])
async def test_a_write_between_the_check_and_the_hold_stays_and_stops_the_restore(tmp_path, monkeypatch, topic):
    await saved_cluster(tmp_path)
    checks, seemingly_empty = [], empty_topics.seemingly_empty

    async def overtaken(context, topics):
        checks.append(await seemingly_empty(context, topics))
        if len(checks) == 2:  # The first check is that of the plan.
            await write(new, "t", [77])
        return checks[-1]

    async def is_named():
        return "or written to it" in ((await admin.describe_backup()).restore.problem or "")

    monkeypatch.setattr(empty_topics, "seemingly_empty", overtaken)
    async with Cluster(topics=["t"]) as new, Admin(new.bootstrap) as admin:
        restore_id = await admin.restore_backup(source_in(tmp_path), topic=topic)
        await eventually(is_named, "the restore names the topic")
        await write(new, "t", [78])
        assert (await admin.describe_backup()).restore.state is RestoreState.RUNNING
        await admin.cancel_restore(restore_id)
        assert await contents(new, "t") == [(0, 77), (1, 78)]
