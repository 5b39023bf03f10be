"""Measures tiered storage, and prints a table for each part. The exit code is 1 if a row misses its target."""

from __future__ import annotations

import argparse
import resource
import sys
import time
from collections.abc import Sequence
from pathlib import Path
from typing import Final

from benchmarks.tiers import backlog, crowds, history, outage, writes
from benchmarks.tiers.scene import Plan
from tests.object_stores import isolate

PARTS: Final = {"outage": outage, "backlog": backlog, "crowds": crowds, "history": history, "writes": writes}
_VERDICTS: Final = {None: "", True: "met", False: "MISSED"}


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.tiers", description=__doc__)
    parser.add_argument(
        "--only", nargs="+", choices=[*PARTS, "directory"], default=list(PARTS), help="the parts to run"
    )
    parser.add_argument("--scale", type=float, default=1, help="multiplies sizes, counts and durations")
    parser.add_argument("--turns", type=int, default=1, help="more turns give steadier medians")
    parser.add_argument("--directory", type=Path, help="where the nodes and the store keep their files")
    parser.add_argument(
        "--kafka", nargs=2, type=int, metavar=("PORT", "PID"), help="a tiered Apache Kafka in this network namespace"
    )
    given = parser.parse_args()
    if min(given.scale, given.turns) <= 0:
        parser.error("--scale and --turns must be above 0")
    isolate()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    plan, verdicts = Plan(given.scale, given.turns, given.directory and given.directory.resolve()), []
    for name in given.only:
        if name == "directory":
            columns, rows = backlog.DIRECTORY_COLUMNS, backlog.directory_rows(plan, given.kafka)
        else:
            columns, rows = PARTS[name].COLUMNS, PARTS[name].rows(plan)
        began_s = time.monotonic()
        print(f"## {name}\n\n{_line([*columns, 'target'])}\n{'|---' * (len(columns) + 1)}|", flush=True)
        for row in rows:
            print(_line([*row.cells, _VERDICTS[row.is_met]]), flush=True)
            verdicts.append(row.is_met)
        print(f"\nThis part took {time.monotonic() - began_s:.0f} s.\n", flush=True)
    return int(False in verdicts)


def _line(cells: Sequence[object]) -> str:
    return f"| {' | '.join(map(str, cells))} |"


if __name__ == "__main__":
    sys.exit(main())
