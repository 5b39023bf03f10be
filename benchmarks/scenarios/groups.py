"""Large consumer groups (KIP-848) on one node: 1,000 members that share 10,000 partitions, and 10,000 idle members.

The members speak Kafka's protocol, each on its own connection. The idle members get the default heartbeat interval,
which grows with their number. With the interval set to 5 s, they take about twice the processor time.
"""

from __future__ import annotations

import asyncio
import tempfile
import time
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial
from pathlib import Path
from typing import Final

from benchmarks.figures import Figure, rounded
from benchmarks.members import Member, are_stable, join, running
from benchmarks.nodes import NodeProcess, cluster
from benchmarks.scenarios.plan import Plan
from benchmarks.stalls.contents import adopt_topics, create_topics, once_loaded
from benchmarks.stalls.links import KafkaLink, Link
from benchmarks.stalls.scene import PATIENCE_MS, PATIENCE_S, SIZE, SIZE_MIN, Scene, until
from benchmarks.stalls.table import TURN_MAX_MS
from raftkafka.model.api.groups import FindCoordinator
from raftkafka.node.descriptors import raise_limit

MEMBERS: Final = 1_000
PARTITIONS: Final = 10_000
IDLE_MEMBERS: Final = 10_000
IDLE_SHARE_MAX: Final = 0.2
IDLE_PARTITIONS: Final = 100
SMALL_GROUP: Final = 10
BUSY_INTERVAL_S: Final = 5.0
"""The longest interval until a member is idle. Members begin at random times within it, because bursts cost less."""
_HELLO: Final = b"\0\x12\0\3\0\0\0\1\0\0\0" + b"\x0araftkafka\x020\0"
"""ApiVersions 3 with the name of a library that gets the short intervals, which cost the node the most."""


async def run(plan: Plan) -> list[Figure]:
    raise_limit()
    idle = plan.number(IDLE_MEMBERS)
    return [*await stable(plan), await idling(plan, idle, idle), await idling(plan, idle, SMALL_GROUP)]


async def stable(plan: Plan) -> list[Figure]:
    """All members join at once. The node has the probe of the stalls benchmark."""
    count, topics = plan.number(MEMBERS), {f"t{at}": plan.number(PARTITIONS // 10) for at in range(10)}
    partitions = sum(topics.values())
    name = f"{count:,} members on {partitions:,} partitions"
    turn = Figure(name=f"{name}: longest turn", unit="ms", target=TURN_MAX_MS, lower_is_better=True)
    wall = Figure(name=f"{name}: time until stable", unit="s", lower_is_better=True)
    used = Figure(name=f"{name}: processor time of the node", unit="s", lower_is_better=True)
    async with _probed(plan) as scene:
        await scene.operator.ask(create_topics(topics))
        await adopt_topics(scene, topics)
        await once_loaded(scene, [FindCoordinator(coordinator_keys=("g",))])
        for number in range(plan.runs):
            async with _connected(scene.node, count) as links, asyncio.timeout(PATIENCE_S), scene.measured():
                began = time.monotonic()
                members = [Member(link, join(f"g{number}", subscribed_topic_names=tuple(topics))) for link in links]
                async with running(members):
                    await until(partial(are_stable, members, scene.operator, partitions))
                wall.runs.append(time.monotonic() - began)
            turn.runs.append(scene.reading["turn_ms"])
            used.runs.append(scene.reading["total_ms"] / 1000)
    return [turn, wall, used]


async def idling(plan: Plan, count: int, group_size: int) -> Figure:
    """The processor time of the whole node, which has no probe. A run lasts one interval."""
    figure = Figure(
        name=f"{count:,} idle members in groups of {group_size:,}: processor time of the node",
        unit="cores",
        target=IDLE_SHARE_MAX,
        lower_is_better=True,
    )
    partitions = min(group_size, IDLE_PARTITIONS)
    with cluster(1, parent=plan.directory, socket_connection_setup_timeout_ms=PATIENCE_MS) as [node]:
        await node.ready()
        async with _connected(node, count) as links, asyncio.timeout(PATIENCE_S):
            observer = links[0]  # a further connection would exceed the default of max.connections
            await observer.ask(create_topics({"t": partitions}))
            find = FindCoordinator(coordinator_keys=("g",))
            await once_loaded(None, [find], observer)
            members = [
                Member(link, join(f"g{at // group_size}", subscribed_topic_names=("t",)))
                for at, link in enumerate(links)
            ]
            async with running(members, within_s=min(1, plan.scale) * BUSY_INTERVAL_S):
                await until(partial(are_stable, members, observer, partitions))
                await asyncio.sleep(min(1, plan.scale) * BUSY_INTERVAL_S + 1)
                interval_s = max(each.interval_s for each in members)
                for _ in range(plan.runs):
                    before = _totals(node, members)
                    await asyncio.sleep(interval_s)
                    wall_s, cpu_s, heartbeats = [
                        new - old for new, old in zip(_totals(node, members), before, strict=True)
                    ]
                    figure.runs.append(cpu_s / wall_s)
            figure.remarks = {
                "interval_s": interval_s,
                "heartbeats_per_s": rounded(heartbeats / wall_s),
                "resident_mb": rounded(node.resident_mb()),
            }
    return figure


def _totals(node: NodeProcess, members: list[Member]) -> tuple[float, float, int]:
    return time.monotonic(), node.cpu_s(), sum(each.heartbeats for each in members)


@asynccontextmanager
async def _probed(plan: Plan) -> AsyncIterator[Scene]:
    with tempfile.TemporaryDirectory(dir=plan.directory) as directory:
        scene = Scene(Path(directory), max(SIZE_MIN, plan.number(SIZE)))
        try:
            await scene.start()
            yield scene
        finally:
            scene.stop()


@asynccontextmanager
async def _connected(node: NodeProcess, count: int) -> AsyncIterator[list[Link]]:
    links: list[Link] = []
    try:
        for _ in range(count):
            links.append(await KafkaLink.open(node.port, {}))
            await links[-1].exchange([len(_HELLO).to_bytes(4) + _HELLO])
        yield links
    finally:
        for link in links:
            link.close()
