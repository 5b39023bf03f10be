"""Drains and removals step by step. The clock is simulated, so rates and waits are exact."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from random import Random

import pytest

from raftkafka.client import Admin, ApiError, NewTopic, Producer
from tests.simulation.stories.goals import holders, run, shown
from tests.simulation.world import World


def test_a_drain_is_throttled_and_a_single_replica_takes_writes_meanwhile() -> None:
    world = World(seed=1, nodes=2)
    for node in world.nodes.values():
        node.settings = replace(node.settings, replica=replace(node.settings.replica, fetch_max_bytes=16_000))

    async def scenario(admin: Admin) -> None:
        await admin.create_topics([NewTopic(name="t", assignments=((0, (2,)),))])
        async with Producer(world.bootstrap, random=Random(2), clock=world.client_clock, busy_poll_us=0) as producer:
            for _ in range(30):
                await producer.send_and_wait("t", bytes(10_000))
            plan = await admin.drain_brokers([2], throttled_rate=50_000)
            began = world.loop.now
            assert [(each.before, each.after) for each in plan.moves] == [((2,), (1,))]
            assert 300_000 < plan.copy_bytes < 310_000
            await shown(world, lambda image: holders(image) == {1, 2})
            await producer.send_and_wait("t", b"while it moves")
        progress = await admin.describe_upkeep()
        assert (progress.moving, progress.draining[0].replicas, progress.throttled_rate) == (1, 1, 50_000)
        await shown(world, lambda image: holders(image) == {1} and not image.upkeep.throttled_rate)
        assert 4 < world.loop.now - began < 9
        await admin.create_topic("later", num_partitions=4, replication_factor=1)
        with pytest.raises(ApiError, match="being drained"):
            await admin.create_topics([NewTopic(name="by-hand", assignments=((0, (2,)),))])
        await shown(world, lambda image: "later" in image.topic_ids and holders(image) == {1})

    run(world, scenario)


def test_a_controller_that_removes_itself_stays_out_until_it_is_restarted() -> None:
    world = World(seed=2, observers=1)

    async def scenario(admin: Admin) -> None:
        await admin.create_topic("t", num_partitions=4, replication_factor=3)
        controller = (await admin.describe_cluster()).controller_id
        await admin.remove_brokers([controller])
        await shown(world, lambda image: controller not in image.brokers)
        await asyncio.sleep(5)
        assert controller not in world.newest_image.brokers
        assert controller not in [each.node_id for each in (await admin.describe_quorum()).voters]
        assert world.nodes[controller].node.rejoined()[1].startswith("this node was removed")
        world.kill(controller)
        world.boot(controller)
        await shown(world, lambda image: image.is_active(controller))

    run(world, scenario)


@pytest.mark.parametrize("is_removed", [False, True])
def test_groups_and_transactions_can_begin_after_one_of_three_voters_has_left(is_removed: bool) -> None:
    world = World(seed=6)

    async def scenario(admin: Admin) -> None:
        await (admin.remove_brokers if is_removed else admin.drain_brokers)([3])
        await shown(world, lambda image: 3 not in image.brokers if is_removed else image.upkeep.draining)
        world.kill(3)
        assert not await admin.list_consumer_group_offsets("g")
        async with Producer(
            world.bootstrap, transactional_id="t", random=Random(2), clock=world.client_clock, busy_poll_us=0
        ) as producer:
            await producer.init_transactions()
            await shown(world, lambda image: len(image.topics) == 2)
        assert {len(each.replicas) for _, each in world.newest_image.partitions()} == {2}

    run(world, scenario)


def test_the_controller_tells_a_completed_balance_from_a_cancelled_one() -> None:
    world = World(seed=6, nodes=2)

    async def scenario(admin: Admin) -> None:
        await admin.create_topics([NewTopic(name="t", assignments=((0, (1,)), (1, (1,))))])
        await admin.balance_cluster()
        await shown(world, lambda image: holders(image) == {1, 2} and not image.upkeep.balancing)
        assert (await admin.describe_upkeep()).balanced
        await admin.create_topics([NewTopic(name="u", assignments=((0, (1,)), (1, (1,))))])
        await admin.balance_cluster()
        await admin.cancel_balance()
        assert not (await admin.describe_upkeep()).balanced

    run(world, scenario)


def test_a_removal_that_would_cost_the_majority_waits_and_names_the_dead_voter() -> None:
    world = World(seed=7, observers=1)

    async def scenario(admin: Admin) -> None:
        await admin.create_topics([NewTopic(name="t", assignments=((0, (2,)),))])
        world.kill(3)
        await shown(world, lambda image: not image.is_active(3))
        await admin.remove_brokers([2, 4])
        await shown(world, lambda image: sorted(image.brokers) == [1, 2, 3] and not image.upkeep.throttled_rate)
        await asyncio.sleep(3)
        progress = await admin.describe_upkeep()
        assert (holders(world.newest_image), progress.throttled_rate) == ({1}, 0)
        assert progress.waiting_for.endswith("bring voter 3 back, or remove it too")
        await admin.remove_brokers([3])
        await shown(world, lambda image: list(image.brokers) == [1])

    run(world, scenario)


def test_a_plan_does_not_wait_for_a_broker_that_has_been_fenced() -> None:
    world = World(seed=8, nodes=1, observers=2)

    async def scenario(admin: Admin) -> None:
        await admin.drain_brokers([2], validate_only=True)
        world.cut_power(3, "all")
        began = world.loop.now
        await admin.drain_brokers([2], validate_only=True)
        assert world.loop.now - began < 4.5

    run(world, scenario)


def test_a_voter_that_was_unregistered_during_a_pause_registers_again() -> None:
    world = World(seed=3)

    async def scenario(admin: Admin) -> None:
        paused = max(set(world.nodes) - {(await admin.describe_cluster()).controller_id})
        world.pause(paused)
        await shown(world, lambda image: not image.is_active(paused))
        await admin.unregister_broker(paused)
        await shown(world, lambda image: paused not in image.brokers)
        world.resume(paused)
        await shown(world, lambda image: image.is_active(paused))

    run(world, scenario)


def test_new_partitions_avoid_nodes_that_name_the_same_machine() -> None:
    world = World(seed=5, observers=1)
    for node_id, node in world.nodes.items():
        node.settings = replace(node.settings, machine="small" if node_id == 4 else "large")

    async def scenario(admin: Admin) -> None:
        await admin.create_topic("t", num_partitions=6, replication_factor=2)
        await shown(world, lambda image: "t" in image.topic_ids)
        assert all(4 in each.replicas for _, each in world.newest_image.partitions())

    run(world, scenario)
