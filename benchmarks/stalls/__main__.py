"""Prints the table of the `stalls` scenario, for all rows or some. The exit code is 1 if a row misses a target."""

from __future__ import annotations

import argparse
import re
import sys
from pathlib import Path

import uvloop

from benchmarks.stalls.rows import ROWS
from benchmarks.stalls.scene import SIZE, SIZE_MIN
from benchmarks.stalls.table import HEADING, results


def main() -> int:
    parser = argparse.ArgumentParser(prog="python -m benchmarks.stalls", description=__doc__)
    parser.add_argument("--rows", nargs="+", default=[""], type=re.compile, metavar="REGEX", help="search in row names")
    parser.add_argument("--size", type=int, default=SIZE, help="partitions, groups, ACLs and users")
    parser.add_argument("--no-tenth", action="store_true", help="measure only at the whole size")
    parser.add_argument("--profile", action="store_true", help="say where every row spends its time, not only misses")
    parser.add_argument("--list", action="store_true", help="print the names of the rows")
    parser.add_argument("--directory", type=Path, help="where the nodes keep their files")
    arguments = parser.parse_args()
    rows = [row for row in ROWS if any(re.search(pattern, row.name) for pattern in arguments.rows)]
    if not rows:
        parser.error("no row has such a name; see --list")
    if arguments.size < SIZE_MIN:
        parser.error(f"--size must be at least {SIZE_MIN}")
    if arguments.list:
        print("\n".join(row.name for row in rows))
        return 0
    missed = []

    async def show() -> None:
        async for result in results(rows, arguments.size, arguments.directory, tenth=not arguments.no_tenth):
            print(result.line(), flush=True)
            if not result.failure and (result.misses or arguments.profile):
                print(result.profile(), flush=True)
            missed.extend(result.misses[:1])

    print(HEADING, flush=True)
    uvloop.run(show())
    print(f"{len(rows) - len(missed)} of {len(rows)} rows meet their targets")
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
