"""The scripts print what Apache Kafka's own tools print about the same node, byte for byte."""

from __future__ import annotations

import asyncio
import subprocess
import sys
from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from tests.cluster_fixtures import SharedClusters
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
