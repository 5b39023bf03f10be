"""Measures one workload on raftkafka and on Apache Kafka: it warms both, and then lets them take turns."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path
from statistics import median
from types import MappingProxyType
from typing import Final, NamedTuple

from benchmarks.figures import Figure, rounded
from benchmarks.load.brokers import Brokers, apache_kafka, raftkafka
from benchmarks.load.control import Control
from benchmarks.load.generator import Load
from benchmarks.load.workloads import SHAPES, Variant
from benchmarks.processes import compiler_s, compilers_first, cpu_s
from benchmarks.table import PEERS
from benchmarks.warming import TIME_MAX_S, WarmUp, warm

ROOT: Final = Path(__file__).parents[1]
BROKERS: Final = ("ours", "apache_kafka")
_JOINS_AT_ONCE: Final = {"group.initial.rebalance.delay.ms": "0"}


class Broker(NamedTuple):
    """`client` holds the librdkafka settings needed in addition to the address."""

    bootstrap: str
    pid: int
    client: Mapping[str, str] = MappingProxyType({})


@dataclass(slots=True)
class Run:
    """The numbers that a program printed, and what the broker used meanwhile."""

    result: float = 0.0
    p99_ms: float = 0.0
    cpu_s: float = 0.0
    compiler_cores: float = 0.0


class Side(NamedTuple):
    warm_up: WarmUp
    runs: list[Run]


@contextmanager
def both_brokers(directory: Path, *, tls: bool = False) -> Iterator[tuple[Broker, Broker]]:
    """One node of each, which does not sync. Apache Kafka has compiled its request path, even for a client that sends
    too few requests to cause that.
    """
    variant = Variant(tls=tls)
    with apache_kafka(1, directory, _JOINS_AT_ONCE) as kafka, raftkafka(variant, directory, _JOINS_AT_ONCE) as ours:
        theirs = kafka.for_variant(variant)
        with Control(theirs.ports, theirs.authority) as control:
            load = Load(theirs, control, SHAPES["single"]._replace(connections=8), variant.codec)
            load.warm_up(produce_s=1.5, fetch_s=0.5)
            load.delete_topic()
        yield _broker(ours), _broker(theirs)


def _broker(brokers: Brokers) -> Broker:
    client = brokers.client_settings()
    return Broker(client.pop("bootstrap.servers"), brokers.pids[0], client)


def compare(
    sides: Sequence[Callable[[], Run]], brokers: Sequence[Broker], runs: int, warm_up_s: float = TIME_MAX_S
) -> list[Side]:
    with compilers_first([each.pid for each in brokers]):
        warm_ups = [
            warm(lambda side=side: side().compiler_cores, now=time.monotonic, time_max_s=warm_up_s) for side in sides
        ]
    turns = [[side() for side in sides] for _ in range(runs)]
    return [Side(warm_up, [turn[at] for turn in turns]) for at, warm_up in enumerate(warm_ups)]


def quotient(
    name: str,
    unit: str,
    found: Sequence[Sequence[float]],
    *,
    target: float | None,
    lower_is_better: bool = False,
    sides: Sequence[Side] = (),
    names: tuple[str, str] = BROKERS,
) -> Figure:
    """The ratio of the first side to the second. The remarks hold both medians and describe the warm-up of `sides`."""
    remarks: dict[str, object] = {each: rounded(median(runs)) for each, runs in zip(names, found, strict=True)}
    remarks["measured_in"] = unit
    if sides:
        remarks["warm_up_runs"] = {each: side.warm_up.runs for each, side in zip(names, sides, strict=True)}
        remarks["settled"] = all(side.warm_up.settled for side in sides)
    return Figure(
        name=name,
        unit=f"of {PEERS[names[1]]}'s" if names[1] in PEERS else f"of {names[1]}",
        runs=[one / other for one, other in zip(*found, strict=True)],
        target=target,
        lower_is_better=lower_is_better,
        remarks=remarks,
    )


def results(sides: Sequence[Side]) -> list[list[float]]:
    return [[run.result for run in side.runs] for side in sides]


def program(broker: Broker, action: str, topic: str, *numbers: int) -> Run:
    """One run of an action of `benchmarks.librdkafka`, in a process of its own."""
    command = [sys.executable, "-m", "benchmarks.librdkafka", action, broker.bootstrap, topic, *map(str, numbers)]
    environment = {**os.environ, "BENCH_CLIENT": json.dumps(dict(broker.client))}
    with observed(broker) as run:
        done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True, env=environment)
    said = done.stdout.split()[-1]
    run.result = 0.0 if said == "None" else float(said)
    return run


@contextmanager
def observed(broker: Broker) -> Iterator[Run]:
    """A run that gets the broker's processor time when the block ends."""
    run, began_s, used_s, compiled_s = Run(), time.monotonic(), cpu_s(broker.pid), compiler_s(broker.pid)
    yield run
    run.cpu_s = cpu_s(broker.pid) - used_s
    run.compiler_cores = (compiler_s(broker.pid) - compiled_s) / (time.monotonic() - began_s)
