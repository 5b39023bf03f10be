"""What grows with the history: two clusters of three nodes are measured, of which one has ten times as many chunks."""

from __future__ import annotations

import asyncio
import shutil
import time
from collections import defaultdict
from collections.abc import Iterator, Sequence
from contextlib import ExitStack
from statistics import median
from typing import Final

from benchmarks.nodes import NodeProcess, bootstrap
from benchmarks.tiers.scene import Plan, Row, Topic, nodes_with, until
from benchmarks.tiers.store import store_in
from raftkafka.client import Admin
from raftkafka.metadata import snapshot
from raftkafka.node import raft_contents
from raftkafka.node.main import load_settings
from raftkafka.node.raft_files import raft_path
from raftkafka.operations.local.processes import readiness_at
from raftkafka.operations.offline import restoring

COLUMNS: Final = ("figure", "with the history", "with ten times as much", "ratio")
RATIO_MAX: Final = 1.2
PARTITIONS: Final = 12
SEGMENT_BYTES: Final = 64 << 10
"""Small segments make many chunks of few bytes. Only the number of chunks could cost a node anything."""
CHUNKS: Final = 30
"""Of each partition, in the short history."""


def rows(plan: Plan) -> Iterator[Row]:
    size = PARTITIONS * SEGMENT_BYTES * plan.times(CHUNKS, least=2)
    readings: list[dict[str, list[float]]] = [defaultdict(list), defaultdict(list)]
    with ExitStack() as stack:
        clusters = []
        for times, own in zip((1, 10), readings, strict=True):
            store = stack.enter_context(store_in(plan.directory))
            clusters.append(nodes := stack.enter_context(nodes_with(3, plan, store.settings())))
            Topic([node.port for node in nodes], "history", PARTITIONS, SEGMENT_BYTES).fill(times * size)
            own["chunks"].append(len(store.parts()))
            own["memory after the writes, MB"].append(max(node.resident_mb() for node in nodes))
        # The clusters take turns, because the speed of a shared machine drifts by more than the target.
        for measure in (_restart, _replace):
            for _ in range(plan.turns + 2):
                for nodes, own in zip(clusters, readings, strict=True):
                    for name, value in measure(nodes[-1], nodes).items():
                        own[name].append(value)
    found = [{name: median(values) for name, values in own.items()} for own in readings]
    for name, before in found[0].items():
        after = found[1][name]
        cells = (name, f"{round(before, 2):,}", f"{round(after, 2):,}", f"{after / before:.2f}")
        yield Row(cells, None if name == "chunks" else after <= RATIO_MAX * before)


def _restart(node: NodeProcess, nodes: Sequence[NodeProcess]) -> dict[str, float]:
    node.stop()
    return {
        "image, bytes": _image_bytes(node),
        "start until in sync, s": _until_in_sync(node, nodes),
        "memory after a start, MB": node.resident_mb(),
    }


def _replace(node: NodeProcess, nodes: Sequence[NodeProcess]) -> dict[str, float]:
    node.stop()
    shutil.rmtree(node.properties.with_name("logs"))
    return {"empty disk until in sync, s": _until_in_sync(node, nodes)}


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
