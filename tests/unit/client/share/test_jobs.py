"""Stories of one worker: what it asks for, what it starts, and what it gives back."""

from __future__ import annotations

import pytest

from raftkafka.client.share import jobs
from raftkafka.client.share.demand import WAIT_MAX_S
from raftkafka.client.share.jobs import ANNOUNCE_AFTER_S, CONFIRMED_WITHIN_S
from raftkafka.client.share.leaders import PATIENCE_MIN_S
from raftkafka.client.share.prefetch import PREFETCH_S
from raftkafka.model.api.share_fetch import AcknowledgeType, Caution, ShareFetch
from tests.unit.client.share.model import LOCK_S, Entry, Node
from tests.unit.client.share.world import HOLD_S, World, place_of


def running(world):
    return sorted(map(place_of, world.running))


def sent(world, kind):
    return [place for place, each in world.acknowledged() if each is kind]


def work_slowly(world, count):
    for _ in range(count):
        world.advance(2 * PREFETCH_S)
        world.finish(next(iter(world.running)))
    world.flow()


def quick(world):
    """The worker has proved to be quick, and has records ahead."""
    world.produce(0, 60)
    world.work(30)
    world.flow()
    assert world.machine.buffer.waiting > 4
    return world


def test_instant_jobs_are_not_announced_but_one_that_lasts_is():
    world = quick(World())
    assert sent(world, AcknowledgeType.START) == [(0, 0), (0, 1)]
    world.advance(ANNOUNCE_AFTER_S)
    assert sent(world, AcknowledgeType.START)[2:] == running(world) == [(0, 30)]


@pytest.mark.parametrize("ends", ["hang", "drain", "kill"])
def test_prefetched_records_use_up_no_attempt(ends):
    world = quick(World())
    world.advance(ANNOUNCE_AFTER_S)
    if ends == "hang":
        world.advance(PREFETCH_S)
    elif ends == "drain":
        world.jobs.drain()
        world.step()
        world.advance(LOCK_S + 1)
    else:
        world.nodes[0].disconnect()
    assert world.held() == (set() if ends == "kill" else {(0, 30)})
    assert [each.deliveries for each in world.logs[0]] == [1] * 31 + [0] * 29


def test_the_hold_time_runs_from_the_start_and_ends_with_a_release():
    world = World(concurrency=2)
    world.produce(0)
    world.advance(HOLD_S - 1)
    world.produce(0)
    world.advance(1)
    assert world.overdue == [(0, 0)]
    assert world.held() == {(0, 1)}
    assert (world.logs[0][0].deliveries, world.logs[0][0].caution) == (1, Caution.NONE)


def test_a_suspect_waits_for_the_running_handlers_with_a_renewed_lock(monkeypatch):
    monkeypatch.setattr(jobs, "SUSPECT_PATIENCE_S", HOLD_S)
    world = World(2, concurrency=3)
    world.produce(0)
    world.flow()
    world.produce(1, 2, Caution.ALONE)
    world.flow()
    world.produce(0)
    world.advance(LOCK_S + 1)
    assert (running(world), world.held(), world.logs[1][0].is_reserved) == ([(0, 0)], {(0, 0), (1, 0)}, True)
    work_slowly(world, 1)
    assert (running(world), world.held()) == ([(1, 0)], {(1, 0)})


def test_a_suspect_behind_a_long_job_is_offered_to_other_workers_ever_more_rarely(monkeypatch):
    monkeypatch.setattr(jobs, "SUSPECT_PATIENCE_S", 0.5)
    world = World(concurrency=2)
    world.produce(0)
    world.flow()
    world.produce(0, caution=Caution.ALONE)
    world.flow()
    offers = []
    for _ in range(4):
        world.advance(0.5)
        offers.append(len(sent(world, AcknowledgeType.RETURN)))
    assert (offers, running(world)) == ([1, 1, 2, 2], [(0, 0)])


def test_an_overdue_handler_does_not_block_a_suspect():
    world = World(concurrency=2)
    world.produce(0)
    world.advance(HOLD_S + 1)
    world.produce(0, caution=Caution.ALONE)
    world.flow()
    assert world.started == running(world) == [(0, 0), (0, 1)]


def test_a_thread_of_an_earlier_run_delays_a_suspect_only_for_its_hold_time():
    world = World()
    world.produce(0)
    world.flow()
    world.logs[0][0].holder, world.logs[0][0].outcome = None, AcknowledgeType.ACCEPT
    world.run(2)
    world.produce(0, caution=Caution.ALONE)
    world.advance(HOLD_S - 1)
    assert running(world) == [(0, 0)]
    world.advance(1)
    assert running(world) == [(0, 0), (0, 1)]


def test_another_record_at_the_same_offset_is_not_adopted():
    world = World(concurrency=2)
    world.produce(0)
    world.flow()
    world.logs[0][0] = Entry.of(0, b"after an unclean election")
    world.flow()
    assert [job.record.value for job in world.running] == [b"job", b"after an unclean election"]


@pytest.mark.parametrize("lost", [(3,), (0, 7), tuple(range(8))])
def test_lost_records_do_not_take_their_neighbors_along(lost):
    world = World(concurrency=8)
    world.produce(0, 8)
    world.flow()
    for offset in lost:
        world.logs[0][offset].holder, world.logs[0][offset].outcome = None, AcknowledgeType.REJECT
    world.advance(LOCK_S - 0.5)
    world.jobs.drain()
    for job in list(world.running):
        world.finish(job)
    world.flow()
    assert [each.offset for each in world.logs[0] if each.outcome is not AcknowledgeType.ACCEPT] == list(lost)
    assert [each.offsets for each in world.failures] == [lost]


def test_leaders_take_turns_and_are_asked_for_exactly_what_is_wanted():
    world = World(3)
    for partition in range(3):
        world.produce(partition, 10)
    work_slowly(world, 1)
    world.sent.clear()
    work_slowly(world, 9)
    fetches = [(each.node, each.request) for each in world.sent if isinstance(each.request, ShareFetch)]
    assert [(request.max_records, request.max_wait_ms) for _, request in fetches] == [(1, 0)] * 9
    assert sorted([node for node, _ in fetches]) == [0, 0, 0, 1, 1, 1, 2, 2, 2]
    assert sent(world, AcknowledgeType.RETURN) == []


def test_a_silent_leader_delays_the_others_only_for_a_moment():
    world = World(2)
    world.produce(0, 9)
    world.produce(1, 9)
    work_slowly(world, 2)
    world.nodes[0].is_silent = True
    for _ in range(4):
        world.finish(*world.running)
        world.advance(PATIENCE_MIN_S)
        assert [partition for partition, _ in running(world)] == [1]
        world.advance(1)


def test_a_start_that_is_not_confirmed_does_not_tie_up_its_handler():
    world = World(2)
    world.flow()
    world.produce(0)
    world.nodes[0].serve(world.now)
    world.respond(world.nodes[0])
    world.nodes[0].is_silent = True
    world.produce(1)
    world.advance(CONFIRMED_WITHIN_S + PATIENCE_MIN_S)
    world.nodes[0].is_silent = False
    world.flow()
    assert (running(world), world.held(), world.logs[0][0].deliveries) == ([(1, 0)], {(1, 0)}, 0)


def test_a_distant_leader_gets_its_turn():
    world = World(2)
    world.produce(0, 9)
    world.produce(1, 20)
    for _ in range(10):
        world.nodes[0].is_silent = True
        world.advance(3 * PATIENCE_MIN_S)
        world.nodes[0].is_silent = False
        world.flow()
        world.nodes[0].is_silent = True
        world.advance(PREFETCH_S * 2)
        world.finish(*world.running)
    assert [partition for partition, _ in world.started].count(0) >= 3


def test_a_poll_gives_back_what_the_application_does_not_get():
    world = World([Node(), Node()], concurrency=0)
    world.produce(0)
    world.produce(1)
    world.machine.polling.begin(1, world.now)
    world.step()
    world.flow()
    ((_, (record,)),) = world.machine.polling.take(world.now)
    world.step()
    world.advance(WAIT_MAX_S)
    assert world.held() == {(record.partition, 0)}
    assert world.logs[1 - record.partition][0].deliveries == 0


def test_only_the_first_fetch_names_every_partition():
    world = World(partitions=1000)
    world.produce(999, 3)
    work_slowly(world, 3)
    assert [len(each.request.partitions) for each in world.sent if len(each.request.partitions) > 1] == [1000]
