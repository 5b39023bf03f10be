"""Compares raftkafka with Apache Kafka, each with its default settings, and prints a table."""

from __future__ import annotations

import argparse
import tempfile
from itertools import product
from pathlib import Path

from benchmarks import table
from benchmarks.defaults.turns import SERVICE, VARIANTS, WORKLOADS, compared
from benchmarks.load.workloads import Shape, shape_of
from benchmarks.scenarios.plan import Plan
from benchmarks.warming import TIME_MAX_S


def main() -> None:
    given = _arguments()
    with tempfile.TemporaryDirectory(prefix="raftkafka-defaults-", dir=given.directory) as directory:
        plan = Plan(
            runs=given.turns,
            scale=1,
            directory=Path(directory),
            seconds=given.seconds,
            warm_up_s=given.warm_up,
            shapes=given.workloads,
        )
        figures = [
            table.shown(figure)
            for nodes, variant in product(given.nodes, given.variants)
            for figure in compared(plan, variant, nodes)
        ]
    print(table.comparisons(figures), end="")


def _arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.defaults", description=__doc__)
    parser.add_argument("--nodes", nargs="+", type=int, choices=(1, 3), default=[1], help="each has a replica")
    parser.add_argument("--variants", nargs="+", choices=VARIANTS, default=list(VARIANTS))
    parser.add_argument(
        "--workloads",
        nargs="+",
        type=workload,
        default=WORKLOADS,
        metavar="NAME",
        help=f"{', '.join(WORKLOADS)}, or {','.join(Shape._fields).upper()}",
    )
    parser.add_argument("--seconds", type=float, default=2, help="of a turn")
    parser.add_argument("--turns", type=int, default=3, help="of each side in each workload; the median counts")
    parser.add_argument("--warm-up", type=float, default=TIME_MAX_S, help="most seconds for each workload and JVM")
    parser.add_argument("--directory", type=Path, help="where the brokers keep their files")
    given = parser.parse_args()
    if given.turns < 1 or given.seconds <= 0:
        parser.error("--turns and --seconds must be above 0")
    return given


def workload(name: str) -> str:
    """Raises ValueError for an unknown name, so that argparse reports it before the brokers start."""
    if name != SERVICE:
        shape_of(name)
    return name


if __name__ == "__main__":
    main()
