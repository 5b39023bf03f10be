"""The coordinator's assignors. tests/conformance/test_assignors.py compares them with Kafka's."""

import random
import subprocess
import sys
from collections import Counter

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.coordinators.rules.groups.consumer.assignors import Candidate, assign
from raftkafka.model.slices import PAUSE
from tests.support.example_counts import examples
from tests.support.groups.group_shapes import flat, moved, random_group, topic_id
from tests.unit.tracing import traced_by

A, B, C = map(topic_id, range(3))
both = pytest.mark.parametrize("name", ["uniform", "range"])
seeds = st.integers(0, 2**32)
many = settings(max_examples=examples(500), deadline=None)


def with_stale_targets(members, counts, seed):
    """Targets with deleted topics, partitions beyond the end, and partitions of other members."""
    rng = random.Random(seed)
    topics = [*counts, topic_id(99)]
    return [
        each._replace(target={**each.target, rng.choice(topics): frozenset(rng.sample(range(-1, 12), 4))})
        for each in members
    ]


@both
@many
@given(seeds, st.integers(1, 6), st.booleans())
def test_each_partition_goes_to_one_subscriber_and_a_second_run_changes_nothing(name, seed, subscriptions, is_stale):
    members, counts = random_group(seed, subscriptions=subscriptions)
    members = with_stale_targets(members, counts, seed) if is_stale else members
    targets = assign(name, members, counts)
    wanted = {(topic, index) for each in members for topic in each.topics for index in range(counts[topic])}
    assert Counter(partition for target in targets for partition in flat(target)) == Counter(wanted)
    for member, target in zip(members, targets, strict=True):
        assert set(target) <= set(member.topics)
        assert all(target.values())
        assert (target is member.target) == (target == member.target)
    settled = [each._replace(target=target) for each, target in zip(members, targets, strict=True)]
    assert all(new is old for new, old in zip(assign(name, settled, counts), targets, strict=True))


@both
@many
@given(seeds, st.integers(1, 6))
def test_neither_order_nor_shared_tuples_matter(name, seed, subscriptions):
    members, counts = random_group(seed, subscriptions=subscriptions)
    members = with_stale_targets(members, counts, seed)
    backwards = [
        each._replace(topics=tuple(reversed(each.topics)), target=dict(reversed(each.target.items())))
        for each in reversed(members)
    ]
    assert assign(name, backwards, dict(reversed(counts.items())))[::-1] == assign(name, members, counts)


@many
@given(seeds)
def test_equal_subscriptions_are_balanced_with_the_fewest_moves(seed):
    rng = random.Random(seed)
    counts = {A: rng.randint(1, 30), B: rng.randint(1, 30)}
    weights = [rng.random() ** 3 for _ in range(rng.randint(2, 9))]
    held = [{} for _ in weights]
    for topic, count in counts.items():
        for index, target in enumerate(rng.choices(held, weights, k=count)):
            target[topic] = target.get(topic, frozenset()) | {index}
    members = [Candidate(f"m{at}", None, (A, B), target) for at, target in enumerate(held[1:])]
    targets = assign("uniform", members, counts)
    low, higher = divmod(sum(counts.values()), len(members))
    quotas = [low + 1] * higher + [low] * (len(members) - higher)
    assert sorted([len(flat(target)) for target in targets], reverse=True) == quotas
    had = sorted([len(flat(each.target)) for each in members], reverse=True)
    assert moved(members, targets) == sum(max(0, count - quota) for count, quota in zip(had, quotas, strict=True))


@many
@given(seeds, st.integers(2, 8))
def test_no_partition_could_go_to_a_subscriber_with_two_fewer(seed, subscriptions):
    members, counts = random_group(seed, subscriptions=subscriptions)
    targets = assign("uniform", members, counts)
    loads = [len(flat(target)) for target in targets]
    for load, target in zip(loads, targets, strict=True):
        rivals = [other for other, each in zip(loads, members, strict=True) if set(each.topics) & set(target)]
        assert load <= min(rivals, default=0) + 1


def test_a_new_member_gets_a_part_of_each_topic():
    first = Candidate("a", None, (A, B), {A: frozenset(range(6)), B: frozenset(range(6))})
    targets = assign("uniform", [first, Candidate("b", None, (A, B), {})], {A: 6, B: 6})
    assert [[len(target[A]), len(target[B])] for target in targets] == [[3, 3], [3, 3]]


def test_ranges_go_to_static_members_first_and_keep_equal_topics_together():
    members = [Candidate(name, instance, (A, B, C), {}) for name, instance in [("a", None), ("b", "y"), ("c", "x")]]
    assert assign("range", members, {A: 5, B: 5, C: 1}) == [
        {A: {4}, B: {4}},
        {A: {2, 3}, B: {2, 3}},
        {A: {0, 1}, B: {0, 1}, C: {0}},
    ]


@both
def test_groups_without_members_or_topics(name):
    assert assign(name, [], {}) == []
    assert assign(name, [Candidate("a", None, (), {A: frozenset({0})})], {}) == [{}]


@both
@pytest.mark.parametrize(("size", "topics", "partitions"), [(600, 1, 600), (1, 1, 600), (2, 600, 1), (40, 40, 15)])
def test_few_lines_run_between_two_marks(name, size, topics, partitions):
    counts = dict.fromkeys(map(topic_id, range(topics)), partitions)
    subscriptions = [tuple(counts), tuple(counts)[::2]]
    members = [Candidate(f"m{at}", None, subscriptions[at % 2], {}) for at in range(size)]
    members[0] = members[0]._replace(target=dict.fromkeys(counts, frozenset(range(partitions))))
    assign(name, members[:1], counts)  # the first call imports a codec
    lines = [0]

    def trace(frame, event, argument):
        if frame.f_globals.get("__name__") == "tools.mutants.recording":  # its probes are no lines of the assignor
            return None
        lines[-1] += 1
        return trace

    with PAUSE.set(lambda: lines.append(0)), traced_by(trace):
        assign(name, members, counts)
    # Only one-line comprehensions over members or topics may run without marks.
    assert max(lines) < 4 * max(size, topics, 200)


@pytest.mark.release
def test_the_result_does_not_depend_on_the_hash_seed():
    program = """if True:
        from tests.support.groups.group_shapes import assign, random_group
        for seed in range(200):
            for name in ("uniform", "range"):
                targets = assign(name, *random_group(seed, subscriptions=1 + seed % 4))
                print([[(topic, sorted(indexes)) for topic, indexes in each.items()] for each in targets])"""
    outputs = {subprocess.check_output([sys.executable, "-c", program], env={"PYTHONHASHSEED": seed}) for seed in "123"}
    assert len(outputs) == 1
