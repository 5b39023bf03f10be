"""The benchmark of delayed delivery gives every figure, and its verdicts can be negative."""

from __future__ import annotations

import pytest

from benchmarks.schedules.__main__ import Plan, measure, timing
from benchmarks.schedules.clients import Arrival


@pytest.mark.nightly
@pytest.mark.timeout(300)
def test_each_record_arrives_once_across_the_failover(tmp_path):
    figures = {each.name: each.value for each in measure(Plan(2_000, 100, 3, 1, tmp_path))}
    assert [figures.pop(f"records that are {what}") for what in ("early", "missing", "repeated")] == [0, 0, 0]
    assert len(figures) == 9
    assert all(value > 0 for value in figures.values())


def test_late_and_early_records_and_a_long_pause_miss_their_targets():
    punctual = [Arrival(at, 1_000 * at, 1_000 * at + 50) for at in range(20)]
    assert all(each.is_met for each in timing(punctual, 10_000))
    faulty = [Arrival(0, 0, -1), Arrival(1, 1_000, 3_000), Arrival(2, 11_000, 21_000)]
    assert [(each.value, each.is_met) for each in timing(faulty, 10_000)][1:] == [
        (2_000, False),
        (11, False),
        (1, False),
    ]
