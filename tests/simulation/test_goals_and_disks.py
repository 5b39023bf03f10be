"""Placement, balance, drain and repair on small disks. The clock is simulated, so rates and waits are exact."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client import Admin, ApiError, NewPartitions, TopicPartition
from raftkafka.handlers.apis.log_dirs import LogDirsHandler
from raftkafka.model.errors import ErrorCode
from tests.simulation.stories.goals import holders, run, shown
from tests.simulation.stories.small_disks import MB, cluster, create, write
from tests.simulation.world import World


async def waits_for(admin: Admin, words: str) -> str:
    async with asyncio.timeout(40):
        while True:
            if words in (reason := (await admin.describe_upkeep()).waiting_for or ""):
                return reason
            await asyncio.sleep(0.5)


def fill(world: World, node_id: int) -> float:
    return world.nodes[node_id].disk.used_bytes / world.nodes[node_id].disk.capacity_bytes


def held(image, node_id: int) -> int:
    return sum(node_id in each.replicas for _, each in image.partitions())


def test_a_repair_without_room_waits_and_continues_on_larger_disks() -> None:
    world = cluster(4, 4, 4, 4, automatic=True)

    async def scenario(admin: Admin) -> None:
        await create(world, admin, (1, 2, 3), (2, 3, 4), (3, 4, 1), (4, 1, 2))
        world.kill(4)
        await waits_for(admin, "disk space for 3 replica(s) of broker 4")
        await write(world, 4, 4)
        for node in world.nodes.values():
            node.disk.capacity_bytes = 8 * MB
        await shown(world, lambda image: holders(image) == {1, 2, 3})
        assert (await admin.describe_upkeep()).waiting_for is None

    run(world, scenario)


def test_a_drain_moves_what_fits_and_its_plan_names_the_rest() -> None:
    world = cluster(20, 2, 3)

    async def scenario(admin: Admin) -> None:
        await create(world, admin, *[(1,)] * 4)
        plan = await admin.drain_brokers([1])
        assert "disk space for 1 replica(s) of broker 1" in plan.warning
        await shown(world, lambda image: [held(image, each) for each in (1, 2, 3)] == [1, 1, 2])
        await waits_for(admin, "disk space")
        await admin.cancel_drain([1])
        assert (await admin.describe_upkeep()).waiting_for is None

    run(world, scenario)


def test_a_balance_gives_a_small_disk_less_and_says_so() -> None:
    world = cluster(50, 3)

    async def scenario(admin: Admin) -> None:
        await create(world, admin, *[(1,)] * 6)
        assert (await admin.balance_cluster()).warning.startswith("Disk space limits the share of broker 2")
        await shown(world, lambda image: held(image, 2) == 1 and not image.upkeep.balancing)
        assert (await admin.describe_upkeep()).warning.startswith("Disk space limits the share of broker 2")

    run(world, scenario)


@pytest.mark.parametrize("fails_over", [False, True])
def test_a_move_is_withdrawn_when_its_target_fills_up(fails_over: bool) -> None:
    world = cluster(10, 10, 10, 10, 10, voters=3)

    async def scenario(admin: Admin) -> None:
        await create(world, admin, (4,))
        await admin.drain_brokers([1, 2, 3, 4], throttled_rate=30_000)
        await shown(world, lambda image: held(image, 5))
        if fails_over:
            world.kill((await admin.describe_cluster()).controller_id)
        world.nodes[5].disk.used_bytes += 8_300_000
        await shown(world, lambda image: not held(image, 5))
        assert "were withdrawn" in await waits_for(admin, "disk space for")
        assert not await world.until(lambda: held(world.newest_image, 5), timeout_s=15)
        world.nodes[5].disk.used_bytes -= 8_300_000
        await admin.drain_brokers([4], throttled_rate=MB)
        await shown(world, lambda image: holders(image) == {5})

    run(world, scenario)


def test_a_manual_reassignment_pauses_before_its_target_is_full() -> None:
    world = cluster(10, 2)

    async def scenario(admin: Admin) -> None:
        await create(world, admin, (2,), (1,))
        await admin.alter_partition_reassignments({TopicPartition("t", 1): [2]})
        await waits_for(admin, "disk space on broker 2")
        await asyncio.sleep(5)
        assert 0.9 < fill(world, 2) < 0.96
        await write(world, 2, 1)
        world.nodes[2].disk.capacity_bytes = 4 * MB
        await shown(world, lambda image: holders(image) == {2})

    run(world, scenario)


def test_a_throttle_below_the_write_rate_is_named_in_the_plan_and_the_progress() -> None:
    world = cluster(100, 100)

    async def scenario(admin: Admin) -> None:
        await create(world, admin, (1,))
        writing = asyncio.create_task(write(world, 1, 50, pause_s=0.2))
        assert (await admin.drain_brokers([1], throttled_rate=MB, validate_only=True)).warning is None
        assert "a higher throttle on broker 2" in (await admin.drain_brokers([1], throttled_rate=100_000)).warning
        await waits_for(admin, "below the write rate")
        await admin.drain_brokers([1], throttled_rate=MB)
        await shown(world, lambda image: holders(image) == {2})
        await writing

    run(world, scenario)


def test_a_drain_does_without_a_broker_that_does_not_report(monkeypatch) -> None:
    world, describe = cluster(10, 11, 10), LogDirsHandler.describe

    def refusing(*given):
        if (answer := describe(*given)).log_dirs[0].total_bytes == 11 * MB:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT)
        return answer

    async def scenario(admin: Admin) -> None:
        await create(world, admin, (1,), (1,))
        await admin.drain_brokers([1])
        await waits_for(admin, "Broker 2 does not answer")
        await shown(world, lambda image: holders(image) == {3})

    monkeypatch.setattr(LogDirsHandler, "describe", refusing)
    run(world, scenario)


def test_new_partitions_avoid_a_full_disk_unless_they_need_every_broker() -> None:
    world = cluster(10, 10, 10)

    async def scenario(admin: Admin) -> None:
        await admin.create_topic("before", num_partitions=3, replication_factor=1)
        world.nodes[3].disk.used_bytes += 9 * MB
        await asyncio.sleep(1)
        await admin.create_topic("t", num_partitions=6, replication_factor=2)
        await admin.create_partitions([NewPartitions(name="t", count=12)])
        await admin.create_topic("everywhere", num_partitions=1, replication_factor=3)
        await shown(world, lambda image: "everywhere" in image.topic_ids)
        assert [held(world.newest_image, each) for each in (1, 2, 3)] == [14, 14, 2]

    run(world, scenario)


def test_automatic_balancing_relieves_a_disk_that_runs_out_of_room() -> None:
    world = cluster(50, 5, automatic=True)

    async def scenario(admin: Admin) -> None:
        await shown(world, lambda image: image.upkeep.sharing == (1, 2))
        await create(world, admin, *[(1,), (2,)] * 4)
        await write(world, 8, 2)
        await shown(world, lambda image: held(image, 2) == 2 and not image.upkeep.balancing)

    run(world, scenario)
