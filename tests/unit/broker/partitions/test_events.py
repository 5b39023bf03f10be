from __future__ import annotations

import asyncio
import logging

import pytest

from raftkafka.broker.partitions.events import COLLECT_S, PartitionEvents


@pytest.fixture
async def lines(world, caplog):
    """Returns the lines that were logged since the last call."""
    world.start_brokers(1, 2, 3)
    caplog.set_level(logging.INFO, logger="raftkafka.partition")
    events = PartitionEvents(node_id=1, store=world.store, is_current=lambda: True)

    async def logged():
        await asyncio.sleep(2 * COLLECT_S)
        found = [(each.levelname, each.getMessage()) for each in caplog.records]
        caplog.clear()
        return found

    yield logged
    await events.stop()


async def test_a_failover_of_many_partitions_takes_two_lines(world, lines):
    for number in range(8):
        world.create(f"t{number}", 2, 1, 3)
    many = "8 partitions of t0, t1, t2, t3, t4 and 3 more"
    assert await lines() == [("INFO", f"{many}: created")]
    world.fence(2)
    assert await lines() == [("INFO", f"{many}: this node leads"), ("WARNING", f"{many}: node 2 left the ISR")]


async def test_an_isr_that_shrinks_for_a_moment_is_logged(world, lines):
    key = world.create("orders", 1, 2)
    await lines()
    world.set_isr(key, 1)
    world.set_isr(key, 1, 2)
    assert await lines() == [("WARNING", "orders-0: node 2 left the ISR"), ("INFO", "orders-0: node 2 joined the ISR")]


async def test_a_lost_leader_is_logged_by_its_replicas_only(world, lines):
    key = world.create("orders", 2, 1)
    world.create("elsewhere", 2)
    world.fence(1)
    await lines()
    world.fence(2)
    assert await lines() == [("WARNING", "orders-0: no leader")]
    world.delete(key)
    assert await lines() == [("INFO", "orders-0: deleted")]
