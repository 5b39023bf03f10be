"""How the kind and the state of a group decide what is listed, deleted and expired."""

from __future__ import annotations

from dataclasses import replace
from functools import partial

from raftkafka.coordinators.rules.groups.consumer.values import Kind, TargetEpoch
from raftkafka.coordinators.rules.groups.effects import GroupLimits, GroupState, Now
from raftkafka.coordinators.rules.groups.group import Group
from raftkafka.coordinators.rules.groups.records import COPIED_EPOCH, CommittedOffset, OffsetRecord
from raftkafka.coordinators.rules.groups.share import records as share_records
from raftkafka.coordinators.rules.groups.share.membership import ShareMembership
from raftkafka.model.api.committed_offsets import OffsetDelete, OffsetDeleteTopic, OffsetFetchGroup, OffsetFetchTopic
from raftkafka.model.api.group_members import JoinGroupProtocol
from raftkafka.model.api.groups import DescribedGroup
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.rules.groups.classic.watched import Watched
from tests.unit.coordinators.rules.groups.consumer.groups import NOW, group_of, member
from tests.unit.coordinators.rules.groups.pauses import at_first_pause

E = ErrorCode
LATE = Now(loop_s=0.0, wall_ms=10**9)


def record(topic: str, partition: int = 0, time_ms: int = 100, **fields) -> OffsetRecord:
    value = CommittedOffset(offset=5, commit_timestamp_ms=time_ms, **fields)
    return OffsetRecord(group_id="g", topic=topic, partition=partition, value=value)


def with_offsets(membership=None) -> Group:
    """The group has offsets of the topics t and u. Its members subscribe to t."""
    group = Group("g", GroupLimits())
    group.membership = membership or group.membership
    group.offsets.apply(record("t"), record("u"))
    return group


def classic(form=Watched.stable, **changes):
    driver = Watched()
    form(driver, None, **changes)
    return driver.group


def consumer(**epochs):
    return group_of(member(names="t"), **epochs)


def dead(membership):
    membership.die()
    return membership


def test_each_kind_is_listed_with_its_type():
    rows = [
        (None, "", "classic", "Empty"),
        (classic(protocol_type="connect"), "connect", "classic", "Stable"),
        (consumer(epoch=4), "consumer", "consumer", "Reconciling"),
        (ShareMembership("g"), "share", "share", "Empty"),
    ]
    for membership, *expected in rows:
        listed = with_offsets(membership).listed()
        assert [listed.protocol_type, listed.group_type, listed.group_state] == expected


def test_only_a_classic_group_is_described_and_its_protocol_only_while_it_is_stable():
    for membership in (consumer(), ShareMembership("g")):
        assert with_offsets(membership).described(include_history=True) == DescribedGroup(
            group_id="g", group_state="Dead"
        )
    unnamed = (JoinGroupProtocol(name="", metadata=b"x"),)
    for changes in ({}, {"protocols": unnamed}):
        found = with_offsets(classic(Watched.joined, **changes)).described(include_history=False)
        assert (found.protocol_type, found.protocol_data, found.members[0].member_metadata) == ("consumer", "", b"")


def test_a_group_is_nothing_without_members_and_offsets():
    group = Group("g", GroupLimits())
    assert (group.is_nothing, with_offsets().is_nothing) == (True, False)
    for membership, expected in ((group_of(), True), (consumer(), False), (ShareMembership("g"), False)):
        group.membership = membership
        assert group.is_nothing is expected


def test_a_deletion_has_the_tombstones_of_the_offsets_and_then_those_of_the_kind():
    for membership, kinds in (
        (group_of(), [Kind.TARGET_EPOCH, Kind.EPOCH]),
        (ShareMembership("g"), [share_records.Kind.EPOCH]),
    ):
        first, second, *rest = with_offsets(membership).deletion()
        assert (first.topic, second.topic, [each.kind for each in rest]) == ("t", "u", kinds)
        assert {each.value for each in (first, second, *rest)} == {None}


def test_offsets_are_deleted_only_where_no_member_is_known_or_suspected_to_read():
    unreadable = (JoinGroupProtocol(name="range", metadata=b"?"),)
    rows = [
        ("no members", None, E.NONE, "tu"),
        ("an empty consumer group", group_of(), E.NONE, "tu"),
        ("a consumer group", consumer(epoch=4), E.NONE, "u"),
        ("before the first generation", classic(lambda driver, _: driver.enter()), E.NONE, ""),
        ("unreadable subscriptions", classic(protocols=unreadable), E.NONE, ""),
        ("dead", dead(group_of()), E.GROUP_ID_NOT_FOUND, ""),
        ("a share group", ShareMembership("g"), E.GROUP_ID_NOT_FOUND, ""),
    ]
    request = OffsetDelete(group_id="g", topics=tuple(OffsetDeleteTopic(name=name, partitions=(0, 0)) for name in "tu"))
    for name, membership, code, deleted in rows:
        decision = with_offsets(membership).decide_delete_offsets(request)
        assert (decision.error_code, [each.topic for each in decision.records]) == (code, list(deleted)), name


def test_nothing_expires_while_the_subscriptions_may_change_or_are_unknown():
    rows = [
        (consumer(), "u"),
        (consumer(epoch=4), ""),
        (classic(Watched.joined), ""),
        (classic(protocol_type="connect"), ""),
    ]
    for membership, expired in rows:
        group = with_offsets(membership)
        membership.subscriptions.read()
        assert group.expiry(retention_ms=1, now=LATE) == ([(name, 0) for name in expired], False), membership.state


def test_an_offset_of_an_empty_consumer_group_expires_after_both_its_commit_and_the_last_member():
    group = with_offsets(group_of())
    group.membership.target_epoch = TargetEpoch(epoch=3, time_ms=200)
    group.offsets.apply(record("u", time_ms=300))
    for now_ms, topics, ends in ((209, "", False), (210, "t", False), (309, "t", False), (310, "tu", True)):
        found = group.expiry(retention_ms=10, now=Now(loop_s=0.0, wall_ms=now_ms))
        assert found == ([(name, 0) for name in topics], ends), now_ms


def test_an_offset_of_an_empty_classic_group_expires_after_both_its_commit_and_the_last_member():
    group = with_offsets()
    group.membership.protocol_type, group.membership.state_since_ms = "consumer", 200
    group.offsets.apply(record("u", time_ms=300))
    for now_ms, topics, ends in ((209, "", False), (210, "t", False), (309, "t", False), (310, "tu", True)):
        found = group.expiry(retention_ms=10, now=Now(loop_s=0.0, wall_ms=now_ms))
        assert found == ([(name, 0) for name in topics], ends), now_ms


def test_without_a_protocol_type_only_the_time_of_the_commit_counts():
    group = with_offsets()
    group.membership.state_since_ms = 50
    expired = [group.expired(retention_ms=10, now=Now(loop_s=0.0, wall_ms=now_ms)) for now_ms in (109, 110)]
    assert expired == [[], [("t", 0), ("u", 0)]]


def test_each_offset_of_a_large_group_expires_once():
    group = with_offsets()
    group.offsets.apply(*[record("t", index) for index in range(1_001)])
    over, ends = group.expiry(retention_ms=1, now=LATE)
    assert (sorted(over), ends) == (sorted(group.offsets.places), True)


def test_a_group_that_changes_during_the_search_for_expired_offsets_does_not_end():
    changes = {
        "its kind": lambda group: setattr(group, "membership", group_of()),
        "a member came and went": lambda group: group.membership.raise_epoch("a member leaves", NOW),
    }
    for name, change in changes.items():
        group = with_offsets(group_of())
        with at_first_pause(partial(change, group)):
            assert group.expiry(retention_ms=1, now=LATE) == ([("t", 0), ("u", 0)], False), name


def test_the_version_differs_once_a_rebalance_has_begun():
    group = with_offsets(classic())
    before = group.version
    group.membership.prepare_rebalance("a member joins", NOW)
    assert (group.membership.state, group.version != before) == (GroupState.PREPARING_REBALANCE, True)


def test_a_fetch_lists_all_offsets_in_order_or_the_wanted_ones_as_asked():
    group = Group("g", GroupLimits())
    group.offsets.apply(
        record("u", 1, leader_epoch=COPIED_EPOCH), record("u", leader_epoch=0), record("t", leader_epoch=4)
    )

    def fetched(wanted):
        return [
            (topic.name, each.partition, each.committed_offset, each.committed_leader_epoch, each.error_code)
            for topic in group.fetch(wanted, require_stable=True).topics
            for each in topic.partitions
        ]

    everything = OffsetFetchGroup(group_id="g")
    assert fetched(everything) == [("t", 0, 5, 4, E.NONE), ("u", 0, 5, 0, E.NONE), ("u", 1, 5, -1, E.NONE)]
    twice = replace(everything, topics=tuple(OffsetFetchTopic(name="u", partitions=(each,)) for each in (2, 0)))
    assert fetched(twice) == [("u", 2, -1, -1, E.NONE), ("u", 0, 5, 0, E.NONE)]
    assert fetched(replace(everything, topics=())) == []
