"""Runs librdkafka and Kafka's two performance tools alternately against raftkafka and Apache Kafka.

Both brokers use only the page cache. Each figure is the ratio of raftkafka to Apache Kafka; its remarks hold both
medians and describe the warm-up.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator, Sequence
from functools import partial
from typing import NamedTuple

from benchmarks import perf_tools
from benchmarks.comparison import Broker, both_brokers, compare, program, quotient, results
from benchmarks.figures import Figure
from benchmarks.processes import resident_mb
from benchmarks.scenarios.plan import Plan
from benchmarks.table import shown

PARTITIONS = 1_000
MILLION = 1_000_000


class Measure(NamedTuple):
    name: str
    unit: str
    action: str
    numbers: tuple[int, ...]
    target: float
    lower_is_better: bool = False


async def run(plan: Plan) -> list[Figure]:
    return await asyncio.to_thread(_all_clients, plan)


def _all_clients(plan: Plan) -> list[Figure]:
    with both_brokers(plan.directory) as brokers:
        figures = [*measure(plan, brokers, _measures(plan), "kafka"), *_perf_tools(plan, brokers)]
        memory = [[resident_mb(each.pid)] for each in brokers]
    return [
        *figures,
        quotient("kafka: resident memory after the load", "MB", memory, target=0.15, lower_is_better=True),
    ]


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
            "1,000 partitions, a record each per request", "records/s", "spread", (max(2, few // 100), PARTITIONS), 1.0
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
        sides = compare(runs, brokers, plan.runs)
        compared.append(sides)
        name = f"{scenario}: {each.name}"
        figure = quotient(
            name, each.unit, results(sides), target=each.target, lower_is_better=each.lower_is_better, sides=sides
        )
        figures.append(shown(figure))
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


def _perf_tools(plan: Plan, brokers: tuple[Broker, Broker]) -> Iterator[Figure]:
    topic, count = _next_topic(brokers, "", "tools", 1), plan.number(100_000)
    sides = compare([partial(perf_tools.produce, each, topic, count, 1_024) for each in brokers], brokers, plan.runs)
    name = "kafka: kafka-producer-perf-test, 1 KiB"
    yield shown(quotient(name, "records/s", results(sides), target=1.0, sides=sides))
    p99_ms = [[max(1.0, run.p99_ms) for run in side.runs] for side in sides]  # the tool prints whole milliseconds
    yield shown(quotient(f"{name}, p99", "ms", p99_ms, target=0.5, lower_is_better=True, sides=sides))
    stored = count * min(side.warm_up.runs + len(side.runs) for side in sides)
    sides = compare([partial(perf_tools.consume, each, topic, stored) for each in brokers], brokers, plan.runs)
    yield shown(
        quotient("kafka: kafka-consumer-perf-test, 1 KiB", "records/s", results(sides), target=1.0, sides=sides)
    )


def _next_topic(brokers: Sequence[Broker], old: str, new: str, partitions: int) -> str:
    """Delete the topic `old` and create `new`. Either name may be empty."""
    for broker in brokers:
        if old:
            program(broker, "delete", old)
        if new:
            program(broker, "create", new, partitions)
    return new
