"""`python -m tests.simulation --seed 7` traces one seed; `--seeds 100 --first 1000 --jobs 2` runs many."""

from __future__ import annotations

import argparse
import sys
from pathlib import Path

from tests.simulation.many import Plan, replay_of, report, run_many, simulate
from tests.simulation.scenarios import DEFAULT, SELECTIONS


def main(arguments: list[str] | None = None) -> int:
    parser = argparse.ArgumentParser(prog="python -m tests.simulation")
    parser.add_argument("--seed", type=int, help="run this one and tell its story")
    parser.add_argument("--seeds", type=int, default=20, help="how many to run")
    parser.add_argument("--first", type=int, default=1)
    parser.add_argument("--jobs", type=int, default=1, help="processes that run seeds")
    parser.add_argument("--seconds", type=float, help="of faults, in simulated time; each scenario has a default")
    parser.add_argument("--faults", help="these only, separated by commas")
    parser.add_argument("--without", default="", help="not these faults, separated by commas")
    parser.add_argument("--scenario", choices=SELECTIONS, default=DEFAULT, help=f"others: all but {DEFAULT}")
    parser.add_argument("--story", type=Path, help="write the story of --seed to this file")
    parser.add_argument("--report", type=Path, help="write what many seeds gave to this file, as JSON")
    options = parser.parse_args(arguments)
    return max([_run(each, options) for each in SELECTIONS[options.scenario]])


def _run(scenario: str, options: argparse.Namespace) -> int:
    def own(path: Path | None) -> Path | None:
        """Several scenarios write one file each."""
        return path if path is None or scenario == options.scenario else path.with_stem(f"{path.stem}-{scenario}")

    plan = Plan(
        seeds=range(options.first, options.first + options.seeds),
        jobs=options.jobs,
        faults_s=options.seconds,
        faults=tuple(options.faults.split(",")) if options.faults else None,
        without=tuple(name for name in options.without.split(",") if name),
        scenario=scenario,
    )
    if options.seed is None:
        return run_many(plan, report_to=own(options.report))
    outcome = simulate(plan, options.seed, readable=True)
    if story := own(options.story):
        story.write_text("\n".join(outcome.story) + "\n")
    else:
        print("\n".join(outcome.story))
    report(outcome, replay_of(plan, outcome.seed))
    return 1 if outcome.violations else 0


if __name__ == "__main__":
    sys.exit(main())
