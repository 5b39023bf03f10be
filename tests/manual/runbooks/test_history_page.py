"""The node that has refused another history brings its cluster back."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from raftkafka.client import Admin
from raftkafka.node.main import load_settings
from raftkafka.operations.offline.restoring import begin
from tests.manual.runbooks.orders import PARTITIONS, PROPERTIES, are_equal_on_all_disks, prepared
from tests.manual.runbooks.pages import RUNBOOKS
from tests.manual.runbooks.running import run
from tests.manual.runbooks.secured import found
from tests.support.nodes.fixtures import ClusterFactory

pytestmark = [pytest.mark.release, pytest.mark.timeout(600)]


@pytest.mark.parametrize("was_in_sync", [True, False])
async def test_the_survivor_restores_the_cluster(new_site: ClusterFactory, tmp_path: Path, was_in_sync: bool) -> None:
    cluster = new_site(3, {**PROPERTIES, "initial.cluster.id": "shop"})
    await prepared(cluster)
    async with cluster.load("orders", PARTITIONS) as load:
        await load.more(50)
        await load.end()
    if not was_in_sync:
        await cluster.stop(3)
    cluster.kill(*filter(cluster.is_running, (3, 2, 1)))
    for node_id in (1, 2):
        shutil.rmtree(cluster.place(node_id).directory)
        cluster.configure(node_id, {"cluster.found.again": "1"})
    await found(cluster, 1, 2)
    async with Admin(cluster.bootstrap, **cluster.client_options) as admin:
        await admin.create_topic("orders", num_partitions=1, replication_factor=2)
    cluster.start(3)
    assert await cluster.exit_code(3) == 78
    assert "Traceback" not in cluster.node_log(3)
    await run(cluster, tmp_path, "another-history")
    await load.assert_nothing_lost(cluster)
    await are_equal_on_all_disks(cluster)


async def test_a_broker_restores_the_cluster_of_a_single_voter(new_site: ClusterFactory, tmp_path: Path) -> None:
    cluster = new_site(3, {**PROPERTIES, "initial.cluster.id": "shop"})
    raft = {each: f"{cluster.host()}:{cluster.place(each).ports.raft}" for each in (1, 3)}
    for node_id in raft:
        cluster.configure(node_id, {"controller.quorum.voters": f"1@{raft[1]}"})
    await found(cluster, 1, 3)
    async with Admin(cluster.bootstrap, **cluster.client_options) as admin:
        await admin.create_topic("orders", num_partitions=1, replication_factor=2)
    async with cluster.load("orders") as load:
        await load.more(20)
        await load.end()
    cluster.kill(1)
    shutil.rmtree(cluster.place(1).directory)
    cluster.configure(1, {"cluster.found.again": "1"})
    cluster.start(1)
    assert await cluster.exit_code(3) == 78
    cluster.kill(1)
    shutil.rmtree(cluster.place(1).directory)

    # The settings file that the page gives for a container.
    text = (RUNBOOKS / "another-history.md").read_text(encoding="utf-8").split("```properties\n")[1].split("```")[0]
    text = text.replace("/var/lib/kafka/data", str(cluster.place(3).directory)).replace("kafka-3:9093", raft[3])
    (tmp_path / "restore.properties").write_text(text)
    await begin(load_settings(str(tmp_path / "restore.properties")), cluster_id="0" * 32, directory_id=b"anew" * 4)
    for node_id in (3, 1):
        cluster.configure(node_id, {"controller.quorum.voters": f"1@{raft[1]},3@{raft[3]}"})
        cluster.start(node_id)
        await cluster.ready(node_id)
    async with Admin(cluster.bootstrap, **cluster.client_options) as admin:
        await admin.add_voter(1, cluster.host(), cluster.place(1).ports.raft)
        await admin.remove_voter(3)
    await cluster.wait_isr_full("orders")
    await load.assert_nothing_lost(cluster)
