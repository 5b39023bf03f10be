"""How many records a fetch gets if the broker chooses."""

import pytest

from raftkafka.share.portions import Pace


def test_without_a_pace_only_waiting_workers_limit_a_fetch():
    pace = Pace()
    assert pace.portion(24, members=4) is None
    pace.is_contested = True
    assert (pace.portion(24, members=4), pace.portion(24, members=1)) == (1, None)


@pytest.mark.parametrize(
    ("records", "seconds", "waiting", "portion"),
    [(1, 2, 3, 1), (1, 2, 24, 3), (500, 2, 100_000, 12_500), (500, 0.25, 24, 2_000)],
)
def test_slow_jobs_are_divided_and_quick_ones_are_not(records, seconds, waiting, portion):
    pace = Pace()
    pace.note(records, seconds)
    assert pace.portion(waiting, members=4) == portion


def test_one_slow_job_after_many_quick_ones_shrinks_the_portions():
    pace = Pace()
    for _ in range(100):
        pace.note(500, 0.01)
    pace.note(1, 4)
    assert pace.portion(24, members=4) == 3
