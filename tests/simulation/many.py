"""Runs many seeds in several processes. Failures are printed at once; everything else is summed up in one report.

A run depends only on its seed and the commit, so the order in which processes take seeds does not matter.
"""

from __future__ import annotations

import gc
import json
import shlex
import signal
import subprocess
import sys
import time
import traceback
from collections import Counter
from collections.abc import Iterator
from contextlib import contextmanager
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path

from tests.simulation.pools import forking_pool
from tests.simulation.run import Outcome
from tests.simulation.scenarios import DEFAULT, SCENARIOS

SEEDS_PER_PROCESS = 16
"""A process exits after this many seeds and never collects their garbage, which would cost more."""
PROCESSOR_S_MAX = 600
"""A seed that takes more processor time is looping. The load of the machine does not count."""
TELL_EVERY = 50


@dataclass(frozen=True, kw_only=True)
class Plan:
    """What to run; the fields are named after the arguments of `Run`."""

    seeds: range
    jobs: int = 1
    faults_s: float | None = None
    """None leaves the duration to the scenario."""
    faults: tuple[str, ...] | None = None
    without: tuple[str, ...] = ()
    scenario: str = DEFAULT


@dataclass(kw_only=True)
class Totals:
    """Totals of the outcomes so far."""

    seeds: int = 0
    virtual_s: float = 0.0
    cpu_s: float = 0.0
    acknowledged: int = 0
    unacknowledged: int = 0
    read: int = 0
    stranded: int = 0
    faults: Counter[str] = field(default_factory=Counter)
    actions: Counter[str] = field(default_factory=Counter)
    failures: list[Outcome] = field(default_factory=list)

    def add(self, outcome: Outcome) -> None:
        self.seeds += 1
        self.virtual_s += outcome.virtual_s
        self.cpu_s += outcome.real_s
        self.acknowledged += outcome.acknowledged
        self.unacknowledged += outcome.unacknowledged
        self.read += outcome.read
        self.stranded += outcome.stranded
        self.faults.update(outcome.faults)
        self.actions.update(outcome.actions)
        if outcome.violations:
            self.failures.append(outcome)


class TooLongError(KeyboardInterrupt):
    """A KeyboardInterrupt, so that the code under test does not catch it."""


def run_many(plan: Plan, *, report_to: Path | None = None) -> int:
    """Run the seeds, print failures as they occur, and return the exit status."""
    totals = Totals()
    began = time.perf_counter()
    for outcome in _outcomes(plan):
        totals.add(outcome)
        if outcome.violations:
            report(outcome, replay_of(plan, outcome.seed))
        if totals.seeds % TELL_EVERY == 0:
            print(
                f"... {totals.seeds} seeds, {len(totals.failures)} failed, "
                f"{totals.virtual_s / (time.perf_counter() - began):.1f} simulated seconds per second",
                flush=True,
            )
    real_s = time.perf_counter() - began
    print(f"{plan.scenario}: ", end="")
    _tell(totals, real_s)
    if report_to is not None:
        report_to.write_text(json.dumps(as_report(plan, totals, real_s), indent=2) + "\n")
    return 1 if totals.failures else 0


def replay_of(plan: Plan, seed: int) -> str:
    words = ["python -m tests.simulation", f"--scenario {plan.scenario}", f"--seed {seed}"]
    if plan.faults_s is not None:
        words.append(f"--seconds {plan.faults_s:g}")
    for option, names in (("--faults", plan.faults), ("--without", plan.without)):
        if names:
            words += [option, shlex.quote(",".join(names))]
    return " ".join(words)


def report(outcome: Outcome, replay: str) -> None:
    print(
        f"seed {outcome.seed}: {len(outcome.violations)} violations, {outcome.acknowledged} acknowledged, "
        f"{outcome.unacknowledged} not, {outcome.read} read, trace {outcome.hash:08x}, "
        f"{outcome.virtual_s:.0f} s in {outcome.real_s:.1f} s"
    )
    for violation in outcome.violations:
        print(f"  {violation[:400]}")
    if outcome.violations:
        print(f"  replay: {replay}")
    sys.stdout.flush()


def simulate(plan: Plan, seed: int, *, readable: bool = False) -> Outcome:
    return SCENARIOS[plan.scenario].simulate(
        seed, readable=readable, faults_s=plan.faults_s, faults=plan.faults, without=plan.without
    )


def _outcomes(plan: Plan) -> Iterator[Outcome]:
    with forking_pool(plan.jobs, tasks_each=SEEDS_PER_PROCESS, initializer=gc.disable) as pool:
        yield from pool.imap_unordered(partial(_guarded, plan), plan.seeds)


def _guarded(plan: Plan, seed: int) -> Outcome:
    """If the simulator itself fails on a seed, that seed counts as failed and the others still run."""
    began = time.process_time()
    try:
        with _at_most(PROCESSOR_S_MAX):
            return replace(simulate(plan, seed), real_s=time.process_time() - began)
    except (Exception, TooLongError) as error:  # noqa: BLE001 - the report names it
        where = "".join(traceback.format_exception(error)[-4:])
        return Outcome(
            seed=seed,
            violations=[f"the simulator broke: {error!r}\n{where}"],
            hash=0,
            story=[],
            faults={},
            acknowledged=0,
            unacknowledged=0,
            read=0,
            stranded=False,
            virtual_s=0.0,
            real_s=time.process_time() - began,
        )


@contextmanager
def _at_most(seconds: float) -> Iterator[None]:
    def on_alarm(*_: object) -> None:
        raise TooLongError(f"more than {seconds} s of processor time")

    before = signal.signal(signal.SIGPROF, on_alarm)
    signal.setitimer(signal.ITIMER_PROF, seconds)
    try:
        yield
    finally:
        signal.setitimer(signal.ITIMER_PROF, 0)
        signal.signal(signal.SIGPROF, before)


def _tell(totals: Totals, real_s: float) -> None:
    print(f"{totals.seeds} seeds, {len(totals.failures)} failed: {sorted(each.seed for each in totals.failures)}")
    speed = totals.virtual_s / max(real_s, 1e-9)
    print(
        f"{totals.virtual_s:.0f} simulated seconds in {real_s:.0f} s ({speed:.1f} per second), {totals.cpu_s:.0f} s of processor time"
    )
    print(
        f"{totals.acknowledged} records acknowledged, {totals.read} read; faults: {dict(sorted(totals.faults.items()))}"
    )
    if totals.actions:
        print(f"actions: {dict(sorted(totals.actions.items()))}")
    print(f"{totals.stranded} runs ended with a partition stranded on a damaged disk")
    sys.stdout.flush()


def as_report(plan: Plan, totals: Totals, real_s: float) -> dict[str, object]:
    return {
        "commit": commit(),
        "scenario": plan.scenario,
        "python": sys.version.split()[0],
        "first_seed": plan.seeds.start,
        "seeds": totals.seeds,
        "jobs": plan.jobs,
        "seconds_of_faults": SCENARIOS[plan.scenario].faults_s if plan.faults_s is None else plan.faults_s,
        "only_faults": plan.faults,
        "without_faults": [name for name in plan.without if name],
        "virtual_seconds": round(totals.virtual_s),
        "real_seconds": round(real_s),
        "virtual_per_process_second": round(totals.virtual_s / max(totals.cpu_s, 1e-9), 1),
        "records_acknowledged": totals.acknowledged,
        "records_not_acknowledged": totals.unacknowledged,
        "records_read": totals.read,
        "stranded_runs": totals.stranded,
        "faults_injected": dict(sorted(totals.faults.items())),
        "actions": dict(sorted(totals.actions.items())),
        "failures": [
            {"seed": each.seed, "violations": each.violations, "replay": replay_of(plan, each.seed)}
            for each in sorted(totals.failures, key=lambda each: each.seed)
        ],
    }


def commit() -> str:
    """The commit that is run, and whether the files differ from it."""
    here = Path(__file__).parent

    def git(*arguments: str) -> str:
        found = subprocess.run(["git", *arguments], cwd=here, capture_output=True, text=True, check=False)
        return found.stdout.strip() if found.returncode == 0 else ""

    head = git("rev-parse", "HEAD")
    if not head:
        return "unknown"
    return f"{head} with changes" if git("status", "--porcelain", "--untracked-files=no") else head
