"""The workloads of the comparison, and how one installation takes a turn in each."""

from __future__ import annotations

import subprocess
from collections.abc import Callable, Iterator
from contextlib import AbstractContextManager, contextmanager
from functools import partial
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.beside import client
from benchmarks.load.brokers import Brokers
from benchmarks.load.control import Control
from benchmarks.load.generator import KEPT_BYTES_MAX, Load, Sample
from benchmarks.load.workloads import SHAPES, Variant
from benchmarks.processes import cpu_s

_FETCHED_BYTES: Final = {"single": 2 << 20, "wide": 16 << 20, "16k": KEPT_BYTES_MAX, "512k": KEPT_BYTES_MAX}
"""Both sides read logs of the same size, however fast they write."""
_FETCH_FACTOR: Final = 4
"""A turn opens new connections, and a short one would measure little but their first large responses."""
_FILL_MAX_S: Final = 120


class Side(NamedTuple):
    """The running nodes of one installation, and its interpreter."""

    brokers: Brokers
    control: Control
    python: Path


class Turn(NamedTuple):
    """One short run: its rate in the row's unit per second, and the cores that the nodes used."""

    rate: float
    cores: float


Play = Callable[[float], Turn]
"""Takes a turn of this many seconds."""


class Row(NamedTuple):
    """A workload on one variant of the nodes."""

    name: str
    variant: Variant
    unit: str
    prepare: Callable[[Side], AbstractContextManager[Play]]


@contextmanager
def _generated(api: str, shape: str, codec: str, unit: str, side: Side) -> Iterator[Play]:
    def turn(sample: Sample) -> Turn:
        return Turn(sample.megabytes_per_s if unit == "MB" else sample.requests_per_s, sample.broker_cores)

    load = Load(side.brokers, side.control, SHAPES[shape], codec)
    if api == "fetch":
        load.produce(_FILL_MAX_S, _FETCHED_BYTES[shape])
        yield lambda seconds: turn(load.fetch(seconds * _FETCH_FACTOR))
    else:
        yield lambda seconds: turn(load.round(seconds, 0)["produce"])
    load.delete_topic()


@contextmanager
def _python_client(workload: str, side: Side) -> Iterator[Play]:
    command = [side.python, "-P", client.__file__, workload, f"127.0.0.1:{side.brokers.ports[0]}"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, text=True) as process:

        def play(seconds: float) -> Turn:
            assert process.stdout is not None
            before_s = sum(map(cpu_s, side.brokers.pids))
            print(seconds, file=process.stdin, flush=True)
            if not (line := process.stdout.readline()):
                raise subprocess.CalledProcessError(process.wait(), command)
            count, took_s = map(float, line.split())
            return Turn(count / took_s, (sum(map(cpu_s, side.brokers.pids)) - before_s) / took_s)

        yield play
    if process.returncode:
        raise subprocess.CalledProcessError(process.returncode, command)


def _load_row(nodes: str, variant: Variant, api: str, shape: str, codec: str = "none") -> Row:
    unit = "requests" if api == "produce" and SHAPES[shape].counts_requests else "MB"
    name = f"{nodes} {api} {shape} {codec}".removesuffix(" none")
    return Row(name, variant, unit, partial(_generated, api, shape, codec, unit))


def _rows(policy: str, plain: Variant) -> Iterator[Row]:
    """A fetch does not sync, so it runs only with one policy."""
    apis = ("produce", "fetch") if plain.syncs else ("produce",)
    yield from (_load_row(f"{policy} plain", plain, api, shape) for api in apis for shape in SHAPES)
    yield from (_load_row(f"{policy} plain", plain, "produce", shape, "lz4") for shape in ("16k", "512k"))
    for each in client.WORKLOADS:
        yield Row(f"{policy} plain client {each}", plain, each, partial(_python_client, each))
    tls, replicas = plain._replace(tls=True), plain._replace(replicas=3)
    yield from (_load_row(f"{policy} tls", tls, api, shape) for api in apis for shape in SHAPES)
    yield from (_load_row(f"{policy} replicas", replicas, "produce", shape) for shape in SHAPES)


ROWS: Final = (*_rows("default", Variant(syncs=True)), *_rows("unsynced", Variant()))
"""Rows of the same variant are adjacent, and share their nodes."""
