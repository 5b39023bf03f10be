"""Compares raftkafka with Apache Kafka for the requests of ordinary applications, and prints a table."""

from __future__ import annotations

import argparse
import sys
import tempfile
from collections.abc import Sequence
from pathlib import Path

from benchmarks import table
from benchmarks.everyday.clients import CLIENTS
from benchmarks.everyday.turns import compared, summary
from benchmarks.everyday.workloads import SECONDS_MIN, WORKLOADS
from benchmarks.options import Options
from benchmarks.scenarios.plan import Plan


def main(arguments: Sequence[str] | None = None) -> int:
    given = _arguments(arguments)
    with tempfile.TemporaryDirectory(prefix="raftkafka-everyday-") as directory:
        plan = Plan(
            runs=given.runs,
            scale=1,
            directory=Path(directory),
            seconds=given.seconds,
            warm_up_s=given.warm_up,
            kafka_syncs=given.kafka_syncs,
            shapes=given.only,
        )
        figures = [table.shown(figure) for figure in compared(plan, given.client, given.nodes)]
    print(table.comparisons(figures))
    print(summary(figures))
    return 0


def _arguments(arguments: Sequence[str] | None) -> argparse.Namespace:
    parser = Options("everyday", __doc__)
    parser.add_argument("--client", choices=CLIENTS, default="confluent")
    parser.add_argument("--nodes", type=int, choices=(1, 3), default=1, help="each has a replica")
    parser.add_only(WORKLOADS)
    parser.add_seconds(4, "a run")
    parser.add_runs(3)
    parser.add_warm_up()
    parser.add_kafka_syncs()
    given = parser.read(arguments)
    if given.seconds < SECONDS_MIN:
        parser.error(f"--seconds must be at least {SECONDS_MIN}")
    return given


if __name__ == "__main__":
    sys.exit(main())
