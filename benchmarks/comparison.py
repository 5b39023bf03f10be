"""Measures one workload on raftkafka and on Apache Kafka: it warms both, and then lets them take turns."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import time
from collections.abc import Callable, Mapping, Sequence
from functools import partial
from pathlib import Path
from statistics import median
from types import MappingProxyType
from typing import Final, NamedTuple

from benchmarks.figures import Figure, rounded
from benchmarks.warming import WarmUp, warm

ROOT: Final = Path(__file__).parents[1]
BROKERS: Final = ("ours", "apache_kafka")


class Broker(NamedTuple):
    """`client` holds the librdkafka settings needed in addition to the address."""

    bootstrap: str
    pid: int
    client: Mapping[str, str] = MappingProxyType({})


class Run(NamedTuple):
    """The number that the program printed, and the processor time that the broker used meanwhile."""

    result: float
    cpu_s: float


class Side(NamedTuple):
    warm_up: WarmUp
    runs: list[Run]


def compare(sides: Sequence[Callable[[], Run]], *, runs: int, lower_is_better: bool = False) -> list[Side]:
    """A side is warm when both its result and its processor time have settled.

    The processor time also shows a compiler that is still at work while the client limits the result.
    """

    def costs(side: Callable[[], Run]) -> tuple[float, float]:
        run = side()
        return run.result if lower_is_better else 1 / run.result, run.cpu_s

    warm_ups = [warm(partial(costs, side), now=time.monotonic) for side in sides]
    turns = [[side() for side in sides] for _ in range(runs)]
    return [Side(warm_up, [turn[at] for turn in turns]) for at, warm_up in enumerate(warm_ups)]


def quotient(
    name: str,
    unit: str,
    found: Sequence[Sequence[float]],
    *,
    target: float,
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
        unit="of Apache Kafka's" if names == BROKERS else f"of {names[1]}",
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
    before_s = _cpu_s(broker.pid)
    done = subprocess.run(command, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=True, env=environment)
    said = done.stdout.split()[-1]
    return Run(0.0 if said == "None" else float(said), _cpu_s(broker.pid) - before_s)


def _cpu_s(pid: int) -> float:
    """The clock that Linux's `clock_getcpuclockid` names. /proc counts in steps of 10 ms, too coarse for a short run."""
    return time.clock_gettime(~pid << 3 | 2)
