"""Runs the same librdkafka program alternately against raftkafka and Apache Kafka, both using only the page cache.

Each figure is the ratio of raftkafka to Apache Kafka; its remarks hold both medians and describe the warm-up.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from typing import NamedTuple

from benchmarks.comparison import Broker, compare, program, quotient, results
from benchmarks.figures import Figure
from benchmarks.nodes import all_ready, bootstrap, cluster
from benchmarks.scenarios.plan import Plan
from tests.conformance.apache_kafka import MISSING, ApacheKafka

PARTITIONS = 1_000
MILLION = 1_000_000
CODECS = ("gzip", "snappy", "lz4", "zstd")
BATCH_BYTES = {"16 KiB": 16 << 10, "1 MB": MILLION}
"""The default `batch.size` of the Java client and of librdkafka."""
DELETES_AT_ONCE = {"log.segment.delete.delay.ms": "0"}
"""Kafka would keep the files of a finished workload for a minute, and write them to disk during the next one."""


class Measure(NamedTuple):
    name: str
    unit: str
    action: str
    numbers: tuple[int, ...]
    target: float
    lower_is_better: bool = False


async def run(plan: Plan) -> list[Figure]:
    if MISSING is not None:
        raise SystemExit(f"the scenario `kafka` {MISSING}")
    kafka = ApacheKafka(plan.directory / "apache-kafka", more=DELETES_AT_ONCE)
    with kafka.running() as process, cluster(1, parent=plan.directory, log_flush_policy="os") as nodes:
        await all_ready(nodes)
        brokers = (Broker(bootstrap(nodes), nodes[0].pid), Broker(kafka.bootstrap, process.pid))
        figures = await asyncio.to_thread(measure, plan, brokers, _measures(plan), "kafka")
        memory = [[_resident_mb(each.pid)] for each in brokers]
        figures.append(
            quotient("kafka: resident memory after the load", "MB", memory, target=0.15, lower_is_better=True)
        )
        return figures + await asyncio.to_thread(_compressed, plan, brokers)


def _measures(plan: Plan) -> tuple[Measure, ...]:
    small, large, few = plan.number(500_000), plan.number(150_000), plan.number(4_000)
    return (
        Measure("produce 100 B", "records/s", "produce", (small, 100), 1.0),
        Measure("consume 100 B", "records/s", "consume", (small,), 1.0),
        Measure("consume 100 B, fetch.queue.backoff.ms=10", "records/s", "consume", (small, 10), 1.0),
        Measure("produce 1 KiB", "records/s", "produce", (large, 1_024), 1.0),
        Measure("consume 1 KiB", "records/s", "consume", (large,), 1.0),
        Measure("consume 1 KiB, fetch.queue.backoff.ms=10", "records/s", "consume", (large, 10), 1.0),
        Measure("one at a time", "records/s", "one_by_one", (few,), 1.5),
        Measure("one record per request, 8 producers", "requests/s", "requests", (4 * few, 8), 1.0),
        Measure("one record per request, 64 producers", "requests/s", "requests", (4 * few, 64), 1.0),
        Measure("end to end at 1,000 records/s, p99", "ms", "latency", (max(1, few // 2),), 0.5, True),
        Measure(
            "1,000 partitions, a record each per request", "records/s", "spread", (max(2, few // 100), PARTITIONS), 0.5
        ),
    )


def measure(plan: Plan, brokers: tuple[Broker, Broker], measures: Sequence[Measure], scenario: str) -> list[Figure]:
    """The first two measurements are bulk produce and consume; their processor time is reported too."""
    figures, compared = [], []
    topic = ""
    for at, each in enumerate(measures):
        if each.action != "consume":  # a consumer reads what the last producer wrote
            topic = _next_topic(brokers, topic, f"t{at}", PARTITIONS if each.action == "spread" else 1)
        runs = [partial(program, broker, each.action, topic, *each.numbers) for broker in brokers]
        sides = compare(runs, runs=plan.runs, lower_is_better=each.lower_is_better)
        compared.append(sides)
        name = f"{scenario}: {each.name}"
        figures.append(
            quotient(
                name, each.unit, results(sides), target=each.target, lower_is_better=each.lower_is_better, sides=sides
            )
        )
    spent = [
        [
            (one.cpu_s + other.cpu_s) * MILLION / measures[0].numbers[0]
            for one, other in zip(written.runs, read.runs, strict=True)
        ]
        for written, read in zip(*compared[:2], strict=True)
    ]
    name = f"{scenario}: processor time per million records of 100 B, in and out"
    _next_topic(brokers, topic, "", 0)
    return [*figures, quotient(name, "s", spent, target=0.5, lower_is_better=True)]


def _compressed(plan: Plan, brokers: tuple[Broker, Broker]) -> list[Figure]:
    """The processor time of the brokers, which decompress and check every record."""
    figures, count = [], plan.number(200_000)
    topic = _next_topic(brokers, "", "compressed", 1)
    for codec in CODECS:
        for size, batch_bytes in BATCH_BYTES.items():
            clients = [each._replace(client={**each.client, "compression.type": codec}) for each in brokers]
            runs = [partial(program, each, "documents", topic, count, batch_bytes) for each in clients]
            sides = compare(runs, runs=plan.runs)
            spent = [[run.cpu_s * MILLION / count for run in side.runs] for side in sides]
            name = f"kafka: processor time per million records, {codec}, batches of {size}"
            figures.append(quotient(name, "s", spent, target=1.0, lower_is_better=True, sides=sides))
    return figures


def _next_topic(brokers: Sequence[Broker], old: str, new: str, partitions: int) -> str:
    """Delete the topic `old` and create `new`. Either name may be empty."""
    for broker in brokers:
        if old:
            program(broker, "delete", old)
        if new:
            program(broker, "create", new, partitions)
    return new


def _resident_mb(pid: int) -> float:
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1]) * 1024 / 1e6
    raise RuntimeError(f"no VmRSS in the status of process {pid}")
