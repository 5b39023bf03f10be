"""Puts one bug at a time into the rules, and lists the bugs that no test notices. The same command resumes a run."""

from __future__ import annotations

import argparse
import os
import random
import sys
import time
from collections import Counter, defaultdict
from collections.abc import Callable, Sequence
from contextlib import closing
from functools import cache
from pathlib import Path

import hypothesis.strategies  # noqa: F401  (imported once, and not in each trial)
import pytest

from tools.mutants import areas, trials
from tools.mutants.edits import mutants_of
from tools.mutants.plans import Plan, Planner
from tools.mutants.record import Record, Verdict
from tools.mutants.recording import record_reaches
from tools.mutants.source import Mutant, digest

ENVIRONMENT = {
    "PYTHONHASHSEED": "1",
    "RAFTKAFKA_SEED": "1",
    "RAFTKAFKA_EXAMPLES": "0.1",
    "RAFTKAFKA_RAFT_SEEDS": "2",
    "RAFTKAFKA_COMPILED": "0",
}
"""That of CI, but with the sources of the compiled modules: only these can be changed."""
LEVELS = "core,long"
OUTCOMES = ("caught", "survived", "undecided", "unreached")


class Run:
    def __init__(self, given: argparse.Namespace, root: Path) -> None:
        self._given, self._root = given, root
        self._path = root / "build" / "mutants" / "record.sqlite"
        self._effort = f"{given.seconds} {' '.join(given.tests)}"
        self._names = areas.select(root, given.names or list(areas.AREAS))
        if given.since:
            self._changed = areas.changed_lines(root, given.since)
            names = self._names if given.names else dict.fromkeys(self._changed, "changed")
            self._names = {source: name for source, name in names.items() if self._changed.get(source)}
        found = [
            file
            for each in given.tests
            for file in (root.glob(f"{each}/**/test_*.py") if Path(each).is_dir() else root.glob(each))
        ]
        self._files = {str(file.relative_to(root)): digest(file.read_bytes()) for file in sorted(found)}
        if not self._files:
            raise ValueError(f"there are no tests in {' '.join(given.tests)}")
        self.mutants = self._choose_mutants()

    def _choose_mutants(self) -> list[Mutant]:
        mutants = [each for source in self._names for each in mutants_of(self._root, source)]
        if self._given.since:
            changed = self._changed
            mutants = [each for each in mutants if changed[each.source] & set(range(each.line, each.last_line + 1))]
        if self._given.sample:
            drawn = set(random.Random(self._given.seed).sample(mutants, min(self._given.sample, len(mutants))))
            mutants = [each for each in mutants if each in drawn]
        return mutants

    def record(self) -> None:
        """All areas get probes, so that a later run of another area can use the record."""
        digests = {source: digest((self._root / source).read_bytes()) for source in self._names}
        with closing(Record(self._path)) as record:
            record.add_sources([*areas.select(self._root, list(areas.AREAS)), *self._names])
            outdated = record.outdated(self._files, digests)
            sources = sorted(each for each in record.sources() if (self._root / each).exists())
        if outdated:
            print(f"Recording what {len(outdated)} test files reach.")
        shares = [
            {file: self._files[file] for file in outdated[job :: self._given.jobs]} for job in range(self._given.jobs)
        ]
        _wait([_started(record_reaches, self._root, self._path, sources, files, LEVELS) for files in shares if files])

    def judge(self) -> None:
        plans = self._plans()
        in_functions = [each for each in plans if each.tests and not each.needs_import]
        at_import = [each for each in plans if each.tests and each.needs_import]
        for plan in plans:
            if not plan.tests:
                self._report(plan, None)
        print(f"Trying {len(in_functions) + len(at_import)} of {len(self.mutants)} mutants.")
        if in_functions:
            _wait([_started(trials.try_in_functions, self._root, in_functions, LEVELS, self._given.jobs, self._report)])
        trials.try_at_import(self._root, at_import, LEVELS, self._given.jobs, self._report)

    def _plans(self) -> list[Plan]:
        with closing(Record(self._path)) as record:
            reaches = cache(record.reaches)

            @cache
            def planner(source: str) -> Planner:
                folder = [str(each.relative_to(self._root)) for each in (self._root / source).parent.glob("*.py")]
                neighbours = [reach for each in folder for reach in reaches(each)]
                return Planner(reaches(source), neighbours, self._files, self._given.seconds, self._effort)

            verdicts = {} if self._given.again else record.verdicts()
            plans = [planner(each.source).plan(each, verdicts.get(each.id)) for each in self.mutants]
        return list(filter(None, plans))

    def _report(self, plan: Plan, test: str | None) -> None:
        """A connection to the record must not cross a fork, so each verdict opens one."""
        verdict = Verdict("caught" if test else plan.otherwise, test or "", self._effort, time.time())
        with closing(Record(self._path)) as record:
            record.set_verdict(plan.mutant.id, verdict)

    def summarize(self) -> bool:
        """Print the mutants that were not caught, and the counts. Returns whether all were caught."""
        with closing(Record(self._path)) as record:
            verdicts = record.verdicts()
        counts = defaultdict[str, Counter[str]](Counter)
        for mutant in self.mutants:
            outcome = verdicts[mutant.id].outcome
            counts[self._names[mutant.source]][outcome] += 1
            if outcome != "caught":
                print(f"{mutant} ({outcome})")
        total = counts["all"] = sum(counts.values(), Counter[str]())
        width = max(map(len, counts))
        print("", "".ljust(width) + "".join(each.rjust(11) for each in OUTCOMES), sep="\n")
        for name, row in counts.items():
            share = f"{row['caught'] / row.total():8.1%}" if row else ""
            print(name.ljust(width) + "".join(f"{row[each]:11}" for each in OUTCOMES) + share)
        return total["caught"] == total.total()


def _started(work: Callable[..., int], *arguments: object) -> int:
    return trials.forked(lambda: work(*arguments))


def _wait(pids: Sequence[int]) -> None:
    """A failed test is left out of the record, and a file may have no test of CI's levels. Neither ends the run."""
    codes = {os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]) for pid in pids}
    if codes - {pytest.ExitCode.OK, pytest.ExitCode.TESTS_FAILED, pytest.ExitCode.NO_TESTS_COLLECTED}:
        raise SystemExit("The tests could not run.")


def main(arguments: Sequence[str]) -> int:
    parser = argparse.ArgumentParser(prog="python -m tools.mutants", description=__doc__)
    add = parser.add_argument
    add("names", nargs="*", metavar="AREA|PATH", help=f"the default is all areas: {' '.join(areas.AREAS)}")
    add("--since", metavar="REVISION", help="only the lines that differ from this revision, also outside the areas")
    add("--sample", type=int, metavar="COUNT", help="only so many mutants, drawn at random")
    add("--seed", type=int, default=1, help="of the sample")
    add("--tests", nargs="+", default=["tests/unit"], metavar="PATH", help="the tests to try (default: tests/unit)")
    add("--seconds", type=float, default=1.0, help="processor time for the tests of one mutant (default: 1)")
    add("--jobs", type=int, default=os.cpu_count() or 1, help="processes at a time")
    add("--again", action="store_true", help="forget the verdicts on these mutants")
    given = parser.parse_args(arguments)
    if given.jobs < 1:
        parser.error("--jobs must be at least 1")
    try:
        run = Run(given, Path.cwd())
    except ValueError as error:
        parser.error(str(error))
    run.record()
    run.judge()
    return 0 if run.summarize() else 1


if __name__ == "__main__":
    if not ENVIRONMENT.items() <= os.environ.items():
        os.execve(sys.executable, sys.orig_argv, os.environ | ENVIRONMENT)
    sys.exit(main(sys.argv[1:]))
