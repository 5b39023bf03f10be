"""The scripts print what Apache Kafka's own tools print about the same node, byte for byte."""

from __future__ import annotations

import asyncio
import json
import re
from collections.abc import AsyncIterator
from contextlib import closing

import confluent_kafka
import pytest

from raftkafka.client import Admin, Consumer, Producer, TopicPartition
from tests.support.apache_kafka import JARS, JAVA, MISSING
from tests.support.clusters import Cluster
from tests.support.groups.share_queue import busy_queue
from tests.support.groups.stuck_group import LONG_SESSIONS, stuck_group
from tests.support.nodes.fixtures import ClusterFactory, SharedClusters
from tests.support.rk import rk, rk_async
from tests.support.rk import script as installed
from tests.support.waiting import wait_until

pytestmark = [pytest.mark.skipif(MISSING is not None, reason=MISSING or ""), pytest.mark.timeout(300)]

JVM = (JAVA, "-Xmx256m", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-cp", f"{JARS}/*")
TOOLS = "org.apache.kafka.tools"


@pytest.fixture
async def node(shared_clusters: SharedClusters, request: pytest.FixtureRequest) -> AsyncIterator[Cluster]:
    """A single-node cluster: the tools would list several nodes in arbitrary order."""
    async with shared_clusters.lent(1, request.node) as cluster:
        yield cluster


def output(*command: object) -> tuple[str, int]:
    done = rk(program=command, code=None)
    return done.stdout, done.returncode


@pytest.mark.parametrize(
    ("script", "tool", "line"),
    [
        pytest.param("kafka-get-offsets.sh", "GetOffsetShell", "S --topic orders", marks=pytest.mark.long),
        ("kafka-get-offsets.sh", "GetOffsetShell", "S --topic-partitions orders:1-,:0 --time earliest"),
        ("kafka-get-offsets.sh", "GetOffsetShell", "S --topic gone"),
        ("kafka-get-offsets.sh", "GetOffsetShell", "S --topic orders --time latest-tiered"),
        pytest.param("kafka-broker-api-versions.sh", "BrokerApiVersionsCommand", "S", marks=pytest.mark.long),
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
    ours = await asyncio.to_thread(output, *installed(script), *words)
    theirs = await asyncio.to_thread(output, *JVM, f"{TOOLS}.{tool}", *words)
    assert ours == theirs


_ABOUT_GROUPS = """
--list
--list --type --state
--list --type consumer --state reconciling,Stable
--describe --all-groups
--describe --all-groups --offsets --verbose
--describe --all-groups --members
--describe --all-groups --members --verbose
--describe --all-groups --state
--describe --all-groups --state --verbose
--reset-offsets --group emptied --topic orders:0 --to-earliest --execute
--reset-offsets --group stuck --topic orders --to-earliest --execute
--delete-offsets --group emptied --topic orders:0
--validate-regex \\pN+[[:alpha:]]
"""


@pytest.mark.parametrize("verbose", [pytest.param(True, marks=pytest.mark.long), False], ids=["verbose", "others"])
async def test_same_output_about_groups_of_every_kind(new_cluster: ClusterFactory, verbose: bool) -> None:
    node = new_cluster(1, {**LONG_SESSIONS, "group.initial.rebalance.delay.ms": "0"})
    node.start()
    await node.ready()
    await node.create_topic("orders", partitions=3)
    async with Producer(node.bootstrap) as producer:
        await producer.send("orders", b"one", partition=0)
    options = {"auto_offset_reset": "earliest", "enable_auto_commit": False}
    async with Consumer(node.bootstrap, group_id="emptied", group_protocol="consumer", **options) as consumer:
        consumer.subscribe(["orders"])
        assert await consumer.poll(60_000)
        await consumer.commit({TopicPartition("orders", 0): 1, TopicPartition("orders", 1): 0})
    groups = [
        ("kafka-consumer-groups.sh", "consumer.group.ConsumerGroupCommand", line)
        for line in _ABOUT_GROUPS.strip().splitlines()
    ]
    listings = [
        ("kafka-groups.sh", "GroupsCommand", f"--list {only}")
        for only in ("", "--group-type classic --protocol consumer", "--consumer", "--share")
    ]
    async with (
        stuck_group(node.bootstrap, "stuck", "orders"),
        stuck_group(node.bootstrap, "a-group-with-members-of-both-protocols", "orders", mixed=True),
        Consumer(node.bootstrap, group_id="old", **options) as classic,
    ):
        classic.subscribe(["orders"])
        assert await classic.poll(60_000)
        await classic.commit()
        for script, tool, line in listings + groups:
            if ("--verbose" in line) != verbose:
                continue
            words = ["--bootstrap-server", node.bootstrap, *line.split()]
            ours, _ = await asyncio.to_thread(output, *installed(script), *words)
            java = (*JVM, f"{TOOLS}.{tool}")
            theirs, _ = await asyncio.to_thread(output, *java, *words)
            order = sorted if "--list" in line else list  # Kafka lists in the order of a hash table
            assert order(ours.split("\n")) == order(theirs.split("\n")), line


_ABOUT_SHARE_GROUPS = """
--list --state
--describe --all-groups --verbose
--describe --all-groups --members --verbose
--describe --all-groups --state --verbose
--describe --group g
--reset-offsets --group a-group-without-members --topic jobs --to-offset 2 --execute
--reset-offsets --group a-group-without-members --all-topics --to-current --dry-run --export
--delete-offsets --group a-group-without-members --topic jobs
--delete --group a-group-without-members
"""


async def test_same_output_about_share_groups(new_cluster: ClusterFactory) -> None:
    node = new_cluster(1, {})
    node.start()
    await node.ready()
    lines = [("share-groups", "consumer.group.ShareGroupCommand", each) for each in _ABOUT_SHARE_GROUPS.split("\n")]
    async with busy_queue(node.bootstrap) as ann, Admin(node.bootstrap) as admin:
        for script, tool, line in [("groups", "GroupsCommand", "--list --share"), *lines[1:-1]]:
            java = (*JVM, f"{TOOLS}.{tool}")
            printed = []
            for command in (installed(f"kafka-{script}.sh"), java):
                await ann.beat()
                await admin.alter_share_group_offsets("a-group-without-members", {TopicPartition("jobs", 0): 1})
                text, _ = await asyncio.to_thread(output, *command, "--bootstrap-server", node.bootstrap, *line.split())
                printed.append((sorted if "--list" in line else list)(text.split("\n")))
            assert printed[0] == printed[1], line


async def test_kafkas_dump_decodes_the_records_of_consumer_groups(new_cluster: ClusterFactory) -> None:
    node = new_cluster(1, {**LONG_SESSIONS, "offsets.topic.num.partitions": "1"})
    node.start()
    await node.ready()
    await node.create_topic("orders", partitions=3)
    options = {"bootstrap.servers": node.bootstrap, "group.id": "matching", "group.protocol": "consumer"}
    async with stuck_group(node.bootstrap, "g", "orders", mixed=True):
        with closing(confluent_kafka.Consumer(options)) as consumer:
            consumer.subscribe(["^ord.*"])
            await asyncio.to_thread(wait_until, lambda: consumer.poll(0.1) or consumer.assignment())
    await node.until_written(1, "__consumer_offsets")
    [segment] = node.partition_dir(1, "__consumer_offsets").glob("*.log")
    java = (*JVM, f"{TOOLS}.DumpLogSegments")
    dump, code = await asyncio.to_thread(output, *java, "--offsets-decoder", "--files", segment)
    lines = [line for line in dump.splitlines() if line.startswith("| offset")]
    found = [re.search(r" key: (\{.*?\}\}) payload: (\{.*\}|<DELETE>)$", line) for line in lines]
    assert (code, all(found)) == (0, True), dump
    values = {}
    for key, value in [(json.loads(each[1]), json.loads(each[2])) for each in found if each[2] != "<DELETE>"]:
        values[int(key["type"]), key["data"].get("groupId"), key["data"].get("memberId", "")[:3]] = value["data"]
    assert {kind for kind, _, _ in values} >= {1, 3, 5, 6, 7, 8, 16}
    assert values[3, "g", ""]["epoch"] == values[6, "g", ""]["assignmentEpoch"] == values[8, "g", "eag"]["memberEpoch"]
    assert (values[5, "g", "eag"]["instanceId"], values[5, "g", "eag"]["subscribedTopicNames"]) == ("pod-1", ["orders"])
    assert values[5, "g", "old"]["classicMemberMetadata"]["supportedProtocols"][0]["name"] == "range"
    [kept], [revoking] = (values[8, "g", "slo"][each] for each in ("assignedPartitions", "partitionsPendingRevocation"))
    assert sorted(kept["partitions"] + revoking["partitions"]) == [0, 1, 2]
    assert values[7, "g", "slo"]["topicPartitions"][0]["partitions"] == kept["partitions"]
    assert values[16, "matching", ""]["topics"] == ["orders"]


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
    java = [*JVM, f"{TOOLS}.ClusterTool"]
    assert await asyncio.to_thread(output, *java, *words, 2) == ("Broker 2 is no longer registered.\n", 0)
    ours = await asyncio.to_thread(output, *installed("kafka-cluster.sh"), *words, 3)
    assert ours == ("Broker 3 is no longer registered.\n", 0)
    async with Admin(cluster.place(1).address) as admin:
        assert [each.node_id for each in (await admin.describe_cluster()).brokers] == [1]


@pytest.mark.long
async def test_same_dump_of_a_segment(node: Cluster) -> None:
    await node.create_topic("orders")
    produced = ["--bootstrap-server", node.bootstrap, "--topic", "orders", "--property", "parse.key=true"]
    await rk_async(*produced, program=installed("kafka-console-producer.sh"), stdin="k\tone\nl\ttwo\n")
    await node.until_written(1, "orders")
    [segment] = node.directory.rglob("orders-0/*.log")
    for option in ("--print-data-log", "--deep-iteration"):
        words = ["--files", str(segment), option]
        ours = await asyncio.to_thread(output, *installed("kafka-dump-log.sh"), *words)
        theirs = await asyncio.to_thread(output, *JVM, f"{TOOLS}.DumpLogSegments", *words)
        assert ours == theirs
