"""Records whose deletion was confirmed stay deleted, whichever replica leads next (I13)."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client import Admin, TopicPartition
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.settings.values import LogSettings
from tests.simulation.test_eligibility import Scenario
from tests.simulation.world import World


async def delete_three(world):
    async with Admin(world.bootstrap, random=world.random) as admin:
        await admin.delete_records({TopicPartition("t", 0): 3})


async def begin(world, replicas):
    scenario = Scenario(world, replicas=replicas)
    await scenario.begin()
    await scenario.produce("a")
    return scenario, [each for each in scenario.state().replicas if each != scenario.state().leader]


@pytest.mark.parametrize("one_is_away", [False, True])
def test_a_blackout_brings_no_deleted_record_back(one_is_away):
    world = World(seed=1)

    async def story():
        scenario, followers = await begin(world, 3)
        if one_is_away:
            world.kill(followers[0])
        await world.as_client(delete_three(world))
        if one_is_away:
            world.boot(followers[0])
            while len(scenario.state().isr) < 3:
                await asyncio.sleep(0.0001)
        for node_id in world.nodes:
            world.cut_power(node_id, "none")
        for node_id in followers:
            world.boot(node_id)
        await scenario.comes_true(lambda: len(scenario.ends()) == 2)
        assert [each.log.log_start_offset for node in followers for each in world.nodes[node].partitions()] == [3, 3]

    assert world.run(story()).unexpected == []


def test_a_deletion_is_not_confirmed_while_an_absent_replica_could_be_elected():
    world = World(seed=2, log=LogSettings(min_insync_replicas=2))

    async def story():
        scenario, (follower,) = await begin(world, 2)
        world.kill(follower)
        await scenario.comes_true(lambda: scenario.state().elr == (follower,))
        with pytest.raises(ApiError) as refusal:
            await world.as_client(delete_three(world))
        assert refusal.value.code is ErrorCode.REQUEST_TIMED_OUT
        world.boot(follower)
        await world.as_client(delete_three(world))

    assert world.run(story()).unexpected == []
