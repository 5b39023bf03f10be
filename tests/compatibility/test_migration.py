"""Real nodes meet a cluster below feature level 17: one that still runs, and one that misses a node after a full stop."""

from __future__ import annotations

import asyncio
import json
import shutil

import pytest

from raftkafka.client import Admin, ApiError, Producer
from raftkafka.client.connection.connection import Connection
from raftkafka.model.api.upkeep import AlterUpkeep, DescribeUpkeep, UpkeepAction
from raftkafka.model.features import LOWEST_SERVED, NO_ROLLING_UPGRADE
from tests.compatibility.contents import logs
from tests.compatibility.fill import PROPERTIES
from tests.compatibility.mixed_cluster import keeps_logs
from tests.compatibility.restarting import restart
from tests.support.archives import FROZEN, Archive
from tests.support.nodes.security import Security
from tests.support.release import RELEASE_0_4_0, RELEASE_0_6_0, release
from tests.support.rk import PROGRAM, rk_async
from tests.support.waiting import eventually

pytestmark = pytest.mark.timeout(900)

OLD = Archive(FROZEN / RELEASE_0_4_0[:7] / "stopped.tar.xz")
"""Its log directories have no state files yet, and release 0.4.0 refuses those that do."""
OLD_LEVEL = OLD.manifest["feature_level"]


def on_old_data(new_cluster, **options):
    cluster = new_cluster(3, PROPERTIES, **options)
    OLD.unpack(cluster.directory)
    first = cluster.place(2).directory
    cluster.configure(2, {"log.dirs": f"{first},{first}-second"})
    return cluster


async def says(cluster, node_id, text):
    async def is_said():
        return text in await asyncio.to_thread(cluster.readiness, node_id)

    await eventually(is_said, f"node {node_id} is not ready because {text}")


async def status(cluster, node_id):
    return json.loads((await rk_async("cluster", "status", "--json", servers=cluster.place(node_id).address)).stdout)


async def has_its_records(cluster):
    found = await logs(cluster.bootstrap, {"plain": 2}, compacted=(), upto={})
    assert found == {name: OLD.manifest["logs"][name] for name in found}


async def old_rk(cluster, *words):
    old = cluster.release
    program = [old.python, *PROGRAM]
    return (await rk_async(*words, program=program, cwd=old.directory, servers=cluster.place(1).address)).stdout


@pytest.mark.parametrize("commit", [pytest.param(RELEASE_0_4_0, marks=pytest.mark.release), RELEASE_0_6_0])
async def test_nodes_beside_an_older_running_cluster_change_nothing_and_name_both_ways(new_cluster, commit):
    """With two such nodes, one of them may win the election, and must leave it to the earlier release."""
    cluster = on_old_data(new_cluster, release=release(commit))
    cluster.start()
    await cluster.ready()
    for node_id in (3, 2):
        await cluster.stop(node_id)
        cluster.old.remove(node_id)
        cluster.start(node_id)
        await says(cluster, node_id, NO_ROLLING_UPGRADE)
        await old_rk(cluster, "topic", "create", f"beside-{node_id}", "--replication-factor", "1")
    cluster.pause(1)
    await says(cluster, 2, "waits for node 1 ")
    cluster.resume(1)
    await says(cluster, 2, NO_ROLLING_UPGRADE)

    await cluster.stop(2, 3)
    with keeps_logs(cluster, 2), keeps_logs(cluster, 3):
        cluster.old.update((2, 3))
        cluster.start(2, 3)
        await cluster.ready()
    assert json.loads(await old_rk(cluster, "cluster", "status", "--json"))["feature_level"] == OLD_LEVEL


@pytest.mark.release
async def test_a_waiting_node_joins_when_release_0_6_0_raises_the_level(new_cluster):
    cluster = on_old_data(new_cluster, release=release(RELEASE_0_6_0))
    cluster.start()
    await cluster.ready()
    await cluster.stop(3)
    cluster.old.remove(3)
    cluster.start(3)
    await says(cluster, 3, NO_ROLLING_UPGRADE)
    await old_rk(cluster, "cluster", "upgrade")
    await cluster.ready()
    await has_its_records(cluster)


@pytest.mark.release
async def test_release_0_6_0_starts_again_after_the_migration(new_cluster):
    cluster = on_old_data(new_cluster, release=release(RELEASE_0_6_0))
    for old in (set(), {1, 2, 3}):
        cluster.old = old
        cluster.start()
        await cluster.ready()
        await has_its_records(cluster)
        await cluster.stop()


async def test_the_migration_names_a_missing_node_and_goes_on_when_it_is_removed(new_cluster):
    cluster = on_old_data(new_cluster)
    cluster.start(1, 2)
    for node_id in (1, 2):
        await says(cluster, node_id, "waits for node 3 ")
        found = await status(cluster, node_id)
        assert (found["feature_level"], found["healthy"]) == (OLD_LEVEL, False)
        assert found["migration"]["waiting_for"].startswith("node 3 ")
    async with Admin(cluster.bootstrap, default_api_timeout_ms=500) as admin:
        with pytest.raises(ApiError):
            await admin.list_topics()
    refusal = (await rk_async("cluster", "remove", 2, servers=cluster.bootstrap, code=1)).stderr
    assert "also waits for node 3" in refusal
    assert "first migrates" not in refusal
    await rk_async("cluster", "remove", 3, "--dry-run", servers=cluster.bootstrap)
    assert (await status(cluster, 1))["feature_level"] == OLD_LEVEL

    refusal = (await rk_async("cluster", "remove", 3, servers=cluster.bootstrap, code=1)).stderr
    assert "first migrates without broker 3" in refusal
    assert "Add a broker" in refusal
    await cluster.ready(1, 2)
    assert (await status(cluster, 1))["feature_level"] == LOWEST_SERVED
    await has_its_records(cluster)
    with keeps_logs(cluster, 3):
        cluster.start(3)
        await cluster.ready()


@pytest.mark.release
async def test_a_client_without_rights_can_neither_see_nor_force_the_migration(new_cluster):
    async def is_refused(node_id, request):
        connection = await Connection.open(cluster.host(), cluster.place(node_id).ports.client, client_id="anonymous")
        try:
            with pytest.raises(ApiError, match="has not read the metadata yet"):
                await connection.request(request)
        finally:
            connection.abort()

    cluster = on_old_data(new_cluster, security=Security(protocol="PLAINTEXT"))
    cluster.start(1, 2)
    for node_id in (1, 2):  # one of them leads, and the other would forward
        await says(cluster, node_id, "waits for node 3 ")
    requests = (DescribeUpkeep(), AlterUpkeep(action=UpkeepAction.REMOVE, node_ids=(3,)))
    await asyncio.gather(*[is_refused(node_id, request) for node_id in (1, 2) for request in requests])
    async with cluster.security.admin() as admin:
        assert (await admin.describe_cluster()).feature_level == OLD_LEVEL


async def test_an_emptied_node_catches_up_through_the_old_metadata_before_and_after_the_migration(new_cluster):
    cluster = on_old_data(new_cluster)
    for _ in range(2):
        shutil.rmtree(cluster.place(3).directory)
        cluster.start()
        await cluster.ready()
        await has_its_records(cluster)
        await cluster.stop()


@pytest.mark.release
@pytest.mark.usefixtures("client_of_old_nodes")
async def test_an_older_topic_with_the_name_of_a_schedule_stays_an_ordinary_one(new_cluster):
    cluster = new_cluster(1, release=release(RELEASE_0_4_0))
    cluster.start()
    await cluster.ready()
    async with Admin(cluster.bootstrap) as admin:
        for topic in ("mails", "bills", "__schedule.bills"):
            await admin.create_topic(topic)
    cluster.old.clear()
    await restart(cluster, is_killed=False)
    async with Producer(cluster.bootstrap) as producer:
        assert (await producer.send_and_wait("mails", b"", delay=60))[:3] == ("__schedule.mails", 0, 0)
        with pytest.raises(ApiError, match="is an ordinary topic, which delivers nothing"):
            await producer.send_and_wait("bills", b"", delay=60)
