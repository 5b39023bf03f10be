"""How many seeds the simulator needs for each deliberate bug: `python -m tests.simulation.mutation_table [names]`."""

from __future__ import annotations

import argparse
import sys
from functools import partial

from tests.simulation.detection import Detection, MutationOutOfDateError
from tests.simulation.pools import forking_pool
from tests.simulation.scenarios import DEFAULT, HUNTS, SELECTIONS


def _detect(row: tuple[str, str], seeds_max: int | None) -> tuple[str, Detection]:
    try:
        return row[0], HUNTS[row[0]].detect(row[1], seeds_max)
    except MutationOutOfDateError as error:
        return row[0], Detection(row[1], None, (f"out of date: {error}",))


def main(arguments: list[str] | None = None) -> int:
    """Print one row per bug; return 1 if any was missed."""
    parser = argparse.ArgumentParser(prog="python -m tests.simulation.mutation_table")
    parser.add_argument("names", nargs="*", metavar="name", help="these bugs only")
    parser.add_argument("--scenario", choices=SELECTIONS, default=DEFAULT)
    parser.add_argument("--seeds", type=int, help="for each bug, at most; each scenario has a default")
    parser.add_argument("--jobs", type=int, default=1, help="processes, each with a bug of its own")
    options = parser.parse_args(arguments)
    rows = [(each, name) for each in SELECTIONS[options.scenario] for name in HUNTS[each].by_name]
    known = [name for _, name in rows]
    if not set(options.names) <= set(known):
        parser.error(f"the bugs are {', '.join(known)}")
    rows = [each for each in rows if each[1] in (options.names or known)]
    missed = 0
    with forking_pool(options.jobs, tasks_each=1) as pool:
        for scenario, found in pool.imap(partial(_detect, seeds_max=options.seeds), rows):
            missed += found.seeds is None
            name = found.name.replace("_", " ")
            print(f"| {scenario} | {name} | {found.seeds or 'not found'} | {', '.join(found.invariants)} |", flush=True)
    return 1 if missed else 0


if __name__ == "__main__":
    sys.exit(main())
