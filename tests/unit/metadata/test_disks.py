"""Which moves the disks can take: reserves, copies in flight, growth, several directories and shared file systems."""

from dataclasses import replace

import pytest

from raftkafka.metadata.commands import SetFeatureLevel
from raftkafka.metadata.decide import upkeep
from raftkafka.metadata.disks.forecast import Forecast
from raftkafka.metadata.disks.obstacles import stuck_copies
from raftkafka.metadata.disks.readings import Reading, Report, WriteRates, largest, placement_shares
from raftkafka.metadata.moves import Move
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.tiers import Head

GIB = 1 << 30


def disk(used, capacity=1_000):
    return DiskRoom(capacity, capacity - used, used)


@pytest.fixture
def keys(cluster):
    """Two partitions on broker 1."""
    cluster.apply(SetFeatureLevel(level=5, replaces=1))
    cluster.create("t", (1,), (1,))
    return [key for key, _ in cluster.image.partitions()]


def reading(cluster, disks, rates=None):
    """Each partition has 100 bytes."""
    reports = {node: Report(each, [{} for _ in each]) for node, each in disks.items()}
    reports[1] = Report([disk(200, 9_000)], [{key: 100 for key, _ in cluster.image.partitions()}])
    return Reading(cluster.image, reports, largest(reports.values()), rates)


def begin(cluster, *keys):
    moves = [Move(key, (1,), (2,)) for key in keys]
    cluster.apply(*upkeep.decide_moves(cluster.image, moves, throttled_rate=50).commands)


@pytest.mark.parametrize(
    ("capacity", "free", "logs", "lacks_room"),
    [(500, 25, 1, False), (500, 1, 1, True), (500, 49, 451, True), (500, 51, 449, False)],
)
def test_the_reserve_is_a_tenth_of_what_the_logs_can_get(capacity, free, logs, lacks_room):
    assert DiskRoom(capacity * GIB, free * GIB, logs * GIB).lacks_room == lacks_room


@pytest.mark.parametrize(
    ("disks", "targets", "admitted"),
    [
        pytest.param({2: [disk(650)]}, (2, 2), 2, id="up to 85 %"),
        pytest.param({2: [disk(651)]}, (2, 2), 1, id="not beyond"),
        pytest.param({}, (2, 2), 0, id="silent"),
        pytest.param({2: []}, (2, 2), 0, id="offline"),
        pytest.param({2: [disk(780)] * 3}, (2, 2), 0, id="no single directory is enough"),
        pytest.param({2: [disk(990), disk(0)]}, (2, 2), 2, id="one directory is full"),
        pytest.param({2: [disk(700)], 3: [disk(700)]}, (2, 3), 2, id="equal disks"),
        pytest.param({2: [DiskRoom(1_000, 300, 350)], 3: [DiskRoom(1_000, 300, 350)]}, (2, 3), 1, id="shared disk"),
    ],
)
def test_moves_begin_only_where_they_fit(cluster, keys, disks, targets, admitted):
    forecast = Forecast(cluster.image, reading(cluster, disks), ahead_s=60)
    assert sum(forecast.admit(Move(key, (1,), (to,))) for key, to in zip(keys, targets, strict=True)) == admitted


@pytest.mark.parametrize(("rate", "spare"), [(0, 250), (2, 130)])
def test_a_copy_in_flight_counts_with_its_growth(cluster, keys, rate, spare):
    before = reading(cluster, {2: [disk(500)]}, {keys[0]: rate})
    begin(cluster, keys[0])
    assert Forecast(cluster.image, before, ahead_s=60).space().rooms[2].spare_bytes == spare


@pytest.mark.parametrize(("used", "withdrawn"), [(700, 0), (701, 1), (801, 2)])
def test_only_as_many_moves_are_withdrawn_as_the_reserve_needs(cluster, keys, used, withdrawn):
    begin(cluster, *keys)
    forecast = Forecast(cluster.image, reading(cluster, {2: [disk(used)]}), ahead_s=5)
    assert (len(forecast.overfilling(keys)), forecast.overfilling(())) == (withdrawn, [])


def test_a_withdrawal_spares_a_move_that_has_got_another_target(cluster, keys):
    begin(cluster, *keys)
    cluster.apply(*upkeep.decide_withdrawals(cluster.image, {keys[0]: (2,), keys[1]: (3,)}).commands)
    assert [each.replicas for _, each in cluster.image.partitions()] == [(1,), (2, 1)]


@pytest.mark.parametrize(("side", "node"), [("leader", 1), ("follower", 2)])
def test_a_low_throttle_of_kafkas_tools_is_named(cluster, keys, side, node):
    begin(cluster, *keys)
    found, setting = reading(cluster, {2: [disk(0)]}, dict.fromkeys(keys, 6)), f"{side}.replication.throttled"
    assert stuck_copies(Forecast(cluster.image, found, ahead_s=5)) is None
    topics = {at: replace(each, configs={f"{setting}.replicas": "*"}) for at, each in cluster.image.topics.items()}
    image = replace(cluster.image, topics=topics, broker_configs={node: {f"{setting}.rate": "10"}})
    assert str(stuck_copies(Forecast(image, found, ahead_s=5))).endswith(f"12 B/s; raise {setting}.rate")


def test_neither_retention_nor_a_copy_counts_as_writing(cluster, keys):
    rates = WriteRates()

    def at(second, leader, follower):
        reports = {node: Report([disk(0)], [{keys[0]: size}]) for node, size in ((1, leader), (2, follower))}
        return rates.update(cluster.image, reports, second)

    assert [at(0, 500, 0), at(1, 510, 300), at(2, 100, 400)] == [None, {keys[0]: 10}, {keys[0]: 5}]
    assert at(12, 100, 400) == {}


@pytest.mark.parametrize(
    ("used", "shares"),
    [
        ((0, 100, 300), {}),
        ((50, 50, 750), {2: 0.25}),
        ((0, 900, 900), {1: 0, 2: 0}),
        ((900, 900, 900), {}),
        ((1_000,), {}),
    ],
)
def test_placement_is_even_unless_a_broker_has_much_less_room(used, shares):
    assert placement_shares({at: [disk(each)] for at, each in enumerate(used)}) == shares


def tiered(image, uploaded_bytes, **configs):
    def changed(topic):
        partitions = tuple([replace(each, head=Head(size_bytes=uploaded_bytes)) for each in topic.partitions])
        return replace(topic, partitions=partitions, configs={"remote.storage.enable": "true", **configs})

    return replace(image, topics={at: changed(each) for at, each in image.topics.items()})


@pytest.mark.parametrize(
    ("uploaded", "configs", "admitted"),
    [(0, {}, 0), (60, {}, 1), (5_000, {}, 2), (5_000, {"remote.log.copy.disable": "true"}, 0)],
)
def test_a_tiered_replica_needs_room_only_for_what_is_not_uploaded(cluster, keys, uploaded, configs, admitted):
    found = reading(cluster, {2: [disk(800)]}, dict.fromkeys(keys, 50))
    forecast = Forecast(tiered(cluster.image, uploaded, **configs), found, ahead_s=60)
    assert sum(forecast.admit(Move(key, (1,), (2,))) for key in keys) == admitted


@pytest.mark.parametrize(("used", "spare"), [(800, 250), (901, 0)])
def test_uploaded_segments_count_as_room_until_the_reserve_is_in_use(cluster, keys, used, spare):
    reports = {1: Report([disk(used)], [dict.fromkeys(keys, 100)])}
    forecast = Forecast(
        tiered(cluster.image, 5_000), Reading(cluster.image, reports, largest(reports.values())), ahead_s=60
    )
    assert forecast.space().rooms[1].spare_bytes == spare


@pytest.mark.parametrize(("used", "withdrawn"), [(899, 0), (901, 1)])
def test_a_tiered_move_is_withdrawn_only_once_the_reserve_is_in_use(cluster, keys, used, withdrawn):
    begin(cluster, keys[0])
    forecast = Forecast(tiered(cluster.image, 5_000), reading(cluster, {2: [disk(used)]}), ahead_s=5)
    assert len(forecast.overfilling(keys)) == withdrawn
