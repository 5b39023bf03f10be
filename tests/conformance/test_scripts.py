"""The scripts print what Apache Kafka's own tools print about the same node, byte for byte."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from raftkafka.client import Admin
from tests.cluster_fixtures import ClusterFactory, SharedClusters
from tests.clusters import Cluster
from tests.conformance.apache_kafka import JARS, JAVA, MISSING

pytestmark = [pytest.mark.skipif(MISSING is not None, reason=MISSING or ""), pytest.mark.timeout(300)]

SCRIPTS = Path(sys.executable).parent
TOOLS = "org.apache.kafka.tools"


@pytest.fixture
async def node(shared_clusters: SharedClusters, request: pytest.FixtureRequest) -> AsyncIterator[Cluster]:
    """A single-node cluster: the tools would list several nodes in arbitrary order."""
    async with shared_clusters.lent(1, request.node) as cluster:
        yield cluster


def output(*command: object) -> tuple[str, int]:
    done = subprocess.run([*map(str, command)], capture_output=True, text=True, timeout=100, check=False)
    return done.stdout, done.returncode


@pytest.mark.parametrize(
    ("script", "tool", "line"),
    [
        ("kafka-get-offsets.sh", "GetOffsetShell", "S --topic orders"),
        ("kafka-get-offsets.sh", "GetOffsetShell", "S --topic-partitions orders:1-,:0 --time earliest"),
        ("kafka-get-offsets.sh", "GetOffsetShell", "S --topic gone"),
        ("kafka-get-offsets.sh", "GetOffsetShell", "S --topic orders --time latest-tiered"),
        ("kafka-broker-api-versions.sh", "BrokerApiVersionsCommand", "S"),
        ("kafka-features.sh", "FeatureCommand", "S upgrade --feature metadata.version=99"),
        ("kafka-features.sh", "FeatureCommand", "S downgrade --feature metadata.version=0 --dry-run"),
        ("kafka-metadata-quorum.sh", "MetadataQuorumCommand", "S describe --status"),
        ("kafka-metadata-quorum.sh", "MetadataQuorumCommand", "S describe --replication"),
        ("kafka-cluster.sh", "ClusterTool", "cluster-id S"),
        ("kafka-cluster.sh", "ClusterTool", "list-endpoints S"),
        ("kafka-cluster.sh", "ClusterTool", "unregister S --id 7"),
    ],
)
async def test_same_output_and_exit_code(script: str, tool: str, line: str, node: Cluster) -> None:
    await node.create_topic("orders", partitions=3)
    words = [
        part for word in line.split() for part in (("--bootstrap-server", node.bootstrap) if word == "S" else (word,))
    ]
    ours = await asyncio.to_thread(output, SCRIPTS / script, *words)
    theirs = await asyncio.to_thread(output, JAVA, "-Xmx256m", "-cp", f"{JARS}/*", f"{TOOLS}.{tool}", *words)
    assert ours == theirs


async def test_both_tools_unregister_a_stopped_broker(new_cluster: ClusterFactory) -> None:
    cluster = new_cluster(3)
    for node_id in cluster.node_ids:
        cluster.configure(node_id, {"controller.quorum.voters": f"1@127.0.0.1:{cluster.place(1).ports.raft}"})
    for node_id in (2, 3):
        cluster.configure(node_id, {"process.roles": "broker"})
    cluster.start()
    await cluster.ready()
    await cluster.stop(2, 3)
    words = ["unregister", "--bootstrap-server", cluster.place(1).address, "--id"]
    java = [JAVA, "-Xmx256m", "-cp", f"{JARS}/*", f"{TOOLS}.ClusterTool"]
    assert await asyncio.to_thread(output, *java, *words, 2) == ("Broker 2 is no longer registered.\n", 0)
    ours = await asyncio.to_thread(output, SCRIPTS / "kafka-cluster.sh", *words, 3)
    assert ours == ("Broker 3 is no longer registered.\n", 0)
    async with Admin(cluster.place(1).address) as admin:
        assert [each.node_id for each in (await admin.describe_cluster()).brokers] == [1]


async def test_same_dump_of_a_segment(node: Cluster) -> None:
    await node.create_topic("orders")
    produced = ["--bootstrap-server", node.bootstrap, "--topic", "orders", "--property", "parse.key=true"]
    await asyncio.to_thread(
        subprocess.run,
        [SCRIPTS / "kafka-console-producer.sh", *produced],
        input=b"k\tone\nl\ttwo\n",
        check=True,
        timeout=100,
    )
    [segment] = node.directory.rglob("orders-0/*.log")
    for option in ("--print-data-log", "--deep-iteration"):
        words = ["--files", str(segment), option]
        ours = await asyncio.to_thread(output, SCRIPTS / "kafka-dump-log.sh", *words)
        theirs = await asyncio.to_thread(
            output, JAVA, "-Xmx256m", "-cp", f"{JARS}/*", f"{TOOLS}.DumpLogSegments", *words
        )
        assert ours == theirs
