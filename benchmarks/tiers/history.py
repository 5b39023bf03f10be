"""What grows with the history: two clusters of three nodes are measured, of which one has ten times as many chunks."""

from __future__ import annotations

import asyncio
import shutil
import time
from collections.abc import Iterator, Sequence
from statistics import median
from typing import Final

from benchmarks.nodes import NodeProcess, bootstrap
from benchmarks.tiers.scene import Plan, Row, Topic, nodes_with, until
from benchmarks.tiers.store import store_in
from raftkafka.cli.up.processes import readiness_at
from raftkafka.client import Admin
from raftkafka.metadata import snapshot
from raftkafka.node import raft_contents
from raftkafka.node.main import load_settings
from raftkafka.node.raft_files import raft_path
from raftkafka.offline import restoring

COLUMNS: Final = ("figure", "with the history", "with ten times as much", "ratio")
RATIO_MAX: Final = 1.2
PARTITIONS: Final = 12
SEGMENT_BYTES: Final = 64 << 10
"""Small segments make many chunks of few bytes. Only the number of chunks could cost a node anything."""
CHUNKS: Final = 30
"""Of each partition, in the short history."""


def rows(plan: Plan) -> Iterator[Row]:
    size = PARTITIONS * SEGMENT_BYTES * plan.times(CHUNKS, least=2)
    found = []
    for times in (1, 10):
        with store_in(plan.directory) as store, nodes_with(3, plan, store.settings()) as nodes:
            Topic([node.port for node in nodes], "history", PARTITIONS, SEGMENT_BYTES).fill(times * size)
            found.append({"chunks": len(store.parts()), **_measure(nodes, plan.turns + 2)})
    for name, before in found[0].items():
        after = found[1][name]
        cells = (name, f"{round(before, 2):,}", f"{round(after, 2):,}", f"{after / before:.2f}")
        yield Row(cells, None if name == "chunks" else after <= RATIO_MAX * before)


def _measure(nodes: Sequence[NodeProcess], turns: int) -> dict[str, float]:
    running_mb = max(node.resident_mb() for node in nodes)
    node, starts_s, started_mb, replacements_s = nodes[-1], [], [], []
    for _ in range(turns):
        node.stop()
        image_bytes = _image_bytes(node)
        starts_s.append(_until_in_sync(node, nodes))
        started_mb.append(node.resident_mb())
    for _ in range(turns):
        node.stop()
        shutil.rmtree(node.properties.with_name("logs"))
        replacements_s.append(_until_in_sync(node, nodes))
    return {
        "image, bytes": image_bytes,
        "memory after the writes, MB": running_mb,
        "memory after a start, MB": median(started_mb),
        "start until in sync, s": median(starts_s),
        "empty disk until in sync, s": median(replacements_s),
    }


def _image_bytes(node: NodeProcess) -> int:
    settings = load_settings(str(node.properties))
    with restoring.stopped(settings) as disk:
        return len(snapshot.encode(raft_contents.read(disk, raft_path(settings, disk)).image))


def _until_in_sync(node: NodeProcess, nodes: Sequence[NodeProcess]) -> float:
    """Start the node. Returns the seconds until it is ready, and in sync for all partitions."""

    async def wait() -> None:
        async with Admin(bootstrap([each for each in nodes if each is not node])) as admin, asyncio.timeout(120):
            while any(
                node.number not in each.isr_nodes for each in (await admin.describe_topics(["history"]))[0].partitions
            ):
                await asyncio.sleep(0.02)

    began_s = time.monotonic()
    node.start()
    until(lambda: readiness_at("127.0.0.1", node.http_port) == "ready", "the node is ready", step_s=0.02)
    asyncio.run(wait())
    return time.monotonic() - began_s
