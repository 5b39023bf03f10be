"""Share groups on disks whose syncs take seconds, with the default timeouts (docs/design/share-groups.md)."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client import Admin, ShareConsumer, ShareRecord
from raftkafka.coordinators.rules.shares.timeouts import REQUEST_TIMEOUT_S, WRITE_TIMEOUT_S
from tests.simulation.stories.goals import run
from tests.simulation.stories.slow_queue import GROUP, INVALID, LETTERS, SlowQueue

JOBS = [b"0", INVALID + b"1", b"2", b"3", b"4", b"5"]
PATIENCE_S = 900


async def assert_each_job_ends_once(queue: SlowQueue) -> None:
    assert await queue.world.until(lambda: queue.finished() == len(JOBS), timeout_s=PATIENCE_S), queue.handled
    assert sorted([(each.value, each.delivery_count) for each in queue.handled]) == sorted([(each, 1) for each in JOBS])
    assert await queue.letters() == [JOBS[1]]


async def first_record(consumer: ShareConsumer) -> ShareRecord:
    (record,) = await consumer.poll(PATIENCE_S * 1000, 1)
    return record


@pytest.mark.parametrize(
    ("sync_s", "nodes", "partitions", "workers", "lock_s"),
    [(2, 3, 1, 1, 30), (6, 1, 1, 1, 30), (6, 3, 3, 3, 30), (10, 1, 3, 2, 15), (10, 3, 1, 1, 15)],
)
def test_each_job_is_delivered_once_and_has_one_dead_letter(sync_s, nodes, partitions, workers, lock_s) -> None:
    queue = SlowQueue(nodes)

    async def scenario(admin: Admin) -> None:
        await queue.create(admin, JOBS, partitions=partitions, lock_s=lock_s)
        queue.slow_down(sync_s)
        async with queue.running(queue.keep_disks_busy(), *map(queue.work, range(workers))):
            await assert_each_job_ends_once(queue)

    run(queue.world, scenario)


def test_a_group_that_always_writes_takes_a_new_member_and_is_described() -> None:
    queue = SlowQueue(1)

    async def hold_one() -> None:
        """Its renewals follow each other without a pause."""
        async with queue.member() as consumer:
            await first_record(consumer)
            is_holding.set()
            await asyncio.Future()

    async def scenario(admin: Admin) -> None:
        await queue.create(admin, JOBS, lock_s=15)
        async with queue.running(queue.keep_disks_busy(), hold_one()):
            await is_holding.wait()
            queue.slow_down(6)
            await asyncio.sleep(20)
            async with queue.member() as consumer:
                assert (await first_record(consumer)).offset == 1
                assert [each.start_offset for each in (await admin.list_share_group_offsets(GROUP)).values()] == [0]

    is_holding = asyncio.Event()
    run(queue.world, scenario)


def test_a_lock_begins_with_the_response() -> None:
    queue, lock_s = SlowQueue(1), 15
    loop = queue.world.loop

    async def scenario(admin: Admin) -> None:
        await queue.create(admin, JOBS[:1], lock_s=lock_s)
        queue.slow_down(9)
        # The first member does not renew its lock.
        async with queue.member(max_hold_ms=1) as first, queue.member() as second:
            assert (await first_record(first)).delivery_count == 1
            received_at = loop.now
            queue.slow_down(0.001)
            assert (await first_record(second)).delivery_count == 2
            assert loop.now - received_at == pytest.approx(lock_s, abs=1)

    run(queue.world, scenario)


def test_writes_that_outlast_every_fetch_cost_no_attempt() -> None:
    queue = SlowQueue(1)

    async def scenario(admin: Admin) -> None:
        await queue.create(admin, JOBS, lock_s=15)
        queue.slow_down(REQUEST_TIMEOUT_S + 3)
        async with queue.running(queue.work()):
            await asyncio.sleep(300)
            assert not queue.handled
            queue.slow_down(0.001)
            await assert_each_job_ends_once(queue)

    run(queue.world, scenario)


@pytest.mark.parametrize("role", ["coordinator", "leader of the dead letters"])
def test_a_write_waits_for_a_frozen_node_only_until_it_is_replaced(role) -> None:
    queue = SlowQueue(3)
    world = queue.world

    async def scenario(admin: Admin) -> None:
        await queue.create(admin, [INVALID])
        async with queue.running(queue.work()):
            assert await world.until(lambda: queue.finished() == 1, timeout_s=PATIENCE_S)
            frozen = queue.coordinator if role == "coordinator" else queue.states(LETTERS)[0].leader
            await queue.put([INVALID])
            world.pause(frozen)
            assert queue.finished() == 1
            assert await world.until(lambda: queue.finished() == 2, timeout_s=WRITE_TIMEOUT_S / 2)
            world.resume(frozen)

    run(world, scenario)


@pytest.mark.parametrize("sync_s", [3, 10])
def test_jobs_go_on_after_the_controller_fails_on_slow_disks(sync_s) -> None:
    queue = SlowQueue(3)
    world = queue.world

    async def scenario(admin: Admin) -> None:
        await queue.create(admin, JOBS)
        controller = (await admin.describe_quorum()).leader_id
        queue.slow_down(sync_s)
        world.kill(controller)
        async with queue.running(queue.keep_disks_busy(), queue.work()):
            await assert_each_job_ends_once(queue)

    run(world, scenario)
