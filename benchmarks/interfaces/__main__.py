"""Ranks the interfaces that users call by their processor time, as a multiple of their peer's."""

from __future__ import annotations

import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from statistics import median
from typing import Final, NamedTuple

from benchmarks.interfaces import clients, services
from benchmarks.interfaces.stage import Cost, Row, Size, Stage
from benchmarks.nodes import rk_in
from benchmarks.options import Options
from benchmarks.table import markdown, number
from benchmarks.tiers.command import begin
from benchmarks.tiers.scene import MIB

ROWS: Final = (*clients.ROWS, *services.ROWS)
SIZES: Final = {
    "small": Size("small", records=4_000, value_bytes=60, partitions=3, things=10, stored_bytes=8 * MIB),
    "large": Size("large", records=120_000, value_bytes=350, partitions=40, things=300, stored_bytes=160 * MIB),
}
RATIO_MAX: Final = 1.2
_COLUMNS: Final = (
    "interface", "input", "peer", "peer, ms", "before, ms", "ratio before", "raftkafka, ms", "ratio", "start, ms",
    "target",
)  # fmt: skip


class Result(NamedTuple):
    """The medians of the runs."""

    row: Row
    size: Size
    ours: Cost
    before: Cost | None = None
    theirs: Cost | None = None

    @property
    def ratio(self) -> float:
        """0 without a peer."""
        return self.ours.work_s / self.theirs.work_s if self.theirs else 0

    def cells(self) -> list[str]:
        peer = f"{self.row.peer} ({self.row.missing})" if self.row.missing else self.row.peer
        cells = [self.row.name, self.size.name, peer, number(1_000 * self.theirs.work_s) if self.theirs else ""]
        for cost in (self.before, self.ours):
            cells.append(number(1_000 * cost.work_s) if cost else "")
            cells.append(f"{cost.work_s / self.theirs.work_s:.2f}" if cost and self.theirs else "")
        start = number(1_000 * self.ours.start_s) if self.ours.start_s else ""
        return [*cells, start, "MISSED" if self.ratio > RATIO_MAX else ""]


def measure(row: Row, size: Size, runs: int, before: Path | None = None) -> Result:
    """The sides take turns, so that a slow phase of the machine concerns all."""
    sides: dict[str, Callable[[Stage], Cost]] = {"ours": lambda stage: row.ours(stage, clients.THIS)}
    if before:
        sides["before"] = lambda stage: row.ours(stage, before)
    if row.theirs and not row.missing:
        sides["theirs"] = row.theirs
    with Stage(size) as stage:
        turns = [{name: run(stage) for name, run in sides.items()} for _ in range(runs)]
    medians = {name: Cost(*map(median, zip(*[turn[name] for turn in turns], strict=True))) for name in sides}
    return Result(row, size, **medians)


def main(arguments: Sequence[str] | None = None) -> int:
    parser = Options("interfaces", __doc__)
    parser.add_argument("before", nargs="?", type=rk_in, help="the virtual environment of another installation")
    parser.add_rows()
    parser.add_only(SIZES)
    parser.add_scale()
    parser.add_runs(3)
    given, _ = begin(parser, arguments)
    before, results = given.before and Path(given.before[0]).parents[1], []
    for row in parser.chosen_rows(given, ROWS):
        for name in given.only:
            results.append(measure(row, SIZES[name].times(given.scale), given.runs, before))
            print(" ", " | ".join(results[-1].cells()), file=sys.stderr, flush=True)
    results.sort(key=lambda each: each.ratio, reverse=True)
    print(markdown(_COLUMNS, [each.cells() for each in results]))
    return int(results[0].ratio > RATIO_MAX)
