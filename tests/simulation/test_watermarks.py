"""Followers learn the high watermark even if nothing is written: consumers that read from them wait for it."""

from __future__ import annotations

import asyncio
from random import Random

import pytest

from raftkafka.client import Admin, Producer
from tests.simulation.health import unsettled
from tests.simulation.world import World

PARTITIONS = 6


async def write(world: World) -> None:
    async with Admin(world.bootstrap, random=Random(1)) as admin:
        await admin.create_topic("t", num_partitions=PARTITIONS, replication_factor=3)
    async with Producer(world.bootstrap, random=Random(2), busy_poll_us=0) as producer:
        for number in range(60):
            await producer.send_and_wait("t", b"%d" % number, partition=number % PARTITIONS, timestamp_ms=1)


@pytest.mark.parametrize(
    "seed", [seed if seed < 3 else pytest.param(seed, marks=pytest.mark.release) for seed in range(1, 9)]
)
def test_after_a_kill_of_all_nodes_every_replica_learns_what_is_committed(seed: int) -> None:
    world = World(seed=seed)

    async def scenario() -> None:
        for node_id in world.nodes:
            world.boot(node_id)
        assert await world.until(world.ready, timeout_s=30)
        await world.as_client(write(world))
        for _ in range(3):
            for node_id in world.nodes:
                world.kill(node_id)
            for node_id in world.nodes:
                await asyncio.sleep(world.random.uniform(0, 0.5))
                world.boot(node_id)
            assert await world.until(world.ready, timeout_s=30)
            await asyncio.sleep(5)
            assert unsettled(world) == []

    world.run(scenario())
