"""A consumer reads a backlog from the store, beside a plain parallel download of the same objects."""

from __future__ import annotations

import time
from collections.abc import Callable, Iterator, Sequence
from functools import partial
from statistics import median
from tempfile import TemporaryDirectory
from typing import Final, NamedTuple

from benchmarks.nodes import NodeProcess
from benchmarks.processes import cpu_s
from benchmarks.tiers import readers
from benchmarks.tiers.scene import GIB, MIB, Plan, Row, Topic, nodes_with, own_process, restart
from benchmarks.tiers.store import LIMITED, UNLIMITED, Store, download, store_in

COLUMNS: Final = (
    "partitions", "segments, MiB", "bandwidth", "client", "MB/s", "of the plain download",
    "store, s/GiB", "node, s/GiB", "client, s/GiB",
)  # fmt: skip
DIRECTORY_COLUMNS: Final = ("broker", "partitions", "client", "MB/s", "broker, s/GiB", "client, s/GiB")
SHARE_MIN: Final = 0.7
SHAPES: Final = ((1, 256 * MIB), (16, 64 * MIB), (1, MIB), (16, MIB))
"""Partitions, and the size of their segments."""
AT_ONCE: Final = (16, 64)
"""The plain download runs with each of these numbers of requests, and the faster one counts."""
_RECORD_BYTES: Final = 8_000
"""With smaller records, librdkafka's objects in Python would set the rate."""


class Reading(NamedTuple):
    """The processor seconds are per GiB: those of each server, and then the client's."""

    megabytes_per_s: float
    processor_s: Sequence[float]

    def cells(self) -> list[str]:
        return [f"{each:.2f}" for each in self.processor_s]


Client = Callable[[], tuple[int, float, float]]


def rows(plan: Plan) -> Iterator[Row]:
    for partitions, segment_bytes in SHAPES:
        with store_in(plan.directory) as store, nodes_with(1, plan, store.settings()) as [node]:
            clients = _filled(plan, node.port, partitions, segment_bytes)
            for bandwidth, conditions in (("unlimited", UNLIMITED), ("limited", LIMITED)):
                store.impose(conditions)
                turns = [_turn(store, node, clients) for _ in range(plan.turns)]
                for name in turns[0]:
                    found = _middle([turn[name] for turn in turns])
                    share = median(turn[name].megabytes_per_s / turn["obstore"].megabytes_per_s for turn in turns)
                    shape = (partitions, segment_bytes // MIB, bandwidth, name)
                    cells = (*shape, f"{found.megabytes_per_s:,.0f}", f"{share:.2f}", *found.cells())
                    yield Row(cells, share >= SHARE_MIN if name == "thin" else None)


def directory_rows(plan: Plan, kafka: tuple[int, int] | None) -> Iterator[Row]:
    """The tier is a directory. `kafka` is the port and the process of an Apache Kafka with such a tier."""
    with (
        TemporaryDirectory(dir=plan.directory) as tier,
        nodes_with(1, plan, {"object.store.url": f"file://{tier}"}) as [node],
    ):
        brokers = {"raftkafka": (node.port, node.pid)} | ({"Apache Kafka": kafka} if kafka else {})
        for partitions, segment_bytes in SHAPES[:2]:
            for broker, (port, pid) in brokers.items():
                for name, client in _filled(plan, port, partitions, segment_bytes).items():
                    client()  # a JVM compiles its code meanwhile, and the backlog is too large for the node's cache
                    found = _middle([_measure(client, [pid]) for _ in range(plan.turns)])
                    yield Row((broker, partitions, name, f"{found.megabytes_per_s:,.0f}", *found.cells()))


def _filled(plan: Plan, port: int, partitions: int, segment_bytes: int) -> dict[str, Client]:
    segment_bytes = plan.times(segment_bytes, least=MIB)
    topic = Topic([port], f"backlog-{time.time_ns()}", partitions, segment_bytes, record_bytes=_RECORD_BYTES)
    offsets = topic.fill(plan.times(GIB, least=partitions * segment_bytes) + partitions * MIB // 2)
    return {name: partial(each, port, topic.name, offsets) for name, each in (("thin", _thin), ("librdkafka", _real))}


def _turn(store: Store, node: NodeProcess, clients: dict[str, Client]) -> dict[str, Reading]:
    plain = []
    for at_once in AT_ONCE:
        with own_process() as process:
            process.submit(store.counts).result()
            run = partial(process.submit, download, store, store.parts(), at_once)
            plain.append(_measure(lambda run=run: run().result(), [store.pid, node.pid]))
    found = {"obstore": max(plain)}
    for name, client in clients.items():
        restart(node)
        found[name] = _measure(client, [store.pid, node.pid])
    return found


def _thin(port: int, topic: str, offsets: dict[int, range]) -> tuple[int, float, float]:
    reader, used_s = readers.Reader(port, topic, dict(offsets)), time.process_time()
    seconds = readers.read([reader])
    if reader.offsets or reader.errors:
        raise RuntimeError(f"{reader.errors} reads have failed, and {reader.offsets} are left")
    return reader.size_bytes, seconds, time.process_time() - used_s


def _real(port: int, topic: str, offsets: dict[int, range]) -> tuple[int, float, float]:
    used_s = time.process_time()
    seconds = readers.read_with_librdkafka(port, topic, offsets)
    return sum(map(len, offsets.values())) * _RECORD_BYTES, seconds, time.process_time() - used_s


def _measure(client: Client, pids: Sequence[int]) -> Reading:
    before_s = list(map(cpu_s, pids))
    size, seconds, client_s = client()
    used_s = [cpu_s(pid) - then for pid, then in zip(pids, before_s, strict=True)]
    return Reading(size / 1e6 / seconds, [each * GIB / size for each in (*used_s, client_s)])


def _middle(readings: Sequence[Reading]) -> Reading:
    return sorted(readings)[len(readings) // 2]
