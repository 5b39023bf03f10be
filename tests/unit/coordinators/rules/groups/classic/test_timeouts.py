"""When the sessions, joins and syncs of a classic group time out. A session has 10 s, and a rebalance 60 s."""

from __future__ import annotations

import pytest

from raftkafka.coordinators.rules.groups.effects import GroupState
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.rules.groups.classic.watched import Watched

E = ErrorCode
S = GroupState
LONG = {"session_timeout_ms": 1_000_000}


@pytest.fixture
def group() -> Watched:
    return Watched()


def happens_after(group: Watched, seconds: float, condition) -> bool:
    """Whether the condition becomes true at exactly this time, and not in a scan just before."""
    group.advance(seconds - 0.25)
    group.take(group.group.expire(group.now))
    before = condition()
    group.advance(0.25)
    return condition() and not before


def is_removed_after(group: Watched, seconds: float, member_id: str) -> bool:
    return happens_after(group, seconds, lambda: member_id not in group.group.members)


def is_answered_after(group: Watched, seconds: float, ticket) -> bool:
    return happens_after(group, seconds, lambda: ticket in group.answers)


def test_only_an_accepted_request_of_the_member_itself_renews_its_session():
    requests = {
        "heartbeat": (lambda g, m: g.beat(m), True),
        "commit": (lambda g, m: g.may_commit(m), True),
        "sync": (lambda g, m: g.sync(m, 1), True),
        "repeated join": (lambda g, m: g.join(m), True),
        "old heartbeat": (lambda g, m: g.beat(m, 0), False),
        "old commit": (lambda g, m: g.may_commit(m, 0), False),
        "old sync": (lambda g, m: g.sync(m, 0), False),
        "transaction": (lambda g, m: g.group.may_commit(m, None, 1, now=g.now, in_transaction=True), False),
    }
    for name, (request, renews) in requests.items():
        group = Watched()
        _, follower = group.stable(None, None)
        group.advance(4)
        request(group, follower)
        assert is_removed_after(group, 10 if renews else 6, follower), name


def test_a_session_begins_with_the_response_to_the_join_and_the_sync_of_the_leader_does_not_renew_it(group):
    leader, follower = group.joined(None, None)
    group.advance(4)
    group.assigned([leader])
    assert is_removed_after(group, 6, follower)


def test_a_member_does_not_expire_while_it_waits_for_its_assignment(group):
    leader, follower = group.joined(None, None)
    group.sync(follower, 1)
    for _ in range(3):
        group.advance(8)
        group.beat(leader)
    group.sync(leader, 1)
    group.settle()
    assert is_removed_after(group, 10, follower)


def test_a_member_whose_waiting_request_is_refused_can_expire_again():
    syncing = Watched()
    (member,) = syncing.joined(None)
    syncing.sync(member, 1)
    syncing.settle(E.NOT_COORDINATOR)
    assert is_removed_after(syncing, 10, member)
    joining = Watched()
    joining.stable("i")
    joining.advance(3)
    joining.join(instance="i")
    joining.advance(4)
    joining.settle(E.NOT_COORDINATOR)
    assert is_removed_after(joining, 10, *joining.ids_of_members)


def test_the_session_of_a_restarted_static_member_begins_once_its_id_is_stored(group):
    group.stable("i")
    group.advance(4)
    group.join(instance="i")
    group.advance(20)
    group.settle()
    assert is_removed_after(group, 10, *group.ids_of_members)


def test_a_join_sets_both_timeouts_of_a_member():
    for given, stored in ((-1, 7_000), (0, 0), (5, 5)):
        group = Watched()
        (member,) = group.stable(None)
        group.join(member, session_timeout_ms=7_000, rebalance_timeout_ms=given)
        (found,) = group.group.snapshot().members
        assert (found.session_timeout_ms, found.rebalance_timeout_ms) == (7_000, stored)


def test_the_limits_of_the_session_timeout_are_allowed(group):
    for session_ms in (6_000, 1_800_000):
        assert group.code(group.join(session_timeout_ms=session_ms)) is E.MEMBER_ID_REQUIRED


def test_each_unused_member_id_lasts_and_keeps_the_group_for_one_session(group):
    member_id = group.answers[group.join()].member_id
    group.join(session_timeout_ms=30_000)
    group.advance(10)
    assert group.code(group.join(member_id)) is E.UNKNOWN_MEMBER_ID
    assert happens_after(group, 20, lambda: group.group.is_idle)


def test_each_initial_delay_with_a_newcomer_is_followed_by_another_up_to_the_rebalance_timeout():
    for rebalance_s, newcomers, ends_s in ((60, 0, 3), (60, 1, 6), (60, 2, 9), (7, 2, 7), (6, 2, 6), (2, 1, 3)):
        group = Watched()
        began_s, (_, first) = group.time_s, group.enter(rebalance_timeout_ms=rebalance_s * 1000)
        for number in range(newcomers):
            group.advance(3 if number else 1)
            group.enter()
        assert is_answered_after(group, began_s + ends_s - group.time_s, first), (rebalance_s, newcomers)


def test_a_rebalance_waits_for_the_longest_timeout_of_its_members_and_no_newcomer_extends_it(group):
    _, follower = group.stable(None, None, **LONG)
    _, waiting = group.enter(rebalance_timeout_ms=7_000)
    group.enter(rebalance_timeout_ms=7_000)
    assert is_answered_after(group, 60, waiting)
    assert (follower in group.ids_of_members, len(group.answers[waiting].members)) == (False, 2)


def test_neither_a_departure_nor_a_restart_extends_a_rebalance(group):
    leader, leaving, _, _ = group.stable(None, None, None, "i", **LONG)
    waiting = group.join(leader)
    group.advance(10)
    group.leave(leaving)
    group.leave(group.answers[group.join()].member_id)
    group.join(instance="i")
    assert is_answered_after(group, 50, waiting)


def test_only_a_new_member_waits_at_most_five_minutes(group):
    slow = {"rebalance_timeout_ms": 900_000, **LONG}
    leader, _ = group.stable(None, None, **slow)
    known = group.join(leader, **slow)
    new = group.join(instance="i")
    assert is_answered_after(group, 300, new)
    assert (group.code(new), group.answers[new].member_id) == (E.UNKNOWN_MEMBER_ID, "")
    assert is_answered_after(group, 600, known)


def test_a_rebalance_ends_when_the_session_of_the_last_missing_member_does(group):
    leader, _ = group.stable(None, None)
    assert is_answered_after(group, 10, group.join(leader))


def test_a_group_with_only_absent_static_members_waits_for_them(group):
    static, other = group.stable("i", None, session_timeout_ms=100_000)
    group.leave(other)
    group.advance(70)
    assert (group.group.state, group.group.generation, group.ids_of_members) == (S.PREPARING_REBALANCE, 1, [static])
    assert happens_after(group, 30, lambda: group.group.state is S.EMPTY)


@pytest.mark.parametrize("silent", [0, 1], ids=["leader", "follower"])
def test_a_member_that_never_syncs_is_removed_at_the_rebalance_timeout(group, silent):
    members = group.joined(None, None, **LONG)
    group.sync(members[1 - silent], 1)
    group.settle()
    assert is_removed_after(group, 60, members[silent])
    assert (group.ids_of_members, group.group.state) == ([members[1 - silent]], S.PREPARING_REBALANCE)


def test_the_end_of_the_time_to_sync_leaves_a_group_alone_whose_members_have_synced(group):
    members = group.stable(None, None, **LONG)
    group.advance(200)
    assert (group.ids_of_members, group.group.state) == (members, S.STABLE)


def test_a_static_member_that_has_missed_a_generation_need_not_sync_for_it(group):
    other, static = group.joined(None, "i", **LONG)
    group.leave(group.enter()[0])
    group.join(other, **LONG)
    group.advance(60)
    group.assigned([other])
    group.advance(60)
    assert (group.ids_of_members, group.group.state, group.group.generation) == ([other, static], S.STABLE, 2)


def test_the_next_scan_is_at_the_next_deadline_but_not_within_the_gap(group):
    group.stable(None)
    for gap_s, wait_s in ((1, 10), (12, 12)):
        group.group.expire(group.now, gap_s=gap_s)
        assert group.group.due_s == group.time_s + wait_s
