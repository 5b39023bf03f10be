"""What a ConsumerGroupHeartbeat may say, which member it speaks for, and what its response has."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.coordinators.rules.groups.consumer import heartbeats
from raftkafka.coordinators.rules.groups.consumer.partitions import from_rows
from raftkafka.coordinators.rules.groups.consumer.reconciliation import Sign
from raftkafka.coordinators.rules.groups.consumer.values import Kind, MemberState, Profile
from raftkafka.coordinators.rules.groups.effects import Client
from raftkafka.model.api.consumer_groups import TopicPartitions
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.rules.groups.consumer.groups import (
    CLIENT,
    NOW,
    SESSION_S,
    SETTINGS,
    TOPICS,
    Coordinator,
    at,
    beat_of,
    classic_member,
    code_of,
    grants,
    group_of,
    held,
    member,
    overdue,
    partitions,
    shown,
    topic_id,
)

E = ErrorCode
JOIN = {"epoch": 0, "names": "a", "owned": "", "rebalance_timeout_ms": 9}
FULL = {"names": "ab", "rebalance_timeout_ms": 9}


def checked(fields, *, makes_own_id=True) -> ErrorCode:
    return code_of(heartbeats.check_fields, beat_of(**fields).request, SETTINGS, makes_own_id=makes_own_id)


def test_each_epoch_needs_its_fields():
    rows = [
        (JOIN, E.NONE),
        (JOIN | {"names": ""}, E.NONE),
        (JOIN | {"names": None, "subscribed_topic_regex": ""}, E.NONE),
        (JOIN | {"names": None}, E.INVALID_REQUEST),
        (JOIN | {"owned": None}, E.INVALID_REQUEST),
        (JOIN | {"owned": "a0"}, E.INVALID_REQUEST),
        (JOIN | {"rebalance_timeout_ms": -1}, E.INVALID_REQUEST),
        ({"epoch": 1}, E.NONE),
        ({"epoch": -1}, E.NONE),
        ({"epoch": -2, "instance_id": "i"}, E.NONE),
        ({"epoch": -2}, E.INVALID_REQUEST),
        ({"epoch": -3, "instance_id": "i"}, E.INVALID_REQUEST),
        ({"server_assignor": "range"}, E.NONE),
        ({"server_assignor": "sticky"}, E.UNSUPPORTED_ASSIGNOR),
        (JOIN | {"server_assignor": ""}, E.UNSUPPORTED_ASSIGNOR),
    ]
    for fields, code in rows:
        assert checked(fields) is code, fields


def test_an_id_is_not_blank_and_fits_into_a_record():
    values = {"x" * 32_767: E.NONE, "ü" * 16_384: E.INVALID_REQUEST, "": E.INVALID_REQUEST, " ": E.INVALID_REQUEST}
    for name in ("member_id", "group_id", "instance_id", "rack_id"):
        for value, code in values.items():
            request = replace(beat_of().request, **{name: value})
            assert code_of(heartbeats.check_fields, request, SETTINGS, makes_own_id=True) is code, (name, len(value))


def test_only_version_0_may_join_without_a_member_id():
    rows = [
        (JOIN | {"member_id": ""}, E.NONE),
        (JOIN | {"member_id": " "}, E.INVALID_REQUEST),
        ({"member_id": "", "epoch": 1}, E.INVALID_REQUEST),
        ({"member_id": "", "epoch": -1}, E.INVALID_REQUEST),
    ]
    for fields, code in rows:
        assert (checked(fields, makes_own_id=False), checked(fields)) == (code, E.INVALID_REQUEST), fields


def test_a_heartbeat_only_renews_the_session_if_no_field_has_news():
    static = member(instance_id="i", rack_id="r")
    for fields in ({}, {"instance_id": "i"}, {"rack_id": "r"}):
        assert heartbeats.says_nothing_new(beat_of(**fields).request, static), fields
    news = {
        "epoch": 2,
        "owned": "",
        "names": "",
        "subscribed_topic_regex": "",
        "server_assignor": "range",
        "rebalance_timeout_ms": 0,
        "instance_id": "j",
        "rack_id": "s",
    }
    for name, value in news.items():
        assert not heartbeats.says_nothing_new(beat_of(**{name: value}).request, static), name
    assert not heartbeats.says_nothing_new(beat_of().request, classic_member())
    for epoch in (0, -2):
        assert not heartbeats.says_nothing_new(beat_of(epoch=epoch).request, member("m", held(epoch=epoch)))


def test_an_owned_list_may_repeat_a_topic_or_name_one_without_partitions():
    rows = [
        TopicPartitions(topic_id=topic_id(name), partitions=each)
        for name, each in (("a", (1,)), ("b", ()), ("a", (0, 1)))
    ]
    assert from_rows(rows) == partitions("a0 a1")


def test_a_list_acknowledges_an_assignment_unless_the_heartbeat_is_full():
    rows = [
        (FULL, Sign.RESTATED),
        ({"subscribed_topic_regex": "", "rebalance_timeout_ms": 9}, Sign.RESTATED),
        ({"names": "a"}, Sign.DROPPED),
        ({"rebalance_timeout_ms": 9}, Sign.DROPPED),
        ({}, Sign.DROPPED),
    ]
    for fields, sign in rows:
        assert beat_of(owned="", **fields).sign is sign, fields


def test_the_library_decides_what_a_missing_list_means():
    for name, sign in {"raftkafka": Sign.DROPPED, "apache-kafka-java": Sign.PENDING, "other": Sign.UNCLEAR}.items():
        assert beat_of(client=replace(CLIENT, software=(name, "1")), **FULL).sign is sign, name


# The sender


def sender(group, settings=SETTINGS, **fields) -> str | ErrorCode | None:
    arguments = group, beat_of(**fields), TOPICS, settings
    if (code := code_of(heartbeats.sender, *arguments)) is not E.NONE:
        return code
    found = heartbeats.sender(*arguments)
    return found and found.member_id


def test_a_heartbeat_names_its_member_by_id_and_instance():
    group = group_of(member("m", instance_id="i"), member("n"))
    rows = [
        ("m", None, "m"),
        ("m", "i", "m"),
        ("n", None, "n"),
        ("x", None, E.UNKNOWN_MEMBER_ID),
        ("m", "j", E.UNKNOWN_MEMBER_ID),
        ("n", "i", E.FENCED_INSTANCE_ID),
        ("x", "i", E.FENCED_INSTANCE_ID),
    ]
    for member_id, instance, expected in rows:
        assert sender(group, member_id=member_id, instance_id=instance) == expected, (member_id, instance)


def test_a_join_takes_an_instance_id_only_from_a_member_that_has_left_or_is_classic():
    group = group_of(
        member("active", instance_id="i"),
        member("away", held(epoch=-2), instance_id="j"),
        classic_member("old", instance_id="k"),
        member("plain"),
    )
    rows = [
        ("new", None, None),
        ("new", "unused", None),
        ("plain", None, "plain"),
        ("active", "i", "active"),
        ("new", "i", E.UNRELEASED_INSTANCE_ID),
        ("new", "j", "away"),
        ("new", "k", "old"),
        ("plain", "j", E.UNRELEASED_INSTANCE_ID),
    ]
    for member_id, instance, expected in rows:
        assert sender(group, member_id=member_id, instance_id=instance, **JOIN) == expected, (member_id, instance)


def test_a_full_group_admits_only_its_members_and_their_successors():
    group = group_of(member("m"), member("away", held(epoch=-2), instance_id="i"))
    full = replace(SETTINGS, max_size=2)
    assert sender(group, replace(SETTINGS, max_size=3), member_id="new", **JOIN) is None
    assert sender(group, full, member_id="new", **JOIN) is E.GROUP_MAX_SIZE_REACHED
    assert sender(group, full, member_id="m", **JOIN) == "m"
    assert sender(group, full, member_id="new", instance_id="i", **JOIN) == "away"


def test_the_previous_epoch_is_accepted_unless_the_member_reads_what_it_has_lost():
    group = group_of(member("m", held("a0")))
    rows = [
        (3, "a1", "m"),
        (2, None, "m"),
        (2, "a0", "m"),
        (2, "a0 c0 d0", "m"),
        (2, "a0 a1", E.FENCED_MEMBER_EPOCH),
        (2, "b0 c0", E.FENCED_MEMBER_EPOCH),
        (1, None, E.FENCED_MEMBER_EPOCH),
        (4, "a0", E.FENCED_MEMBER_EPOCH),
    ]
    for epoch, owned, expected in rows:
        assert sender(group, epoch=epoch, owned=owned) == expected, (epoch, owned)
    assert sender(group_of(member("m", held(epoch=-2))), epoch=2) is E.FENCED_MEMBER_EPOCH


# The member's profile


def admitted(group, now=NOW, **fields):
    return heartbeats.admit(group, beat_of(**fields), None, TOPICS, settings=SETTINGS, now=now)


def test_a_field_that_is_left_out_keeps_its_value():
    group = group_of()
    given = {"instance_id": "i", "rack_id": "r", "subscribed_topic_regex": "x", "server_assignor": "range"}
    one = admitted(group, **JOIN, **given)
    first = Profile(
        instance_id="i",
        rack_id="r",
        client_id="client",
        client_host="/host",
        topics=frozenset("a"),
        regex="x",
        rebalance_timeout_ms=9,
        assignor="range",
    )
    assert (one.profile, one.software) == (first, CLIENT.software)
    group.members.set_holding(one, held())
    admitted(group, client=Client(client_id="other", client_host="/there"))
    assert one.profile == replace(first, client_id="other", client_host="/there")
    admitted(group, names="", subscribed_topic_regex="", rebalance_timeout_ms=0)
    assert one.profile == replace(first, topics=frozenset(), regex="", rebalance_timeout_ms=0)


def test_the_successor_of_a_classic_member_has_the_session_timeout_of_the_group():
    group = group_of(classic_member("old", instance_id="i"))
    one = admitted(group, at(5), member_id="new", instance_id="i", **JOIN)
    assert (one.is_classic, group.members.classic) == (False, 0)
    assert (overdue(group, SESSION_S + 4.9), overdue(group, SESSION_S + 5)) == ([], ["new"])


# Responses


def test_the_response_has_the_assignment_whenever_the_member_may_lack_it():
    after_doubt = held("a0", state=MemberState.UNREVOKED)
    rows = [
        ("nothing new", held("a0"), "a0", {}, False),
        ("the same list", held("a0"), "a0", {"owned": "a0"}, False),
        ("no list, so not full", held("a0"), "a0", FULL, False),
        ("full", held("a0"), "a0", FULL | {"owned": "a0"}, True),
        ("a missed response", held("a0"), "a0", {"epoch": 2}, True),
        ("not reported", held("a0", unreported="a0"), "a0", {}, True),
        ("reported", held("a0", unreported="a0"), "a0", {"owned": "a0"}, False),
        ("not released", held("a0", revoking="a1"), "a0", {}, True),
        ("released", held("a0", revoking="a1"), "a0", {"owned": "a0"}, False),
        ("released unasked", held("a0 a1"), "a0", {"owned": "a0"}, True),
        ("after a doubt", after_doubt, "a0", {"owned": "a0"}, True),
    ]
    for name, holding, target, fields, is_told in rows:
        one = member("m", holding, target)
        assert heartbeats.advance(group_of(one, epoch=4), one, beat_of(**fields), TOPICS, NOW) is is_told, name


def test_a_member_that_has_missed_a_response_is_not_moved_on():
    one = member("m", held("a0", unreported="a0"), "a0 a1")
    heartbeats.advance(group_of(one, epoch=4), one, beat_of(epoch=2, owned="a0"), TOPICS, NOW)
    assert one.holding == held("a0")


def test_a_partition_changes_hands_once_its_owner_has_released_it():
    node = Coordinator()
    assert node.join("m") == (2, "a0 a1")
    assert node.beat("m", owned="a0 a1") == (2, None)
    assert node.join("n") == (3, "")
    assert node.beat("m") == (2, "a0")
    assert node.beat("n") == (3, None)
    assert node.beat("m", owned="a0") == (3, None)
    assert node.beat("n") == (3, "a1")
    node.leave("m")
    assert node.beat("n", owned="a1") == (4, "a0 a1")


def test_a_member_that_joins_again_keeps_its_partitions_and_gets_the_current_epoch():
    node = Coordinator()
    node.join("m")
    node.settle()
    node.join("n", "b")
    assert node.join("m") == (3, "a0 a1")
    assert node.beat("m") == (3, "a0 a1")


# Leaving


def test_only_the_member_itself_can_leave():
    node = Coordinator()
    node.join("m", instance_id="i")
    for epoch in (-1, -2):
        assert code_of(node.leave, "x", epoch, instance_id="i") is E.FENCED_INSTANCE_ID
        assert code_of(node.leave, "m", epoch, instance_id="j") is E.UNKNOWN_MEMBER_ID
    node.leave("m", instance_id="i")
    assert node.join("x", instance_id="i") == (4, "a0 a1")


@pytest.mark.parametrize("successor", ["m", "new"])
def test_the_restart_of_a_static_member_moves_no_partition_and_raises_no_epoch(successor):
    node = Coordinator()
    node.join("m", instance_id="i")
    node.join("n")
    node.settle()
    node.leave("m", -2, instance_id="i")
    assert (node["m"].holding.epoch, node.beat("n")) == (-2, (3, None))
    assert node.join(successor, instance_id="i") == (3, "a0")
    assert {each.member_id for each in node.group.members} == {successor, "n"}
    assert (node[successor].holding.previous_epoch, node[successor].holding.assigned) == (0, grants("a0@0"))


def test_a_successor_is_stored_after_the_tombstones_of_its_predecessor():
    group = group_of(member("old", held("a0", epoch=-2), "a0", instance_id="i"))
    admitted(group, member_id="new", instance_id="i", **JOIN)
    records = [(each.subject, each.kind, each.value is None) for each in group.take_records()]
    kinds = [Kind.PROFILE, Kind.TARGET, Kind.HOLDING]
    assert records[:6] == [("old", each, True) for each in kinds[::-1]] + [("new", each, False) for each in kinds]


def test_a_static_member_that_returns_under_its_own_id_gets_no_tombstone():
    group = group_of(member("m", held("a0", epoch=-2), "a0", instance_id="i"))
    admitted(group, instance_id="i", **JOIN)
    assert None not in [each.value for each in group.take_records()]


def test_a_static_member_that_leaves_has_released_what_it_was_revoking():
    node = Coordinator()
    node.join("m", instance_id="i")
    node.settle()
    node.join("n")
    node.beat("m")
    node.leave("m", -2, instance_id="i")
    assert (shown(node["m"].holding.assigned), node.beat("n")) == ("a0", (3, "a1"))
    assert (overdue(node.group, SESSION_S - 0.1), overdue(node.group, SESSION_S)) == ([], ["m", "n"])
