"""The scenario `journal` is cheap, so CI runs more of its seeds than of the others."""

from __future__ import annotations

from collections import Counter

from tests.simulation.journal.disk import WORKS
from tests.simulation.journal.scenario import SCENARIO


def test_a_crash_in_any_kind_of_work_breaks_no_promise():
    actions: Counter[str] = Counter()
    for seed in range(1, 151):
        outcome = SCENARIO.simulate(seed)
        assert not outcome.violations, f"make sim SCENARIO=journal SEED={seed}"
        actions.update(outcome.actions)
    assert [each for each in WORKS if not actions[f"crash during {each}"]] == []
    assert actions["failed write"]
    assert actions["wrap of the journal"]
    assert actions["write during a held checkpoint"]
