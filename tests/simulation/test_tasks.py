"""The scenario `tasks`."""

from __future__ import annotations

import pytest

from tests.simulation.tasks.mutations import HUNTS
from tests.simulation.tasks.scenario import SCENARIO


@pytest.mark.parametrize("seed", [3, *[pytest.param(each, marks=pytest.mark.nightly) for each in (1, 2, 4, 5)]])
def test_a_seed_breaks_nothing(seed: int) -> None:
    outcome = SCENARIO.simulate(seed)
    assert not outcome.violations, f"make sim SCENARIO=tasks SEED={seed}: {outcome.violations}"
    assert outcome.actions["ticks"]
    assert outcome.actions["jobs that end done"]


@pytest.mark.parametrize(
    "name",
    ["pass_letters_without_sending_them", "read_the_marks_only_once", "give_each_ticker_its_own_transactional_id"],
)
def test_a_deliberate_bug_is_found(name: str) -> None:
    assert HUNTS.detect(name).seeds is not None
