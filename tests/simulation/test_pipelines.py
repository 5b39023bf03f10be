"""Producers like librdkafka's lose and repeat nothing, and do so if a leader does not pass its refusals on."""

from __future__ import annotations

from collections import Counter

import pytest

from tests.simulation.pipelines.mutations import HUNTS
from tests.simulation.pipelines.scenario import SCENARIO


def test_full_disks_and_changes_of_leader_raise_no_epoch():
    errors: Counter[str] = Counter()
    for seed in range(1, 7):
        outcome = SCENARIO.simulate(seed, faults=("disk_full", "kill_several", "pause"))
        assert not outcome.violations, f"seed {seed}"
        errors.update(outcome.actions)
    assert {"KAFKA_STORAGE_ERROR", "NOT_LEADER_OR_FOLLOWER", "NOT_ENOUGH_REPLICAS"} <= set(errors)


@pytest.mark.timeout(1_200)  # many seeds, on a machine that may be busy
@pytest.mark.parametrize("name", HUNTS.by_name)
def test_a_deliberate_bug_is_found(name):
    assert HUNTS.detect(name, first=7).seeds is not None
