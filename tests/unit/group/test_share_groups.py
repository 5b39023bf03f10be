"""Share groups at the coordinator: assignments, claims, and loading."""

from __future__ import annotations

from collections import Counter
from itertools import permutations

import pytest

from raftkafka.group.effects import GroupLimits, Now
from raftkafka.group.loading import LoadedGroups
from raftkafka.group.records import encode
from raftkafka.group.share.assignor import Subscribed, assignment
from raftkafka.group.share.membership import ShareMembership
from raftkafka.group.share.records import Kind, Profile
from raftkafka.model.api.share_state import ShareStateRow
from raftkafka.model.errors import ErrorCode

TOPIC = b"t" * 16
NOW = Now(loop_s=0, wall_ms=0)
LIMITS = GroupLimits(min_session_timeout_ms=1, max_session_timeout_ms=9, initial_rebalance_delay_ms=0, max_size=9)


@pytest.mark.parametrize("members", [1, 2, 5, 6, 7, 13, 200])
@pytest.mark.parametrize("counts", [(1,), (6,), (1, 2, 3), (50, 7)])
def test_each_partition_has_its_number_of_members_and_no_member_is_idle(members, counts):
    topics = [Subscribed(f"t{at}", bytes([at]) * 16, count) for at, count in enumerate(counts)]
    shares = [
        [(row.topic_name, index) for row in assignment(rank, members, topics) for index in row.partitions]
        for rank in range(members)
    ]
    readers = Counter(each for share in shares for each in set(share))
    assert (len(readers), set(readers.values())) == (sum(counts), {-(-members // sum(counts))})
    assert 1 <= min(map(len, shares)) >= max(map(len, shares)) - 1


def exchange(group: ShareMembership, epoch: int = 1, new_claim: str = "", partition: int = 0, **row):
    asked = ShareStateRow(group_id="g", topic_id=TOPIC, partition=partition, leader_epoch=epoch, **row)
    return group.states.exchange(asked, lambda: new_claim, b"from the start")


@pytest.fixture
def group() -> ShareMembership:
    group = ShareMembership("g")
    group.update("m", Profile(client_id="c", topics=frozenset({"t"})), NOW)
    group.states.know(TOPIC, 1)
    exchange(group, new_claim="first")
    exchange(group, claim="first", number=2, snapshot=b"two")
    return group


def test_only_the_newest_claim_stores_and_only_newer_snapshots(group):
    assert exchange(group, claim="first", number=1, snapshot=b"one").error_code is ErrorCode.NONE
    assert exchange(group, 2, "second").snapshot == b"two"
    assert exchange(group, claim="first", number=3, snapshot=b"three").error_code is ErrorCode.FENCED_STATE_EPOCH
    assert exchange(group, 1, "third").error_code is ErrorCode.FENCED_LEADER_EPOCH
    group.states.reset(TOPIC, 0, b"reset")
    assert exchange(group, 2, claim="second").error_code is ErrorCode.FENCED_STATE_EPOCH
    assert exchange(group, 2, "fourth").snapshot == b"reset"
    assert exchange(group, partition=1, new_claim="added").snapshot == b"from the start"


def loaded(records) -> tuple[list[ShareMembership], list[Kind]]:
    loading = LoadedGroups(LIMITS, lambda _: 1, lambda _: 1)
    for each in records:
        loading.feed(*encode(each))
    return [each.membership for each in loading.groups(NOW)], [each.kind for each in loading.leftovers]


def test_the_last_records_load_in_any_order(group):
    last = {encode(each)[0]: each for each in group.take_records()}
    for records in permutations(last.values()):
        (found,), leftovers = loaded(records)
        assert (found.generation, found.by_id["m"].profile, leftovers) == (2, group.by_id["m"].profile, [])
        assert (found.states.first_counts, found.states.by_topic) == ({TOPIC: 1}, group.states.by_topic)


def test_a_deletion_that_was_cut_short_is_finished_by_the_next_coordinator(group):
    group.remove(group.by_id["m"], "it leaves", NOW)
    records, tombstones = group.take_records(), list(group.tombstones())
    assert loaded(records + tombstones[:1]) == ([], [Kind.TOPIC, Kind.STATE])
    assert loaded(records + tombstones) == ([], [])
    (found,), leftovers = loaded(records + group.states.tombstones(TOPIC)[:1])
    assert (found.states.by_topic, leftovers) == ({}, [Kind.STATE])
