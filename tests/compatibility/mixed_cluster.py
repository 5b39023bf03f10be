"""Three nodes, each of which runs either an earlier release or the present code."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Iterator
from pathlib import Path

from raftkafka.client import Admin, AlterableConfig, ConfigResource, ResourceType
from tests.support.clusters import Cluster
from tests.support.paths import ROOT
from tests.support.release import Release
from tests.support.waiting import eventually

PROPERTIES = {
    "min.insync.replicas": "2",
    "group.initial.rebalance.delay.ms": "0",
    "offsets.topic.num.partitions": "3",
    # Small, so that nodes start from a snapshot written by the other version.
    "metadata.log.max.record.entries.between.snapshots": "50",
}


def mixed_cluster(directory: Path, old_release: Release) -> Cluster:
    """Its nodes begin with the release. Those that leave `old` run the present code from their next start on."""
    return Cluster(directory, 3, PROPERTIES, release=old_release)


async def restart(cluster: Cluster, node_id: int, *, old: bool) -> None:
    """Restart one node with the given version, and wait until all its replicas are in sync with their old logs."""
    await cluster.stop(node_id)
    with keeps_logs(cluster, node_id):
        (cluster.old.add if old else cluster.old.discard)(node_id)
        cluster.start(node_id)
        await in_sync(cluster)
        runs_in = Path(os.readlink(f"/proc/{cluster.pid(node_id)}/cwd"))
        assert runs_in == (cluster.release.directory if old else ROOT)


async def in_sync(cluster: Cluster) -> None:
    """Wait until every node is ready and every replica is in sync."""
    await cluster.ready()
    async with Admin(cluster.bootstrap) as admin:
        topics = await admin.list_topics(include_internal=True)
    for topic in topics:
        await cluster.wait_isr_full(topic)


@contextlib.contextmanager
def keeps_logs(cluster: Cluster, node_id: int) -> Iterator[None]:
    """Fail if the node, which is stopped now, gets its logs from the others instead of using its own."""
    with contextlib.ExitStack() as files:
        # Open files keep their inodes, so a recreated file cannot be mistaken for the old one.
        paths = cluster.place(node_id).directory.glob("[!_]*/*.log")
        deleted = "-delete"  # suffix of the directory of a log that is being deleted
        segments = {
            path: files.enter_context(path.open("rb")) for path in paths if not path.parent.name.endswith(deleted)
        }
        yield
        for path, segment in segments.items():
            kept = path.exists() and os.path.samestat(path.stat(), os.fstat(segment.fileno()))
            assert kept, f"node {node_id} did not use {path}: it has copied the records from another node"


def with_file(cluster: Cluster, name: str) -> list[int]:
    return [each for each in cluster.node_ids if (cluster.place(each).directory / name).exists()]


async def administer(cluster: Cluster, step: int) -> None:
    """Metadata commands from a controller of either version, applied by nodes of both."""
    name = f"step-{step}"
    await cluster.create_topic(name, retention_ms="3600000")
    async with Admin(cluster.bootstrap) as admin:
        config = AlterableConfig(name="retention.ms", value=f"{7200000 + step}")
        await admin.alter_configs({ConfigResource(ResourceType.TOPIC, name): [config]})
        if step:
            await admin.delete_topics([f"step-{step - 1}"])

    async def is_deleted() -> bool:
        return not any(cluster.partition_dir(each, f"step-{step - 1}").exists() for each in cluster.node_ids)

    # `keeps_logs` would miss a log that a node deletes only after its restart.
    await eventually(is_deleted, "every node has deleted the topic of the previous step")
