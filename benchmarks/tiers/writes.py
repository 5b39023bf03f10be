"""Writes at full speed to a topic with and without tiering, and the upload of a backlog."""

from __future__ import annotations

import time
from collections.abc import Iterator
from statistics import median
from typing import Final

from benchmarks.load.brokers import Brokers
from benchmarks.load.control import TIMEOUT_S, Control
from benchmarks.load.generator import Load
from benchmarks.load.workloads import SHAPES
from benchmarks.nodes import NodeProcess
from benchmarks.tiers.scene import GIB, MIB, Plan, Row, nodes_with, until
from benchmarks.tiers.store import UNLIMITED, Store, store_in

COLUMNS: Final = ("work", "MB/s", "node, s/GiB")
SEGMENT_BYTES: Final = 16 * MIB
_OFF, _ON, _UPLOAD = "writes without tiering", "writes while closed segments are uploaded", "upload of a backlog"


def rows(plan: Plan) -> Iterator[Row]:
    with store_in(plan.directory) as store, nodes_with(1, plan, store.settings()) as [node]:
        store.impose(UNLIMITED)
        turns = [_turn(plan, store, node) for _ in range(plan.turns + 1)]
    for name in (_OFF, _ON, _UPLOAD):
        rate, used_s = map(median, zip(*[turn[name] for turn in turns], strict=True))
        yield Row((name, f"{rate:,.0f}", f"{used_s:.2f}"))


def _turn(plan: Plan, store: Store, node: NodeProcess) -> dict[str, tuple[float, float]]:
    """The backlog is the topic without tiering, once that is turned on."""
    shape, found = SHAPES["16k"], {}
    segment_bytes = plan.times(SEGMENT_BYTES, least=MIB // 4)
    size = plan.times(GIB, least=4 * shape.partitions * segment_bytes)
    with Control([node.port], None) as control:
        for name in (_ON, _OFF):
            configs = {"segment.bytes": str(segment_bytes), "remote.storage.enable": str(name == _ON).lower()}
            load = Load(Brokers([node.port], [node.pid], None, configs), control, shape, "none")
            load.create_topic(topic := f"writes-{time.time_ns()}")
            sample = load.produce(TIMEOUT_S, size)
            found[name] = sample.megabytes_per_s, sample.broker_cores * GIB / 1e6 / sample.megabytes_per_s
            if name == _OFF:
                control.set_config(topic, "remote.storage.enable", "true")
                found[_UPLOAD] = _upload(store, node, size - shape.partitions * segment_bytes)
            load.delete_topic()
            for part in store.parts():
                (store.bucket / part).unlink()
    return found


def _upload(store: Store, node: NodeProcess, size: int) -> tuple[float, float]:
    before = store.counts()
    until(lambda: (store.counts() - before)["put_bytes"] > 1_000, "the upload begins", step_s=0.01)
    began_s, used_s, first = time.monotonic(), node.cpu_s(), store.counts()
    until(lambda: (store.counts() - before)["put_bytes"] >= size, "the closed segments are uploaded", step_s=0.02)
    size = max(1, (store.counts() - first)["put_bytes"])
    return size / 1e6 / (time.monotonic() - began_s), (node.cpu_s() - used_s) * GIB / size
