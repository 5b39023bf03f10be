"""Which stalls earn a node more time, and for how long."""

from __future__ import annotations

import pytest

from raftkafka.adapters.raft.allowances import Allowances
from raftkafka.adapters.raft.stall_allowance import FACTOR, HOLD_S, STALL_MAX_S, StallAllowance


def after(*stalls_s, running_s=0.1):
    """An allowance that has seen these stalls, and the time at which the last one ended."""
    allowance, now = StallAllowance(stall_min_s=0.1), 0.0
    for stall_s in stalls_s:
        now += running_s + stall_s
        allowance.stalled(stall_s, now)
    return allowance, now


@pytest.mark.parametrize(
    ("stalls_s", "running_s", "slack_s"),
    [
        pytest.param([60], 0.1, 0, id="one freeze"),
        pytest.param([0.09] * 100, 0.01, 0, id="jitter"),
        pytest.param([1, 1, 1], 3, 0, id="freezes far apart"),
        pytest.param([1, 1], 0.1, 2, id="a pattern"),
        pytest.param([4, 4], 6, 8, id="a slow pattern"),
        pytest.param([0.1, 0.1, 5], 0.1, 0.4, id="a freeze on a busy machine"),
        pytest.param([3, 3, 0.2], 0.1, 6, id="a shorter stall"),
        pytest.param([60] * 9, 1, FACTOR * STALL_MAX_S, id="the limit"),
    ],
)
def test_slack(stalls_s, running_s, slack_s):
    allowance, now = after(*stalls_s, running_s=running_s)
    assert allowance.slack_s(now) == pytest.approx(slack_s)


def test_it_tightens_when_the_stalls_end():
    allowance, now = after(1, 1)
    assert allowance.slack_s(now + HOLD_S + 1.9) == 2
    assert allowance.slack_s(now + HOLD_S + 2.1) == 0


def test_short_stalls_do_not_keep_a_long_slack():
    allowance, now = after(3, 3, *[0.2] * 100)
    assert allowance.slack_s(now) == pytest.approx(0.4)


def slow_peers(*peers):
    allowances = Allowances(stall_min_s=0.1)
    for now in (0, 1.5, 3):
        for peer in peers:
            allowances.heard(peer, now, next_within_s=0.5)
    return allowances


def test_a_slow_peer_earns_no_time_for_the_others():
    allowances = slow_peers(2)
    assert (allowances.slack_s(2, 3), allowances.slack_s(3, 3), allowances.largest_slack_s(3)) == (2, 0, 2)


@pytest.mark.parametrize(
    ("slow", "others", "slack_s"),
    [
        ([2], [2, 3], 0),
        ([2, 3], [2, 3], 2),
        ([2, 3], [2, 3, 4, 5], 0),
        ([2, 3, 4], [2, 3, 4, 5], 2),
        ([2, 3], [2, 3, 4], 2),
    ],
)
def test_a_majority_is_as_slow_as_its_quickest_members(slow, others, slack_s):
    assert slow_peers(*slow).majority_slack_s(others, 3) == slack_s


def test_restarts_are_no_stalls():
    allowances = Allowances(stall_min_s=0.1)
    for now in (0, 2, 4):
        allowances.heard(2, now, next_within_s=0.5)
        allowances.left(2)
    assert allowances.slack_s(2, 4) == 0


def test_peers_are_not_blamed_for_a_stall_of_this_node():
    allowances = Allowances(stall_min_s=0.1)
    for now in (0, 1.5):
        allowances.heard(2, now, next_within_s=0.5)
    allowances.sleep_until(1.6)
    allowances.heard(2, 3.6, next_within_s=0.5)
    assert (allowances.take_missed_s(3.6), allowances.take_missed_s(3.6), allowances.slack_s(2, 3.6)) == (2, 0, 0)
