"""ISR proposals: counted as soon as they are made, retried until decided, and confirmed only by the image."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.broker.jobs.problems import node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.replication.isr import IsrProposer
from raftkafka.broker.replication.progress import on_replica_fetch
from raftkafka.handlers.apis.delete_records import delete_records_before
from raftkafka.metadata.decide import partitions
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId


class Channel:
    """Decides on the world's image as a controller does, but commits only while `commits` is true."""

    def __init__(self, world) -> None:
        self.world = world
        self.asked: list = []
        self.failures: list[ApiError] = []
        self.commits = True
        self.gate = asyncio.Event()
        self.gate.set()

    async def ask(self, request, *, timeout_s):
        self.asked.append(request)
        await self.gate.wait()
        if self.failures:
            raise self.failures.pop(0)
        decision = partitions.decide_alter_partition(self.world.store.image, request)
        if decision.commands and self.commits:
            self.world.commit(*decision.commands)
        return decision.respond(self.world.store.image)


@pytest.fixture
async def shared(world):
    """A partition that this node leads; node 3 has left the ISR and come back."""
    world.start_brokers(1, 2, 3)
    world.run()
    partition = await world.leading("shared", 1, 2, 3)
    world.restart(3)
    return partition


@pytest.fixture
async def channel(world) -> Channel:
    return Channel(world)


@pytest.fixture
async def proposer(world, channel):
    made = IsrProposer(
        node_id=NodeId(1),
        broker_epoch=lambda: world.epoch(1),
        is_eligible=lambda node: world.store.image.is_active(node),
        channel=channel,
        probe=world.probe,
        timeout_s=1.0,
    )
    yield made
    await made.stop()


def caught_up(world, partition, node: int) -> None:
    end = partition.log.log_end_offset
    on_replica_fetch(partition, node, fetch_offset=end, flushed_offset=end, broker_epoch=world.epoch(node))


async def test_a_follower_that_has_caught_up_joins(world, shared, proposer, channel):
    caught_up(world, shared, 3)
    proposer.consider(shared)
    await asyncio.sleep(0.01)
    assert shared.leader.isr == (1, 2, 3)
    assert world.store.image.partition(shared.topic_partition).isr == (1, 2, 3)
    assert world.probe.isr == [False]
    proposer.consider(shared)
    await asyncio.sleep(0.01)
    assert len(channel.asked) == 1


async def test_a_follower_that_has_fallen_behind_leaves(world, shared, proposer):
    caught_up(world, shared, 2)
    world.send(shared, acks=1)
    await asyncio.sleep(29)
    proposer.sweep([shared])
    await asyncio.sleep(0.01)
    assert shared.leader.isr == (1, 2)
    await asyncio.sleep(2)
    proposer.sweep([shared])
    await asyncio.sleep(0.01)
    assert shared.leader.isr == (1,)
    assert world.probe.isr == [True]
    assert shared.high_watermark == 1


async def test_a_fenced_follower_is_not_proposed(world, shared, proposer, channel):
    caught_up(world, shared, 3)
    world.fence(3)
    proposer.sweep([shared])
    await asyncio.sleep(1)
    assert channel.asked == []


async def test_the_watermark_waits_for_a_proposed_member(world, shared, proposer, channel):
    caught_up(world, shared, 3)
    channel.gate.clear()
    proposer.consider(shared)
    await asyncio.sleep(0.01)
    world.send(shared, acks=1)
    await asyncio.sleep(0.01)
    caught_up(world, shared, 2)
    assert shared.high_watermark == 0
    caught_up(world, shared, 3)
    assert shared.high_watermark == 1
    channel.gate.set()


async def test_without_an_answer_the_proposal_stays_and_is_repeated(world, shared, proposer, channel):
    caught_up(world, shared, 3)
    channel.failures = [ApiError(ErrorCode.NOT_CONTROLLER), ApiError(ErrorCode.REQUEST_TIMED_OUT)]
    proposer.consider(shared)
    await asyncio.sleep(0.15)
    assert shared.leader.proposed_isr == (1, 2, 3)
    await asyncio.sleep(0.2)
    assert [each.partitions for each in channel.asked] == [channel.asked[0].partitions] * 3
    assert shared.leader.isr == (1, 2, 3)


async def test_a_lost_answer_is_learnt_from_the_image(world, shared, proposer, channel):
    caught_up(world, shared, 3)
    channel.failures = [ApiError(ErrorCode.NOT_CONTROLLER)]
    proposer.consider(shared)
    await asyncio.sleep(0.01)
    world.set_isr(shared.topic_partition, 1, 2, 3)
    assert (shared.leader.isr, shared.leader.proposed_isr) == ((1, 2, 3), None)
    await asyncio.sleep(1)
    assert len(channel.asked) == 1


async def test_a_refusal_ends_the_proposal_and_is_not_repeated_at_once(world, shared, proposer, channel):
    caught_up(world, shared, 3)
    world.restart(3, incarnation=7)
    for _ in range(50):
        proposer.consider(shared)
        await asyncio.sleep(0.001)
    assert len(channel.asked) == 1
    assert shared.leader.proposed_isr is None
    caught_up(world, shared, 3)
    await asyncio.sleep(0.2)
    proposer.consider(shared)
    await asyncio.sleep(0.2)
    assert shared.leader.isr == (1, 2, 3)


async def test_a_leadership_lost_meanwhile_ends_the_proposal(world, shared, proposer, channel):
    caught_up(world, shared, 3)
    channel.failures = [ApiError(ErrorCode.NOT_CONTROLLER)] * 3
    proposer.consider(shared)
    await asyncio.sleep(0.01)
    world.set_leader(shared.topic_partition, 2)
    world.set_leader(shared.topic_partition, 1)
    assert shared.leader.proposed_isr is None
    await asyncio.sleep(1)
    assert len(channel.asked) == 1


async def test_a_leadership_lost_while_the_answer_is_under_way_changes_nothing(world, shared, proposer, channel):
    caught_up(world, shared, 3)
    channel.gate.clear()
    proposer.consider(shared)
    await asyncio.sleep(0.01)
    world.set_leader(shared.topic_partition, 2)
    channel.gate.set()
    await asyncio.sleep(1)
    assert world.store.image.partition(shared.topic_partition).isr == (1, 2)
    assert not shared.is_leader


async def test_a_deleted_partition_is_passed_over(world, shared, proposer, channel):
    caught_up(world, shared, 3)
    proposer.consider(shared)
    world.delete(shared.topic_partition)
    await world.until(lambda: world.replicas.get(shared.topic_partition) is None)
    await asyncio.sleep(0.2)
    assert shared.leader is None


async def test_many_partitions_are_one_request(world, proposer, channel):
    world.start_brokers(1, 2)
    world.run()
    led = [await world.leading(f"t{number}", 1, 2) for number in range(5)]
    world.restart(2)
    for partition in led:
        caught_up(world, partition, 2)
        proposer.consider(partition)
    await asyncio.sleep(0.01)
    assert [len(each.partitions) for each in channel.asked] == [5]


async def test_a_proposal_outlasts_a_failure_of_the_task(world, shared, proposer, channel, failed_tasks):
    channel.failures.append(ZeroDivisionError())
    caught_up(world, shared, 3)
    proposer.consider(shared)
    await world.until(lambda: shared.leader.isr == (1, 2, 3))
    assert failed_tasks == [TaskKind.ISR_PROPOSALS]


async def test_a_follower_joins_only_once_it_has_dropped_deleted_records(world, shared, proposer):
    world.send(shared, acks=1)
    await asyncio.sleep(1)
    caught_up(world, shared, 2)
    delete_records_before(shared, 1)
    for start, isr in (0, (1, 2)), (1, (1, 2, 3)):
        on_replica_fetch(
            shared, 3, fetch_offset=1, flushed_offset=1, broker_epoch=world.epoch(3), log_start_offset=start
        )
        proposer.consider(shared)
        await asyncio.sleep(0.01)
        assert shared.leader.isr == isr


async def test_an_elr_that_the_controller_keeps_is_asked_about_once_and_blocks_no_follower(
    world, shared, proposer, channel
):
    leader, channel.commits = shared.leader, False
    leader.elr = (NodeId(3),)
    world.send(shared, acks=1)
    proposer.consider(shared)
    await world.until(lambda: not leader.must_confirm_isr)
    channel.commits = True
    caught_up(world, shared, 3)
    proposer.consider(shared)
    await world.until(lambda: 3 in leader.isr)
    assert [len(each.partitions[0].new_isr) for each in channel.asked] == [2, 3]


async def test_a_leader_ends_the_elr_only_once_it_has_records_to_commit(world, shared, proposer, channel):
    shared.leader.elr, channel.commits = (NodeId(3),), False
    proposer.consider(shared)
    await asyncio.sleep(5)
    assert channel.asked == []
    world.send(shared, acks=1)
    await asyncio.sleep(1)
    assert len(channel.asked) == 1


async def test_a_leader_whose_disk_does_not_answer_removes_no_follower_but_admits_one(world, shared, proposer):
    answers = asyncio.Event()
    shared.space.await_answer = answers.wait
    world.send(shared, acks=1)
    await asyncio.sleep(31)
    proposer.sweep([shared])
    await asyncio.sleep(1)
    assert shared.leader.isr == (1, 2)
    for follower in (2, 3):
        caught_up(world, shared, follower)
    proposer.consider(shared)
    await world.until(lambda: shared.leader.isr == (1, 2, 3))
    world.send(shared, acks=1)
    await asyncio.sleep(31)
    proposer.sweep([shared])
    await asyncio.sleep(1)
    assert shared.leader.isr == (1, 2, 3)
    answers.set()
    await world.until(lambda: shared.leader.isr == (1,))


async def test_a_proposal_that_is_always_refused_is_a_problem(world, shared, proposer):
    async def fetch_for(seconds: int, broker_epoch: int) -> None:
        for _ in range(seconds):
            caught_up(world, shared, 2)
            on_replica_fetch(shared, 3, fetch_offset=0, flushed_offset=0, broker_epoch=broker_epoch)
            proposer.consider(shared)
            await asyncio.sleep(1)

    await fetch_for(20, world.epoch(3) - 1)
    assert node_problems().current() == []
    await fetch_for(20, world.epoch(3) - 1)
    [problem] = node_problems().current()
    assert str(problem.key) == "ISR proposals (shared-0)"
    assert "INELIGIBLE_REPLICA" in problem.causes[0]
    await fetch_for(1, world.epoch(3))
    assert node_problems().current() == []


async def test_only_the_fetch_of_a_replica_outside_the_isr_asks_for_a_review_of_the_isr(world, shared):
    reviewed = []
    shared.isr_may_change = reviewed.append

    caught_up(world, shared, 2)
    assert reviewed == []
    caught_up(world, shared, 3)
    assert reviewed == [shared]
