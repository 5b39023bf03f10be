"""Runs all features together, and tests that each of them acts and is checked there."""

from __future__ import annotations

import pytest

from tests.simulation.everything.mutations import HUNTS
from tests.simulation.everything.rights import Attempt, check
from tests.simulation.everything.scenario import SCENARIO

pytestmark = pytest.mark.timeout(1_200)  # several long seeds, on a machine that may be busy

ACTIONS = {
    "committed transactions",
    "records compacted away",
    "commits of the classic group",
    "grants",
    "confirmed ACCEPT",
    "move to balance",
    "records copied",
    "heads committed",
    "Produce admitted at the source",
    *[f"Fetch admitted at the {side}" for side in ("source", "target")],
    *[f"{api} refused at the {side}" for api in ("Produce", "Fetch", "ShareFetch") for side in ("source", "target")],
}


def test_every_feature_acts_in_one_run() -> None:
    """Histories change with each commit, so seeds are run until one has all these actions."""
    for seed in range(29, 49):
        outcome = SCENARIO.simulate(seed)
        assert not outcome.violations, f"make sim SCENARIO=everything SEED={seed}"
        if outcome.faults and outcome.actions.keys() >= ACTIONS:
            return
    pytest.fail(f"the last seed lacks {ACTIONS - outcome.actions.keys()}")


def test_a_deliberate_bug_is_found() -> None:
    """`make sim-bugs` searches for those of the other features."""
    assert "A1" in HUNTS.detect("remember_revoked_rights").invariants


@pytest.mark.core
@pytest.mark.parametrize(
    ("is_admitted", "expected", "stored", "violated"),
    [
        (True, {False}, set(), ["A1"]),
        (False, {True}, set(), ["A2"]),
        (False, {False}, {b"x"}, ["A3"]),
        (True, {False, True}, {b"x"}, []),
        (False, {False, True}, set(), []),
    ],
)
def test_a_verdict_must_fit_the_acls_and_the_logs(is_admitted, expected, stored, violated) -> None:
    assert [each[:2] for each in check([Attempt("a write", is_admitted, expected, b"x")], stored)] == violated
