"""The pace of a group's workers is a moving average, and only instant jobs are delivered in bulk."""

from raftkafka.coordinators.rules.shares.portions import Pace
from raftkafka.settings.values import ShareGroupSettings


def test_one_slow_job_counts_an_eighth_and_two_members_already_share():
    pace = Pace()
    pace.note(1, 0, 1)
    pace.note(1, 1, 10)
    assert pace.portion(1_000, 2, ShareGroupSettings(record_lock_duration_ms=16_000), 10) == 6


def test_a_bulk_takes_less_than_a_second():
    for records, is_bulk in (2_000, False), (2_001, True):
        pace = Pace()
        pace.note(records, 0, 1)
        assert pace.is_bulk(500) is is_bulk
