"""Containers without volumes are recreated in turn, and the cluster keeps its quorum and its records."""

from __future__ import annotations

import shutil
from pathlib import Path

import pytest

from raftkafka.client import Admin
from tests.support.clusters import Cluster
from tests.support.waiting import eventually

pytestmark = pytest.mark.release

CONTAINER = (
    "-c",
    "import sys; from raftkafka.operations.container.main import main; sys.exit(main(['--config', sys.argv[-1]]))",
)


async def started(cluster: Cluster, node_id: int, times: int) -> None:
    async def has_said_so() -> bool:
        return cluster.node_log(node_id).count("Kafka Server started") == times

    await eventually(has_said_so, f"container {node_id} reports its start")


async def test_each_container_has_its_vote_when_it_reports_its_start(
    tmp_path: Path, request: pytest.FixtureRequest
) -> None:
    cluster = Cluster(tmp_path, 3, {"initial.cluster.id": "shop"}, program=CONTAINER)
    request.addfinalizer(cluster.close)
    cluster.start()
    await cluster.ready()
    await cluster.create_topic("orders")
    async with cluster.load("orders") as load:
        await load.more(20)
        await load.end()
    for node_id in cluster.node_ids:
        await started(cluster, node_id, 1)
        cluster.kill(node_id)
        shutil.rmtree(cluster.place(node_id).directory)
        cluster.start(node_id)
        await started(cluster, node_id, 2)
        await cluster.wait_isr_full("orders")
    await load.assert_nothing_lost(cluster)


async def test_a_user_that_leaves_the_variables_is_deleted(tmp_path: Path, request: pytest.FixtureRequest) -> None:
    cluster = Cluster(tmp_path, 1, {}, program=CONTAINER)
    request.addfinalizer(cluster.close)
    listeners = f"PLAINTEXT://{cluster.bootstrap},SASL_PLAINTEXT://127.0.0.1:{cluster.more_ports().client}"
    cluster.configure(1, {"listeners": listeners})
    for times, users in enumerate(["shop,gone", "shop"], start=1):
        variables = ["env", f"KAFKA_CLIENT_USERS={users}", f"KAFKA_CLIENT_PASSWORDS={users}"]
        cluster.prefix = lambda _, words=variables: words
        cluster.start()
        await started(cluster, 1, times)
        async with Admin(cluster.bootstrap) as admin:
            if times == 1:
                await admin.set_password("by-hand", "made-up")
            found = {each.user for each in await admin.describe_user_scram_credentials()}
        assert found == {"by-hand", *users.split(",")}
        await cluster.stop()
