"""Share groups at the coordinator: assignments, claims, and loading."""

from __future__ import annotations

from collections import Counter
from itertools import permutations

import pytest

from raftkafka.coordinators.rules.groups.effects import GroupLimits, Now
from raftkafka.coordinators.rules.groups.loading import LoadedGroups
from raftkafka.coordinators.rules.groups.records import encode
from raftkafka.coordinators.rules.groups.share.assignor import (
    CROWDED_MAX,
    SEATS_MAX,
    Subscribed,
    assignment,
    crowded_now,
)
from raftkafka.coordinators.rules.groups.share.membership import ShareMembership
from raftkafka.coordinators.rules.groups.share.records import Kind, Profile
from raftkafka.model.api.share_state import ShareStateRow
from raftkafka.model.errors import ErrorCode

TOPIC = b"t" * 16
NOW = Now(loop_s=0, wall_ms=0)
LIMITS = GroupLimits(min_session_timeout_ms=1, max_session_timeout_ms=9, initial_rebalance_delay_ms=0, max_size=9)


def assignments(members: int, counts, crowded=()) -> list[set[tuple[bytes, int]]]:
    topics = [Subscribed(f"t{at}", bytes([at]) * 16, count) for at, count in enumerate(counts)]
    every = [assignment(f"member {rank}", rank, members, topics, crowded) for rank in range(members)]
    return [{(row.topic_id, index) for row in rows for index in row.partitions} for rows in every]


@pytest.mark.parametrize(("members", "counts"), [(1, (40_000,)), (2, (1,)), (7, (1, 2, 3)), (200, (150, 7))])
def test_each_member_reads_every_partition(members, counts):
    assert set(map(len, assignments(members, counts))) == {sum(counts)}


@pytest.mark.long
@pytest.mark.parametrize(
    ("members", "counts"), [(1_000, (1_000,)), (1_000, (30, 3)), (3, (7, 20_000)), (200, (512, 512))]
)
def test_a_large_team_covers_each_partition_at_a_bounded_cost(members, counts):
    readers = Counter(each for own in assignments(members, counts) for each in own)
    assert set(readers) == {(bytes([at]) * 16, index) for at, count in enumerate(counts) for index in range(count)}
    assert readers.total() <= SEATS_MAX + sum(counts)
    assert min(readers.values()) >= SEATS_MAX // sum(counts) // 3


def test_a_join_changes_few_partitions_of_the_other_members_of_a_large_team():
    for before, after in zip(assignments(999, [1_000]), assignments(1_000, [1_000]), strict=False):
        assert len(before ^ after) <= 2


def test_all_members_of_a_large_team_get_a_crowded_partition():
    group, profile = ShareMembership("g"), Profile(topics=frozenset({"t"}))
    for number in range(200):
        group.update(f"m{number}", profile, NOW)
    (team,) = group.teams.values()
    group.set_topics(team, [Subscribed("t", TOPIC, 1_000)], 1, NOW, is_new=True)

    def readers(now_s: float, unfinished: int) -> int:
        team.find_crowds(lambda key: unfinished if key.partition == 7 else 1, now_s)
        group.share_crowds(team, NOW)
        return sum(7 in team.assignment_of(each)[0].partitions for each in team.member_ids)

    epoch = group.generation
    assert (readers(1, 15) < 60, group.generation) == (True, epoch)
    assert (readers(2, 16), readers(3, 1), group.generation) == (200, 200, epoch + 1)


def test_a_crowded_partition_takes_the_place_of_a_calm_one():
    topics, before = [Subscribed("t", TOPIC, 1_000)], [(TOPIC, index) for index in range(CROWDED_MAX)]
    assert crowded_now(before, topics, lambda key: 99) == tuple(before)
    after = crowded_now(before, topics, lambda key: 0 if key.partition == 3 else key.partition + 99)
    assert set(after) ^ set(before) == {(TOPIC, 3), (TOPIC, 999)}


@pytest.mark.parametrize("story", ["same member", "other team", "after a deploy", "new subscription"])
def test_a_group_gets_all_records_of_a_topic_that_is_created_after_its_subscription(story):
    group = ShareMembership("g")

    def beat(member_id: str, names: str, topics: list[Subscribed]) -> None:
        is_new = frozenset(names) not in group.teams
        group.update(member_id, Profile(topics=frozenset(names)), NOW)
        group.set_topics(group.teams[frozenset(names)], topics, 1, NOW, is_new=is_new)

    beat("a", "u" if story == "new subscription" else "t", [])
    if story == "after a deploy":
        group.remove(group.by_id["a"], "it leaves", NOW)
    beat(*(("a", "t") if story == "same member" else ("b", "tu")), [Subscribed("t", TOPIC, 2)])
    assert group.states.is_added(TOPIC, 0) is (story != "new subscription")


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
