"""Every command in the runbooks for planned work succeeds, and the cluster keeps its data."""

from __future__ import annotations

import asyncio
import re
import shutil
import sys
from collections.abc import Mapping
from functools import partial
from pathlib import Path

import pytest

from raftkafka import __version__
from raftkafka.client import Admin, ConfigResource, Consumer, Producer, ResourceType, TopicPartition
from raftkafka.model.api.configs import AlterableConfig
from raftkafka.model.features import SUPPORTED
from tests.manual.runbooks.orders import PARTITIONS, PROPERTIES, are_equal_on_all_disks, commit, committed, prepared
from tests.manual.runbooks.pages import NEXT_VERSION, RUNBOOKS, Command, Runner, names, steps
from tests.manual.runbooks.running import run
from tests.manual.runbooks.secured import client_properties, found
from tests.support.clusters import Cluster
from tests.support.monitoring.prometheus_rules import rules
from tests.support.nodes.fixtures import ClusterFactory
from tests.support.paths import ROOT
from tests.support.waiting import eventually

ALERTS = {Path(rule["annotations"]["runbook_url"]).stem for rule in rules("alerts")}
PLANNED = sorted({path.stem for path in RUNBOOKS.glob("*.md")} - ALERTS - {"README", "upgrade-and-rollback"})
"""The runbook upgrade-and-rollback only leads to docs/operations/compatibility.md, whose commands run here too."""
pytestmark = pytest.mark.timeout(600)


@pytest.mark.parametrize("name", PLANNED)
@pytest.mark.long
def test_pages_have_one_form_and_a_test(name: str) -> None:
    text = (RUNBOOKS / f"{name}.md").read_text(encoding="utf-8")
    assert re.match(r"# [^\n]+\n\n\w.+?\*\*Never\*\*.+\n## Verify\n", text, re.DOTALL), "a purpose, a warning, a check"
    assert sum(isinstance(step, Command) for step in steps(text)) >= 3
    assert f"]({name}.md)" in (RUNBOOKS / "README.md").read_text(encoding="utf-8")
    assert any(f'"{name}"' in each.read_text(encoding="utf-8") for each in Path(__file__).parent.glob("test_*.py"))


async def test_a_flood_is_limited_although_the_operator_is_locked_out(new_site: ClusterFactory, tmp_path: Path) -> None:
    cluster = new_site(3, PROPERTIES)
    await prepared(cluster)
    async with Admin(cluster.bootstrap, **cluster.client_options) as admin:
        full = AlterableConfig(name="max.connections", value="0")
        await admin.alter_configs({ConfigResource(ResourceType.BROKER, ""): [full]})
    await cluster.logged(3, "max.connections=0")
    await run(cluster, tmp_path, "connection-flood", more={"ADDRESS": "192.0.2.7"})


async def test_a_backup_made_under_writes_brings_back_what_was_acknowledged_before(
    new_site: ClusterFactory, tmp_path: Path
) -> None:
    cluster = new_site(3, PROPERTIES)
    await prepared(cluster)
    async with cluster.load("orders", PARTITIONS) as load:
        await load.more(200)
        await commit(cluster, 100)
        before = {partition: list(acks) for partition, acks in load.acked.items()}

        async def lose_everything() -> None:
            during = {partition: len(acks) for partition, acks in load.acked.items()}
            assert all(during[partition] > len(before[partition]) for partition in before), (
                "nothing was written meanwhile"
            )
            await load.end()
            cluster.kill(*cluster.node_ids)
            for place in cluster.places:
                shutil.rmtree(place.directory)

        await run(cluster, tmp_path, "restore-from-copies", steps={"lose-everything": lose_everything})
    after = await cluster.read_all("orders", PARTITIONS)
    for partition, acks in before.items():
        log = dict(after[partition])
        assert not [offset for offset, value in acks if log.get(offset) != value]
    assert await committed(cluster) == {100}
    topic = ConfigResource(ResourceType.TOPIC, "orders")
    async with Admin(cluster.bootstrap, **cluster.client_options) as admin:
        configs = (await admin.describe_configs([topic]))[topic]
    assert ("retention.ms", "86400000") in [(each.name, each.value) for each in configs]
    # The cluster keeps working, with all voters and with one of them down.
    async with cluster.load("orders", PARTITIONS) as more:
        await more.more(20)
        cluster.kill(3)
        await more.more(20)
        await more.end()


async def test_a_dead_node_is_replaced_while_records_come_in(new_site: ClusterFactory, tmp_path: Path) -> None:
    cluster = new_site(3, PROPERTIES)
    await prepared(cluster)
    async with cluster.load("orders", PARTITIONS) as load:
        await load.more(100)
        await run(cluster, tmp_path, "replace-a-dead-node")
        # The node with the new disk counts as a voter.
        cluster.kill(1)
        await load.more(20)
        cluster.start(1)
        await cluster.ready()
        await load.end()
    await load.assert_nothing_lost(cluster)
    await are_equal_on_all_disks(cluster)


async def test_a_cluster_grows_while_records_come_in(new_site: ClusterFactory, tmp_path: Path) -> None:
    cluster = new_site(5, PROPERTIES)
    voters = ",".join(f"{each}@{cluster.host()}:{cluster.place(each).ports.raft}" for each in (1, 2, 3))
    for node_id in cluster.node_ids:
        cluster.configure(node_id, {"controller.quorum.voters": voters})
    for node_id in (4, 5):
        listener = f"CONTROLLER://{cluster.host()}:{cluster.place(node_id).ports.raft}"
        cluster.configure(node_id, {"controller.listener": listener})
    await prepared(cluster, 1, 2, 3)
    async with cluster.load("orders", PARTITIONS) as load:
        await load.more(100)
        await run(cluster, tmp_path, "grow-from-3-to-5-voters")
        topic = await cluster.wait_isr_full("orders")
        assert {4, 5} <= {node for each in topic.partitions for node in each.replica_nodes}
        await load.more(20)
        await load.end()
    await load.assert_nothing_lost(cluster)
    # Two of the five nodes may fail, including the original ones.
    cluster.kill(1, 2)

    async def goes_on() -> bool:
        return await cluster.controller() in {3, 4, 5}

    await eventually(goes_on, "the other three have a controller")
    async with Admin(cluster.bootstrap, **cluster.client_options) as admin:
        await admin.create_topic("decided-by-three", num_partitions=1, replication_factor=3)


class Versions:
    """Two installations. Nodes run the one that `versions/bin` points to at startup, as with `deploy/install.sh`."""

    OLD = __version__
    NEW = NEXT_VERSION

    def __init__(self, cluster: Cluster) -> None:
        self.versions = cluster.directory / "opt" / "versions"
        self.link = cluster.directory / "opt" / "bin"
        cluster.prefix = lambda _: ["env", "-C", str(self.link.resolve().parent)]
        for version in (self.OLD, self.NEW):
            (self.versions / version / "bin").mkdir(parents=True)
        (self.versions / self.NEW / "bin" / "rk").symlink_to(Path(sys.executable).with_name("rk"))
        old, new = (self.versions / version / "raftkafka" for version in (self.OLD, self.NEW))
        for copy in (old, new):
            shutil.copytree(ROOT / "raftkafka", copy, ignore=shutil.ignore_patterns("__pycache__"))
        replaced(new / "__init__.py", f'"{__version__}"', f'"{self.NEW}"')
        replaced(new / "model" / "features.py", f"highest={SUPPORTED.highest}", f"highest={SUPPORTED.highest + 1}")
        self.choose(self.OLD)

    def choose(self, version: str) -> None:
        self.link.unlink(missing_ok=True)
        self.link.symlink_to(f"versions/{version}/bin")


def replaced(path: Path, old: str, new: str) -> None:
    text = path.read_text(encoding="utf-8")
    assert old in text
    path.write_text(text.replace(old, new), encoding="utf-8")


async def test_another_version_and_back_while_records_come_in(new_site: ClusterFactory, tmp_path: Path) -> None:
    cluster = new_site(3, PROPERTIES)
    installed = Versions(cluster)
    versions = {"OLD": __version__, "NEW": installed.NEW}

    async def all_run(which: str) -> None:
        look = f'$ curl -sSf $HTTP/metrics\nraftkafka_build_info{{version="{versions[which]}"}} 1...'
        runner = Runner(cluster, tmp_path / which, partial(names, cluster))
        await runner.run(f"<!-- test: for 1 2 3 -->\n```console\n{look}\n```\n<!-- test: end -->")

    async def upgrade_again() -> None:
        installed.choose(installed.NEW)
        for node_id in cluster.node_ids:
            await cluster.wait_isr_full("orders")
            await cluster.stop(node_id)
            cluster.start(node_id)
            await cluster.ready(node_id)
        await cluster.wait_isr_full("orders")

    async def old_does_not_start(node: str) -> None:
        node_id = int(node)
        await cluster.stop(node_id)
        installed.choose(installed.OLD)
        cluster.start(node_id)
        assert await cluster.exit_code(node_id) == 1
        assert f"feature level {SUPPORTED.highest + 1}" in cluster.last_words(node_id)
        installed.choose(installed.NEW)
        cluster.start(node_id)
        await cluster.ready(node_id)

    await prepared(cluster)
    async with cluster.load("orders", PARTITIONS) as load:
        await load.more(100)
        await run(
            cluster,
            tmp_path,
            "../../docs/operations/compatibility",
            steps={"all-run": all_run, "upgrade-again": upgrade_again, "old-does-not-start": old_does_not_start},
        )
        await load.more(20)
        await load.end()
    await load.assert_nothing_lost(cluster)
    await are_equal_on_all_disks(cluster)


async def test_files_of_another_cluster_keep_their_records_and_offsets(
    new_site: ClusterFactory, tmp_path: Path
) -> None:
    """The source cluster is also raftkafka: its segments use Kafka's format, its tools Kafka's names and output.

    It has the hard cases: several epochs, producer ids, several segments, and a log that does not start at 0.
    """
    old = new_site(1, {**PROPERTIES, "log.retention.check.interval.ms": "200"})
    await prepared(old, segment_bytes="20000", retention_bytes="60000")
    for _ in range(3):
        async with old.load("orders", PARTITIONS) as load:
            await load.more(400)
            await load.end()
        await old.stop(1)
        old.start(1)
        await old.ready()
    starts: dict[int, int] = {}

    async def has_deleted() -> bool:
        async with Consumer(old.bootstrap, **old.client_options) as consumer:
            found = await consumer.beginning_offsets([TopicPartition("orders", each) for each in range(PARTITIONS)])
        starts.update({each.partition: offset for each, offset in found.items()})
        return all(starts.values())

    await eventually(has_deleted, "retention has deleted segments of every partition")
    # Retention must not delete anything from here on.
    await old.stop(1)
    old.configure(1, {"log.retention.check.interval.ms": "3600000"})
    old.start(1)
    await old.ready()
    assert await has_deleted()
    async with Admin(old.bootstrap, **old.client_options) as admin:
        unlimited = AlterableConfig(name="retention.bytes", value="-1")
        await admin.alter_configs({ConfigResource(ResourceType.TOPIC, "orders"): [unlimited]})
    before = await read_from(old, starts)
    standing = max(starts.values()) + 10
    await commit(old, standing)

    async def stop_kafka() -> None:
        await old.stop(1)
        for partition, start in starts.items():
            first = min(int(each.stem) for each in old.partition_dir(1, "orders", partition).glob("*.log"))
            assert first == start, "the other cluster has deleted more meanwhile"

    cluster = new_site(3, PROPERTIES)
    await found(cluster)
    await run(cluster, tmp_path, "move-offline", more=as_kafka(old), steps={"stop-kafka": stop_kafka})
    assert await read_from(cluster, starts) == before
    assert await committed(cluster) == {standing}
    # New records follow the adopted ones, even with a producer id that the old cluster had assigned.
    async with cluster.load("orders", PARTITIONS) as load:
        await load.more(50)
        await load.end()
    after = await read_from(cluster, starts)
    for partition, entries in before.items():
        assert after[partition][: len(entries)] == entries
        assert after[partition][len(entries) :] == load.acked[partition]
    await are_equal_on_all_disks(cluster)


async def test_the_files_of_a_compacted_topic_keep_records_that_are_older_than_the_retention(
    new_site: ClusterFactory, tmp_path: Path
) -> None:
    """The topic inherits its policy from the old brokers, so its own configs do not show it."""
    old = new_site(1, {**PROPERTIES, "log.cleanup.policy": "compact"})
    await prepared(old)
    async with Producer(old.bootstrap, **old.client_options) as producer:
        for number in range(30):
            key = b"%d" % number
            await producer.send("orders", key, key=key, partition=number % PARTITIONS, timestamp_ms=number)
    await commit(old, 5)
    before = await old.read_all("orders", PARTITIONS)
    cluster = new_site(3, {**PROPERTIES, "log.retention.check.interval.ms": "200"})
    await found(cluster)
    await run(cluster, tmp_path, "move-offline", more=as_kafka(old), steps={"stop-kafka": old.stop})
    assert await read_from(cluster, dict.fromkeys(range(PARTITIONS), 0)) == before


def as_kafka(old: Cluster) -> dict[str, str]:
    place = old.place(1)
    return {
        "KAFKA": str(place.directory),
        "KAFKA_PROPERTIES": str(place.properties),
        "KAFKA_SERVER": old.bootstrap,
        "KAFKA_ADMIN": client_properties(old),
    }


async def read_from(cluster: Cluster, starts: Mapping[int, int]) -> dict[int, list[tuple[int, bytes | None]]]:
    """Every record from these offsets on, per partition."""
    places = {TopicPartition("orders", partition): offset for partition, offset in starts.items()}
    found: dict[int, list[tuple[int, bytes | None]]] = {partition: [] for partition in starts}
    async with (
        Consumer(cluster.bootstrap, auto_offset_reset="none", **cluster.client_options) as consumer,
        asyncio.timeout(60),
    ):
        ends = await consumer.end_offsets(list(places))
        consumer.assign(places)
        for place, offset in places.items():
            consumer.seek(place, offset)
        while any(starts[each.partition] + len(found[each.partition]) < end for each, end in ends.items()):
            for values in await consumer.poll_values(1_000):
                found[values.topic_partition.partition] += enumerate(values.values, values.first_offset)
    return found
