"""50,000 partitions with three replicas on three nodes, default settings: creation, idling, shutdown, restart, failover.

Every step ends when its effect is visible to a client. Its processor time is that of the busiest node, because nodes on
one machine share the cores.
"""

from __future__ import annotations

import asyncio
import contextlib
import time
from collections.abc import AsyncIterator, Callable

from benchmarks.cluster_view import POLL_S, all_in_sync, raft_leader, wait_for
from benchmarks.figures import Figure
from benchmarks.nodes import NodeProcess, bootstrap, cluster
from benchmarks.scenarios.plan import Plan
from raftkafka.client import Admin, Producer
from raftkafka.model.api.cluster import MetadataResponse
from raftkafka.storage.directory.log_directory import CLEAN_SHUTDOWN_FILE

PARTITIONS = 50_000
PER_TOPIC = 1_000
REPLICAS = 3
IDLE_S = 20.0
PATIENCE_S = 1_800
LOOK_S = 25 * POLL_S


async def run(plan: Plan) -> list[Figure]:
    count = plan.number(PARTITIONS)
    topics = {f"large-{first}": min(PER_TOPIC, count - first) for first in range(0, count, PER_TOPIC)}
    with cluster(3, parent=plan.directory) as nodes:
        meter = _Meter(f"{count} partitions on three nodes", nodes)
        await _ready(nodes)
        await meter.elections("the first start")

        async with meter.step("creation, until all take records"):
            await _create(nodes, topics)
            await _write_everywhere(nodes, topics)
            await _in_all(nodes[0], topics, "all replicas in sync", all_in_sync(REPLICAS))
        await meter.idle(IDLE_S * min(1.0, plan.scale))

        began = time.monotonic()
        await asyncio.gather(*[asyncio.to_thread(node.stop, PATIENCE_S) for node in nodes])
        meter.note("orderly stop of all nodes", "s", time.monotonic() - began)
        _check_stopped_cleanly(nodes)

        async with meter.step("start after that, until all take records", starting=nodes):
            await _ready(nodes)
            await _write_everywhere(nodes, topics)
            await _in_all(nodes[0], topics, "all replicas in sync", all_in_sync(REPLICAS))

        victim = nodes[await raft_leader(nodes[0]) - 1]
        meter.nodes = others = [node for node in nodes if node is not victim]
        async with meter.step("SIGKILL of the controller, until all have a leader"):
            victim.kill()
            await _in_all(others[0], topics, "other leaders", _led_without(victim.number))
        async with meter.step("after that, until all take records"):
            await _write_everywhere(others, topics)

        meter.nodes = nodes
        async with meter.step("start of the killed node, until it is in sync", starting=[victim]):
            await _ready([victim])
            await _in_all(others[0], topics, "all replicas in sync again", all_in_sync(REPLICAS))
        meter.memory("resident memory at the end")
        await asyncio.gather(*[asyncio.to_thread(node.stop, PATIENCE_S) for node in nodes])
        _check_stopped_cleanly(nodes)
    return meter.figures


class _Meter:
    """Collects the figures of the running `nodes`."""

    def __init__(self, title: str, nodes: list[NodeProcess]) -> None:
        self.figures: list[Figure] = []
        self.nodes = nodes
        self._title = title
        self._term = 0

    def note(self, name: str, unit: str, value: float) -> None:
        self.figures.append(Figure(name=f"{self._title}: {name}", unit=unit, runs=[value], lower_is_better=True))

    @contextlib.asynccontextmanager
    async def step(self, name: str, *, starting: list[NodeProcess] | None = None) -> AsyncIterator[None]:
        began = time.monotonic()
        for node in starting or ():
            node.start()
        before = self._cpu_s()
        yield
        self.note(name, "s", time.monotonic() - began)
        self.note(f"{name}: processor time", "s", self._busiest_s(before))
        await self.elections(name)

    async def idle(self, seconds: float) -> None:
        before = self._cpu_s()
        await asyncio.sleep(seconds)
        self.note("processor time of an idle node", "%", 100 * self._busiest_s(before) / seconds)
        self.memory("resident memory of a node")

    def memory(self, name: str) -> None:
        self.note(name, "MB", max(node.resident_mb() for node in self.nodes))

    async def elections(self, name: str) -> None:
        async with Admin(bootstrap(self.nodes), default_api_timeout_ms=1000 * PATIENCE_S) as admin:
            term = (await admin.describe_quorum()).term
        if self._term:
            self.note(f"{name}: Raft elections", "terms", term - self._term)
        self._term = term

    def _cpu_s(self) -> list[float]:
        return [node.cpu_s() for node in self.nodes]

    def _busiest_s(self, before: list[float]) -> float:
        return max(now - then for now, then in zip(self._cpu_s(), before, strict=True))


async def _ready(nodes: list[NodeProcess]) -> None:
    for node in nodes:
        await node.ready(PATIENCE_S)


async def _create(nodes: list[NodeProcess], topics: dict[str, int]) -> None:
    patience_ms = 1000 * PATIENCE_S
    async with Admin(bootstrap(nodes), default_api_timeout_ms=patience_ms) as admin:
        for name, partitions in topics.items():
            await admin.create_topic(name, num_partitions=partitions, replication_factor=REPLICAS)


async def _write_everywhere(nodes: list[NodeProcess], topics: dict[str, int]) -> None:
    """A record in each partition, acknowledged by all in-sync replicas."""
    async with Producer(bootstrap(nodes), acks="all", delivery_timeout_ms=1000 * PATIENCE_S) as producer:
        for name, partitions in topics.items():
            for sent in [producer.send(name, b"x", partition=partition) for partition in range(partitions)]:
                await sent


async def _in_all(
    node: NodeProcess, topics: dict[str, int], what: str, condition: Callable[[MetadataResponse], bool]
) -> None:
    for name in topics:
        await wait_for(node, name, f"{what} in {name}", condition, timeout_s=PATIENCE_S, poll_s=LOOK_S)


def _led_without(dead: int) -> Callable[[MetadataResponse], bool]:
    def check(seen: MetadataResponse) -> bool:
        partitions = seen.topics[0].partitions
        return bool(partitions) and all(each.leader_id not in (-1, dead) for each in partitions)

    return check


def _check_stopped_cleanly(nodes: list[NodeProcess]) -> None:
    for node in nodes:
        if not (node.properties.parent / "logs" / CLEAN_SHUTDOWN_FILE).exists():
            raise RuntimeError(f"node {node.number} did not stop cleanly")
