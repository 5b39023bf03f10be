"""The options and the tables of the benchmarks that use an object store."""

from __future__ import annotations

import argparse
import resource
import time
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path
from typing import Final

from benchmarks.tiers.scene import Plan, Row
from tests.support.object_stores import isolate

_VERDICTS: Final = {None: "", True: "met", False: "MISSED"}


def parser_of(module: str, description: str | None, parts: Collection[str], *optional: str) -> argparse.ArgumentParser:
    """The `optional` parts run only if they are named."""
    parser = argparse.ArgumentParser(prog=f"python -m {module}", description=description)
    parser.add_argument("--only", nargs="+", choices=[*parts, *optional], default=list(parts), help="the parts to run")
    parser.add_argument("--scale", type=float, default=1, help="multiplies sizes, counts and durations")
    parser.add_argument("--turns", type=int, default=1, help="more turns give steadier medians")
    parser.add_argument("--directory", type=Path, help="where the nodes and the store keep their files")
    return parser


def begin(parser: argparse.ArgumentParser) -> tuple[argparse.Namespace, Plan]:
    """Read the arguments, and move the program into a network namespace without a route."""
    given = parser.parse_args()
    if min(given.scale, given.turns) <= 0:
        parser.error("--scale and --turns must be above 0")
    isolate()
    resource.setrlimit(resource.RLIMIT_NOFILE, (resource.getrlimit(resource.RLIMIT_NOFILE)[1],) * 2)
    return given, Plan(given.scale, given.turns, given.directory and given.directory.resolve())


def print_table(name: str, columns: Sequence[str], rows: Iterable[Row]) -> bool:
    """Print each row as it comes. False if one has missed its target."""
    began_s, verdicts = time.monotonic(), []
    print(f"## {name}\n\n{_line([*columns, 'target'])}\n{'|---' * (len(columns) + 1)}|", flush=True)
    for row in rows:
        print(_line([*row.cells, _VERDICTS[row.is_met]]), flush=True)
        verdicts.append(row.is_met)
    print(f"\nThis part took {time.monotonic() - began_s:.0f} s.\n", flush=True)
    return False not in verdicts


def _line(cells: Sequence[object]) -> str:
    return f"| {' | '.join(map(str, cells))} |"
