"""The members of a share group: whose heartbeats count, what raises the epoch, and which topics count as added."""

from __future__ import annotations

from math import inf

import pytest

from raftkafka.coordinators.rules.groups.effects import GroupState
from raftkafka.coordinators.rules.groups.share.assignor import SEATS_MAX, Subscribed
from raftkafka.coordinators.rules.groups.share.membership import FORMER_NAMES_MAX, ShareMembership
from raftkafka.coordinators.rules.groups.share.records import Kind, Profile
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.rules.groups.consumer.groups import NOW, at, code_of, topic_id

E = ErrorCode


def join(group: ShareMembership, member_id: str, names="t", **fields):
    return group.update(member_id, Profile(topics=frozenset(names), **fields), NOW)


def written(group: ShareMembership) -> list:
    return [(each.kind, each.subject, each.value) for each in group.take_records()]


def teams(group: ShareMembership) -> dict:
    return {"".join(sorted(names)): team.member_ids for names, team in group.teams.items()}


def topic(name: str, count: int = 2) -> Subscribed:
    return Subscribed(name, topic_id(name), count)


@pytest.fixture
def group() -> ShareMembership:
    return ShareMembership("g")


def test_a_heartbeat_needs_the_current_or_previous_epoch_unless_its_member_was_loaded(group):
    known, _ = join(group, "known"), join(group, "loaded")
    known.epoch, known.previous_epoch, group.generation = 5, 3, 7
    rows = [
        *[("known", epoch, E.NONE) for epoch in (-1, 0, 3, 5)],
        *[("known", epoch, E.FENCED_MEMBER_EPOCH) for epoch in (1, 4, 6)],
        *[("loaded", epoch, E.NONE) for epoch in (1, 7)],
        ("loaded", 8, E.FENCED_MEMBER_EPOCH),
        ("new", 0, E.NONE),
        *[("new", epoch, E.UNKNOWN_MEMBER_ID) for epoch in (-1, 1)],
    ]
    for member_id, epoch, code in rows:
        assert code_of(group.sender, member_id, epoch, 3) is code, (member_id, epoch)
        if code is E.NONE:
            assert group.sender(member_id, epoch, 3) is group.by_id.get(member_id)


def test_a_full_group_refuses_only_strangers_that_want_to_be_in_it(group):
    join(group, "m")
    rows = [
        ("m", 0, E.NONE),
        ("new", 0, E.GROUP_MAX_SIZE_REACHED),
        ("new", 1, E.GROUP_MAX_SIZE_REACHED),
        ("new", -1, E.UNKNOWN_MEMBER_ID),
    ]
    for member_id, epoch, code in rows:
        assert code_of(group.sender, member_id, epoch, 1) is code, (member_id, epoch)


def test_each_change_of_a_member_is_stored_and_only_its_subscription_raises_the_epoch(group):
    one = join(group, "m")
    assert written(group) == [(Kind.EPOCH, None, 2), (Kind.MEMBER, "m", Profile(topics=frozenset("t")))]
    assert (join(group, "m"), written(group)) == (one, [])
    join(group, "m", rack_id="r")
    assert (written(group), one.profile.rack_id) == ([(Kind.MEMBER, "m", one.profile)], "r")
    join(group, "m", "u")
    assert written(group) == [(Kind.EPOCH, None, 3), (Kind.MEMBER, "m", Profile(topics=frozenset("u")))]
    group.remove(one, "it leaves", NOW)
    assert written(group) == [(Kind.MEMBER, "m", None), (Kind.EPOCH, None, 4)]
    assert [(each.generation_id, each.group_state) for each in group.history] == [
        (2, "Stable"),
        (3, "Stable"),
        (4, "Empty"),
    ]
    assert (group.take_rebalances(), group.take_rebalances()) == (3, 0)


def test_a_team_has_the_members_of_one_subscription_in_the_order_of_their_ids(group):
    for member_id in "cab":
        join(group, member_id)
    join(group, "b", "tu")
    assert teams(group) == {"t": ["a", "c"], "tu": ["b"]}
    group.remove(group.by_id["b"], "it leaves", NOW)
    assert teams(group) == {"t": ["a", "c"]}


def test_a_group_whose_deletion_is_refused_is_empty_again(group):
    group.die()
    assert group.state is GroupState.DEAD
    group.revive()
    assert group.state is GroupState.EMPTY


def test_a_session_ends_one_timeout_after_the_last_heartbeat(group):
    group.heard(join(group, "m"), 5_000, 1.0)
    for member_id, timeout_ms in (("n", 9_000), ("o", 11_000)):
        group.heard(join(group, member_id), timeout_ms, 1.0)
    assert group.due_s == 6
    for now_s, left, due_s in ((5.9, "mno", 6), (6, "no", 10), (12, "", inf)):
        group.expire(at(now_s))
        assert ([each.member_id for each in group.members], group.due_s) == (list(left), due_s)


def test_the_epoch_rises_when_the_topics_of_an_existing_team_change(group):
    join(group, "m")
    (team,) = group.teams.values()
    rows = [([topic("t")], True, 2), ([topic("t")], False, 2), ([topic("t", 3)], False, 3), ([], False, 4)]
    for version, (topics, is_new, epoch) in enumerate(rows):
        group.set_topics(team, topics, version, NOW, is_new=is_new)
        assert (group.generation, team.version, team.topics) == (epoch, version, topics)
    assert [group.states.is_added(topic_id("t"), index) for index in range(3)] == [False, False, True]


def test_the_history_tells_a_new_coordinator_from_a_changed_topic(group):
    group.add("m", Profile(topics=frozenset("t")))
    (team,) = group.teams.values()
    for version, reason in enumerate(("a new coordinator", "a subscribed topic")):
        group.set_topics(team, [topic("t", version + 1)], version, NOW, is_new=False)
        assert group.history[-1].reason.startswith(reason)


def test_the_names_of_ended_subscriptions_are_remembered_up_to_a_limit():
    for others, is_remembered in ((FORMER_NAMES_MAX - 1, True), (FORMER_NAMES_MAX, False)):
        group = ShareMembership("g")
        for names in ("t", map(str, range(others))):
            group.remove(join(group, "m", names), "it leaves", NOW)
        join(group, "m")
        group.set_topics(group.teams[frozenset("t")], [topic("t")], 1, NOW, is_new=True)
        assert group.states.is_added(topic_id("t"), 0) is is_remembered


def test_only_a_large_team_looks_for_crowded_partitions_and_at_most_once_a_second(group):
    for number in range(SEATS_MAX // 256):
        join(group, f"m{number}")
    (team,) = group.teams.values()
    group.set_topics(team, [topic("t", 256)], 1, NOW, is_new=True)

    def crowded(now_s: float, busy: int) -> list[int]:
        team.find_crowds(lambda key: 999 * (key.partition == busy), now_s)
        group.share_crowds(team, NOW)
        return sorted(each.partition for each in team.crowded)

    assert crowded(5, 0) == []
    join(group, "one too many")
    assert [crowded(5, 1), crowded(5.9, 2), crowded(6, 3)] == [[1], [1], [1, 3]]
