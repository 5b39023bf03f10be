"""Batches that a broker checks off its event loop keep their order, and a seed still gives one history."""

from __future__ import annotations

import asyncio
from random import Random

from raftkafka.broker.produce import waits
from raftkafka.client import Admin, Producer
from tests.simulation.world import World

SIZES = (300_000, 10, 300_000, 300_000, 10, 10, 300_000, 10)


def history(seed: int) -> list[tuple[int, float]]:
    """The offset of each record, and the time at which the producer had it."""
    world, found = World(seed=seed), []

    async def write() -> None:
        async with Admin(world.bootstrap, random=Random(1)) as admin:
            await admin.create_topic("t", num_partitions=1, replication_factor=3)
        async with Producer(
            world.bootstrap, compression_type="zstd", batch_size=1, random=Random(2), busy_poll_us=0
        ) as producer:
            for sent in [producer.send("t", bytes(size), timestamp_ms=1) for size in SIZES]:
                found.append(((await sent).offset, asyncio.get_running_loop().time()))

    async def scenario() -> None:
        for node_id in world.nodes:
            world.boot(node_id)
        assert await world.until(world.ready, timeout_s=30)
        await world.as_client(write())

    world.run(scenario())
    return found


def test_one_seed_is_one_history_with_heavy_batches(monkeypatch) -> None:
    slices, run_slice = [], waits._check_slice
    monkeypatch.setattr(waits, "_check_slice", lambda *given: slices.append(1) or run_slice(*given))
    first = history(3)
    assert len(slices) > 1
    assert [offset for offset, _ in first] == list(range(len(SIZES)))
    assert history(3) == first
