"""Members read in their own rack where an even spread allows it (KIP-881)."""

from __future__ import annotations

from dataclasses import replace
from random import Random

import pytest
from hypothesis import given
from hypothesis import strategies as st

from raftkafka.client.consumer.group.assignors import ASSIGNORS, Member
from raftkafka.client.consumer.group.assignors.values import PartitionCounts
from raftkafka.client.types import TopicPartition
from tests.unit.client.consumer.group.assignors.drawing import check_owners, every_partition, groups

AWARE = ["range", "sticky", "cooperative-sticky"]


def racks_of(**topics: str) -> dict[TopicPartition, frozenset[str]]:
    """`t="a b ac"`: partition 0 of t has its replicas in rack a, 1 in b, 2 in a and c."""
    return {
        TopicPartition(topic, number): frozenset(racks)
        for topic, each in topics.items()
        for number, racks in enumerate(each.split())
    }


def spread(strategy, racks, *members: Member) -> dict[str, list[str]]:
    partitions: dict[str, int] = {}
    for topic, _ in racks:
        partitions[topic] = partitions.get(topic, 0) + 1
    shares = ASSIGNORS[strategy]().assign(PartitionCounts(partitions, racks), members)
    return {name: sorted(map(str, mine)) for name, mine in shares.items()}


def member(name: str, rack: str | None, *topics: str, owned=()) -> Member:
    return Member(member_id=name, rack=rack, topics=topics or ("t",), owned=owned, generation=1 if owned else -1)


@pytest.mark.parametrize("strategy", AWARE)
def test_each_member_reads_in_its_own_rack(strategy):
    members = member("m1", "c"), member("m2", "b"), member("m3", "a")
    assert spread(strategy, racks_of(t="a a b b c c"), *members) == {
        "m1": ["t-4", "t-5"],
        "m2": ["t-2", "t-3"],
        "m3": ["t-0", "t-1"],
    }


@pytest.mark.parametrize("strategy", AWARE)
def test_evenness_goes_before_racks(strategy):
    shares = spread(strategy, racks_of(t="a a a b"), member("m1", "b"), member("m2", "a"))
    assert "t-3" in shares["m1"]
    assert {len(mine) for mine in shares.values()} == {2}


@pytest.mark.parametrize("strategy", AWARE)
@pytest.mark.parametrize(
    ("racks", "of_members"),
    [("ab ab ab ab", "ba"), ("a b a b", "cd"), ("a b a b", [None, None]), ("a b a b", ["", ""])],
)
def test_racks_that_make_no_difference_change_nothing(strategy, racks, of_members):
    members = [member(f"m{at}", rack) for at, rack in enumerate(of_members)]
    plain = ASSIGNORS[strategy]().assign({"t": 4}, members)
    assert ASSIGNORS[strategy]().assign(PartitionCounts({"t": 4}, racks_of(t=racks)), members) == plain


def test_topics_that_are_joined_stay_together():
    """Partition n of each topic goes to the same member; the rack counts only where their racks agree."""
    members = member("m1", "b", "t", "u"), member("m2", "a", "t", "u")
    agreeing = spread("range", racks_of(t="a b a b", u="a b a b"), *members)
    assert agreeing == {"m1": ["t-1", "t-3", "u-1", "u-3"], "m2": ["t-0", "t-2", "u-0", "u-2"]}
    other = spread("range", racks_of(t="a b a b", u="b a b a"), *members)
    assert other == {"m1": ["t-0", "t-1", "u-0", "u-1"], "m2": ["t-2", "t-3", "u-2", "u-3"]}


def test_a_partition_moves_to_a_member_that_has_come_to_its_rack():
    had = member("m1", "a", owned=tuple(TopicPartition("t", number) for number in range(4)))
    assert spread("cooperative-sticky", racks_of(t="b a b a"), had, member("m2", "b")) == {
        "m1": ["t-1", "t-3"],
        "m2": [],
    }


@st.composite
def placed_groups(draw, *, alike: bool = False):
    partitions, members = draw(groups(alike=alike))
    random = Random(draw(st.integers(0, 1 << 32)))  # a draw for each partition would take most of the time
    racks = {
        each: frozenset(random.sample("abc", random.randint(0, 2)))
        for each in sorted(every_partition(partitions, members))
    }
    return partitions, [replace(each, rack=random.choice([None, "a", "b", "c"])) for each in members], racks


@pytest.mark.parametrize("strategy", AWARE)
@given(group=placed_groups())
def test_D9_every_partition_has_one_owner_wherever_it_is(strategy, group):
    partitions, members, racks = group
    check_owners(partitions, members, ASSIGNORS[strategy]().assign(PartitionCounts(partitions, racks), members))


@pytest.mark.parametrize("strategy", AWARE)
@given(group=placed_groups(alike=True))
def test_racks_cost_no_evenness(strategy, group):
    partitions, members, racks = group
    near = ASSIGNORS[strategy]().assign(PartitionCounts(partitions, racks), members)
    plain = ASSIGNORS[strategy]().assign(partitions, members)
    for topics in [{topic} for topic in partitions] if strategy == "range" else [set(partitions)]:
        by_racks, without = (
            sorted(sum(each.topic in topics for each in mine) for mine in shares.values()) for shares in (near, plain)
        )
        assert by_racks == without


@given(group=placed_groups())
def test_what_was_assigned_by_racks_stays(group):
    partitions, members, racks = group
    assignor = ASSIGNORS["cooperative-sticky"]()
    first = assignor.assign(PartitionCounts(partitions, racks), members)
    later = [replace(each, owned=tuple(first[each.member_id]), generation=1) for each in members]
    again = assignor.assign(PartitionCounts(partitions, racks), later)
    assert {name: sorted(mine) for name, mine in again.items()} == {name: sorted(mine) for name, mine in first.items()}
