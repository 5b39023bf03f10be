"""Runs the scripts, then the cases that they offer, then the cases that those offer, in several processes.

Crashes that leave identical disks count once. Of cases that bring the same fault to the same code, `--seed` chooses
one. `--exhaustive` runs them all, which takes hours. These cases are alike:

- `crash`: on one node, only power losses that single out the same kind of file, at the same place in the code. On three
  nodes, all kills, and all power losses, at one place.
- `second-crash`: on one node, the same choice of survivors at one place, after a kill or after a power loss. On three
  nodes, all at one place.
- `damage`: on one node, the same damage to the newest or an older file of one kind, after the same ending. A log with a
  history, and one that relies on the journal, always get all damage. On three nodes, the same type of damage to one
  kind of file, after the same ending.
- `call`: the same fault at one place, and on one node only for one kind of file.

A blocking call that hangs freezes the process, so its place does not matter. Files are of one kind if their paths
differ only in numbers.
"""

from __future__ import annotations

import asyncio
import gc
import math
import re
from collections import Counter, defaultdict
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from functools import partial
from hashlib import sha256
from typing import Final

from tests.simulation.enumeration import damage, verdicts
from tests.simulation.enumeration.branching import Case, Offer, Result, Run, explore
from tests.simulation.enumeration.calls import CALL, CallPoints
from tests.simulation.enumeration.cluster import VICTIM, Cluster
from tests.simulation.enumeration.crashes import CRASH, SECOND_CRASH, CrashPoints
from tests.simulation.enumeration.damage import DAMAGE, ENDING
from tests.simulation.enumeration.disk import Call
from tests.simulation.enumeration.scripts import SCRIPTS
from tests.simulation.pools import forking_pool

FAMILIES: Final = (CRASH, SECOND_CRASH, DAMAGE, CALL)
CASES_PER_PROCESS: Final = 100
SETTLE_S: Final = 0.5
"""The work that a script has set off in the background belongs to it."""


@dataclass(frozen=True, kw_only=True)
class Selection:
    """Which cases run. `seed` chooses among those that are alike, and the one of `every` cases in a slice."""

    scripts: Sequence[str] = tuple(SCRIPTS)
    families: Sequence[str] = FAMILIES
    pattern: str = ""
    every: int = 1
    seed: int = 1
    is_exhaustive: bool = False

    def choose(self, offers: Iterable[Offer]) -> Iterator[Offer]:
        families: dict[str, dict[object, Offer]] = defaultdict(dict)
        for offer in sorted(offers, key=lambda each: self._rank("alike", each)):
            if self._wants(offer):
                families[offer.family].setdefault(offer.name if self.is_exhaustive else offer.likeness, offer)
        for family, chosen in families.items():
            # An ending only leads to damage, which is sliced itself.
            every = math.isqrt(self.every) if family == ENDING else self.every
            yield from sorted(chosen.values(), key=lambda each: self._rank("slice", each))[::every]

    def _wants(self, offer: Offer) -> bool:
        if offer.family == ENDING:
            return DAMAGE in self.families
        return offer.family in self.families and re.search(self.pattern, offer.name) is not None

    def _rank(self, purpose: str, offer: Offer) -> bytes:
        return sha256(f"{purpose} {self.seed} {offer.name}".encode()).digest()


@dataclass
class Findings:
    """The numbers of distinct cases that were found and that have run, by script and family."""

    found: Counter[tuple[str, str]] = field(default_factory=Counter)
    run: Counter[tuple[str, str]] = field(default_factory=Counter)
    failures: list[tuple[str, Result]] = field(default_factory=list)
    """Each failed case with its family."""


def search(selection: Selection, *, jobs: int = 1) -> Findings:
    findings = Findings()
    families = dict.fromkeys(selection.scripts, "script")
    while families:
        distinct: dict[int, Offer] = {}
        for result in run_cases(sorted(families), jobs=jobs):
            if result.kind:
                findings.failures.append((families[result.name], result))
            else:
                # Of identical disks, the last has the most acknowledgements to answer for.
                distinct.update({each.state: each for each in result.offers})
        families = {each.name: each.family for each in selection.choose(distinct.values())}
        findings.found.update((_script_of(each.name), each.family) for each in distinct.values())
        findings.run.update((_script_of(name), family) for name, family in families.items())
    return findings


def run_cases(names: Iterable[str], *, jobs: int = 1, readable: bool = False) -> Iterator[Result]:
    by_script = defaultdict(list)
    for name in names:
        by_script[_script_of(name)].append(name)
    portions = [
        each[at : at + CASES_PER_PROCESS]
        for each in by_script.values()
        for at in range(0, len(each), CASES_PER_PROCESS)
    ]
    with forking_pool(jobs, tasks_each=1, initializer=gc.disable) as pool:
        for results in pool.imap(partial(_run_portion, readable=readable), portions):
            yield from results


def _script_of(name: str) -> str:
    return name.partition(",")[0]


def _run_portion(names: Sequence[str], *, readable: bool) -> list[Result]:
    script = _script_of(names[0])
    cluster = Cluster(SCRIPTS[script][1], readable=readable)
    return explore(Case(name=script, family="script", story=_follow_script), cluster, names)


async def _follow_script(run: Run) -> None:
    cluster, crashes, calls = run.cluster, CrashPoints(run), CallPoints(run)

    def on_step(step: str, path: str) -> None:
        damage.remember(cluster, path)
        if cluster.has_begun:
            crashes.before(step, path)

    def on_call(call: Call) -> None:
        if cluster.has_begun:
            calls.before(call)

    cluster.watch.on_step, cluster.watch.on_call = on_step, on_call
    await SCRIPTS[run.script][0](cluster)
    await asyncio.sleep(SETTLE_S)
    # Each offer may return in a fork, whose own story then takes over.
    if run.name == run.script:
        crashes.before("end", "")
    if run.name == run.script:
        run.offer("end", partial(damage.endings, cluster))
    if run.name == run.script:
        cluster.has_begun = False
        await _judge_script(cluster)


async def _judge_script(cluster: Cluster) -> None:
    """Without a fault, a replica also remembers the producers of deleted records."""
    await cluster.lead(VICTIM)
    for topic in cluster.client.ledger.topics.values():
        await verdicts.knows_retry(cluster.client, topic)
    await verdicts.is_whole(cluster, seeks=True)
