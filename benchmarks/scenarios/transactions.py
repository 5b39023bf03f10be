"""Runs one transactional librdkafka producer alternately against raftkafka and Apache Kafka, and measures what
`read_committed` costs a consumer.

Each figure is the ratio of raftkafka to Apache Kafka, as in `kafka`; the last one compares two consumers on raftkafka.
"""

from __future__ import annotations

import asyncio
from typing import Final

from benchmarks.figures import Figure
from benchmarks.nodes import all_ready, bootstrap, cluster
from benchmarks.scenarios.kafka import Broker, program, quotient
from benchmarks.scenarios.plan import Plan
from tests.conformance.apache_kafka import MISSING, ApacheKafka

RECORDS: Final = 1_000
"""Records in a large transaction."""


async def run(plan: Plan) -> list[Figure]:
    if MISSING is not None:
        raise SystemExit(f"the scenario `transactions` {MISSING}")
    kafka = ApacheKafka(plan.directory / "apache-kafka")
    with kafka.running() as process, cluster(1, parent=plan.directory, log_flush_policy="os") as nodes:
        await all_ready(nodes)
        brokers = (Broker(bootstrap(nodes), nodes[0].pid), Broker(kafka.bootstrap, process.pid))
        return await asyncio.to_thread(_measure, plan, brokers)


def _measure(plan: Plan, brokers: tuple[Broker, Broker]) -> list[Figure]:
    small, large = plan.number(2_000), plan.number(500)
    one: list[list[float]] = [[], []]
    many: list[list[float]] = [[], []]
    read: list[list[float]] = [[], []]
    for turn in range(plan.runs):
        for side, broker in enumerate(brokers):
            for topic in (f"one-{turn}", f"many-{turn}"):
                program(broker, "create", topic, 1)
            one[side].append(program(broker, "transactions", f"one-{turn}", small, 1))
            many[side].append(program(broker, "transactions", f"many-{turn}", large, RECORDS))
        for committed in (1, 0):
            read[1 - committed].append(program(brokers[0], "consume_all", f"many-{turn}", large * RECORDS, committed))
    return [
        quotient("transactions: one record each", "transactions/s", one, 1.0, False),
        quotient(f"transactions: {RECORDS:,} records each", "transactions/s", many, 1.0, False),
        quotient("transactions: read_committed beside read_uncommitted", "records/s", read, 0.95, False),
    ]
