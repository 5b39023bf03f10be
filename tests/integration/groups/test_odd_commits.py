"""Negative offsets and a client's own retention, as KafkaJS and kafka-go commit them."""

from __future__ import annotations

import asyncio
import json
from urllib.request import urlopen

import pytest

from raftkafka.client import Admin, Consumer, Producer, TopicPartition
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.topics import OFFSETS_TOPIC
from raftkafka.operations.capture.file import read_capture
from raftkafka.testing import BlockingCluster, Cluster
from tests.support.backups import restore, source_in, until_saved, with_backup, write
from tests.support.protocol.kafka_link import Link
from tests.support.rk import rk, rk_async, script
from tests.support.waiting import PATIENCE_S, eventually

pytestmark = pytest.mark.timeout(600)

FEW = {"offsets.topic.num.partitions": "1"}
OFFSETS = [-2, -1, 4]
PLACES = [TopicPartition("orders", each) for each in range(3)]
DAY_S = 86_400


def commit(servers, offsets, *, group="g", version=5, retention_ms=-1, epoch=-1):
    rows = [
        {"partition_index": at, "committed_offset": each, "committed_leader_epoch": epoch, "committed_metadata": ""}
        for at, each in enumerate(offsets)
    ]
    fields = {"generation_id_or_member_epoch": -1, "member_id": "", "retention_time_ms": retention_ms}
    with Link(servers) as link:
        topics = [{"name": "orders", "partitions": rows}]
        response = link.ask("OffsetCommit", version, group_id=group, topics=topics, **fields)
    assert [each.error_code for each in response.topics[0].partitions] == [0] * len(offsets)


def fetched(servers, group="g"):
    with Link(servers) as link:
        response = link.ask("OffsetFetch", 7, group_id=group, topics=None)
    return [each.committed_offset for topic in response.topics for each in topic.partitions]


@pytest.fixture
async def source(new_cluster):
    """Each partition has five records, and the group is at offset 1."""
    cluster = new_cluster(1, FEW)
    cluster.start()
    await cluster.ready()
    await cluster.create_topic("orders", partitions=3)
    async with Producer(cluster.bootstrap) as producer, Admin(cluster.bootstrap) as admin:
        for place in PLACES * 5:
            await producer.send_and_wait("orders", b"order", partition=place.partition)
        await admin.alter_consumer_group_offsets("g", dict.fromkeys(PLACES, 1))
    return cluster


async def test_a_negative_offset_has_no_lag_and_our_tools_and_consumer_take_it_for_none(source, tmp_path):
    servers = source.bootstrap
    commit(servers, OFFSETS, version=8, epoch=-9)
    assert fetched(servers) == OFFSETS

    table = rk("group", "describe", "g", servers=servers).stdout
    rows = [["0", "-", "5", "-"], ["1", "-", "5", "-"], ["2", "4", "5", "1"]]
    assert [line.split()[2:6] for line in table.splitlines() if line.startswith("g ")] == rows
    words = "--bootstrap-server", servers, "--describe", "--group", "g"
    table = rk(*words, program=script("kafka-consumer-groups.sh")).stdout
    assert [line.split()[2:6] for line in table.splitlines() if line.startswith("g ")] == rows
    with urlopen(f"{source.http_url(1)}/api/v1/groups/g") as response:
        group = json.load(response)
    assert (group["total_lag"], [each["lag"] for each in group["offsets"]]) == (None, [None, None, 1])
    with urlopen(f"{source.http_url(1)}/metrics") as response:
        series = [line for line in response.read().decode().splitlines() if 'group="g"' in line]
    assert series == [
        'raftkafka_group_committed_offset{group="g",topic="orders",partition="2"} 4',
        'raftkafka_group_lag_records{group="g",topic="orders",partition="2"} 1',
    ]

    async with Consumer(servers, group_id="g", auto_offset_reset="earliest", enable_auto_commit=False) as consumer:
        consumer.assign(PLACES)
        async with asyncio.timeout(PATIENCE_S):
            assert [await consumer.position(each) for each in PLACES] == [0, 0, 4]

    await rk_async("capture", "--group", "g", "--from", "committed", tmp_path / "g.rkcap", servers=servers)
    assert [(each.partition, each.offset) for each in read_capture(tmp_path / "g.rkcap").offsets] == [(2, 4)]

    rk("group", "reset-offsets", "g", "--all-topics", "--to-offset", "3", "--execute", servers=servers)
    assert fetched(servers) == [3, 3, 3]
    async with Admin(servers) as admin:
        await admin.alter_consumer_group_offsets("g", dict(zip(PLACES, OFFSETS, strict=True)))
        assert list(await admin.list_consumer_group_offsets("g")) == PLACES[2:]
    assert fetched(servers) == OFFSETS
    rk("group", "delete-offsets", "g", "--topic", "orders", servers=servers)
    assert fetched(servers) == []


async def test_a_link_replaces_copied_offsets_with_negative_ones(source, new_cluster):
    target = new_cluster(1, FEW)
    target.start()
    await target.ready()
    async with Admin(target.bootstrap) as admin:
        await admin.create_link("old", LinkSettings(bootstrap_servers=source.bootstrap))
        await eventually(lambda: fetched(target.bootstrap) == [1, 1, 1], "the offsets are copied")
        commit(source.bootstrap, OFFSETS)
        await admin.promote_link("old", quiet_ms=0)
    assert fetched(target.bootstrap) == OFFSETS


def test_a_longer_retention_outlasts_a_restart_and_a_shorter_one_is_ignored():
    days = {"longer": 30, "shorter": 1, "usual": 0}
    with BlockingCluster(topics={"orders": 1}, properties=FEW) as cluster:
        assert not cluster.committed("usual")  # this waits for the coordinator
        for version, (group, count) in enumerate(days.items(), 2):
            commit(cluster.bootstrap, [0], group=group, version=version, retention_ms=count * DAY_S * 1000)
        cluster.restart(1)

        def kept_after(count):
            assert cluster.committed("longer")
            cluster.advance(count * DAY_S)
            return [group for group in days if cluster.committed(group)]

        assert kept_after(6) == list(days)
        assert kept_after(23) == ["longer"]
        assert kept_after(2) == []


async def groups_after(cluster, days, groups):
    """The groups that still have offsets then. Only a loaded coordinator expires them."""
    assert await cluster.committed(groups[0])
    await cluster.advance(days * DAY_S)
    return [group for group in groups if await cluster.committed(group)]


async def test_negative_offsets_and_a_retention_outlast_compaction_and_a_change_of_coordinator():
    properties = FEW | {"log.roll.ms": "1000", "log.cleaner.min.cleanable.ratio": "0"}
    async with Cluster(nodes=3, topics={"orders": 3}, properties=properties) as cluster:

        async def commit_there(offsets, **options):
            coordinator = await cluster.leader(OFFSETS_TOPIC)
            await asyncio.to_thread(commit, cluster.bootstrap.split(",")[coordinator - 1], offsets, **options)

        async def is_compacted():
            await commit_there([0], group="usual")
            await cluster.advance(60)
            return sum(b"longer" in each.key for each in await cluster.records(OFFSETS_TOPIC)) == len(OFFSETS)

        assert not await cluster.committed("longer")  # this waits for the coordinator
        await commit_there([1, 1, 1], group="longer")
        await commit_there(OFFSETS, group="longer", version=2, retention_ms=30 * DAY_S * 1000)
        await eventually(is_compacted, "the first commit is compacted away")
        await cluster.kill(await cluster.leader(OFFSETS_TOPIC))

        assert await groups_after(cluster, 29, ["longer", "usual"]) == ["longer"]
        address = cluster.bootstrap.split(",")[await cluster.leader(OFFSETS_TOPIC) - 1]
        assert await asyncio.to_thread(fetched, address, "longer") == OFFSETS
        assert await groups_after(cluster, 2, ["longer"]) == []


async def test_a_restore_keeps_negative_offsets_and_a_retention(tmp_path):
    async with Cluster(topics={"orders": 3}, properties=FEW | with_backup(tmp_path)) as lost:
        await write(lost, "orders", range(5))
        assert not await lost.committed("longer")  # this waits for the coordinator
        await asyncio.to_thread(commit, lost.bootstrap, [0], group="usual")
        options = {"group": "longer", "version": 2, "retention_ms": 30 * DAY_S * 1000}
        await asyncio.to_thread(commit, lost.bootstrap, [4, -2, -1], **options)
        async with Admin(lost.bootstrap) as admin:
            await until_saved(admin)

    async with Cluster(nodes=3, properties=FEW) as new:
        async with Admin(new.bootstrap) as admin:
            assert (await restore(admin, source_in(tmp_path))).groups == 2
        assert await groups_after(new, 29, ["longer", "usual"]) == ["longer"]
        address = new.bootstrap.split(",")[await new.leader(OFFSETS_TOPIC) - 1]
        assert await asyncio.to_thread(fetched, address, "longer") == [4, -2, -1]
        assert await groups_after(new, 2, ["longer"]) == []
