"""How many records a fetch gets if the broker chooses, and when it may get a suspect."""

import pytest

from raftkafka.coordinators.rules.shares.delivery import TURN_MS, has_turn
from raftkafka.coordinators.rules.shares.portions import Pace
from raftkafka.settings.values import ShareGroupSettings

USUAL = ShareGroupSettings()


def test_without_a_pace_only_idle_workers_limit_a_fetch():
    pace = Pace()
    assert pace.portion(24, 4, USUAL, 0) is None
    pace.is_contested = True
    assert (pace.portion(24, 4, USUAL, 0), pace.portion(24, 1, USUAL, 0)) == (1, None)


@pytest.mark.parametrize(
    ("records", "seconds", "waiting", "portion"),
    [(1, 2, 3, 1), (1, 2, 24, 3), (1, 2, 2_000, 12), (100, 2, 50_000, 250), (500, 0.25, 24, 2_000)],
)
def test_slow_jobs_are_divided_within_their_locks_and_quick_ones_are_not(records, seconds, waiting, portion):
    pace = Pace()
    pace.note(records, 0, seconds)
    assert pace.portion(waiting, 4, USUAL, seconds) == portion


def test_one_slow_job_after_many_quick_ones_shrinks_the_portions():
    pace = Pace()
    for _ in range(100):
        pace.note(500, 0, 0.01)
    pace.note(1, 0, 4)
    assert pace.portion(24, 4, USUAL, 4) == 3


def test_idle_workers_share_a_burst_unless_the_rate_is_high():
    pace = Pace()
    pace.is_contested = True
    for _ in range(20):
        pace.note(500, 0, 0.01)
    assert [pace.portion(24, 4, USUAL, now_s) for now_s in (0.01, 10)] == [500, 3]
    assert pace.portion(50_000, 4, USUAL, 10) == 6_250


def test_brokers_take_turns_with_gaps():
    turns = [[rank for rank in range(3) if has_turn(rank, 3, at)] for at in range(0, 3 * TURN_MS, TURN_MS // 4)]
    assert turns == [each for rank in range(3) for each in ([rank], [rank], [rank], [])]
    assert all(has_turn(0, 1, at) for at in range(TURN_MS))
