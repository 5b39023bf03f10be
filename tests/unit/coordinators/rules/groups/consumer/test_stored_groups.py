"""The records of consumer groups, and the groups that a log of them yields."""

from __future__ import annotations

from contextlib import suppress
from itertools import permutations

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.coordinators.rules.groups import records
from raftkafka.coordinators.rules.groups.consumer import codec
from raftkafka.coordinators.rules.groups.consumer.values import (
    ConsumerRecord,
    Epoch,
    Holding,
    Kind,
    Matches,
    MemberState,
    Profile,
    Target,
    TargetEpoch,
)
from raftkafka.coordinators.rules.groups.effects import GroupLimits, GroupState, Now
from raftkafka.coordinators.rules.groups.loading import LoadedGroups
from raftkafka.coordinators.rules.groups.records import GroupRecord, StoredGroup
from raftkafka.model.api.group_members import JoinGroupProtocol
from raftkafka.model.errors import ProtocolError

T = b"t" * 16
NOW = Now(loop_s=1.0, wall_ms=1_000)


def record(kind, subject, value):
    return ConsumerRecord(kind=kind, group_id="g", subject=subject, value=value)


def holding(**changes):
    fields = {"state": MemberState.STABLE, "assigned": {T: {0: 2, 1: 3}}, "revoking": {}, "unreported": {}}
    return Holding(epoch=3, previous_epoch=2, **(fields | changes))


EPOCH = record(Kind.EPOCH, None, Epoch(epoch=3, topics_hash=-5))
GROUP = [
    EPOCH,
    record(Kind.TARGET_EPOCH, None, TargetEpoch(epoch=3, time_ms=9)),
    record(Kind.PROFILE, "m", Profile(instance_id="i", topics=frozenset("ab"), regex="c.*", assignor="range")),
    record(Kind.TARGET, "m", Target(partitions={T: frozenset({0, 1})})),
    record(Kind.HOLDING, "m", holding()),
]
OTHERS = [
    record(Kind.MATCHES, "c.*", Matches(topics=frozenset({"cat"}), version=4, time_ms=9)),
    record(
        Kind.HOLDING, "n", holding(state=MemberState.UNREVOKED, revoking={T: {2: 1}}, unreported={T: frozenset({1})})
    ),
    record(Kind.PROFILE, "n", Profile(protocols=(JoinGroupProtocol(name="x", metadata=b"y"),), session_timeout_ms=6)),
]
CLASSIC = GroupRecord(group_id="g", value=StoredGroup(protocol_type="consumer", generation=8))


def load(*log):
    loaded = LoadedGroups(GroupLimits(), lambda _: 45_000)
    for each in log:
        loaded.feed(*records.encode(each))
    return loaded.groups(NOW).get("g"), loaded.leftovers


@pytest.mark.parametrize("written", GROUP + OTHERS, ids=lambda each: each.kind.name)
def test_a_record_is_read_as_it_was_written(written):
    key, value = records.encode(written)
    assert codec.decode_key(key) == record(written.kind, written.subject, None)
    assert codec.decode_value(written.kind, value) == written.value


@given(st.sampled_from(GROUP + OTHERS), st.integers(0, 80), st.binary(max_size=4))
def test_a_damaged_value_is_a_protocol_error_or_a_value(written, at, damage):
    _, value = records.encode(written)
    with suppress(ProtocolError):
        assert type(codec.decode_value(written.kind, value[:at] + damage + value[at + 2 :])) is type(written.value)


def test_the_order_of_the_records_does_not_matter():
    for log in permutations(GROUP):
        group, leftovers = load(*log)
        (member,) = group.membership.members
        assert (group.membership.state, member.holding, leftovers) == (GroupState.STABLE, holding(), [])


@pytest.mark.parametrize(("log", "kind"), [([CLASSIC, *GROUP], "consumer"), ([*GROUP, CLASSIC], "classic")])
def test_the_later_kind_wins_and_the_other_gets_tombstones(log, kind):
    group, leftovers = load(*log)
    assert group.listed().group_type == kind
    assert len(leftovers) == (1 if kind == "consumer" else len(GROUP))
    assert load(*log, *leftovers)[1] == []


def test_an_upgrade_without_its_group_epoch_leaves_the_classic_group():
    group, leftovers = load(CLASSIC, *GROUP[1:])
    assert (group.listed().group_type, group.membership.generation, len(leftovers)) == ("classic", 8, 4)


def test_partitions_without_a_member_are_free():
    group, leftovers = load(EPOCH, *GROUP[3:])
    assert not group.membership.members.holders(T)
    assert leftovers == [record(Kind.TARGET, "m", None), record(Kind.HOLDING, "m", None)]
