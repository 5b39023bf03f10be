"""Stories of a worker whose jobs fail: how long each record waits before it is delivered again."""

from __future__ import annotations

import pytest

from raftkafka.client.share import retries
from raftkafka.client.share.rules import BACKOFF, GroupRules, rules_of
from raftkafka.client.share.settings import REDELIVERY_DELAY_MS
from raftkafka.model.api.configs import ConfigSource, DescribedConfig
from raftkafka.model.api.share_fetch import AcknowledgeType, Caution
from tests.unit.client.share.model import LOCK_S, Node
from tests.unit.client.share.world import World, place_of


def worker(rules=None, nodes=1, jobs=1, delay_ms=3_000):
    world = World(nodes, redelivery_delay_ms=delay_ms)
    world.jobs.retries.learn(rules or GroupRules())
    world.produce(0, jobs)
    world.flow()
    return world


def fail(world):
    world.finish(*world.running, AcknowledgeType.RELEASE)
    world.flow()


def waits(world, count):
    """Fail so many times, and return the seconds after which the job starts again."""
    found = []
    for _ in range(count):
        fail(world)
        began = world.now
        while not world.running:
            world.advance(0.25)
        found.append(round(world.now - began, 1))
    return found


@pytest.mark.long
def test_the_wait_doubles_up_to_a_limit_and_no_lock_is_lost():
    world = worker()
    assert waits(world, 6) == [3, 6, 12, 24, 30, 30]
    assert (world.logs[0][0].caution, world.failures) == (Caution.NONE, [])


def test_the_last_attempt_and_a_group_with_a_back_off_have_no_wait():
    assert waits(worker(GroupRules(limit=2)), 2) == [3, 0]
    assert waits(worker(GroupRules(limit=5, has_backoff=True)), 2) == [0, 0]


@pytest.mark.parametrize(
    ("source", "default_s", "passed_s"),
    [
        (ConfigSource.DEFAULT_CONFIG, 3, 3),
        (ConfigSource.STATIC_BROKER_CONFIG, 0, 3),
        (ConfigSource.DYNAMIC_GROUP_CONFIG, 0, 0),
    ],
)
def test_the_back_off_of_the_brokers_replaces_only_the_default_wait(source, default_s, passed_s):
    rules = rules_of([DescribedConfig(name=BACKOFF, value="0", source=source)])
    assert waits(worker(rules, delay_ms=REDELIVERY_DELAY_MS), 1) == [default_s]
    assert waits(worker(rules, delay_ms=3_000), 1) == [passed_s]


def test_a_wait_ends_when_the_worker_learns_of_the_back_off():
    world = worker()
    fail(world)
    assert (world.jobs.needs_rules, world.running) == (True, {})
    world.jobs.retries.learn(GroupRules(limit=5, has_backoff=True))
    world.step()
    world.flow()
    assert world.started == [(0, 0), (0, 0)]


def test_a_waiting_record_takes_no_handler_and_its_attempt_survives_a_kill():
    world = worker(jobs=40)
    world.work(30)
    world.flow()
    fail(world)
    world.work(9)
    world.advance(0.1)
    assert world.held() == {(0, 30)}
    assert not any(lot.records for lot in world.machine.lots()), "the finished records are kept in memory"
    world.nodes[0].disconnect()
    assert world.logs[0][30].deliveries == 1


def test_without_renewals_the_wait_ends_before_the_lock():
    world = worker(nodes=[Node(allows_renewals=False)])
    assert waits(world, 2) == [LOCK_S / 2] * 2
    assert (world.logs[0][0].caution, world.failures) == (Caution.NONE, [])


def test_a_suspect_does_not_wait_because_its_holder_gets_no_other_record():
    world = worker(jobs=0)
    world.produce(0, caution=Caution.ALONE)
    world.flow()
    assert waits(world, 1) == [0]


def test_a_record_that_is_delivered_again_during_its_wait_keeps_its_new_lock():
    world = worker()
    fail(world)
    world.logs[0][0].crash()
    world.advance(4)
    assert ([place_of(job) for job in world.running], world.held()) == ([(0, 0)], {(0, 0)})
    assert (world.logs[0][0].deliveries, world.failures) == (2, [])


@pytest.mark.parametrize(
    ("rules", "counted"),
    [(GroupRules(limit=5), 1), (GroupRules(limit=2), 0), (GroupRules(limit=2, has_letters=True), 1)],
)
def test_a_drain_ends_the_wait_but_does_not_hurry_a_job_to_its_loss(rules, counted):
    world = worker(rules)
    fail(world)
    world.jobs.drain()
    world.step()
    world.flow()
    assert (world.jobs.is_drained, world.held(), world.logs[0][0].deliveries) == (True, set(), counted)


def test_the_waiting_records_are_bounded(monkeypatch):
    monkeypatch.setattr(retries, "WAITING_MAX", 2)
    world = worker(jobs=9)
    for _ in range(2):
        world.advance(0.2)
        fail(world)
    assert (world.running, len(world.held())) == ({}, 2)
    world.advance(3)
    assert world.running
