"""Runs a few seeds of backups and restores, and tests that they reach the rarer paths and find a deliberate bug."""

from __future__ import annotations

import pytest

from tests.simulation.backup.mutations import HUNTS
from tests.simulation.backup.scenario import SCENARIO

pytestmark = pytest.mark.timeout(1_200)  # several seeds, on a machine that may be busy

PATHS = {
    "compacted logs copied again",
    "cuts that fail",
    "cuts with commits that lack markers",
    "ledger parts",
    "markers that a restore adds",
    "merges",
    "objects of one partition",
    "objects of the backup deleted",
    "partial points",
    "points thinned out",
    "queues restored",
    "records that a copier finds after a restore",
    "restores that outlast their faults",
    "rounds without a complete point",
    "runs that wait for the garbage",
    "targets that share the store",
    "topics created again",
    "topics restored",
    "trails cut back",
    "uploads of several steps",
}


def actions_of(seed: int) -> set[str]:
    outcome = SCENARIO.simulate(seed)
    assert not outcome.violations, f"make sim SCENARIO=backup SEED={seed}"
    return set(outcome.actions)


@pytest.mark.core
def test_a_seed_breaks_nothing() -> None:
    assert {"complete points", "clusters restored"} <= actions_of(1)


@pytest.mark.long
@pytest.mark.parametrize(
    "seed", [724_130_497, 724_130_695], ids=["one entry switches tiering twice", "a batch spans a point's end"]
)
def test_a_rare_order_of_events_breaks_nothing(seed: int) -> None:
    assert "complete points" in actions_of(seed)


@pytest.mark.nightly
def test_the_seeds_reach_the_rarer_paths() -> None:
    """Histories change with each commit, so seeds are run until each path was taken."""
    lacking = set(PATHS)
    for seed in range(2, 80):
        if not (lacking := lacking - actions_of(seed)):
            return
    pytest.fail(f"no seed has {lacking}")


def test_a_deliberate_bug_is_found() -> None:
    """`make sim-bugs` searches for the others."""
    assert "O12" in HUNTS.detect("put_an_object_for_each_partition").invariants


@pytest.mark.core
def test_each_invariant_has_a_deliberate_bug() -> None:
    assert {each.invariant for each in HUNTS.by_name.values()} == {f"O{number}" for number in range(9, 14)}
