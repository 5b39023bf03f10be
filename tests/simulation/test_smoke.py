"""Runs a few seeds of the whole cluster. `make sim` runs any number."""

from __future__ import annotations

import pytest

from tests.simulation.ordinary import SCENARIO
from tests.simulation.run import Outcome

SMOKE_FAULTS_S = 12.0


def _explain(outcome: Outcome) -> str:
    lines = "\n  ".join(outcome.violations)
    return f"seed {outcome.seed}:\n  {lines}\nreplay: make sim SEED={outcome.seed} SECONDS_OF_FAULTS={SMOKE_FAULTS_S:g}"


@pytest.mark.parametrize(
    "seed",
    [
        pytest.param(1, marks=pytest.mark.core),
        2,
        *[pytest.param(each, marks=pytest.mark.nightly) for each in (3, 4, 5)],
    ],
)
def test_a_seed_breaks_nothing(seed: int) -> None:
    outcome = SCENARIO.simulate(seed, faults_s=SMOKE_FAULTS_S)
    assert not outcome.violations, _explain(outcome)
    assert outcome.acknowledged


def test_without_faults_everything_is_acknowledged_and_read() -> None:
    outcome = SCENARIO.simulate(1_000, faults_s=5.0, faults=("clock_jump",))
    assert not outcome.violations, _explain(outcome)
    assert outcome.unacknowledged == 0
    assert outcome.acknowledged > 50
