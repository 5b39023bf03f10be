"""Three nodes with a tenth of a core each, default settings: does the cluster start, and keep acknowledging writes?

SIGSTOP and SIGCONT let each node run for a tenth of every period, from the start of its process on. No two nodes run at
the same time, so every message waits for its receiver.
"""

from __future__ import annotations

import asyncio
import contextlib
import itertools
import os
import signal
import threading
import time
from collections.abc import Iterator
from functools import partial

from benchmarks.cluster_view import all_in_sync, create_topic, wait_for
from benchmarks.figures import Figure
from benchmarks.nodes import NodeProcess, bootstrap, cluster
from benchmarks.scenarios.plan import Plan
from raftkafka.client.connection.connection import Connection
from raftkafka.client.producer.producer import Producer
from raftkafka.client.types import RecordMetadata
from raftkafka.model.api.cluster import DescribeQuorum, DescribeQuorumResponse

TOPIC = "starved"
PARTITIONS = 3
PERIODS_S = (0.1, 2.0)
SHARE = 0.1
DURATION_S = 300
START_MAX_S = 300
SEND_EVERY_S = 0.05
VALUE = bytes(100)


async def run(plan: Plan) -> list[Figure]:
    figures = []
    for period_s in PERIODS_S:
        with cluster(3, parent=plan.directory, min_insync_replicas=2) as nodes, _starving(nodes, period_s):
            figures += await measure(nodes, f"a tenth of every {period_s:g} s", plan.number(DURATION_S))
    return figures


async def measure(nodes: list[NodeProcess], how: str, duration_s: int) -> list[Figure]:
    """`nodes` have just been started, and are starved in the way that `how` names."""
    began = time.monotonic()
    for node in nodes:
        await node.ready(START_MAX_S)
    start_s = time.monotonic() - began
    await create_topic(nodes[0], TOPIC, partitions=PARTITIONS, replicas=3)
    await wait_for(nodes[0], TOPIC, "all replicas in sync", all_in_sync(3), timeout_s=START_MAX_S, poll_s=1)
    term = await _term(nodes[0])
    gap_s = await _longest_gap_s(nodes, duration_s)
    elections = await _term(nodes[0]) - term
    figure = partial(Figure, lower_is_better=True)
    return [
        figure(name=f"starved, {how}: start of the cluster", unit="s", runs=[start_s], remarks={"term": term}),
        figure(name=f"starved, {how}: longest time without an acknowledgement", unit="s", runs=[gap_s], target=10),
        figure(name=f"starved, {how}: elections in {duration_s} s", unit="elections", runs=[elections], target=5),
    ]


async def _longest_gap_s(nodes: list[NodeProcess], duration_s: int) -> float:
    """Write to every partition with acks=all, and return the longest gap on any one of them."""
    acknowledged: list[list[float]] = [[] for _ in range(PARTITIONS)]

    def on_done(partition: int, future: asyncio.Future[RecordMetadata]) -> None:
        if not future.cancelled() and future.exception() is None:
            acknowledged[partition].append(time.monotonic())

    async with Producer(bootstrap(nodes), acks="all") as producer:
        # The first records also wait for connections and for a producer id.
        await asyncio.gather(*(producer.send_and_wait(TOPIC, VALUE, partition=each) for each in range(PARTITIONS)))
        began = time.monotonic()
        for partition in itertools.cycle(range(PARTITIONS)):
            if time.monotonic() - began >= duration_s:
                break
            producer.send(TOPIC, VALUE, partition=partition).add_done_callback(partial(on_done, partition))
            await asyncio.sleep(SEND_EVERY_S)
        ended = time.monotonic()
        return max(late - early for times in acknowledged for early, late in itertools.pairwise([began, *times, ended]))


async def _term(node: NodeProcess) -> int:
    connection = await Connection.open("127.0.0.1", node.port, client_id="benchmark", connect_timeout_s=30)
    try:
        response = await connection.request(DescribeQuorum(), timeout_s=30)
        assert isinstance(response, DescribeQuorumResponse)
        return response.term
    finally:
        await connection.close()


@contextlib.contextmanager
def _starving(nodes: list[NodeProcess], period_s: float) -> Iterator[None]:
    ended = threading.Event()

    def tell(node: NodeProcess, what: signal.Signals) -> None:
        # A node that has exited is reported by the measurement.
        with contextlib.suppress(ProcessLookupError):
            os.kill(node.pid, what)

    def take_turns() -> None:
        for node in itertools.cycle(nodes):
            tell(node, signal.SIGCONT)
            time.sleep(period_s * SHARE)
            tell(node, signal.SIGSTOP)
            if ended.wait(period_s * (1 / len(nodes) - SHARE)):
                return

    for node in nodes:
        tell(node, signal.SIGSTOP)
    thread = threading.Thread(target=take_turns)
    thread.start()
    try:
        yield
    finally:
        ended.set()
        thread.join()
        for node in nodes:
            tell(node, signal.SIGCONT)
