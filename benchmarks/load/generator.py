"""Compiles the C program, and runs it against a topic."""

from __future__ import annotations

import subprocess
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import cache
from operator import sub
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.compiling import compiled
from benchmarks.load import rights, script
from benchmarks.load.brokers import Brokers
from benchmarks.load.control import Control
from benchmarks.load.workloads import Shape
from benchmarks.processes import compiler_s, compilers_first, cpu_s, stolen_s
from benchmarks.warming import TIME_MAX_S, WarmUp, warm

KEPT_BYTES_MAX: Final = 128 << 20
"""A larger topic is deleted after each round, before the kernel writes it to disk during another broker's turn."""


class LoadError(Exception):
    """A broker has returned an error code or an unexpected offset, or a connection has failed."""


class Sample(NamedTuple):
    """One run. `megabytes` are those of the batches before compression. Processor time is in cores."""

    seconds: float
    requests: int
    megabytes: float
    broker_cores: float
    client_cores: float
    compiler_cores: float
    stolen_cores: float

    @property
    def requests_per_s(self) -> float:
        return self.requests / self.seconds

    @property
    def megabytes_per_s(self) -> float:
        return self.megabytes / self.seconds


class Load:
    """One shape of load on one set of brokers. Its topic is created when it is first needed."""

    def __init__(self, brokers: Brokers, control: Control, shape: Shape, codec: str) -> None:
        self._brokers = brokers
        self._control = control
        self._shape = shape
        self._codec = codec
        self._topic = ""
        self._leaders: script.Leaders = {}
        self._batches = 0

    def round(self, produce_s: float, fetch_s: float) -> dict[str, Sample]:
        """Produce, and then fetch all that the topic holds, unless `fetch_s` is 0."""
        samples = {"produce": self.produce(produce_s)}
        if fetch_s:
            samples["fetch"] = self.fetch(fetch_s)
        if self._batches * len(script.batch_of(self._shape, self._codec)) > KEPT_BYTES_MAX:
            self.delete_topic()
        return samples

    def warm_up(self, produce_s: float, fetch_s: float, *, time_max_s: float = TIME_MAX_S) -> WarmUp:
        """Run rounds until the brokers' compilers are idle. `time_max_s` counts for each broker."""

        def compiler_cores() -> float:
            samples = self.round(produce_s, fetch_s).values()
            return sum(each.compiler_cores * each.seconds for each in samples) / sum(each.seconds for each in samples)

        with compilers_first(self._brokers.pids):
            return warm(compiler_cores, now=time.monotonic, time_max_s=time_max_s * len(self._brokers.pids))

    def create_topic(self, name: str) -> None:
        self._topic, self._batches = name, 0
        self._leaders = self._control.create(name, self._shape.partitions, self._brokers.topic_configs)

    def adopt_topic(self, name: str, leaders: script.Leaders) -> None:
        """Continue a topic that has only batches of this shape."""
        self._topic, self._leaders = name, leaders
        self._batches = self._control.stored_records(name, leaders) // self._shape.records

    def produce(self, seconds: float, bytes_max: int = script.PRODUCED_BYTES_MAX) -> Sample:
        if not self._topic:
            self.create_topic(f"{rights.PREFIX}{time.monotonic_ns() // 1_000_000}")
        steps = script.to_produce(
            self._topic,
            self._targets(),
            self._shape,
            codec=self._codec,
            seconds=seconds,
            new_producer=self._control.new_producer,
            bytes_max=bytes_max,
        )
        sample, batches = self._run("produce", steps)
        self._batches += batches
        acknowledged = self._batches * self._shape.records
        if (stored := self._control.stored_records(self._topic, self._leaders)) != acknowledged:
            raise LoadError(f"{stored} records are stored, but {acknowledged} were acknowledged")
        return sample

    def fetch(self, seconds: float) -> Sample:
        return self._run("fetch", script.to_fetch(self._topic, self._targets(), self._shape, seconds=seconds))[0]

    def delete_topic(self) -> None:
        if self._topic:
            self._control.delete(self._topic)
            self._topic = ""
            self._brokers.wait_until_idle()

    def _targets(self) -> script.Leaders:
        """The leaders by the ports that the C program uses."""
        ports = dict(zip(self._brokers.ports, self._brokers.client_ports, strict=True))
        return {ports[port]: partitions for port, partitions in self._leaders.items()}

    def _run(self, api: str, steps: bytes) -> tuple[Sample, int]:
        authority, pids = self._brokers.authority, self._brokers.pids
        command = [program(tls=authority is not None), api, *([authority] if authority else [])]
        if login := self._brokers.login:
            command += [rights.USER, login.password]
        pipe = subprocess.PIPE
        with subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=subprocess.STDOUT) as process:
            assert process.stdin is not None
            assert process.stdout is not None
            with suppress(BrokenPipeError), process.stdin:  # the program's output says why it has ended
                process.stdin.write(steps)
            said = process.stdout.readline()
            before = _times_s(pids)
            said += process.stdout.read()
            used_s, compiled_s, lost_s = map(sub, _times_s(pids), before, strict=True)
        if process.returncode:
            raise LoadError(f"{api}: {said.decode().removeprefix('connected').strip()}")
        requests, batches, _, seconds, client_s = map(float, said.split()[1:])
        megabytes = batches * len(script.batch_of(self._shape, "none")) / 1e6
        cores = (used_s / seconds, client_s / seconds, compiled_s / seconds, lost_s / seconds)
        return Sample(seconds, int(requests), megabytes, *cores), int(batches)


def _times_s(pids: Sequence[int]) -> tuple[float, float, float]:
    return sum(map(cpu_s, pids)), sum(map(compiler_s, pids)), stolen_s()


@cache
def program(*, tls: bool) -> Path:
    return compiled(Path(__file__).parent, *(("-DWITH_TLS", "-lssl", "-lcrypto") if tls else ()))
