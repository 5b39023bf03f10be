"""The worker against model leaders, with any order of messages, handlers and faults. `World` checks each start."""

from __future__ import annotations

from collections import Counter

import pytest
from hypothesis import settings
from hypothesis import strategies as st
from hypothesis.stateful import (
    RuleBasedStateMachine,
    initialize,
    invariant,
    precondition,
    rule,
    run_state_machine_as_test,
)

from raftkafka.client.share.demand import WAIT_MAX_S
from raftkafka.client.share.holdings import VERDICTS
from raftkafka.client.share.jobs import ANNOUNCE_AFTER_S
from raftkafka.model.api.share_fetch import AcknowledgeType, Caution
from raftkafka.model.errors import ErrorCode
from tests.support.example_counts import examples
from tests.unit.client.share.model import LOCK_S, Node
from tests.unit.client.share.world import HOLD_S, World, place_of

INDEX = st.integers(0, 11)
CONCURRENCY = st.integers(1, 4)


def pick(items, index):
    return list(items)[index % len(items)]


class Worker(RuleBasedStateMachine):
    """The rules of a healthy cluster, in which messages are only overtaken."""

    def begin(self, nodes, concurrency, backlog, warm_up):
        self.world = world = World(nodes, partitions=3, concurrency=concurrency)
        self.verdicts = set()
        for partition in range(3):
            world.produce(partition, backlog)
        for _ in range(min(warm_up, backlog)):
            world.flow()
            self.finish(0, AcknowledgeType.ACCEPT)

    @rule(partition=st.integers(0, 2), count=st.integers(1, 6))
    def produce(self, partition, count):
        self.world.produce(partition, count)

    @rule(partition=st.integers(0, 2), caution=st.sampled_from([Caution.ANNOUNCE, Caution.ALONE]))
    def inherit_from_a_dead_worker(self, partition, caution):
        self.world.produce(partition, caution=caution)

    @rule(index=INDEX, serves=st.integers(0, 3), responds=st.integers(0, 2))
    def move_some_messages(self, index, serves, responds):
        node = pick(self.world.nodes, index)
        for _ in range(serves):
            node.serve(self.world.now)
        for _ in range(min(responds, len(node.responses))):
            self.world.respond(node)

    @rule(seconds=st.sampled_from([0, 0, 0.004, 0.02, 0.2, LOCK_S + 0.1, HOLD_S + 0.1]))
    def wait(self, seconds):
        self.world.advance(seconds)

    @precondition(lambda self: self.world.running)
    @rule(index=INDEX, kind=st.sampled_from(VERDICTS))
    def finish(self, index, kind):
        job = pick(self.world.running, index)
        self.verdicts.add((place_of(job), kind))
        self.world.finish(job, kind)

    @rule(concurrency=CONCURRENCY)
    def drain_or_run_again(self, concurrency):
        if self.world.jobs.is_draining:
            self.world.run(concurrency)
        else:
            self.world.jobs.drain()
            self.world.step()

    @invariant()
    def only_a_handler_finishes_a_record(self):
        assert {(place, each.outcome) for place, each in self.world.entries().items() if each.outcome} <= self.verdicts

    @invariant()
    def no_handler_holds_its_record_beyond_the_hold_time(self):
        assert all(job.is_released or self.world.now < job.held_since + HOLD_S for job in self.world.running)

    def finish_everything(self):
        world = self.world
        if world.jobs.is_draining:
            world.run(2)
        for _ in range(len(world.entries()) + 100):
            while world.running:
                self.finish(0, AcknowledgeType.ACCEPT)
            world.advance(0.05 if any(each.is_available for each in world.entries().values()) else 0.5)
            if not world.running and all(each.outcome for each in world.entries().values()):
                break
        else:
            raise AssertionError("a record is never finished")
        world.advance(0.5)
        assert list(world.machine.lots()) == []
        assert not +world.unsettled, "a verdict is neither confirmed nor reported"


class HealthyWorker(Worker):
    @initialize(nodes=st.integers(1, 3), concurrency=CONCURRENCY, backlog=INDEX, warm_up=INDEX)
    def start(self, nodes, concurrency, backlog, warm_up):
        self.begin(nodes, concurrency, backlog, warm_up)

    @rule()
    def no_record_waits_in_the_wrong_place(self):
        world = self.world
        world.advance(ANNOUNCE_AFTER_S)
        entries, running = world.entries(), {place_of(job) for job in world.running if not job.is_released}
        old = [job for job in world.running if not job.is_released and job.began_at + ANNOUNCE_AFTER_S <= world.now]
        assert all(entries[place_of(job)].holder and not entries[place_of(job)].is_reserved for job in old)
        suspects = {place for place in world.held() if entries[place].caution is Caution.ALONE}
        assert len(suspects - running) <= 1
        if len(world.running) < world.concurrency and not suspects and not world.jobs.is_draining:
            assert not any(each.is_available for each in entries.values()), "a handler idles while a record waits"
        if not world.has_been_quick or world.jobs.is_draining:
            assert world.held() - suspects <= running
        world.advance(WAIT_MAX_S)
        waiting = world.held() - {place_of(job) for job in world.running}
        assert all(entries[place].caution is Caution.ALONE for place in waiting)

    @invariant()
    def no_lock_is_lost(self):
        assert self.world.failures == []
        assert all(each.locked_until > self.world.now for node in self.world.nodes for each in node.held())

    def teardown(self):
        world = getattr(self, "world", None)
        if world is not None:
            self.finish_everything()
            assert not -world.unsettled
            # Each attempt has ended with a verdict, so a record that never started has used up none.
            verdicts = Counter([place for place, kind in world.acknowledged() if kind in VERDICTS])
            assert {place: each.deliveries for place, each in world.entries().items()} == verdicts


class FaultyWorker(Worker):
    @initialize(
        nodes=st.integers(1, 3),
        allows_renewals=st.sampled_from([True, True, False]),
        concurrency=CONCURRENCY,
        backlog=INDEX,
        warm_up=INDEX,
    )
    def start(self, nodes, allows_renewals, concurrency, backlog, warm_up):
        self.begin([Node(allows_renewals=allows_renewals) for _ in range(nodes)], concurrency, backlog, warm_up)

    @rule(seconds=st.sampled_from([0.02, 0.6, LOCK_S + 0.1]))
    def stall_the_network(self, seconds):
        self.world.advance(seconds, flows=False)

    @rule(index=INDEX)
    def disconnect(self, index):
        self.world.disconnect(pick(self.world.nodes, index))

    @rule(partition=st.integers(0, 2), index=INDEX)
    def elect(self, partition, index):
        self.world.move(partition, pick(self.world.nodes, index))

    @rule(index=INDEX)
    def refuse_a_request(self, index):
        pick(self.world.nodes, index).refusals.append(ErrorCode.SHARE_SESSION_NOT_FOUND)

    @precondition(lambda self: self.world.held())
    @rule(index=INDEX)
    def lose_one_lock(self, index):
        self.world.entries()[pick(sorted(self.world.held()), index)].crash()

    def teardown(self):
        world = getattr(self, "world", None)
        if world is not None:
            self.finish_everything()
            assert not -world.unsettled, "a verdict is settled twice"


@pytest.mark.long
@pytest.mark.parametrize("machine", [HealthyWorker, FaultyWorker])
def test_each_lock_is_tied_to_a_handler(machine):
    run_state_machine_as_test(
        machine, settings=settings(max_examples=examples(500), stateful_step_count=40, deadline=None)
    )
