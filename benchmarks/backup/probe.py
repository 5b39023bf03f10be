"""Runs a real node that notes how long it holds its commits: `python -m benchmarks.backup.probe broker FILE`."""

from __future__ import annotations

import sys
import time
from pathlib import Path
from typing import Final

from raftkafka.cli.main import run
from raftkafka.coordinators.transactions.backup_hold import CommitHold

HOLDS_FILE: Final = "holds.s"
"""Beside the node's settings, with the seconds of one hold in each line."""


def _watch_holds(path: Path) -> None:
    begin, end, began_s = CommitHold.begin, CommitHold.end, list[float]()

    def timed_begin(hold: CommitHold, limit_s: float) -> None:
        begin(hold, limit_s)
        began_s.append(time.monotonic())

    def timed_end(hold: CommitHold) -> bool:
        if began_s:
            held_s = time.monotonic() - began_s.pop()
            with path.open("a") as file:
                print(held_s, file=file)
        return end(hold)

    CommitHold.begin, CommitHold.end = timed_begin, timed_end


if __name__ == "__main__":
    _watch_holds(Path(sys.argv[2]).with_name(HOLDS_FILE))
    run()
