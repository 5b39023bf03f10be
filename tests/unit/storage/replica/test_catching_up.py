"""Which followers count as complete, and for how long they hold back an expiry (I3)."""

from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.replica.catching_up import CatchingUp

DAY_MS = 86_400_000


def test_a_follower_is_complete_only_in_the_broker_epoch_in_which_it_was_noted():
    followers = CatchingUp()
    followers.note(2, 5, 10)
    assert [followers.is_complete(*each) for each in ((2, 5), (2, 6), (3, 5))] == [True, False, False]
    followers.note(2, 6, 0)
    followers.note(2, 5, 50)  # a delayed fetch
    assert [followers.is_complete(2, each) for each in (5, 6)] == [False, True]
    assert followers.first_needed(now_ms=0, delete_retention_ms=0) == 0


def test_the_slowest_follower_counts_until_it_has_stood_still_for_the_retention_of_tombstones():
    followers = CatchingUp()
    followers.note(2, 1, 10)
    followers.note(3, 1, 20)
    assert followers.first_needed(now_ms=0, delete_retention_ms=DAY_MS) == 10
    followers.note(3, 1, 21)
    assert followers.first_needed(now_ms=DAY_MS - 1, delete_retention_ms=DAY_MS) == 10
    assert followers.first_needed(now_ms=DAY_MS, delete_retention_ms=DAY_MS) == 21
    followers.forget(3)
    assert followers.first_needed(now_ms=DAY_MS, delete_retention_ms=DAY_MS) == INT64_MAX


def test_a_clock_that_was_far_ahead_holds_nothing_back_for_longer():
    followers = CatchingUp()
    followers.note(2, 1, 10)
    for now_ms in 100 * DAY_MS, 0:
        assert followers.first_needed(now_ms=now_ms, delete_retention_ms=DAY_MS) == 10
    assert followers.first_needed(now_ms=DAY_MS, delete_retention_ms=DAY_MS) == INT64_MAX
