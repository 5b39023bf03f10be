"""Runs the same librdkafka program alternately against raftkafka and Apache Kafka, both using only the page cache.

Each figure is the ratio of raftkafka to Apache Kafka; its remarks hold both medians.
"""

from __future__ import annotations

import asyncio
import json
import os
import subprocess
import sys
from collections.abc import Mapping, Sequence
from pathlib import Path
from statistics import median
from types import MappingProxyType
from typing import NamedTuple

from benchmarks.figures import Figure, rounded
from benchmarks.nodes import all_ready, bootstrap, cluster
from benchmarks.scenarios.plan import Plan
from tests.conformance.apache_kafka import MISSING, ApacheKafka

ROOT = Path(__file__).parents[2]
PARTITIONS = 1_000
MILLION = 1_000_000


class Broker(NamedTuple):
    """`client` holds the librdkafka settings needed in addition to the address."""

    bootstrap: str
    pid: int
    client: Mapping[str, str] = MappingProxyType({})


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
    kafka = ApacheKafka(plan.directory / "apache-kafka")
    with kafka.running() as process, cluster(1, parent=plan.directory, log_flush_policy="os") as nodes:
        await all_ready(nodes)
        brokers = (Broker(bootstrap(nodes), nodes[0].pid), Broker(kafka.bootstrap, process.pid))
        figures = await asyncio.to_thread(measure, plan, brokers, _measures(plan), "kafka")
        memory = [[_resident_mb(each.pid)] for each in brokers]
        return [*figures, quotient("kafka: resident memory after the load", "MB", memory, 0.15, True)]


def _measures(plan: Plan) -> tuple[Measure, ...]:
    small, large, few = plan.number(1_000_000), plan.number(300_000), plan.number(5_000)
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
        Measure("end to end at 1,000 records/s, p99", "ms", "latency", (few,), 0.5, True),
        Measure(
            "1,000 partitions, a record each per request", "records/s", "spread", (max(2, few // 100), PARTITIONS), 0.5
        ),
    )


def measure(plan: Plan, brokers: tuple[Broker, Broker], measures: Sequence[Measure], scenario: str) -> list[Figure]:
    """The first two measurements are bulk produce and consume; their CPU usage is reported too."""
    figures = []
    spent: list[list[float]] = [[], []]
    written = 0
    for at, each in enumerate(measures):
        if each.action != "consume":
            written = at
        found: list[list[float]] = [[], []]
        for turn in range(plan.runs):
            for side, broker in enumerate(brokers):
                # A consumer reads what the last producer wrote.
                topic = f"t{written}-{turn}"
                if each.action != "consume":
                    program(broker, "create", topic, PARTITIONS if each.action == "spread" else 1)
                before = _cpu_s(broker.pid)
                found[side].append(program(broker, each.action, topic, *each.numbers))
                if at < 2:
                    spent[side].append((_cpu_s(broker.pid) - before) * MILLION / each.numbers[0])
        figures.append(quotient(f"{scenario}: {each.name}", each.unit, found, each.target, each.lower_is_better))
    cpu = quotient(
        f"{scenario}: processor time per million records of 100 B, in and out",
        "s",
        [[2 * median(each)] for each in spent],
        0.5,
        True,
    )
    return [*figures, cpu]


def quotient(name: str, unit: str, found: list[list[float]], target: float, lower_is_better: bool) -> Figure:
    ours, theirs = map(median, found)
    return Figure(
        name=name,
        unit="of Apache Kafka's",
        runs=[one / other for one, other in zip(*found, strict=True)],
        target=target,
        lower_is_better=lower_is_better,
        remarks={"ours": rounded(ours), "apache_kafka": rounded(theirs), "measured_in": unit},
    )


def program(broker: Broker, action: str, topic: str, *numbers: int) -> float:
    command = [sys.executable, "-m", "benchmarks.librdkafka", action, broker.bootstrap, topic, *map(str, numbers)]
    environment = {**os.environ, "BENCH_CLIENT": json.dumps(dict(broker.client))}
    done = subprocess.run(command, cwd=ROOT, capture_output=True, text=True, check=True, env=environment)
    said = done.stdout.split()[-1]
    return 0.0 if said == "None" else float(said)


def _cpu_s(pid: int) -> float:
    fields = Path(f"/proc/{pid}/stat").read_text().rpartition(")")[2].split()
    return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK")


def _resident_mb(pid: int) -> float:
    for line in Path(f"/proc/{pid}/status").read_text().splitlines():
        if line.startswith("VmRSS:"):
            return int(line.split()[1]) * 1024 / 1e6
    raise RuntimeError(f"no VmRSS in the status of process {pid}")
