"""The `uniform` assignor on small groups whose best assignment is known: balance first, then the fewest moves."""

from __future__ import annotations

from raftkafka.coordinators.rules.groups.consumer.assignors import Candidate, assign
from tests.support.groups.group_shapes import flat, moved
from tests.unit.coordinators.rules.groups.consumer.groups import partitions, topic_id


def assigned(counts: tuple[int, ...], *members: str):
    """`counts` are the sizes of the topics a, b and c. A member is its subscription, a colon and its last target."""
    candidates = [
        Candidate(f"m{at}", None, tuple(map(topic_id, names)), partitions(target))
        for at, (names, target) in enumerate(each.split(":") for each in members)
    ]
    sizes = dict(zip(map(topic_id, "abc"), counts, strict=False))
    targets = assign("uniform", candidates, sizes)
    everything = [(topic, index) for topic, count in sizes.items() for index in range(count)]
    assert sorted(each for target in targets for each in flat(target)) == everything
    return candidates, targets


def test_a_group_is_balanced_with_the_fewest_moves():
    rows = {
        "a newcomer takes half": ((6,), ["a:a0 a1 a2 a3 a4 a5", "a:"], [3, 3], 3),
        "the fullest member gives": ((5,), ["a:a1 a3", "a:", "a:a0 a2 a4"], [2, 1, 2], 1),
        "two members give": ((9,), ["a:a0 a1 a2 a3", "a:a4 a5 a6 a7 a8", "a:"], [3, 3, 3], 3),
        "free partitions go to the emptiest": ((7,), ["a:a0 a1 a2", "a:", "a:a3"], [3, 2, 2], 0),
        "a chain of subscriptions": ((4, 1), ["ab:b0", "b:", "ab:a0 a2 a3"], [2, 1, 2], 2),
        "a giver runs out of one topic": ((1, 4, 1), ["ab:a0 b0 b1 b2 b3", "ab:", "ac:c0"], [2, 2, 2], 3),
        "a gained partition goes first": ((3, 3), ["ab:a1 b0 b2", "ab:", "ab:a0 b1", "a:"], [2, 1, 2, 1], 1),
        "free partitions move first": ((2, 3, 5), ["bc:", "ac:a0 a1 c1", "ab:"], [3, 4, 3], 0),
        "no other subscriber": ((5, 1, 2), ["ab:a0 a1 a2 a3", "bc:b0", "b:", "bc:c0 c1"], [5, 1, 0, 2], 0),
    }
    for name, (counts, members, loads, moves) in rows.items():
        candidates, targets = assigned(counts, *members)
        assert (sorted(len(flat(each)) for each in targets), moved(candidates, targets)) == (sorted(loads), moves), name


def test_a_member_without_a_change_keeps_its_target_object():
    candidates, targets = assigned((6,), "a:a0 a1", "a:a2 a3 a4 a5", "a:")
    assert [new is each.target for each, new in zip(candidates, targets, strict=True)] == [True, False, False]


def test_a_last_target_counts_only_where_it_is_still_valid():
    _, targets = assigned((2, 2), "a:a0 a1 a2 b0", "ab:a1 b1 d0")
    assert targets == [partitions("a0 a1"), partitions("b0 b1")]
