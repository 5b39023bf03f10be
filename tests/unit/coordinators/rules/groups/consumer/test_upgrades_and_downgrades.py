"""A group changes its kind while it has members, and whatever a member may be reading stays its own (G8)."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from raftkafka.coordinators.rules.groups.classic import members as classic
from raftkafka.coordinators.rules.groups.classic.membership import ClassicMembership
from raftkafka.coordinators.rules.groups.consumer import migration, targets
from raftkafka.coordinators.rules.groups.consumer.values import Kind, MemberState, Profile
from raftkafka.coordinators.rules.groups.effects import GroupLimits, GroupState
from raftkafka.coordinators.rules.groups.records import GroupRecord
from raftkafka.model.api.group_members import JoinGroupProtocol
from raftkafka.model.consumer_protocol import Assignment, encode_assignment
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.rules.groups.consumer.groups import (
    NOW,
    SETTINGS,
    TOPICS,
    by_name,
    classic_member,
    code_of,
    group_of,
    held,
    member,
    overdue,
    partitions,
    protocols,
    shown,
)
from tests.unit.coordinators.rules.groups.pauses import at_first_pause

E = ErrorCode
S = GroupState
LIMITS = GroupLimits()


def assignment(places: str, user_data=None) -> bytes:
    return encode_assignment(Assignment(partitions=by_name(places), user_data=user_data))


def old_member(member_id="m", assigned="", **fields) -> classic.Member:
    usual = {
        "group_instance_id": None,
        "protocols": protocols(),
        "assignment": assignment(assigned) if assigned else b"",
    }
    return classic.Member(
        member_id=member_id,
        client_id="client",
        client_host="/host",
        software=("library", "1.0"),
        session_timeout_ms=8_000,
        rebalance_timeout_ms=30_000,
        **usual | fields,
    )


def old_group(*members, state=S.STABLE, generation=7, protocol="range", protocol_type="consumer"):
    group = ClassicMembership(LIMITS)
    group.state, group.generation, group.protocol, group.protocol_type = state, generation, protocol, protocol_type
    for each in members:
        group.members.add(each)
    group.note("from before", NOW)
    return group


def upgraded(group, **settings):
    return migration.upgraded("g", group, TOPICS, replace(SETTINGS, **settings), NOW)


def test_an_upgrade_keeps_the_members_with_their_partitions_and_makes_the_generation_all_epochs():
    offered = protocols("sticky", topics="b") + protocols("range", rack="r")
    group, _ = upgraded(old_group(old_member("m", "a0 d0", group_instance_id="i", protocols=offered)))
    (one,) = group.members
    assert one.profile == Profile(
        instance_id="i",
        rack_id="r",
        client_id="client",
        client_host="/host",
        topics=frozenset("a"),
        rebalance_timeout_ms=30_000,
        protocols=offered,
        session_timeout_ms=8_000,
    )
    assert (one.holding, one.target) == (held("a0@7", epoch=7, previous=7), partitions("a0"))
    assert (group.generation, group.target_epoch.epoch, group.state) == (7, 7, S.STABLE)
    assert (one.software, group.history[0].reason) == (("library", "1.0"), "from before")
    assert (overdue(group, 7.9), overdue(group, 8)) == ([], ["m"])


def test_an_upgrade_without_members_or_before_the_first_generation_starts_from_the_first_epoch():
    empty, _ = upgraded(old_group(state=S.EMPTY, protocol_type="connect"), migration_policy="disabled")
    forming, _ = upgraded(old_group(old_member(), state=S.PREPARING_REBALANCE, generation=0, protocol=None))
    (one,) = forming.members
    assert (empty.generation, forming.generation, one.holding.epoch, one.profile.topics) == (1, 1, 1, {"a"})


def test_the_group_epoch_is_stored_after_the_members_and_before_the_classic_tombstone():
    _, (*records, last) = upgraded(old_group(old_member()))
    assert [each.kind for each in records] == [Kind.PROFILE, Kind.TARGET, Kind.HOLDING, Kind.TARGET_EPOCH, Kind.EPOCH]
    assert (records[-2].value.epoch, records[-1].value.epoch, last) == (7, 7, GroupRecord(group_id="g", value=None))


def test_an_upgrade_is_refused_if_the_settings_forbid_it_or_something_would_be_lost():
    def with_user_data(assignor, user_data):
        one = old_member(protocols=protocols(assignor), assignment=assignment("a0", user_data))
        return old_group(one, protocol=assignor)

    two = old_group(old_member("m"), old_member("n"))
    rows = [
        ("upgrades only", two, {"migration_policy": "upgrade"}, True),
        ("downgrades only", two, {"migration_policy": "downgrade"}, False),
        ("disabled", two, {"migration_policy": "disabled"}, False),
        ("at the limit", two, {"max_size": 2}, True),
        ("too large", two, {"max_size": 1}, False),
        ("no consumers", old_group(old_member(), protocol_type="connect"), {}, False),
        ("Kafka Streams", old_group(old_member(), protocol="stream"), {}, False),
        ("bad assignment", old_group(old_member(assignment=b"?")), {}, False),
        ("bad subscription", old_group(old_member(protocols=(JoinGroupProtocol(name="x", metadata=b"?"),))), {}, False),
        ("empty user data", with_user_data("range", b""), {}, True),
        ("user data", with_user_data("range", bytes(4)), {}, False),
        ("a sticky hint", with_user_data("sticky", bytes(4)), {}, True),
        ("no sticky hint", with_user_data("sticky", b"?"), {}, False),
    ]
    for name, group, settings, is_allowed in rows:
        assert code_of(upgraded, group, **settings) is (E.NONE if is_allowed else E.GROUP_ID_NOT_FOUND), name


def test_only_a_stable_and_complete_assignment_needs_no_new_target():
    for state, assigned, is_current in (
        (S.STABLE, "a0 a1", True),
        (S.STABLE, "a0", False),
        (S.PREPARING_REBALANCE, "a0 a1", False),
    ):
        group, _ = upgraded(old_group(old_member("m", assigned), state=state))
        assert (group.topics_hash == targets.current_hash(group, TOPICS)) is is_current, (state, assigned)


def test_a_cooperative_member_still_holds_what_it_owned_unless_another_member_has_got_it():
    first = old_member("m", "a0", protocols=protocols(owned="a0 a1 b0"))
    group, records = upgraded(old_group(first, old_member("n", "a1", protocols=protocols(owned="a1"))))
    assert [(each.holding, shown(each.target)) for each in group.members] == [
        (held("a0@7 b0@7", epoch=7, previous=7, state=MemberState.UNREVOKED), "a0"),
        (held("a1@7", epoch=7, previous=7), "a1"),
    ]
    assert shown(records[2].value.assigned) == "a0 b0"


def test_a_partition_that_a_leader_has_assigned_twice_is_free_once_both_members_are_gone():
    group, _ = upgraded(old_group(old_member("m", "a0"), old_member("n", "a0")))
    (topic,) = partitions("a0")
    for each, left in zip(group.members, ({0: 1}, {}), strict=True):
        group.remove(each, "it leaves", NOW)
        assert group.members.holders(topic) == left


def test_an_upgrade_is_void_if_the_classic_group_changes_during_a_pause():
    changes = {
        "state": lambda group: group.prepare_rebalance("a test", NOW),
        "generation": lambda group: setattr(group, "generation", 8),
        "departure": lambda group: group.forget("n"),
        "restart": lambda group: group.members.rename("n", "o"),
        "subscription": lambda group: group.members.set_protocols(group.members.get("m"), protocols(topics="b")),
        "assignment": lambda group: setattr(group.members.get("m"), "assignment", assignment("a1")),
    }
    for name, change in changes.items():
        group = old_group(old_member("m"), old_member("n", group_instance_id="i"))
        with at_first_pause(partial(change, group)):
            assert upgraded(group) is None, name


# Downgrades


def test_a_group_is_downgraded_once_only_classic_members_remain_and_the_settings_allow_it():
    two, dead = group_of(classic_member("m"), classic_member("n")), group_of(classic_member())
    dead.die()
    rows = [
        (two, "bidirectional", 2, True),
        (two, "downgrade", 2, True),
        (two, "upgrade", 2, False),
        (two, "disabled", 2, False),
        (two, "bidirectional", 1, False),
        (group_of(), "bidirectional", 2, False),
        (group_of(classic_member("m"), member("n")), "bidirectional", 2, False),
        (dead, "bidirectional", 2, False),
    ]
    for number, (group, policy, max_size, expected) in enumerate(rows):
        settings = replace(SETTINGS, migration_policy=policy)
        assert migration.may_downgrade(group, settings, GroupLimits(max_size=max_size)) is expected, number


def downgraded(group):
    return migration.downgraded(group, TOPICS, LIMITS, NOW)


def test_a_downgrade_keeps_the_members_with_their_partitions_and_begins_a_rebalance():
    client = {"client_id": "client", "client_host": "/host", "session_timeout_ms": 8_000}
    one = classic_member("m", held("a0", revoking="a1"), instance_id="i", **client)
    one.software = ("library", "1.0")
    before = group_of(one)
    before.note("from before", NOW)
    group, _ = downgraded(before)
    expected = replace(old_member("m", "a0", group_instance_id="i"), rebalance_timeout_ms=20_000, deadline_s=8.0)
    assert list(group.members) == [expected]
    assert (group.state, group.protocol_type, group.protocol) == (S.PREPARING_REBALANCE, "consumer", "range")
    assert (group.leader, group.history[0].reason) == ("m", "from before")
    assert group.deadlines.join_ends_s == 20, "the members exist already, so there is no initial delay"
    group.subscriptions.read()
    assert group.subscriptions.topics == {"a"}


def test_the_generation_after_a_downgrade_is_the_last_epoch_that_a_member_may_have_seen():
    for epoch, target_epoch, generation in ((5, 5, 5), (6, 5, 5), (8, 5, 7)):
        group, _ = downgraded(group_of(classic_member(), epoch=epoch, target_epoch=target_epoch))
        assert group.generation == generation


def test_the_classic_record_precedes_the_tombstones_and_names_no_leader():
    _, (first, *tombstones) = downgraded(group_of(classic_member()))
    assert (first.value.leader, [each.member_id for each in first.value.members]) == (None, ["m"])
    assert [each.kind for each in tombstones] == [
        Kind.HOLDING,
        Kind.TARGET,
        Kind.PROFILE,
        Kind.TARGET_EPOCH,
        Kind.EPOCH,
    ]
    assert {each.value for each in tombstones} == {None}


def test_members_without_a_common_protocol_are_not_downgraded():
    assert downgraded(group_of(classic_member("m"), classic_member("n", protocols=protocols("sticky")))) is None


def test_a_downgrade_is_void_if_the_group_changes_during_a_pause():
    changes = {
        "deletion": lambda group, one: group.die(),
        "group epoch": lambda group, one: group.raise_epoch("a topic is new", NOW),
        "target epoch": lambda group, one: group.set_targets(4, [], 0, NOW),
        "arrival": lambda group, one: group.add("n"),
        "restart": lambda group, one: group.members.rename(one, "n"),
        "profile": lambda group, one: group.members.set_profile(one, replace(one.profile, rack_id="r")),
        "holding": lambda group, one: group.members.set_holding(one, held("a1")),
    }
    for name, change in changes.items():
        group = group_of(one := classic_member(), epoch=4, target_epoch=3)
        with at_first_pause(partial(change, group, one)):
            assert downgraded(group) is None, name
