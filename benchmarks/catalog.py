"""The one entry of the benchmarks: `python -m benchmarks NAME`."""

from __future__ import annotations

import sys
import textwrap
from collections.abc import Sequence
from importlib import import_module
from typing import Final, NamedTuple

from benchmarks.run import SCENARIOS


class Benchmark(NamedTuple):
    module: str
    """It has a function `main(arguments)`, which returns the exit code. It is imported only to run."""
    measures: str


BENCHMARKS: Final = {
    "scenarios": Benchmark("run", "throughput and latency beside the limits of this machine, as JSON"),
    "defaults": Benchmark("defaults.__main__", "writes and reads beside Apache Kafka, both with default settings"),
    "everyday": Benchmark("everyday.__main__", "the requests of ordinary applications beside Apache Kafka"),
    "jobs": Benchmark("jobs.__main__", "slow jobs in a share group beside RabbitMQ"),
    "tasks": Benchmark("tasks.__main__", "empty tasks beside Celery and Dramatiq, and a large backlog"),
    "beside": Benchmark("beside.__main__", "this checkout beside another installation"),
    "interfaces": Benchmark("interfaces.__main__", "the processor time of each interface beside that of its peer"),
    "stalls": Benchmark("stalls.__main__", "how long each API and background job holds the event loop"),
    "schemas": Benchmark("schemas", "the schema registry's requests at two sizes"),
    "console": Benchmark("console", "the first page of each of the console's lists at two sizes"),
    "soak": Benchmark("soak.__main__", "memory and descriptors under churn, and with idle connections"),
    "slow_disk": Benchmark("slow_disk.__main__", "syncs and delays on a disk whose syncs are slow"),
    "restart": Benchmark("restart", "the start of a node that was killed under load"),
    "tiers": Benchmark("tiers.__main__", "tiered storage"),
    "backup": Benchmark("backup.__main__", "backups and restores"),
    "schedules": Benchmark("schedules.__main__", "delayed delivery: memory, lateness, a failover and a restart"),
    "load": Benchmark("load.__main__", "one broker under the load generator, for profiling"),
    "queues": Benchmark("queues.__main__", "one node under workers, for profiling"),
}


def usage() -> str:
    scenarios = ", ".join(each for each in SCENARIOS if each not in BENCHMARKS)
    return "\n".join(
        [
            "usage: python -m benchmarks [NAME] [OPTION ...]   (NAME --help lists them)",
            *(f"  {name:13}{each.measures}" for name, each in BENCHMARKS.items()),
            "",
            *textwrap.wrap(f"Without a name, the scenarios run. A name can also be one scenario: {scenarios}.", 80),
        ]
    )


def main(arguments: Sequence[str]) -> int:
    match arguments:
        case ["-h" | "--help", *_]:
            print(usage())
            return 0
        case [name, *options] if name in BENCHMARKS:
            return _run(name, options)
        case [name, *options] if name in SCENARIOS:
            return _run("scenarios", ["--only", name, *options])
        case [name, *_] if not name.startswith("-"):
            print(f"there is no benchmark {name!r}\n{usage()}", file=sys.stderr)
            return 2
        case _:
            return _run("scenarios", arguments)


def _run(name: str, options: Sequence[str]) -> int:
    return import_module(f"benchmarks.{BENCHMARKS[name].module}").main(options)
