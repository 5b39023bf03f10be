"""Runs a few seeds of the careless operator, and tests that they reach each mistake and remedy, and find deliberate bugs."""

from __future__ import annotations

import pytest

from tests.simulation.careless import last_copy, mistakes, restores
from tests.simulation.careless.mutations import HUNTS
from tests.simulation.careless.scenario import SCENARIO

pytestmark = pytest.mark.timeout(1_200)  # several seeds, on a machine that may be busy

PATHS = {
    *mistakes.NAMES,
    mistakes.LATE,
    "clocks set back",
    "clocks set forward",
    "copies that take over",
    "deletions of segments checked",
    "deletions of the backup's objects checked",
    "deletions of tiered objects checked",
    "rehearsals beside the original",
    "rehearsals while the original is stopped",
    "remedy: a restore with --partial",
    "remedy: another leader",
    "remedy: objects put back",
    "remedy: records deleted",
    "remedy: takeover with a waiver",
    "remedy: takeover with adopt",
    "remedy: takeover with keep",
    "remedy: the retention raised",
    "remedy: the right store",
    "restored records checked",
    "restores of a topic that succeed",
    "restores of everything that succeed",
    "restores that ask",
    "restores that fail",
    "restores that name what they lack",
}


def reached_by(seed: int, faults: tuple[str, ...] | None = None) -> set[str]:
    outcome = SCENARIO.simulate(seed, faults=faults)
    assert not outcome.violations, f"make sim SCENARIO=careless SEED={seed} FAULTS={','.join(faults or ())}"
    return {*outcome.actions, *outcome.faults}


@pytest.mark.long
def test_a_seed_follows_advice_and_loses_nothing() -> None:
    reached = reached_by(1, ("empty_store",))
    assert "deletions of segments checked" in reached
    assert any(each.startswith("remedy: ") for each in reached)


@pytest.mark.nightly
def test_the_seeds_reach_each_mistake_and_remedy() -> None:
    """A remedy is taken from the text of a message, so a new wording could silence it."""
    lacking = set(PATHS)
    for seed in range(1, 400):
        if not (lacking := lacking - reached_by(seed)):
            return
    pytest.fail(f"no seed has {lacking}")


@pytest.mark.nightly
@pytest.mark.parametrize("name", ["remove_without_seeing_the_store", "restore_what_expires_at_once"])
def test_a_deliberate_bug_is_found(name: str) -> None:
    """`make sim-bugs` searches for the others."""
    assert HUNTS.detect(name).seeds is not None


@pytest.mark.core
def test_each_check_has_a_deliberate_bug() -> None:
    assert {each.invariant for each in HUNTS.by_name.values()} == {last_copy.RULE, restores.RULE, "O10"}
