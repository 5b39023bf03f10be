"""A log with consumer and share groups: which groups it yields, and which keys are left over."""

from __future__ import annotations

from dataclasses import replace

from raftkafka.coordinators.rules.groups.consumer.membership import UNSEEN
from raftkafka.coordinators.rules.groups.consumer.values import (
    ConsumerRecord,
    Epoch,
    Kind,
    Profile,
    Target,
    TargetEpoch,
)
from raftkafka.coordinators.rules.groups.effects import GroupLimits, GroupState
from raftkafka.coordinators.rules.groups.loading import LoadedGroups
from raftkafka.coordinators.rules.groups.records import CommittedOffset, GroupRecord, OffsetRecord, StoredGroup, encode
from raftkafka.coordinators.rules.groups.share import records as share
from tests.unit.coordinators.rules.groups.consumer.groups import NOW, held, matching, overdue, partitions


def record(kind, subject=None, value=None) -> ConsumerRecord:
    return ConsumerRecord(kind=kind, group_id="g", subject=subject, value=value)


def gone(each):
    return replace(each, value=None)


EPOCH = record(Kind.EPOCH, value=Epoch(epoch=3, topics_hash=7))
MEMBER = record(Kind.PROFILE, "m", Profile(instance_id="i", regex="c", rebalance_timeout_ms=2_000))
CLASSIC = GroupRecord(group_id="g", value=StoredGroup(protocol_type="consumer", generation=8))
OFFSET = OffsetRecord(group_id="g", topic="t", partition=0, value=CommittedOffset(offset=1, commit_timestamp_ms=2))
SHARE = share.ShareRecord(kind=share.Kind.EPOCH, group_id="g", value=4)
WORKER = share.ShareRecord(kind=share.Kind.MEMBER, group_id="g", subject="m", value=share.Profile())


def fed(*log, consumer=lambda _: 5_000, shares=lambda _: 9_000) -> LoadedGroups:
    loaded = LoadedGroups(GroupLimits(), consumer, shares)
    for each in log:
        loaded.feed(*(each if isinstance(each, tuple) else encode(each)))
    return loaded


def load(*log, **options):
    """The membership of the group, if it exists, and the leftovers."""
    loaded = fed(*log, **options)
    group = loaded.groups(NOW).get("g")
    return group and group.membership, loaded.leftovers


def test_a_tombstone_removes_only_its_own_key():
    for epoch, member in ((EPOCH, MEMBER), (SHARE, WORKER)):
        group, leftovers = load(gone(member), epoch, member, gone(member))
        assert (group.state, group.generation > 1, leftovers) == (GroupState.EMPTY, True, [])
        assert load(epoch, member, gone(epoch)) == (None, [gone(member)])
        assert load(epoch, gone(epoch)) == (None, [])


def test_keys_without_a_group_epoch_neither_keep_a_group_nor_change_its_kind():
    for member in (MEMBER, WORKER):
        assert load(OFFSET, member, gone(OFFSET)) == (None, [gone(member)])
        assert fed(OFFSET, member).groups(NOW).get("g").listed().group_type == "classic"


def test_a_kind_without_a_session_timeout_is_skipped():
    assert load(EPOCH, MEMBER, consumer=None) == load(SHARE, WORKER, shares=None) == (None, [])
    assert (load(EPOCH, MEMBER, shares=None)[0].due_s, load(SHARE, WORKER, consumer=None)[0].due_s) == (5, 9)


def test_only_the_group_epoch_makes_a_group_a_consumer_group_again():
    for log, generation, leftovers in (
        ([EPOCH, CLASSIC, MEMBER], 8, [gone(EPOCH), gone(MEMBER)]),
        ([EPOCH, CLASSIC, gone(CLASSIC)], 3, []),
        ([CLASSIC], 8, []),
    ):
        group, found = load(*log)
        assert (group.generation, found) == (generation, leftovers)


def test_a_damaged_value_is_counted_and_its_key_is_left_over():
    for epoch, member in ((EPOCH, MEMBER), (SHARE, WORKER)):
        loaded = fed(epoch, (encode(member)[0], b"\0\0"))
        assert loaded.groups(NOW).get("g").membership.state is GroupState.EMPTY
        assert (loaded.unreadable, loaded.leftovers) == (1, [gone(member)])


def test_the_group_epoch_is_at_least_that_of_the_target():
    for target, generation in ((2, 3), (4, 4)):
        group, _ = load(EPOCH, record(Kind.TARGET_EPOCH, value=TargetEpoch(epoch=target, time_ms=9)))
        assert (group.generation, group.topics_hash, group.target_epoch.epoch) == (generation, 7, target)
    assert load((encode(EPOCH)[0], b"\0\0"))[0].generation == 1


def test_a_member_with_only_a_profile_holds_nothing():
    group, leftovers = load(EPOCH, MEMBER)
    (one,) = group.members
    assert (one.target, one.holding.assigned, one.holding.epoch, group.matches, leftovers) == ({}, {}, 0, {}, [])
    assert [each.reason for each in group.history] == ["loaded from the log by a new coordinator"]
    assert not load(EPOCH)[0].history


def test_a_second_member_with_the_same_instance_id_is_left_over():
    second = [replace(MEMBER, subject="n"), record(Kind.TARGET, "n", Target(partitions=partitions("a0")))]
    group, leftovers = load(EPOCH, MEMBER, *second)
    assert ([each.member_id for each in group.members], leftovers) == (["m"], [*map(gone, second)])


def test_the_topics_of_a_regex_are_kept_only_for_a_member_and_are_looked_up_again():
    used, unused = (record(Kind.MATCHES, regex, matching("c")) for regex in "cx")
    group, leftovers = load(EPOCH, MEMBER, used, unused)
    assert (group.matches, leftovers) == ({"c": matching("c", UNSEEN)}, [gone(unused)])


def test_the_rebalance_timeout_runs_for_a_present_member_that_owes_a_release():
    for holding, late in ((held(revoking="a0"), ["m"]), (held("a0"), []), (held(revoking="a0", epoch=-2), [])):
        group, _ = load(EPOCH, MEMBER, record(Kind.HOLDING, "m", holding))
        assert overdue(group, 2) == late


def test_offsets_of_a_transaction_count_only_after_its_commit_marker():
    for commits in (True, False):
        loaded = fed()
        loaded.feed(*encode(OFFSET), producer_id=7)
        loaded.end_transaction(7, commits=commits)
        assert (len(loaded.groups(NOW)), loaded.offsets) == (commits, commits)
