"""Who is admitted to a classic group, who leads it, and what its waiting requests are told."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.coordinators.rules.groups.classic import restoring
from raftkafka.coordinators.rules.groups.effects import Client, GroupLimits, GroupState
from raftkafka.coordinators.rules.groups.history import EVENT_MAX_CHARS
from raftkafka.coordinators.rules.groups.records import StoredGroup
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.rules.groups.classic.watched import Watched
from tests.unit.coordinators.rules.groups.driver import CLIENT, LIMITS, protocols

E = ErrorCode
S = GroupState


@pytest.fixture
def group() -> Watched:
    return Watched()


def subscribed(membership):
    membership.subscriptions.read()
    return membership.subscriptions.topics


# Admission


def test_a_client_that_does_not_expect_an_id_joins_at_once(group):
    ticket = group.join_as(replace(CLIENT, expects_id=False))
    group.advance(3)
    assert (group.code(ticket), group.answers[ticket].member_id) == (E.NONE, "m1")


def test_an_id_that_was_handed_out_is_not_for_a_static_member(group):
    member_id = group.answers[group.join()].member_id
    assert group.code(group.join(member_id, instance="i")) is E.UNKNOWN_SERVER_ERROR


def test_only_a_request_for_another_id_displaces_an_unused_one(group, monkeypatch):
    monkeypatch.setattr("raftkafka.coordinators.rules.groups.classic.joining.PENDING_MAX", 1)
    member_id = group.answers[group.join()].member_id
    assert [group.code(group.join(instance="i")), group.code(group.join(member_id))] == [None, None]


def test_a_rebalance_shrinks_a_group_to_a_lowered_limit(group):
    first, second, third = group.stable(None, None, None)
    group.group.limits = GroupLimits(max_size=2)
    group.join(first)
    group.join(second)
    again = group.join(first)
    assert group.code(again) is None
    assert group.code(group.join(third)) is E.GROUP_MAX_SIZE_REACHED
    assert (group.code(again), group.ids_of_members) == (E.NONE, [first, second])


def test_an_id_that_is_refused_by_a_full_group_no_longer_delays_the_rebalance():
    group = Watched(GroupLimits(max_size=2))
    (leader,) = group.stable(None)
    late = group.answers[group.join()].member_id
    group.enter()
    waiting = group.join(leader)
    assert group.code(waiting) is None
    assert (group.code(group.join(late)), group.code(waiting)) == (E.GROUP_MAX_SIZE_REACHED, E.NONE)


def test_a_refusal_for_another_reason_removes_no_member_and_no_id(group):
    (member,) = group.stable(None)
    pending = group.answers[group.join()].member_id
    for each in (member, pending):
        assert group.code(group.join(each, session_timeout_ms=1)) is E.INVALID_SESSION_TIMEOUT
    assert (group.code(group.join(pending)), group.ids_of_members) == (None, [member, pending])


def test_a_rebalance_that_all_members_have_left_keeps_its_protocol_type_but_takes_any_protocol(group):
    member, _ = group.enter()
    group.leave(member)
    assert group.code(group.join(protocol_type="connect")) is E.INCONSISTENT_GROUP_PROTOCOL
    assert group.code(group.join(protocols=())) is E.INCONSISTENT_GROUP_PROTOCOL
    assert group.code(group.join(protocols=protocols("other"))) is E.MEMBER_ID_REQUIRED


def test_a_newcomer_needs_the_protocol_type_of_the_members(group):
    group.stable(None)
    assert group.code(group.join(protocol_type="connect")) is E.INCONSISTENT_GROUP_PROTOCOL


def test_a_newcomer_needs_a_protocol_that_every_current_member_supports(group):
    first, second = group.stable(None, None, protocols=protocols("a", "a", "b"))
    group.join(second, protocols=protocols("b", "c"))

    def admitted():
        return [name for name in "abc" if group.code(group.join(protocols=protocols(name))) is E.MEMBER_ID_REQUIRED]

    assert admitted() == ["b"]
    group.leave(first)
    assert admitted() == ["b", "c"]


def test_a_dead_group_tells_heartbeats_and_syncs_to_retry(group):
    group.group.die()
    assert group.beat("m") is group.code(group.sync("m", 0)) is E.COORDINATOR_NOT_AVAILABLE
    assert not group.group.is_idle


# Generations


def test_the_leader_gets_the_metadata_of_the_elected_protocol_and_stores_it(group):
    own, shared = protocols("own", topics=("x",)), protocols("shared", topics=("y",))
    ticket = group.join(instance="i", protocols=own + shared)
    group.stable(None, protocols=protocols("shared", topics=("z",)))
    first, _ = group.answers[ticket].members
    assert (first.group_instance_id, first.metadata) == ("i", shared[0].metadata)
    assert (group.logged.protocol, group.logged.members[0].subscription) == ("shared", shared[0].metadata)
    assert subscribed(group.group) == {"y", "z"}
    synced = group.answers[group.sync(first.member_id, 1)]
    assert (synced.protocol_type, synced.protocol_name) == ("consumer", "shared")


def test_the_metadata_of_another_protocol_type_is_no_subscription(group):
    group.stable(None, protocol_type="connect")
    assert subscribed(group.group) is None


def test_the_leader_stays_while_it_joins_and_is_followed_by_the_oldest_member(group):
    static, second, third = group.stable("i", None, None, session_timeout_ms=1_000_000)
    group.join(third, protocols=protocols(topics=("u",)))
    ticket = group.join(second)
    group.advance(60)
    assert group.answers[ticket].leader == second
    tickets = [
        group.join(static, instance="i", protocols=protocols(topics=("v",))),
        group.join(third),
        group.join(second),
    ]
    assert {group.answers[each].leader for each in tickets} == {second}
    group.leave(second)
    assert group.group.leader == static


def test_the_first_member_leads_also_after_its_restart_and_the_departure_of_another(group):
    group.join(instance="i")
    group.enter()
    leaving, _ = group.enter()
    back = group.join(instance="i")
    group.leave(leaving)
    group.advance(6)
    assert group.answers[back].leader == group.answers[back].member_id


def test_a_group_that_has_become_empty_stores_only_its_type_its_generation_and_the_time(group):
    (member,) = group.stable(None)
    group.advance(2)
    group.leave(member)
    group.settle()
    empty = StoredGroup(protocol_type="consumer", generation=2, current_state_timestamp_ms=group.now.wall_ms)
    assert (group.logged, group.group.state, subscribed(group.group)) == (empty, S.EMPTY, None)
    assert (group.group.take_rebalances(), group.group.take_rebalances()) == (1, 0)


def test_the_history_says_why_a_member_has_joined_again():
    for sender, topic, why in (
        (0, "t", "as its leader"),
        (0, "u", "with other metadata"),
        (1, "u", "with other metadata"),
    ):
        group = Watched()
        group.join(group.stable(None, None)[sender], protocols=protocols(topics=(topic,)))
        assert why in group.group.history[-1].reason


def test_a_reason_is_shortened_only_if_it_is_too_long(group):
    for extra, end in ((0, "xxx"), (1, "...")):
        group.group.note("x" * (EVENT_MAX_CHARS + extra), group.now)
        assert group.group.history[-1].reason == "x" * (EVENT_MAX_CHARS - 3) + end


def test_the_result_of_a_write_for_an_earlier_generation_assigns_nothing(group):
    (leader,) = group.joined(None)
    group.sync(leader, 1, {leader: b"old"})
    group.join(leader, protocols=protocols(topics=("u",)))
    waiting = group.sync(leader, 2, {leader: b"new"})
    group.settle()
    assert group.answers[waiting].assignment == b"new"


def test_a_rebalance_that_interrupts_the_syncs_voids_the_assignments(group):
    (leader,) = group.stable(None)
    group.join(leader)
    assert group.group.members.get(leader).assignment == leader.encode()
    group.enter()
    assert group.group.members.get(leader).assignment == b""


def test_a_member_that_leaves_gets_answers_to_its_waiting_requests(group):
    _, second, third = group.joined(None, None, None)
    syncing = group.sync(second, 1)
    group.leave(second)
    joining = group.join(third)
    group.leave(third)
    assert (group.code(syncing), group.code(joining)) == (E.UNKNOWN_MEMBER_ID, E.UNKNOWN_MEMBER_ID)
    assert [each.reason for each in group.group.history][-2:] == [f"member {m} leaves: done" for m in (second, third)]


def test_a_coordinator_that_resigns_answers_waiting_syncs(group):
    _, follower = group.joined(None, None)
    waiting = group.sync(follower, 1)
    group.take(group.group.abandon(E.NOT_COORDINATOR))
    assert group.code(waiting) is E.NOT_COORDINATOR


def test_a_leave_with_an_unused_id_rebalances_a_group_that_has_members():
    for form, state in (
        (Watched.stable, S.PREPARING_REBALANCE),
        (Watched.joined, S.PREPARING_REBALANCE),
        (None, S.EMPTY),
    ):
        group = Watched()
        if form:
            form(group, None)
        assert group.leave(group.answers[group.join()].member_id) is E.NONE
        assert (group.group.state, group.stores) == (state, [])


def test_only_a_transaction_that_names_no_member_commits_from_outside_a_group_with_members(group):
    (member,) = group.stable("i")
    rows = [
        ("", None, -1, E.NONE),
        ("", None, 0, E.UNKNOWN_MEMBER_ID),
        ("", "i", -1, E.FENCED_INSTANCE_ID),
        (member, None, -1, E.ILLEGAL_GENERATION),
        ("stranger", None, -1, E.UNKNOWN_MEMBER_ID),
    ]
    for *sender, code in rows:
        assert group.group.may_commit(*sender, now=group.now, in_transaction=True) is code, sender
    assert [Watched().may_commit("any", generation) for generation in (-1, 0)] == [E.NONE, E.UNKNOWN_MEMBER_ID]


def test_a_stored_group_without_a_leader_rebalances_when_it_is_loaded(group):
    first, _ = group.stable(None, None)
    loaded = restoring.restored(LIMITS, replace(group.logged, leader=None), group.now)
    assert (loaded.state, loaded.leader) == (S.PREPARING_REBALANCE, first)


def test_a_member_of_a_loaded_group_repeats_its_join_without_a_rebalance(group):
    _, follower = group.stable(None, None)
    group.group = restoring.restored(LIMITS, group.logged, group.now)
    assert group.answers[group.join(follower)].generation_id == 1


# Static members


@pytest.mark.parametrize(
    ("instance", "can_skip", "leader", "skips"),
    [("i", True, "new", True), ("i", False, "old", False), ("j", True, "old", False), ("j", False, "old", False)],
)
def test_a_restarted_static_member_computes_no_assignment(group, instance, can_skip, leader, skips):
    """A leader that cannot be told to skip the assignment is told that another member leads (KIP-814)."""
    old, _ = group.stable("i", "j")
    client = Client(client_id="new", client_host="/there", software=("library", "2"), can_skip_assignment=can_skip)
    ticket = group.join_as(client, instance)
    group.settle()
    answer = group.answers[ticket]
    assert answer.leader == (old if leader == "old" else answer.member_id)
    assert (answer.skip_assignment, bool(answer.members), answer.generation_id) == (skips, skips, 1)
    member = group.group.members.get(answer.member_id)
    assert (member.client_id, member.client_host, member.software) == ("new", "/there", ("library", "2"))
    assert group.logged.leader == (answer.member_id if instance == "i" else old)


def test_a_static_member_that_returns_with_another_protocol_begins_a_generation(group):
    group.stable("i", protocols=protocols("a", "b"))
    answer = group.answers[group.join(instance="i", protocols=protocols("b"))]
    assert (answer.generation_id, answer.protocol_name, answer.skip_assignment, group.stores) == (2, "b", False, [])


def test_a_waiting_sync_of_a_static_member_is_fenced_by_its_successor(group):
    _, static = group.joined(None, "i")
    waiting = group.sync(static, 1)
    group.join(instance="i")
    assert group.code(waiting) is E.FENCED_INSTANCE_ID


def test_only_the_last_of_two_quick_restarts_is_admitted(group):
    group.stable("i")
    first, second = group.join(instance="i"), group.join(instance="i")
    fenced = group.stores[0].value.leader
    group.settle()
    assert (group.code(first), group.answers[first].member_id) == (E.FENCED_INSTANCE_ID, fenced)
    assert (group.code(second), group.answers[second].generation_id) == (E.NONE, 1)


def test_a_restart_that_is_overtaken_by_a_rebalance_waits_for_the_next_generation(group):
    leader, _ = group.stable(None, "i")
    back = group.join(instance="i")
    newcomer, _ = group.enter()
    group.settle()
    assert group.code(back) is None
    group.join(leader)
    assert (group.answers[back].generation_id, newcomer in group.ids_of_members) == (2, True)


def test_a_restart_that_is_stored_after_the_member_has_left_is_answered_once(group):
    group.stable(None, "i")
    back = group.join(instance="i")
    group.leave("", "i")
    group.settle()
    assert group.code(back) is E.UNKNOWN_MEMBER_ID


def test_a_restart_that_is_stored_after_the_coordinator_has_resigned_is_answered_once(group):
    group.stable("i")
    back = group.join(instance="i")
    group.take(group.group.abandon(E.NOT_COORDINATOR))
    group.settle()
    assert group.code(back) is E.NOT_COORDINATOR


def test_an_instance_id_is_free_once_its_member_has_left(group):
    _, static = group.stable(None, "i")
    assert (group.leave("other", "i"), group.leave("")) == (E.FENCED_INSTANCE_ID, E.UNKNOWN_MEMBER_ID)
    assert (group.leave(static, "i"), group.leave("", "i")) == (E.NONE, E.UNKNOWN_MEMBER_ID)
