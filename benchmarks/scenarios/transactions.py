"""Runs one transactional librdkafka producer alternately against raftkafka and Apache Kafka, and measures what
`read_committed` costs a consumer.

Each figure is the ratio of raftkafka to Apache Kafka, as in `kafka`; the last one compares two consumers on raftkafka.
"""

from __future__ import annotations

import asyncio
from functools import partial
from typing import Final

from benchmarks.comparison import Broker, both_brokers, compare, program, quotient, results
from benchmarks.figures import Figure
from benchmarks.scenarios.plan import Plan

RECORDS: Final = 1_000
"""Records in a large transaction."""


async def run(plan: Plan) -> list[Figure]:
    return await asyncio.to_thread(_on_both_brokers, plan)


def _on_both_brokers(plan: Plan) -> list[Figure]:
    with both_brokers(plan.directory) as brokers:
        return _measure(plan, brokers)


def _measure(plan: Plan, brokers: tuple[Broker, Broker]) -> list[Figure]:
    small, large = plan.number(1_000), plan.number(200)
    figures = []
    for topic, name, numbers in (("one", "one record", (small, 1)), ("many", f"{RECORDS:,} records", (large, RECORDS))):
        for broker in brokers:
            program(broker, "create", topic, 1)
        sides = compare(
            [partial(program, each, "transactions", topic, *numbers) for each in brokers], brokers, plan.runs
        )
        figures.append(
            quotient(f"transactions: {name} each", "transactions/s", results(sides), target=1.0, sides=sides)
        )
    readers = [
        partial(program, brokers[0], "consume_all", "many", 2 * large * RECORDS, committed) for committed in (1, 0)
    ]
    sides = compare(readers, brokers, plan.runs)
    name, levels = "transactions: read_committed beside read_uncommitted", ("read_committed", "read_uncommitted")
    return [*figures, quotient(name, "records/s", results(sides), target=0.95, sides=sides, names=levels)]
