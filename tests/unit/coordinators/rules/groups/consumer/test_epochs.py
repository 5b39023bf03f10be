"""The epochs and states of a consumer group: what raises them, what is stored, and when members time out."""

from __future__ import annotations

from dataclasses import replace
from math import inf

from raftkafka.coordinators.rules.groups.consumer import targets
from raftkafka.coordinators.rules.groups.consumer.membership import NEVER_PLANNED
from raftkafka.coordinators.rules.groups.consumer.values import Kind, MemberState
from raftkafka.coordinators.rules.groups.effects import GroupState
from tests.unit.coordinators.rules.groups.consumer.groups import (
    CLASSIC_SESSION_S,
    NOW,
    REBALANCE_S,
    SESSION_S,
    SETTINGS,
    TOPICS,
    Coordinator,
    at,
    classic_member,
    group_of,
    held,
    matching,
    member,
    overdue,
    partitions,
    shown,
    topic_id,
)

S = GroupState


def test_a_group_is_stable_once_every_member_has_the_target_of_its_epoch():
    rows = [
        (group_of(), S.EMPTY),
        (group_of(member(), epoch=4, target_epoch=3), S.ASSIGNING),
        (group_of(member("m", held(epoch=4)), member("n"), epoch=4), S.RECONCILING),
        (group_of(member("m", held(state=MemberState.UNRELEASED))), S.RECONCILING),
        (group_of(member("m", held(revoking="a0"))), S.RECONCILING),
        (group_of(member("m"), member("n")), S.STABLE),
    ]
    for group, state in rows:
        assert (group.state, group.is_idle) == (state, state is S.EMPTY)
        group.die()
        assert (group.state, group.is_idle) == (S.DEAD, False)
        group.revive()
        assert group.state is state


def test_only_a_change_that_concerns_the_target_raises_the_group_epoch():
    node = Coordinator()
    node.join("m")
    rows = [
        ({"names": "a"}, 0),
        ({"rack_id": "r", "rebalance_timeout_ms": 5}, 0),
        ({"server_assignor": "uniform"}, 0),
        ({"server_assignor": "range"}, 1),
        ({"names": "ab"}, 1),
        ({"subscribed_topic_regex": "c.*", "matches": matching("c")}, 1),
        ({"matches": matching("c", version=2)}, 0),
        ({"matches": matching("bc", version=3)}, 1),
        ({"subscribed_topic_regex": ""}, 1),
    ]
    for fields, rise in rows:
        before = node.group.generation
        node.beat("m", **fields)
        assert node.group.generation == before + rise, fields


def test_a_heartbeat_without_news_writes_nothing():
    node = Coordinator()
    node.join("m", subscribed_topic_regex="c", matches=matching("c"))
    node.settle()
    one, group = node["m"], node.group
    group.update(one, replace(one.profile), matching("c", version=2), assignors=SETTINGS.assignors, now=NOW)
    group.report(one, one.target)
    group.reconcile(one, one.target, topics=TOPICS, now=NOW)
    assert (group.take_records(), group.matches["c"].version) == ([], 2)


def test_a_new_rack_writes_only_the_profile():
    group = group_of(one := member())
    group.update(one, replace(one.profile, rack_id="r"), None, assignors=SETTINGS.assignors, now=NOW)
    assert [(each.kind, each.value.rack_id) for each in group.take_records()] == [(Kind.PROFILE, "r")]


def test_most_members_choose_the_assignor_and_the_configured_order_decides_a_tie():
    rows = [
        ([None], "uniform"),
        ([None, None, "range"], "range"),
        (["range", "uniform"], "uniform"),
        (["range", "uniform", "range"], "range"),
        (["removed", "removed", "range"], "range"),
    ]
    for votes, elected in rows:
        group = group_of(*[member(f"m{number}", assignor=each) for number, each in enumerate(votes)])
        assert targets.problem_of(group, TOPICS, ("uniform", "range")).assignor == elected, votes


def test_the_topics_of_a_regex_are_kept_until_its_last_member_drops_it():
    node = Coordinator()
    for member_id in "mn":
        node.join(member_id, subscribed_topic_regex="c", matches=matching("c"))
    node.beat("m", subscribed_topic_regex="")
    assert targets.subscribed_counts(node.group, TOPICS) == {topic_id("a"): 2, topic_id("c"): 2}
    node.leave("n")
    assert (node.group.matches, targets.subscribed_counts(node.group, TOPICS)) == ({}, {topic_id("a"): 2})


def test_a_target_covers_the_named_and_the_matched_topics_that_exist():
    group = group_of(
        member("m", names="ad"),
        member("n", held(), "b0 b1 c0 c1", names="b", regex="c"),
        member("o", held(), "a0", names="", regex="not looked up"),
        epoch=7,
    )
    group.matches["c"] = matching("c")
    problem = targets.problem_of(group, TOPICS, SETTINGS.assignors)
    assert (problem.epoch, problem.size) == (7, 3 + 6)
    assert [(each.member_id, shown(new)) for each, new in problem.changed_targets()] == [("m", "a0 a1"), ("o", "")]
    assert targets.hash_of(problem.counts) == targets.current_hash(group, TOPICS)


def test_the_hash_of_the_topics_covers_ids_and_sizes_but_not_their_order():
    a, b = topic_id("a"), topic_id("b")
    different = [{}, {a: 1}, {a: 2}, {b: 1}, {a: 1, b: 2}, {a: 2, b: 1}, *[{a: size} for size in range(3, 20)]]
    hashes = {targets.hash_of(each) for each in different}
    assert len(hashes) == len(different)
    assert all(-(1 << 63) <= each < 1 << 63 for each in hashes)
    assert targets.hash_of({a: 1, b: 2}) == targets.hash_of({b: 2, a: 1})


def test_the_target_epoch_is_stored_after_all_that_it_rests_on():
    stays, gone = member("m"), member("gone")
    group = group_of(stays, member("gone"), epoch=5, target_epoch=3)
    group.set_targets(4, [(stays, partitions("a0")), (gone, partitions("a1"))], 77, at(2))
    records = group.take_records()
    assert [(each.kind, each.subject) for each in records] == [
        (Kind.TARGET, "m"),
        (Kind.EPOCH, None),
        (Kind.TARGET_EPOCH, None),
    ]
    assert (records[1].value.epoch, records[1].value.topics_hash) == (5, 77)
    assert (records[2].value.epoch, records[2].value.time_ms) == (4, at(2).wall_ms)
    assert (group.state, group.take_rebalances(), group.take_rebalances()) == (S.ASSIGNING, 1, 0)


def test_a_target_that_is_not_newer_is_ignored():
    one = member("m")
    group = group_of(one)
    for epoch in (2, 3):
        group.set_targets(epoch, [(one, partitions("a0"))], 77, NOW)
    assert (one.target, group.target_epoch.epoch, group.take_records()) == ({}, 3, [])


def test_a_group_that_loses_its_last_member_needs_no_target_and_notes_the_time():
    node = Coordinator()
    group = node.group
    assert group.state_since_ms == -1
    node.join("m")
    node.join("n")
    group.planned, topics_hash = (0.0, 4), group.topics_hash
    node.leave("m")
    assert (group.generation, group.state, group.topics_hash, group.planned) == (4, S.ASSIGNING, topics_hash, (0.0, 4))
    node.now = at(9)
    node.leave("n")
    assert (group.generation, group.target_epoch.epoch, group.state_since_ms) == (5, 5, at(9).wall_ms)
    assert (group.topics_hash, group.planned) == (0, NEVER_PLANNED)
    assert {key for key, value in node.log.items() if value} == {(each.kind, None) for each in group.tombstones()}


def test_the_history_gives_the_reason_of_each_step():
    node = Coordinator()
    node.join("m", instance_id="i")
    node.beat("m", owned="a0 a1")
    node.beat("m", names="ab", subscribed_topic_regex="c", matches=matching("c"), assigns=False)
    node.beat("m", matches=matching(""), assigns=False)
    node.leave("m", -2, instance_id="i")
    node.join("n", "ab", instance_id="i", assigns=False)
    node.leave("n")
    assert [(each.generation_id, each.group_state, each.members, each.reason) for each in node.group.history] == [
        (2, "Assigning", 1, "member m joins"),
        (2, "Reconciling", 1, "the target of epoch 2 changes 1 member(s)"),
        (2, "Stable", 1, "every member has its target"),
        (3, "Assigning", 1, "member m changes its subscription"),
        (4, "Assigning", 1, "the regex c matches other topics"),
        (4, "Assigning", 1, "static member i leaves for a restart"),
        (4, "Assigning", 1, "static member i is back as n"),
        (5, "Empty", 0, "member n leaves"),
    ]


# Timeouts


def test_a_session_ends_one_timeout_after_the_last_heartbeat():
    new, old = member("new"), classic_member("old")
    group = group_of(new, old)
    for each in (old, new):
        group.heard(each, SESSION_S * 1000, 2.0)
    assert overdue(group, CLASSIC_SESSION_S + 1.9) == []
    assert (overdue(group, CLASSIC_SESSION_S + 2), group.due_s) == (["old"], SESSION_S + 2)
    group.heard(new, SESSION_S * 1000, 5.0)
    assert (overdue(group, SESSION_S + 4.9), overdue(group, SESSION_S + 5)) == (["old"], ["new", "old"])
    assert group.due_s == inf


def test_the_next_scan_is_at_the_next_deadline_but_not_within_the_gap():
    group = group_of(member("m"), member("n"))
    for each, timeout_ms in zip(group.members, (5_000, 9_000), strict=True):
        group.heard(each, timeout_ms, 0.0)
    for gap_s, due_s in ((1, 5), (6, 7)):
        assert (group.overdue(at(1), gap_s=gap_s), group.due_s) == ([], due_s)


def test_a_member_is_expelled_when_either_of_its_timeouts_ends():
    rows = [
        (member(), False, SESSION_S, "its session has expired"),
        (member(), True, REBALANCE_S, "did not release its partitions"),
        (classic_member(session_timeout_ms=99_000), True, REBALANCE_S, "did not join and sync"),
    ]
    for one, owes, ends_s, reason in rows:
        group = group_of(one)
        group.heard(one, SESSION_S * 1000, 0.0)
        if owes:
            group.expect_step(one, NOW)
        group.overdue(at(ends_s))  # the member may be heard between the scan and its removal
        group.expel(one, at(ends_s - 0.1))
        assert (len(group.members), group.due_s) == (1, ends_s), reason
        group.expel(one, at(ends_s))
        assert (len(group.members), group.generation) == (0, 4), reason
        assert reason in group.history[-1].reason


def test_a_member_that_is_gone_or_in_a_dead_group_is_not_expelled():
    one = member("m")
    successor, dead = group_of(member("m")), group_of(one)
    dead.heard(one, 1, 0.0)
    dead.die()
    for group in (successor, dead):
        group.expel(one, at(1))
        assert (len(group.members), group.take_records()) == (1, [])
