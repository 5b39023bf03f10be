"""Compares raftkafka with Apache Kafka for the requests of ordinary applications, and prints a table."""

from __future__ import annotations

import argparse
import tempfile
from pathlib import Path

from benchmarks import table
from benchmarks.everyday.clients import CLIENTS
from benchmarks.everyday.turns import compared, summary
from benchmarks.everyday.workloads import SECONDS_MIN, WORKLOADS
from benchmarks.scenarios.plan import Plan
from benchmarks.warming import TIME_MAX_S


def main() -> None:
    given = _arguments()
    with tempfile.TemporaryDirectory(prefix="raftkafka-everyday-", dir=given.directory) as directory:
        plan = Plan(
            runs=given.runs,
            scale=1,
            directory=Path(directory),
            seconds=given.seconds,
            warm_up_s=given.warm_up,
            shapes=given.only,
        )
        figures = [table.shown(figure) for figure in compared(plan, given.client, given.nodes)]
    print(table.comparisons(figures))
    print(summary(figures))


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.everyday", description=__doc__)
    parser.add_argument("--client", choices=CLIENTS, default="confluent")
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=1, help="each has a replica")
    parser.add_argument(
        "--only", nargs="+", choices=WORKLOADS, default=list(WORKLOADS), metavar="NAME", help=", ".join(WORKLOADS)
    )
    parser.add_argument("--seconds", type=float, default=4, help="of a run")
    parser.add_argument("--runs", type=int, default=3, help="of each side in each workload; the median counts")
    parser.add_argument("--warm-up", type=float, default=TIME_MAX_S, help="most seconds for each workload and JVM")
    parser.add_argument("--directory", type=Path, help="where the brokers keep their files")
    given = parser.parse_args()
    if given.runs < 1 or given.seconds < SECONDS_MIN:
        parser.error(f"--runs must be at least 1, and --seconds at least {SECONDS_MIN}")
    return given


if __name__ == "__main__":
    main()
