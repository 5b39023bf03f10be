"""The planner: how little it moves, how even it ends, and what it never does."""

from collections import Counter
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.metadata.balancing import Placed, Room, Seat, plan
from tests.support.example_counts import examples

MIB = 1 << 20


def seats(count, *, racks=None, machines=None):
    return [Seat(at, racks and racks[at], machines[at] if machines else f"m{at}") for at in range(count)]


def round_robin(topics, *, brokers=3, factor=3, size=lambda topic, index: 0):
    rows = [(topic, index) for topic, count in topics.items() for index in range(count)]
    return [
        Placed(topic, index, tuple((at + each) % brokers for each in range(factor)), size(topic, index))
        for at, (topic, index) in enumerate(rows)
    ]


def carried_out(placed, changes):
    return [each._replace(replicas=changes.get(at, each.replicas)) for at, each in enumerate(placed)]


def copies(placed, changes):
    return sum(len(set(after) - set(placed[at].replicas)) for at, after in changes.items())


def loads(placed, weight=lambda each: 1):
    counted = Counter()
    for each in placed:
        counted.update(dict.fromkeys(each.replicas, weight(each)))
    return counted


def leaders(placed):
    return Counter(each.replicas[0] for each in placed)


def unevenness(counted, brokers):
    mean = counted.total() / brokers
    return max(abs(counted[each] - mean) for each in range(brokers)) / (mean or 1)


SHAPES = {
    "one topic": {"a": 1000},
    "a hundred topics": {f"t{at}": 10 for at in range(100)},
    "a thousand topics": {f"t{at}": 1 for at in range(1000)},
    "mixed": {"a": 500, "b": 250, "c": 50, **{f"t{at}": 2 for at in range(100)}},
}
SIZES = {
    "empty": lambda random, topic, index: 0,
    "equal": lambda random, topic, index: 100 * MIB,
    "log-normal": lambda random, topic, index: int(random.lognormvariate(16, 1.5)),
    "a few large ones": lambda random, topic, index: 500 * MIB if random.random() < 0.1 else 1000,
    "by topic": lambda random, topic, index: int(Random(topic).lognormvariate(16, 1)),
}


@pytest.mark.long
@pytest.mark.parametrize("factor", [1, 3])
@pytest.mark.parametrize("sizes", SIZES)
@pytest.mark.parametrize("shape", SHAPES)
def test_a_fourth_broker_gets_its_share_with_few_moves(shape, sizes, factor):
    random = Random(1)
    placed = round_robin(SHAPES[shape], factor=factor, size=lambda *place: SIZES[sizes](random, *place))
    changes = plan(seats(4), placed)
    after = carried_out(placed, changes)
    assert copies(placed, changes) <= 1.1 * 1000 * factor / 4
    assert unevenness(loads(after), 4) <= 0.01
    assert unevenness(leaders(after), 4) <= 0.05
    assert unevenness(loads(after, lambda each: each.size_bytes), 4) <= 0.05
    assert plan(seats(4), after) == {}


def test_a_new_broker_gets_its_share_of_every_topic():
    placed = round_robin({"a": 12, "b": 24, "c": 8})
    after = carried_out(placed, plan(seats(4), placed))
    assert Counter(each.topic for each in after if 3 in each.replicas) == {"a": 9, "b": 18, "c": 6}


@pytest.mark.parametrize("factor", [1, 2, 3])
def test_a_balanced_cluster_needs_no_move(factor):
    placed = round_robin({"a": 50, "b": 7}, factor=factor, size=lambda topic, index: index * 100)
    assert plan(seats(3), placed) == {}


def test_even_counts_with_uneven_bytes_are_mended_by_exchanges():
    placed = round_robin({"a": 12}, factor=1, size=lambda topic, index: 0 if index % 3 else 90 * MIB)
    changes = plan(seats(3), placed)
    after = carried_out(placed, changes)
    assert sorted(loads(after, lambda each: each.size_bytes).values()) == [90 * MIB, 90 * MIB, 180 * MIB]
    assert (set(loads(after).values()), len(changes)) == ({4}, 4)


def test_uneven_leaders_are_mended_without_copies():
    placed = [Placed("a", index, (0, 1, 2)) for index in range(9)]
    changes = plan(seats(3), placed)
    assert (copies(placed, changes), len(changes)) == (0, 6)
    assert leaders(carried_out(placed, changes)) == {0: 3, 1: 3, 2: 3}


def test_a_new_broker_shares_the_load_of_its_rack_only():
    placed = round_robin({"a": 60, "b": 40})
    changes = plan(seats(4, racks="abca"), placed)
    after = carried_out(placed, changes)
    assert (loads(after), copies(placed, changes)) == ({0: 50, 1: 100, 2: 100, 3: 50}, 50)
    assert Counter(each.topic for each in after if 3 in each.replicas) == {"a": 30, "b": 20}


def test_replicas_on_one_machine_are_separated():
    placed = round_robin({"a": 12}, brokers=4, factor=2)
    after = carried_out(placed, plan(seats(4, machines="xxyy"), placed))
    assert all({node // 2 for node in each.replicas} == {0, 1} for each in after)
    assert set(loads(after).values()) == {6}


def test_a_drain_copies_only_what_the_broker_holds():
    placed = round_robin({"a": 100}, brokers=5)
    changes = plan(seats(5), placed, leaving={4}, balance=False)
    after = carried_out(placed, changes)
    assert copies(placed, changes) == len(changes) == 60
    assert unevenness(loads(after), 4) <= 0.05
    assert 4 not in loads(after)


def test_a_replica_without_a_successor_stays():
    assert plan(seats(3), round_robin({"a": 3}), leaving={2}, balance=False) == {}


@st.composite
def clusters(draw):
    count = draw(st.integers(1, 7))
    brokers = [
        Seat(at, draw(st.sampled_from([None, "a", "b"])), draw(st.sampled_from("wxyz")), draw(st.integers(0, 5)) > 0)
        for at in range(count)
    ]
    replicas = st.lists(st.integers(0, count - 1), min_size=1, max_size=4, unique=True).map(tuple)
    sizes = st.sampled_from([0, 1, 3 * MIB, 50 * MIB, 1000 * MIB])
    rows = st.builds(Placed, st.sampled_from("abc"), st.just(0), replicas, sizes, st.sampled_from([False, False, True]))
    return brokers, draw(st.lists(rows, max_size=30)), draw(st.sets(st.integers(0, count - 1), max_size=2))


@pytest.mark.long
@settings(max_examples=examples(500), deadline=None)
@given(clusters(), st.booleans())
def test_any_plan_keeps_the_rules_and_repeated_plans_end(cluster, balance):
    brokers, placed, leaving = cluster
    takers = {each.node_id for each in brokers if each.available} - leaving
    changes = plan(brokers, placed, leaving=leaving, balance=balance)
    for at, before in enumerate(placed):
        after = changes.get(at, before.replicas)
        assert len(set(after)) == len(after) == len(before.replicas)
        assert set(after) - set(before.replicas) <= takers
        assert leaving.isdisjoint(after) or takers <= set(after)
        if (before.pinned or not balance) and leaving.isdisjoint(before.replicas):
            assert at not in changes
        if balance and not before.pinned and set(after) <= takers:
            machines = {brokers[each].machine for each in takers}
            assert len({brokers[each].machine for each in after}) == min(len(after), len(machines))
    for _ in range(4):
        placed = carried_out(placed, changes)
        changes = plan(brokers, placed, leaving=leaving, balance=balance)
    assert changes == {}


def with_disks(brokers, placed, capacities):
    held = loads(placed, lambda each: each.size_bytes)
    limits = [size * 85 // 100 for size in capacities]
    return [
        seat._replace(room=Room(size, limit, *[limit - held[seat.node_id]] * 2))
        for seat, size, limit in zip(brokers, capacities, limits, strict=True)
    ]


@pytest.mark.long
@settings(max_examples=examples(1_000))
@given(st.integers(0, 1 << 32))
def test_plans_on_unequal_disks_keep_within_the_room_and_come_to_an_end(seed):
    random = Random(seed)
    count = random.randint(2, 6)
    brokers = seats(count, racks=random.choice([None, random.choices("abc", k=count)]))
    placed = [
        Placed(random.choice("tu"), at, tuple(random.sample(range(count), random.randint(1, 2))), size * MIB)
        for at, size in enumerate(random.choices([0, 1, 3, 10, 40], k=random.randint(1, 40)))
    ]
    held = loads(placed, lambda each: each.size_bytes)
    capacities = [held[each] + random.choice([1, 20, 100, 1_000]) * MIB for each in range(count)]
    leaving = random.choice([set(), {0}])
    for _ in range(20):
        limited = with_disks(brokers, placed, capacities)
        if not (changes := plan(limited, placed, leaving=leaving)):
            return
        added = Counter()
        for at, after in changes.items():
            added.update(dict.fromkeys(set(after) - set(placed[at].replicas), placed[at].size_bytes))
        assert all(size <= limited[node].room.spare_bytes for node, size in added.items())
        placed = carried_out(placed, changes)
    pytest.fail("the plans do not end")


def test_a_new_broker_gets_its_whole_share_from_equal_disks_that_are_nearly_full():
    placed = round_robin({"t": 96}, size=lambda *_: MIB)
    changes = plan(with_disks(seats(4), placed, [100 * MIB] * 4), placed)
    assert set(loads(carried_out(placed, changes)).values()) == {72}
