"""Compares raftkafka with Apache Kafka, each with its default settings, and prints a table."""

from __future__ import annotations

import argparse
import sys
import tempfile
from collections.abc import Sequence
from itertools import product
from pathlib import Path

from benchmarks import table
from benchmarks.defaults.turns import SERVICE, VARIANTS, WORKLOADS, compared
from benchmarks.load.workloads import Shape, shape_of
from benchmarks.options import Options
from benchmarks.scenarios.plan import Plan


def main(arguments: Sequence[str] | None = None) -> int:
    given = _arguments(arguments)
    with tempfile.TemporaryDirectory(prefix="raftkafka-defaults-") as directory:
        plan = Plan(
            runs=given.runs,
            scale=1,
            directory=Path(directory),
            seconds=given.seconds,
            warm_up_s=given.warm_up,
            kafka_syncs=given.kafka_syncs,
            shapes=given.workloads,
        )
        figures = [
            table.shown(figure)
            for nodes, variant in product(given.nodes, given.variants)
            for figure in compared(plan, variant, nodes)
        ]
    print(table.comparisons(figures), end="")
    return 0


def _arguments(arguments: Sequence[str] | None) -> argparse.Namespace:
    parser = Options("defaults", __doc__)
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
    parser.add_seconds(2, "a turn")
    parser.add_runs(3)
    parser.add_warm_up()
    parser.add_kafka_syncs()
    return parser.read(arguments)


def workload(name: str) -> str:
    """Raises ValueError for an unknown name, so that argparse reports it before the brokers start."""
    if name != SERVICE:
        shape_of(name)
    return name


if __name__ == "__main__":
    sys.exit(main())
