"""Deleted topics and groups and expired transactions leave nothing in a node, even if the cycle collector never runs."""

from __future__ import annotations

import asyncio
import shutil
import tempfile
import time
from collections.abc import AsyncIterator
from pathlib import Path

from raftkafka.client import Admin, Consumer, Producer, ShareConsumer, TopicPartition
from raftkafka.model.backup import RestoreState
from raftkafka.testing import Cluster
from tests.support.backups import restore, source_in, until_saved, with_backup
from tests.support.heap import dead_cycles, paths_to, without_collector
from tests.support.stores.tiers import TIERED, objects_in, offset_of, until_remote, with_store
from tests.support.waiting import PATIENCE_S, eventually

GONE = "short-lived"
"""Every name of something that is deleted begins with this."""
STAYS = "stays"
PACKAGES = (
    "coordinators.common",
    "coordinators.groups",
    "broker.partitions",
    "storage",
    "coordinators.shares",
    "coordinators.transactions",
    "coordinators.rules.groups",
    "coordinators.rules.shares",
    "coordinators.rules.transactions",
)
BOUNDED = ("Timers", "TopicCatalog", "FetchSession", "FormerNames", "Deletion")
"""These keep a name for one session timeout, or in a cache of fixed size."""
MONTH_S = 30 * 86_400
PROPERTIES = {"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3"}


async def read_all(reader, topics: list[str]) -> None:
    reader.subscribe(topics)
    left = set(topics)
    while left:
        left -= {each.topic for each in await reader.poll(timeout_ms=100)}


async def use(cluster: Cluster, name: str, topics: list[str]) -> list[str]:
    """Write in transactions, and read in a group of each kind. Returns the ids of the groups."""
    async with Producer(cluster.bootstrap, transactional_id=name) as producer:
        async with producer.transaction():
            for topic in topics:
                producer.send(topic, b"value")
        for kind in ("classic", "consumer"):
            async with Consumer(
                cluster.bootstrap,
                group_id=f"{name}-{kind}",
                group_protocol=kind,
                auto_offset_reset="earliest",
                enable_auto_commit=False,
            ) as reader:
                await read_all(reader, topics)
                async with producer.transaction() as transaction:
                    await transaction.send_positions(reader)
    async with Admin(cluster.bootstrap) as admin:
        starts = {TopicPartition(topic, index): 0 for topic in topics for index in range(3)}
        await admin.alter_share_group_offsets(f"{name}-share", starts)
    async with ShareConsumer(cluster.bootstrap, group_id=f"{name}-share") as worker:
        await read_all(worker, topics)
    return [f"{name}-{kind}" for kind in ("classic", "consumer", "share")]


async def test_nothing_is_left_of_topics_groups_transactions_and_shards():
    async with Cluster(nodes=3, topics={GONE: 3, STAYS: 3}, properties=PROPERTIES) as cluster:
        nodes = [each.node.parts for each in cluster._nodes._running.values()]
        topic_id = nodes[0].store.image.topic_ids[GONE]

        def is_gone(each: object) -> bool:
            return GONE in each if isinstance(each, str) else isinstance(each, bytes) and each == topic_id

        def holders() -> set[str]:
            series = {line for node in nodes for line in node.probe.expose().decode().splitlines() if GONE in line}
            return series | paths_to(nodes, is_gone, not_through=BOUNDED)

        with without_collector():
            groups = await use(cluster, GONE, [GONE, STAYS])
            await use(cluster, STAYS, [GONE, STAYS])
            assert any("GroupTable" in each for each in holders())
            async with Admin(cluster.bootstrap) as admin:
                await admin.delete_groups(groups)
                await admin.delete_topics([GONE])
            deadline = time.monotonic() + PATIENCE_S
            while left := holders():
                assert time.monotonic() < deadline, "\n".join(sorted(left))
                await cluster.advance(MONTH_S)
                await asyncio.sleep(0.5)
            for node in nodes:  # as after a change of leaders
                node.groups.stop()
                node.transactions.stop()
            await cluster.advance(0)
            assert not dead_cycles(*[f"raftkafka.{each}" for each in PACKAGES])


async def test_nothing_is_left_of_a_tiered_topic(tmp_path, monkeypatch):
    monkeypatch.setattr("raftkafka.services.object_store.cache.IDLE_S", 1.0)
    gone, stays = TopicPartition(GONE, 0), TopicPartition(STAYS, 0)
    async with Cluster(nodes=3, properties=with_store(tmp_path)) as cluster, Admin(cluster.bootstrap) as admin:
        nodes = [each.node.parts for each in cluster._nodes._running.values()]
        with without_collector():
            async with Producer(cluster.bootstrap) as producer:
                for partition in (gone, stays):
                    await cluster.create_topic(partition.topic, configs=TIERED)
                    for _ in range(3):
                        await producer.send_and_wait(partition.topic, bytes(3_000))
            await until_remote(admin, gone, 3)
            assert (len(await cluster.records(GONE)), await offset_of(admin, gone, 1)) == (3, 0)
            await admin.delete_records({gone: 1})
            topic_id = nodes[0].store.image.topic_ids[GONE]

            def is_gone(each: object) -> bool:
                if isinstance(each, str):
                    return GONE in each or topic_id.hex() in each
                return isinstance(each, bytes) and each == topic_id

            def holders() -> set[str]:
                series = {line for node in nodes for line in node.probe.expose().decode().splitlines() if GONE in line}
                objects = filter(is_gone, map(str, objects_in(tmp_path)))
                return {*series, *objects, *paths_to(nodes, is_gone, not_through=BOUNDED)}

            assert any("Cache" in each for each in holders())
            await admin.delete_topics([GONE])
            await eventually(lambda: not holders(), lambda: "\n".join(sorted(holders())), poll_s=1)
            assert not dead_cycles(*[f"raftkafka.{each}" for each in (*PACKAGES, "services.tiering")])
        assert len(await cluster.records(STAYS)) == 3


async def begin_waiting(admin: Admin, directory: Path, **options: str) -> str:
    """Begin a restore from a copy of the store that lacks all batches. Returns its id."""
    copy = Path(tempfile.mkdtemp(dir=directory.parent))
    point = max(directory.glob("points/*/*.point"))
    (target := copy / point.relative_to(directory)).parent.mkdir(parents=True)
    shutil.copy(point, target)
    return await admin.restore_backup(source_in(copy), **options)


async def test_nothing_is_left_of_a_saved_topic_a_restore_and_a_verification(tmp_path, monkeypatch):
    """The backup forgets a deleted topic with the last point that has it, and a restore with the next one."""
    store = tmp_path / "objects"
    properties = PROPERTIES | with_backup(store) | {"backup.retention.ms": "600000"}
    async with (
        Cluster(nodes=2, topics={GONE: 2, STAYS: 1}, properties=properties) as cluster,
        Admin(cluster.bootstrap) as admin,
    ):
        nodes = [each.node.parts for each in cluster._nodes._running.values()]
        topic_ids = {nodes[0].store.image.topic_ids[GONE]}

        def is_gone(each: object) -> bool:
            return GONE in each if isinstance(each, str) else isinstance(each, bytes) and each in topic_ids

        def holders() -> set[str]:
            return paths_to(nodes, is_gone, not_through=BOUNDED)

        with without_collector():
            async with Producer(cluster.bootstrap) as producer:
                for topic in (GONE, STAYS):
                    await producer.send_and_wait(topic, b"value")
            await until_saved(admin)
            restore_id = await begin_waiting(admin, store, topic=GONE, new_name=f"{GONE}-cancelled")
            assert (await admin.verify_backup()).checked_bytes
            assert all(any(name in each for each in holders()) for name in ("Rounds", "Restorer"))
            await admin.cancel_restore(restore_id)
            await restore(admin, topic=GONE, new_name=f"{GONE}-restored")
            await cluster.records(f"{GONE}-restored", at_least=1)
            topic_ids.add(nodes[0].store.image.topic_ids[f"{GONE}-restored"])
            await admin.delete_topics([GONE, f"{GONE}-restored"])
            await until_saved(admin)
            # A jump of the clock alone expires no point.
            monkeypatch.setattr("raftkafka.services.backup.controller.expiry.Expiry.retention_ms", lambda _: 1)
            await cluster.advance(3_600)
            await until_saved(admin)
            await begin_waiting(admin, store, topic=STAYS, new_name="waits")
            await eventually(lambda: not holders(), lambda: "\n".join(sorted(holders())), poll_s=1)
            assert not dead_cycles(
                *[f"raftkafka.{each}" for each in (*PACKAGES, "services.backup", "services.tiering")]
            )
        assert (await admin.describe_backup()).restore.state is RestoreState.RUNNING


async def test_a_node_stops_its_rounds_its_restore_and_its_verification(tmp_path, monkeypatch):
    store, before, is_verifying = tmp_path / "objects", asyncio.all_tasks(), asyncio.Event()

    async def never_downloaded(*_: object) -> AsyncIterator[object]:
        is_verifying.set()
        yield await asyncio.Event().wait()

    monkeypatch.setattr("raftkafka.services.backup.controller.damage_check.downloaded", never_downloaded)
    async with Cluster(topics=[STAYS], properties=with_backup(store)) as cluster, Admin(cluster.bootstrap) as admin:
        async with Producer(cluster.bootstrap) as producer:
            await producer.send_and_wait(STAYS, b"value")
        await until_saved(admin)
        await begin_waiting(admin, store, topic=STAYS, new_name="waits")
        verifying = asyncio.create_task(admin.verify_backup())
        await is_verifying.wait()
        verifying.cancel()
        await asyncio.wait([verifying])
    # A node does not wait for the requests that it is answering. One of the restore may be reading from the store.
    if steps := [each for each in asyncio.all_tasks() - before if each.get_coro().__name__ == "step"]:
        await asyncio.wait(steps, timeout=30)
    assert asyncio.all_tasks() <= before
