"""Members with the classic protocol inside a consumer group."""

from __future__ import annotations

from dataclasses import replace

from raftkafka.coordinators.rules.groups.consumer import classic_members
from raftkafka.coordinators.rules.groups.consumer.values import MemberState, Profile
from raftkafka.model.api.group_members import Heartbeat, JoinGroup, JoinGroupProtocol, LeavingMember, SyncGroup
from raftkafka.model.consumer_protocol import Assignment, encode_assignment
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.rules.groups.consumer.groups import (
    CLASSIC_SESSION_S,
    CLIENT,
    NOW,
    REBALANCE_S,
    SETTINGS,
    TOPICS,
    at,
    by_name,
    classic_member,
    code_of,
    group_of,
    held,
    member,
    overdue,
    partitions,
    protocols,
)

E = ErrorCode
LONG = {"session_timeout_ms": 999_000}


def join(group, member_id="", *, settings=SETTINGS, now=NOW, **fields):
    fields = {"session_timeout_ms": 8_000, "protocol_type": "consumer", "protocols": protocols(), **fields}
    request = JoinGroup(group_id="g", member_id=member_id, **fields)
    subscription = classic_members.subscription_of(request)
    options = {"member_id": member_id or "given", "client": CLIENT, "settings": settings, "now": now}
    return classic_members.admit(group, request, subscription, **options)


def sync(group, member_id="m", generation=3, now=NOW, **fields) -> ErrorCode:
    request = SyncGroup(group_id="g", generation_id=generation, member_id=member_id, **fields)
    return code_of(classic_members.sync, group, request, now)


def beat(group, member_id="m", generation=3, now=NOW, **fields) -> ErrorCode:
    request = Heartbeat(group_id="g", generation_id=generation, member_id=member_id, **fields)
    return classic_members.heartbeat(group, request, now)


def test_a_classic_member_joins_only_if_it_fits_the_group():
    rows = [
        ({}, E.NONE),
        ({"member_id": "handed out"}, E.NONE),
        ({"protocols": protocols("other", "range")}, E.NONE),
        ({"protocols": protocols("sticky")}, E.INCONSISTENT_GROUP_PROTOCOL),
        ({"protocol_type": "connect"}, E.INCONSISTENT_GROUP_PROTOCOL),
        ({"protocols": (JoinGroupProtocol(name="range", metadata=b"?"),)}, E.INCONSISTENT_GROUP_PROTOCOL),
        ({"settings": replace(SETTINGS, migration_policy="disabled")}, E.INCONSISTENT_GROUP_PROTOCOL),
        ({"settings": replace(SETTINGS, migration_policy="upgrade")}, E.NONE),
        ({"settings": replace(SETTINGS, max_size=3)}, E.GROUP_MAX_SIZE_REACHED),
        ({"member_id": "m", "group_instance_id": "i"}, E.FENCED_INSTANCE_ID),
        ({"member_id": "m", "group_instance_id": "unused"}, E.UNKNOWN_MEMBER_ID),
    ]
    for fields, code in rows:
        both = classic_member("n", protocols=protocols("sticky", "range", "range"), instance_id="i")
        group = group_of(classic_member("m"), both, member("new"))
        assert code_of(join, group, **fields) is code, fields
        assert (len(group.members), bool(group.take_records())) == ((4, True) if code is E.NONE else (3, False))


def test_a_join_gives_the_member_its_profile_and_a_session():
    group, offered = group_of(), protocols(topics="ab", rack="r")
    one = join(group, group_instance_id="i", protocols=offered, rebalance_timeout_ms=0, now=at(1))
    first = Profile(
        instance_id="i",
        rack_id="r",
        client_id="client",
        client_host="/host",
        topics=frozenset("ab"),
        rebalance_timeout_ms=0,
        protocols=offered,
        session_timeout_ms=8_000,
    )
    assert (one.member_id, one.profile, one.software, group.generation) == ("given", first, CLIENT.software, 4)
    assert (overdue(group, 8.9), overdue(group, 9)) == ([], ["given"])
    assert join(group, "given") is one
    assert one.profile == replace(first, topics=frozenset("a"), protocols=protocols(), rebalance_timeout_ms=8_000)


def test_a_static_member_without_an_id_replaces_the_holder_of_its_instance():
    group = group_of(member("m", held("a0"), "a0", names="a", instance_id="i"))
    one = join(group, group_instance_id="i")
    assert ([each.member_id for each in group.members], group.generation) == (["given"], 3)
    assert (one.holding, one.target) == (held("a0", epoch=0, previous=0), partitions("a0"))
    classic_members.advance(group, one, {}, TOPICS, NOW)
    assert join(group, "given", group_instance_id="i").holding.epoch == 3


def test_each_join_gives_the_member_a_whole_rebalance_timeout_to_sync():
    for owned, holding in (("a0", held(revoking="a0")), ("", held(epoch=4, previous=3))):
        one = classic_member("m", held(revoking="a0"))
        group = group_of(one, epoch=4)
        group.expect_step(one, NOW)
        classic_members.advance(group, one, partitions(owned), TOPICS, at(5))
        assert (one.holding, overdue(group, REBALANCE_S + 4.9), overdue(group, REBALANCE_S + 5)) == (holding, [], ["m"])


def test_heartbeats_and_syncs_come_from_a_classic_member_with_its_epoch():
    group = group_of(classic_member("m", instance_id="i"), member("new"))
    rows = [
        ("m", 3, "i", E.NONE),
        ("m", 2, None, E.ILLEGAL_GENERATION),
        ("m", 4, None, E.ILLEGAL_GENERATION),
        ("new", 3, None, E.UNKNOWN_MEMBER_ID),
        ("stranger", 3, None, E.UNKNOWN_MEMBER_ID),
        ("stranger", 3, "i", E.FENCED_INSTANCE_ID),
    ]
    for member_id, generation, instance, code in rows:
        assert sync(group, member_id, generation, group_instance_id=instance) is code, (member_id, generation)
        assert code_of(beat, group, member_id, generation, group_instance_id=instance) is code, (member_id, generation)


def test_a_sync_may_name_only_the_protocol_that_the_join_has_returned():
    group = group_of(classic_member(protocols=protocols("range", "sticky")))
    assert sync(group, protocol_type="consumer", protocol_name="range") is E.NONE
    assert sync(group, protocol_type="connect") is sync(group, protocol_name="sticky") is E.INCONSISTENT_GROUP_PROTOCOL


def test_heartbeats_and_syncs_renew_the_session():
    for request in (beat, sync):
        group = group_of(classic_member())
        request(group, now=at(5))
        assert (overdue(group, CLASSIC_SESSION_S + 4.9), overdue(group, CLASSIC_SESSION_S + 5)) == ([], ["m"])


def test_a_sync_ends_the_rebalance_timeout_unless_there_is_a_newer_target():
    """A member that must release partitions learns this from its assignment, so it gets that in its old epoch."""
    for holding, epoch in ((held(), 3), (held(revoking="a0"), 4)):
        one = classic_member("m", holding, **LONG)
        group = group_of(one, epoch=5, target_epoch=epoch)
        group.expect_step(one, NOW)
        assert (sync(group), overdue(group, REBALANCE_S)) == (E.NONE, [])
    group = group_of(classic_member(**LONG), epoch=4)
    assert (sync(group), overdue(group, REBALANCE_S)) == (E.REBALANCE_IN_PROGRESS, ["m"])


def test_a_heartbeat_asks_for_a_join_when_there_is_something_to_give_up_or_to_take():
    waiting = held("a0", state=MemberState.UNRELEASED)
    rows = [
        ("at its target", held("a0 a1 b0"), 3, "", False),
        ("a newer target", held("a0 a1 b0"), 4, "", True),
        ("a newer target while it waits", waiting, 4, "a1", True),
        ("a revocation", held("a0", revoking="c0"), 3, "", True),
        ("nothing is free", waiting, 3, "a1 b0", False),
        ("a part is free", waiting, 3, "b0", False),
        ("all is free", waiting, 3, "b1", True),
    ]
    for name, holding, epoch, others, must_join in rows:
        one = classic_member("m", holding, "a0 a1 b0", **LONG)
        group = group_of(one, member("n", held(others)), epoch=5, target_epoch=epoch)
        expected = (E.REBALANCE_IN_PROGRESS, ["m"]) if must_join else (E.NONE, [])
        assert (beat(group), overdue(group, REBALANCE_S)) == expected, name


def test_a_leave_names_a_member_of_either_protocol_or_only_its_instance():
    rows = [
        ("m", None, E.NONE, "n"),
        ("n", None, E.NONE, "m"),
        ("", "i", E.NONE, "n"),
        ("m", "i", E.NONE, "n"),
        ("n", "i", E.FENCED_INSTANCE_ID, "mn"),
        ("", "j", E.UNKNOWN_MEMBER_ID, "mn"),
        ("", None, E.UNKNOWN_MEMBER_ID, "mn"),
    ]
    for member_id, instance, code, left in rows:
        group = group_of(classic_member("m", instance_id="i"), member("n"))
        leaving = LeavingMember(member_id=member_id, group_instance_id=instance)
        assert code_of(classic_members.leave, group, leaving, NOW) is code, leaving
        assert [each.member_id for each in group.members] == list(left), leaving


def test_owned_partitions_of_unknown_topics_are_left_out():
    assert classic_members.by_id(by_name("a0 d0 b1 a1"), TOPICS) == partitions("a0 a1 b1")


def test_an_assignment_has_the_version_of_the_subscription_and_no_deleted_topic():
    newer = (JoinGroupProtocol(name="range", metadata=b"\0\x09"),)
    for offered, version in (((), 0), (protocols(version=1), 1), (protocols(), 3), (newer, 3)):
        raw = classic_members.encoded_assignment(Profile(protocols=offered), partitions("d0 b1 a1 a0"), TOPICS)
        assert raw == encode_assignment(Assignment(partitions=by_name("a0 a1 b1")), version)
