"""20,000 partitions on one node: creation, idling, clean shutdown, restart, kill, and another restart."""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import Awaitable

from benchmarks.figures import Figure
from benchmarks.nodes import NodeProcess, cluster
from benchmarks.scenarios.plan import Plan
from raftkafka.client import Admin, Producer

PARTITIONS = 20_000
PER_TOPIC = 4_000
IDLE_S = 30.0
PATIENCE_S = 3_600
"""For a device that takes long to sync tens of thousands of files."""
LOOK_S = 0.1


async def run(plan: Plan) -> list[Figure]:
    count = plan.number(PARTITIONS)
    topics = {f"partitions-{first}": min(PER_TOPIC, count - first) for first in range(0, count, PER_TOPIC)}
    figures: list[Figure] = []

    def note(name: str, unit: str, value: float) -> None:
        figures.append(Figure(name=f"{count} partitions: {name}", unit=unit, runs=[value], lower_is_better=True))

    async def timed(name: str, work: Awaitable[None]) -> None:
        began = time.monotonic()
        await work
        note(name, "s", time.monotonic() - began)

    with cluster(1, parent=plan.directory) as (node,):
        await node.ready()
        waits: list[float] = []
        watch = asyncio.create_task(_measure_waits(node, waits))
        await timed("until all are created and take records", _create(node, topics))
        busy_s = node.cpu_s()
        await asyncio.sleep(IDLE_S)
        note("processor time of the idle node", "%", 100 * (node.cpu_s() - busy_s) / IDLE_S)
        note("resident memory", "MB", node.resident_mb())
        watch.cancel()
        with contextlib.suppress(asyncio.CancelledError):
            await watch
        note("the longest wait for an answer", "ms", 1000 * max(waits))
        await timed("orderly stop", asyncio.to_thread(node.stop, PATIENCE_S))
        node.start()
        await timed("start after that, until all take records", _write_everywhere(node, topics))
        node.kill()
        node.start()
        await timed("start after SIGKILL, until all take records", _write_everywhere(node, topics))
        node.stop(PATIENCE_S)
    return figures


async def _create(node: NodeProcess, topics: dict[str, int]) -> None:
    async with Admin(f"127.0.0.1:{node.port}", default_api_timeout_ms=1000 * PATIENCE_S) as admin:
        for name, partitions in topics.items():
            await admin.create_topic(name, num_partitions=partitions)
    await _write_everywhere(node, topics)


async def _write_everywhere(node: NodeProcess, topics: dict[str, int]) -> None:
    """A record in each partition, acknowledged."""
    await node.ready(PATIENCE_S)
    async with Producer(f"127.0.0.1:{node.port}", acks="all", delivery_timeout_ms=1000 * PATIENCE_S) as producer:
        for name, partitions in topics.items():
            for sent in [producer.send(name, b"x", partition=partition) for partition in range(partitions)]:
                await sent


async def _measure_waits(node: NodeProcess, waits: list[float]) -> None:
    """Repeatedly time a small request: anything that blocks the event loop delays every client."""
    async with Admin(f"127.0.0.1:{node.port}") as admin:
        while True:
            began = time.monotonic()
            await admin.describe_quorum()
            waits.append(time.monotonic() - began)
            await asyncio.sleep(LOOK_S)
