"""Commits complete in offset order, and no waiter is left in a table."""

from __future__ import annotations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.model.errors import ErrorCode
from raftkafka.storage.replica.waiters import CommitQueue, FetchWaiters


@given(st.lists(st.integers(1, 5), max_size=20), st.lists(st.integers(0, 60), max_size=10))
def test_exactly_what_lies_below_the_watermark_is_answered_in_order(sizes, watermarks):
    queue, done, offset = CommitQueue(), [], 0
    lasts = []
    for size in sizes:
        offset += size
        last = offset - 1
        lasts.append(last)
        queue.add(last, lambda last, code: done.append((last, code)), last)
    highest = 0
    for watermark in watermarks:
        queue.complete(watermark)
        highest = max(highest, watermark)
        assert done == [(last, ErrorCode.NONE) for last in lasts if last < highest]
    queue.fail(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    assert [last for last, _ in done] == lasts
    assert len(queue) == 0


def test_a_discarded_wait_is_not_answered():
    queue, done = CommitQueue(), []
    queue.add(3, list.append, done)
    queue.discard(list.append, done)
    queue.discard(list.append, done)
    queue.complete(10)
    queue.fail(ErrorCode.UNKNOWN_SERVER_ERROR)
    assert done == []


class Heard:
    def __init__(self) -> None:
        self.urgent: list[bool] = []

    def news(self, *, urgent: bool) -> None:
        self.urgent.append(urgent)


@pytest.mark.parametrize(
    ("news", "heard"),
    [
        ("log_end_moved", [[True], []]),
        ("watermark_moved", [[False], [True]]),
        ("role_changed", [[True], [True]]),
    ],
)
def test_followers_hear_of_the_log_end_and_consumers_of_the_watermark(news, heard):
    waiters = FetchWaiters()
    both = [Heard(), Heard()]
    waiters.join(both[0], follower=True)
    waiters.join(both[1], follower=False)
    getattr(waiters, news)()
    assert [each.urgent for each in both] == heard
    # An urgent notification removes the waiter; it is not notified again until it rejoins.
    assert len(waiters) == 2 - sum(each.count(True) for each in heard)
    for number, each in enumerate(both):
        waiters.join(each, follower=number == 0)
        waiters.leave(each)
    waiters.role_changed()
    assert [each.urgent for each in both] == heard
