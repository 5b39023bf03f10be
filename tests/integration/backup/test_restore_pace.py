"""A restore wastes no download of a slow store, and its leaders stay near their followers."""

from __future__ import annotations

import asyncio
from collections import Counter
from unittest.mock import AsyncMock

import pytest

from raftkafka.client import Admin, Producer
from raftkafka.services.backup.controller import restore_retention
from raftkafka.services.backup.leader import restore_fill as filling
from raftkafka.services.backup.leader import upload as saving
from raftkafka.services.backup.leader.restored_log import LogFill
from raftkafka.services.backup.reader import BackupReader
from raftkafka.testing import Cluster
from tests.support.backups import restore, until_saved, with_backup

PARTITIONS, RECORDS = 6, 24


@pytest.fixture
async def saved(tmp_path, monkeypatch):
    """A cluster whose backup has the topic `t`, with an object for each record."""
    monkeypatch.setattr(saving, "OWN_BYTES", 1)
    monkeypatch.setattr(saving, "PART_BYTES", 1)
    monkeypatch.setattr(saving, "CACHED_BYTES", 1)
    async with Cluster(nodes=3, properties=with_backup(tmp_path)) as cluster, Admin(cluster.bootstrap) as admin:
        await cluster.create_topic("t", partitions=PARTITIONS)
        async with Producer(cluster.bootstrap) as producer:
            for number in range(RECORDS):
                await producer.send("t", b"%d" % number, partition=number % PARTITIONS)
        await until_saved(admin)
        yield cluster, admin


async def assert_restored(cluster, admin):
    await restore(admin, topic="t", new_name="copy")
    assert sorted(int(each.value) for each in await cluster.records("copy")) == list(range(RECORDS))


async def test_downloads_that_outlast_a_step_are_not_repeated(saved, monkeypatch):
    get, requests = BackupReader.get, Counter()

    async def slow_get(reader, name, span):
        requests[name] += 1
        await asyncio.sleep(2 * filling.STEP_S)
        return await get(reader, name, span)

    monkeypatch.setattr(filling, "STEP_S", 0.05)
    monkeypatch.setattr(BackupReader, "get", slow_get)
    # The controller reads the first batch of each partition for its age, which is no download of a step.
    monkeypatch.setattr(restore_retention.Probes, "read", AsyncMock())
    await assert_restored(*saved)
    assert list(requests.values()) == [1] * RECORDS


async def test_a_node_waits_for_the_followers_of_all_its_logs_together(saved, monkeypatch):
    append, logs, ahead = LogFill.append, {}, []

    def watched_append(fill, piece, content):
        own = logs.setdefault(fill.partition.leader_id, set())
        own.add(fill.partition)
        ahead.append(sum(each.log.log_end_offset - each.high_watermark for each in own))
        append(fill, piece, content)

    monkeypatch.setattr(filling, "UNCOMMITTED_BYTES", 0)
    monkeypatch.setattr(LogFill, "append", watched_append)
    await assert_restored(*saved)
    assert ahead == [0] * RECORDS
