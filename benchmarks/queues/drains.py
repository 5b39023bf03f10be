"""Builds the Go program of this directory, and runs it against a broker."""

from __future__ import annotations

import shutil
import subprocess
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from functools import cache
from pathlib import Path
from typing import Final

from benchmarks.comparison import Broker, Run, observed
from benchmarks.nodes import NodeProcess
from benchmarks.processes import resident_mb

_SOURCES: Final = Path(__file__).parent
_PROGRAM: Final = _SOURCES.parents[1] / "build" / "queues"


@dataclass(slots=True, kw_only=True)
class Drain(Run):
    """`result` is in records per second. `repeated` counts deliveries of records that a worker already had."""

    records: int
    client_cpu_s: float
    repeated: int
    resident_mb: float
    """The broker's, while the workers are still connected."""

    @property
    def seconds(self) -> float:
        return self.records / self.result

    @property
    def cpu_us_per_record(self) -> float:
        return self.cpu_s / self.records * 1e6


@dataclass(frozen=True, slots=True)
class Topic:
    """It is filled once, and each drain uses a new share group."""

    broker: Broker
    records: int
    partitions: int

    def fill(self) -> Topic:
        with _running(self.broker, "fill-topic", name="jobs", records=self.records, partitions=self.partitions):
            return self

    def drain(self, workers: int, *, records: int | None = None, held: int = 0) -> Drain:
        """Finish all records, or that many of them while another worker holds `held`."""
        count = self.records if records is None else records
        return _drain(self.broker, "drain-topic", count, partitions=self.partitions, workers=workers, held=held)


@dataclass(frozen=True, slots=True)
class QuorumQueue:
    """A drain consumes the queue, so each one fills it first."""

    broker: Broker
    records: int

    def drain(self, workers: int) -> Drain:
        with _running(self.broker, "fill-quorum", name="jobs", records=self.records):
            pass
        return _drain(self.broker, "drain-quorum", self.records, workers=workers)


def broker_of(node: NodeProcess) -> Broker:
    return Broker(f"127.0.0.1:{node.port}", node.pid)


def _drain(broker: Broker, action: str, records: int, **options: int) -> Drain:
    with _running(broker, action, name="jobs", records=records, **options) as process:
        assert process.stdout is not None
        process.stdout.readline()
        with observed(broker) as run:
            said = process.stdout.readline().split()
        memory_mb = resident_mb(broker.pid)
    _, seconds, client_cpu_s, repeated = said
    return Drain(
        result=records / float(seconds),
        cpu_s=run.cpu_s,
        compiler_cores=run.compiler_cores,
        records=records,
        client_cpu_s=float(client_cpu_s),
        repeated=int(repeated),
        resident_mb=memory_mb,
    )


@contextmanager
def _running(broker: Broker, action: str, **options: object) -> Iterator[subprocess.Popen[str]]:
    """On exit, wait for the program's end. It fails if a record is missing, and prints why on standard error."""
    command = [program(), f"-address={broker.bootstrap}", *(f"-{k}={v}" for k, v in options.items()), action]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:
        yield process
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command)


@cache
def program() -> str:
    """The executable. Go compiles it again if a source file has changed."""
    if shutil.which("go") is None:
        raise SystemExit("the workers of the scenario `queues` need Go")
    subprocess.run(["go", "build", "-buildvcs=false", "-o", _PROGRAM, "."], cwd=_SOURCES, check=True)
    return str(_PROGRAM)
