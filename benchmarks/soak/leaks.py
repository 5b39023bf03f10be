"""Runs the churn on three nodes, and compares what they hold before and after it."""

from __future__ import annotations

import asyncio
import sys
import time
from functools import partial
from pathlib import Path
from statistics import median
from typing import Final

from benchmarks.figures import Figure, at_most
from benchmarks.load.brokers import tls_stores
from benchmarks.nodes import NodeProcess, cluster
from benchmarks.soak.churn import PATIENCE_S, PREFIX, Churn
from benchmarks.soak.holdings import Holdings, holdings_of, links_of, logged_errors, metrics_of

MINUTES: Final = 20
MEMORY_FROM_S: Final = 120
MEMORY_GROWTH_MAX: Final = 1.15
WARM_UP_TENANTS: Final = 8
REST_S: Final = 15
"""Idle threads end, and idle buffers shrink, within this time."""
RETURN_MAX_S: Final = 90
LINKS_MAX: Final = 2 * 2 * 10
"""Two peers, two directions, and ten purposes, such as Raft, replication and transaction markers."""
_KEPT: Final = tuple(f"raftkafka_share_group_{each}" for each in ("records_total", "lost_records_", "dead_letters_"))
"""These series outlive a limited number of groups by an hour, so that alerts have time to fire."""


async def measure(directory: Path, seconds: float, *, seed: int = 0, judges_memory: bool = True) -> list[Figure]:
    """Memory is not judged in a run that ends before MEMORY_FROM_S."""
    authority, stores = tls_stores(directory)
    with cluster(3, parent=directory, with_tls_port=True, **stores) as nodes:
        try:
            await asyncio.gather(*[node.ready(PATIENCE_S) for node in nodes])
            return await _soak(nodes, Churn(nodes, authority, seed), seconds, judges_memory)
        finally:
            for node in nodes:
                for error in logged_errors(node)[:5]:
                    print(f"node {node.number} has logged: {error}", file=sys.stderr)


async def _soak(nodes: list[NodeProcess], churn: Churn, seconds: float, judges_memory: bool) -> list[Figure]:
    await churn.prepare()
    await churn.run(lambda: churn.counts["tenants"] < WARM_UP_TENANTS, with_crashes=False)
    await asyncio.sleep(REST_S)
    starts = [holdings_of(node, nodes) for node in nodes]
    _report("start", nodes, churn)
    async with asyncio.TaskGroup() as tasks:
        watching = tasks.create_task(_watch(nodes, churn, seconds))
        await churn.run(lambda: not watching.done())
    ends = await asyncio.gather(*map(partial(_after_rest, nodes), nodes, starts, strict=True))
    _report("end", nodes, churn)
    counts = churn.counts
    figures = [at_most(counts["visitors"] // 20, "soak: refused", "visitors", counts["refused visitors"], dict(counts))]
    for node, start, end in zip(nodes, starts, ends, strict=True):
        name = f"soak: node {node.number}"
        figures += compared(name, start, end)
        figures.append(at_most(LINKS_MAX, f"{name}, to other nodes", "connections", len(links_of(node, nodes)), {}))
        series = [line for line in metrics_of(node).splitlines() if PREFIX in line and not line.startswith(_KEPT)]
        figures.append(at_most(0, f"{name}, metrics of past tenants", "series", len(series), {"first": series[:3]}))
        figures.append(at_most(0, f"{name}, log", "errors", len(logged_errors(node)), {}))
        if judges_memory and (early_mb := watching.result().get(node)):
            remarks = {"after_two_minutes": round(early_mb, 1)}
            figures.append(at_most(early_mb * MEMORY_GROWTH_MAX, f"{name}, memory", "MB", node.resident_mb(), remarks))
    return figures


def compared(name: str, start: Holdings, end: Holdings) -> list[Figure]:
    return [
        at_most(before.total(), f"{name}, {what}", what, after.total(), {"more": dict(after - before)})
        for what, before, after in zip(Holdings._fields, start, end, strict=True)
    ]


async def _watch(nodes: list[NodeProcess], churn: Churn, seconds: float) -> dict[NodeProcess, float]:
    """Each node's memory at MEMORY_FROM_S. It is a median of ten seconds, so that a peak does not raise the limit."""
    began, readings = time.monotonic(), dict[NodeProcess, list[float]]()
    for second in range(1, round(seconds) + 1):
        await asyncio.sleep(began + second - time.monotonic())
        for node in nodes if MEMORY_FROM_S - 10 < second <= MEMORY_FROM_S else ():
            readings.setdefault(node, []).append(node.resident_mb())
        if second % 30 == 0:
            _report(f"{second} s", nodes, churn)
    return {node: median(each) for node, each in readings.items()}


async def _after_rest(nodes: list[NodeProcess], node: NodeProcess, start: Holdings) -> Holdings:
    deadline = time.monotonic() + RETURN_MAX_S
    await asyncio.sleep(REST_S)
    while not (now := holdings_of(node, nodes)).is_within(start) and time.monotonic() < deadline:
        await asyncio.sleep(1)
    return now


def _report(when: str, nodes: list[NodeProcess], churn: Churn) -> None:
    rows = [(*[each.total() for each in holdings_of(node, nodes)], node.resident_mb(), node.cpu_s()) for node in nodes]
    columns = zip((*Holdings._fields, "MB", "processor s"), *rows, strict=True)
    said = ", ".join(f"{'/'.join(f'{each:.0f}' for each in values)} {name}" for name, *values in columns)
    print(f"{when:>7}: {churn.counts['tenants']} tenants, {said}", file=sys.stderr, flush=True)
