"""Runs a few seeds of tiered storage, and tests that they reach its rarer paths and find a deliberate bug."""

from __future__ import annotations

import pytest

from tests.simulation.tiers.mutations import HUNTS
from tests.simulation.tiers.scenario import SCENARIO

pytestmark = pytest.mark.timeout(1_200)  # several seeds, on a machine that may be busy

PATHS = {
    "abandoned objects deleted",
    "chunks of several parts",
    "chunks with aborted transactions",
    "deletions of records",
    "leaders that start again after the head",
    "logs that start with producers",
    "looks after disk pressure",
    "looks at a full cache",
    "lookups in the store",
    "pages",
    "parts of several blocks",
    "reads from the store",
    "reads that the store fails",
    "records of the late share group",
    "rival refused",
    "tiering switched",
    "topics created again",
}


def actions_of(seed: int) -> set[str]:
    outcome = SCENARIO.simulate(seed)
    assert not outcome.violations, f"make sim SCENARIO=tiers SEED={seed}"
    return set(outcome.actions)


@pytest.mark.core
def test_a_seed_breaks_nothing() -> None:
    assert "heads committed" in actions_of(1)


@pytest.mark.long
@pytest.mark.parametrize("seed", [20_071, 20_237], ids=["a repeated truncation", "retention above the watermark"])
def test_a_rare_order_of_events_breaks_nothing(seed: int) -> None:
    assert "heads committed" in actions_of(seed)


@pytest.mark.long
def test_the_seeds_reach_the_rarer_paths() -> None:
    """Histories change with each commit, so seeds are run until each path was taken."""
    lacking = set(PATHS)
    for seed in range(2, 80):
        if not (lacking := lacking - actions_of(seed)):
            return
    pytest.fail(f"no seed has {lacking}")


def test_a_deliberate_bug_is_found() -> None:
    """`make sim-bugs` searches for the others."""
    assert "O4" in HUNTS.detect("free_the_disk_before_the_upload").invariants


@pytest.mark.core
def test_each_invariant_has_a_deliberate_bug() -> None:
    assert {each.invariant for each in HUNTS.by_name.values()} == {f"O{number}" for number in range(1, 11)}
