"""Runs the same librdkafka program over TLS 1.3 alternately against raftkafka and Apache Kafka, and times connection
setup.

Each figure is the ratio of raftkafka to Apache Kafka, as in `kafka`.
"""

from __future__ import annotations

import asyncio

from benchmarks.comparison import both_brokers
from benchmarks.figures import Figure
from benchmarks.scenarios.kafka import Measure, measure
from benchmarks.scenarios.plan import Plan


async def run(plan: Plan) -> list[Figure]:
    return await asyncio.to_thread(_measure, plan)


def _measure(plan: Plan) -> list[Figure]:
    with both_brokers(plan.directory, tls=True) as brokers:
        return measure(plan, brokers, _measures(plan), "tls")


def _measures(plan: Plan) -> tuple[Measure, ...]:
    small, large, few = plan.number(500_000), plan.number(150_000), plan.number(300)
    return (
        Measure("produce 100 B", "records/s", "produce", (small, 100), 0.8),
        Measure("consume 100 B", "records/s", "consume", (small,), 0.8),
        Measure("consume 100 B, fetch.queue.backoff.ms=10", "records/s", "consume", (small, 10), 0.8),
        Measure("produce 1 KiB", "records/s", "produce", (large, 1_024), 0.8),
        Measure("consume 1 KiB", "records/s", "consume", (large,), 0.8),
        Measure("consume 1 KiB, fetch.queue.backoff.ms=10", "records/s", "consume", (large, 10), 0.8),
        Measure("handshakes, one after the other", "connections/s", "handshakes", (few,), 1.0),
    )
