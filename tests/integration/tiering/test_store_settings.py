"""Nodes with and without an object store."""

from __future__ import annotations

import subprocess
import sys

from raftkafka.client import Admin, Producer, TopicPartition
from raftkafka.client.admin.configs import ConfigResource
from raftkafka.model.api.configs import ResourceType
from raftkafka.testing import Cluster
from tests.support.paths import ROOT
from tests.support.stores.object_stores import isolated
from tests.support.stores.tiers import QUICK, TIERED, objects_in, until_remote
from tests.support.waiting import PATIENCE_S

_MODULES = """
import asyncio, sys
from raftkafka.client import Producer
from raftkafka.testing import Cluster

async def main():
    async with Cluster(nodes=1, properties={"object.store.url": sys.argv[1]}) as cluster:
        await cluster.create_topic("t")
        async with Producer(cluster.bootstrap) as producer:
            await producer.send("t", b"x")
        assert len(await cluster.records("t")) == 1

asyncio.run(main())
parts = ("obstore", "raftkafka.adapters.stores", "raftkafka.services.tiering", "raftkafka.storage.tier")
print(*[each for each in parts if each in sys.modules])
"""


def modules_with(url):
    command = [sys.executable, "-c", _MODULES, url]
    return subprocess.check_output(command, cwd=ROOT, text=True, timeout=PATIENCE_S).split()


def test_a_node_without_a_store_loads_none_of_it_and_a_directory_needs_no_obstore(tmp_path):
    assert modules_with("") == []
    assert modules_with(f"file://{tmp_path}") == [
        "raftkafka.adapters.stores",
        "raftkafka.services.tiering",
        "raftkafka.storage.tier",
    ]


async def test_the_nodes_of_a_test_cluster_share_a_store_in_its_directory(tmp_path):
    async with Cluster(nodes=2, directory=tmp_path, properties=QUICK) as cluster, Admin(cluster.bootstrap) as admin:
        await cluster.create_topic("t", configs=TIERED)
        async with Producer(cluster.bootstrap) as producer:
            await producer.send("t", b"x")
        await until_remote(admin, TopicPartition("t", 0), 1)
        assert [each.value for each in await cluster.records("t")] == [b"x"]
    assert objects_in(tmp_path / "objects")


async def test_a_node_without_a_store_does_not_start_beside_a_tiered_topic(new_cluster, tmp_path):
    cluster = new_cluster(1, {"object.store.url": f"file://{tmp_path}/objects"})
    cluster.start(1)
    await cluster.ready(1)
    async with Admin(cluster.bootstrap) as admin:
        await admin.create_topic("t", configs=TIERED)
    await cluster.stop(1)
    cluster.configure(1, {"object.store.url": ""})
    cluster.start(1)
    assert await cluster.exit_code(1) == 78
    assert "the topic t is tiered, but this node has no object store; set object.store.url" in cluster.node_log(1)


@isolated
async def test_a_wrong_endpoint_is_one_line_and_credentials_are_not_described(new_cluster):
    keys = {"object.store.access.key": "made-up-key", "object.store.secret.key": "made-up-secret"}
    place = {"object.store.url": "s3://b", "object.store.endpoint": "http://127.0.0.1:1", "object.store.region": "r"}
    cluster = new_cluster(1, {**keys, **place})
    cluster.start(1)
    await cluster.ready(1)
    assert "s3://b at http://127.0.0.1:1: no connection can be made" in await cluster.logged(1, "object.store.endpoint")
    async with Admin(cluster.bootstrap) as admin:
        described = repr(await admin.describe_configs([ConfigResource(ResourceType.BROKER, "1")]))
    await cluster.stop(1)
    assert "s3://b" in described
    assert "made-up" not in described + cluster.node_log(1)
