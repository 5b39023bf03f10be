"""The scenario `keys`."""

from __future__ import annotations

import pytest

from tests.simulation.keys.mutations import HUNTS
from tests.simulation.keys.scenario import SCENARIO


@pytest.mark.parametrize("seed", [1, *[pytest.param(each, marks=pytest.mark.nightly) for each in range(2, 6)]])
def test_a_seed_breaks_nothing(seed: int) -> None:
    outcome = SCENARIO.simulate(seed)
    assert not outcome.violations, f"make sim SCENARIO=keys SEED={seed}: {outcome.violations}"
    assert outcome.actions["serial attempts"]


def test_a_deliberate_bug_is_found() -> None:
    assert HUNTS.detect("ignore_the_locks_of_an_earlier_leader").seeds is not None
