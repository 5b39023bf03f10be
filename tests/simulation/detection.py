"""Counts the seeds that a scenario needs until a checker detects a deliberate bug."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import AbstractContextManager
from functools import partial
from typing import Any, NamedTuple

from raftkafka.model.compiled.loader import obstacle
from tests.simulation.run import Scenario
from tests.simulation.task_failures import CONTAINED
from tests.simulation.uncompiled import needs_sources, on_sources

Bug = AbstractContextManager[None]
"""A deliberate bug, which is present while the context is open."""


class Hunt(NamedTuple):
    """A bug, and the runs that search for it. With an `invariant`, only a seed that violates this one counts.

    A `story` runs in place of the scenario, for a bug that the scenario cannot reach.
    """

    bug: Callable[[], Bug]
    invariant: str = ""
    faults: tuple[str, ...] | None = None
    seed_step: int = 1
    story: Scenario | None = None


class Detection(NamedTuple):
    """`seeds` is None if no seed detected the bug."""

    name: str
    seeds: int | None
    invariants: tuple[str, ...]


class MutationOutOfDateError(Exception):
    """The mutation no longer fits the code: it raises instead of misbehaving."""


class Hunts:
    """The bugs that one scenario must find, each within `seeds_max` seeds."""

    def __init__(
        self, scenario: Scenario, *bugs: Hunt | Callable[[], Bug], seeds_max: int = 200, faults_s: float | None = None
    ) -> None:
        hunts = [each if isinstance(each, Hunt) else Hunt(each) for each in bugs]
        self.scenario = scenario
        self.by_name = {each.bug.__name__: each for each in hunts}
        self._seeds_max = seeds_max
        self._faults_s = faults_s

    def detect(
        self, name: str, seeds_max: int | None = None, *, first: int = 1, faults_s: float | None = None
    ) -> Detection:
        """Run seeds with the bug until a checker finds it. A bug in compiled code runs in a process that has the sources.

        Raises:
            MutationOutOfDateError: a violation only shows that the mutation no longer fits the code.
        """
        search = name, seeds_max, first, faults_s
        if not needs_sources(self.by_name[name].bug):
            try:
                return self._search(*search)
            except MutationOutOfDateError:
                # The bug may set an attribute that the objects of a compiled class cannot have.
                if obstacle() is not None:
                    raise
        return on_sources(_search_in, self._listed_as(name), *search)

    def _listed_as(self, bug: str) -> str:
        from tests.simulation.scenarios import HUNTS

        found = [scenario for scenario, hunts in HUNTS.items() if hunts is self]
        assert found, f"{bug} needs the sources, but another process finds only the hunts of scenarios.HUNTS"
        return found[0]

    def _search(self, name: str, seeds_max: int | None, first: int, faults_s: float | None) -> Detection:
        hunt = self.by_name[name]
        scenario = hunt.story or self.scenario
        simulate = partial(scenario.simulate, faults_s=faults_s or self._faults_s, faults=hunt.faults)
        for count in range(seeds_max or self._seeds_max):
            with hunt.bug():
                found = simulate((first + count) * hunt.seed_step).violations
            if misfits := [each for each in found if "TypeError(" in each or "AttributeError(" in each]:
                raise MutationOutOfDateError(f"{name}: {misfits[0]}")
            found = [each for each in found if CONTAINED not in each]  # a checker must see the effect of the bug
            invariants = tuple(dict.fromkeys(each.split(":")[0] for each in found))
            if hunt.invariant in invariants or (found and not hunt.invariant):
                return Detection(name, count + 1, invariants)
        return Detection(name, None, ())


def _search_in(scenario: str, *search: Any) -> Detection:
    from tests.simulation.scenarios import HUNTS

    return HUNTS[scenario]._search(*search)


def apply_all_bugs() -> None:
    """Raises an exception if a bug replaces something that does not exist."""
    from tests.simulation.scenarios import HUNTS

    for hunt in [hunt for hunts in HUNTS.values() for hunt in hunts.by_name.values()]:
        with hunt.bug():
            pass
