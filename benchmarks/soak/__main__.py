"""Runs the `soak` scenario or some of its parts. The exit code is 1 if a figure misses its target."""

from __future__ import annotations

import argparse
import sys
import tempfile
from pathlib import Path
from typing import Final

import uvloop

from benchmarks.figures import rounded
from benchmarks.soak import idle, leaks

PARTS: Final = ("churn", "idle", "idle-tls")


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.soak", description=__doc__)
    parser.add_argument("--only", nargs="+", choices=PARTS, default=PARTS, metavar="PART", help=", ".join(PARTS))
    parser.add_argument("--minutes", type=float, default=leaks.MINUTES, help="of the churn")
    parser.add_argument("--seed", type=int, default=0, help="chooses the order of the churn's clients")
    parser.add_argument("--no-memory", action="store_true", help="do not judge the churn's memory, for sanitizers")
    parser.add_argument("--connections", type=int, default=idle.CONNECTIONS, help="how many stay idle")
    parser.add_argument("--directory", type=Path, help="where the nodes keep their files")
    given = parser.parse_args()
    if given.minutes <= 0 or given.connections <= 0:
        parser.error("--minutes and --connections must be above 0")
    missed = 0
    for part in given.only:
        with tempfile.TemporaryDirectory(prefix="raftkafka-soak-", dir=given.directory) as name:
            if part == "churn":
                figures = uvloop.run(
                    leaks.measure(Path(name), given.minutes * 60, seed=given.seed, judges_memory=not given.no_memory)
                )
            else:
                figures = [idle.measure(Path(name), given.connections, tls=part == "idle-tls")]
        for each in figures:
            remarks = "".join(f", {key}: {value}" for key, value in each.remarks.items() if value)
            value = f"{rounded(each.median):g} {each.unit} (at most {each.target:.0f})"
            print(f"{'ok' if each.met else 'MISSED':7}{each.name}: {value}{remarks}", flush=True)
            missed += not each.met
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
