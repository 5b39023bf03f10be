"""When a share-partition delivers, whom it wakes, and what it stores without being asked."""

import asyncio

import pytest

from raftkafka.coordinators.shares.share_partition import SCAN_GAP_S
from raftkafka.model.errors import ErrorCode
from tests.unit.coordinators.rules.shares.delivery_queue import ACCEPT, REJECT, RELEASE
from tests.unit.coordinators.shares.queues import Member, loaded, started


async def test_each_new_record_wakes_the_first_member_that_can_take_it():
    queue = await started(0)
    members = [Member(queue), Member(queue, fetches=False), Member(queue), Member(queue)]
    queue.share.forget(members[0])
    queue.share.offer()
    assert [each.woken for each in members] == [0, 0, 0, 0]
    queue.replica.produce(b"job")
    assert ([each.woken for each in members], queue.share.pace.is_contested) == ([0, 1, 1, 0], True)
    queue.replica.produce(b"job")
    assert [each.woken for each in members] == [0, 1, 1, 1]
    queue.share.offer()
    assert len(queue.replica.waiting_fetches) == 0


async def test_members_are_woken_when_a_record_is_committed():
    queue = await started(0)
    queue.replica.become(isr=(1, 2), partition_epoch=1)
    queue.replica.produce(b"job")
    members = [Member(queue), Member(queue)]
    for woken in [1, 0], [1, 1]:
        queue.replica.fetched_by(2)
        assert [each.woken for each in members] == woken
        queue.acquire(1)
        queue.replica.produce(b"job")


async def test_a_member_is_woken_by_a_released_record_but_not_in_the_middle_of_a_change():
    queue = await started(1)
    member = Member(queue)
    queue.share.news(urgent=False)
    queue.acquire(1)
    assert member.woken == 0
    queue.acknowledge(RELEASE)
    assert (member.woken, queue.share.pace.is_contested) == (1, False)


async def test_a_member_that_sleeps_before_the_start_is_known_is_woken_by_it():
    queue = await loaded()
    member = Member(queue)
    queue.share.offer()
    queue.share.release_all("m", is_crash=True, scatters=False)
    queue.share.time_is_up()
    assert (member.woken, queue.share.ready(), queue.share.first_waiting()) == (0, None, None)
    assert (queue.share.is_idle, queue.share.has_backlog) == (True, False)
    assert queue.share.find_start()
    assert member.woken == 1


async def test_the_end_of_the_leadership_wakes_all_members():
    queue = await started(0)
    members = [Member(queue), Member(queue)]
    queue.replica.become(leader=2, leader_epoch=1)
    assert [each.woken for each in members] == [1, 1]


async def test_the_end_of_the_leadership_closes_the_state_even_if_the_members_have_left():
    queue = await started(0)
    queue.share.forget(Member(queue))
    queue.replica.become(leader=2, leader_epoch=1)
    assert queue.share.stored.error is ErrorCode.NOT_LEADER_OR_FOLLOWER


async def test_a_closed_share_partition_leaves_nothing_behind():
    queue, dropped = await started(0), []
    queue.context.open_batches.drop = dropped.append
    Member(queue)
    queue.share.stored.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    queue.share.offer()
    assert (len(queue.replica.waiting_fetches), dropped) == (0, [queue.share])


@pytest.mark.parametrize("asked", ["ready", "first_waiting"])
async def test_nothing_is_delivered_or_waits_once_another_broker_may_have_led(asked):
    queue = await started()
    queue.replica.become(leader_epoch=1)
    assert getattr(queue.share, asked)() is not None
    queue.replica.become(leader_epoch=3)
    assert getattr(queue.share, asked)() is None


async def test_a_new_leader_delivers_once_its_watermark_has_reached_its_epoch():
    queue = await started()
    queue.replica.become(isr=(1, 2), partition_epoch=1)
    queue.replica.produce(b"job")
    queue.replica.become(leader_epoch=1)
    assert queue.share.ready() is None
    queue.replica.fetched_by(2)
    assert queue.share.ready() is not None


@pytest.mark.parametrize(("is_queue", "waiting", "expired"), [(True, 2, 2), (False, None, 0)])
async def test_only_the_records_of_a_queue_wait_and_expire(is_queue, waiting, expired):
    queue = await started(is_queue=is_queue)
    queue.replica.raise_log_start(2)
    assert queue.share.ready().start_offset == 2
    assert (queue.share.first_waiting(), queue.share.has_backlog) == (waiting, is_queue)
    assert (await queue.stored()).losses.expired == expired


async def test_a_share_partition_is_idle_without_locks_sessions_and_writes():
    queue = await started(1)
    share = queue.share
    share.sessions = 1
    assert not share.is_idle
    share.sessions = 0
    queue.acquire(1)
    assert (share.is_idle, share.has_backlog, share.first_waiting()) == (False, True, None)
    queue.acknowledge(ACCEPT)
    share.time_is_up()
    assert (share.is_idle, share.has_backlog) == (False, False)
    await queue.stored()
    assert share.is_idle


async def test_due_dead_letters_have_one_writer_until_the_state_is_closed():
    queue, writers = await started(dead_letter_topic="dlq.g"), []

    async def write(_):
        writers.append(asyncio.current_task())
        await asyncio.Event().wait()

    queue.context.write_dead_letters = write
    queue.acquire(3)
    await queue.stored()
    assert writers == []
    for offset in range(3):
        queue.acknowledge(REJECT, first=offset)
    queue.share.time_is_up()
    await queue.stored()
    assert (len(writers), queue.share.is_idle, queue.share.obstacle) == (1, False, None)
    queue.share.stored.close(ErrorCode.NOT_LEADER_OR_FOLLOWER)
    await queue.stored()
    assert writers[0].cancelled()


async def test_a_lock_that_times_out_is_stored_and_wakes_a_member():
    queue = await started(2, delivery_count_limit=1, partition_max_record_locks=1)
    queue.context.skew_s = 500
    queue.acquire(1)
    member = Member(queue)
    assert ((await queue.stored(29.9)).start_offset, member.woken) == (0, 0)
    assert ((await queue.stored(0.2)).start_offset, member.woken) == (1, 1)


async def test_searches_for_expired_locks_keep_a_distance_but_none_comes_early():
    queue = await started()
    queue.acquire(1)
    due_s = queue.deliveries.due_s
    queue.share.time_is_up()
    assert queue.deliveries.due_s == due_s
    queue.context.skew_s = 30 - SCAN_GAP_S / 2
    queue.share.time_is_up()
    assert queue.deliveries.due_s == queue.context.now_s() + SCAN_GAP_S


@pytest.mark.parametrize("scatters", [True, False])
async def test_a_suspect_is_stored_and_waits_only_if_its_client_mixes_brokers(scatters):
    queue = await started(1, delivery_count_limit=2)
    queue.acquire(1)
    member = Member(queue)
    queue.share.release_all("m", is_crash=True, scatters=scatters)
    assert member.woken == (not scatters)
    assert (await queue.stored(0.011)).unfinished == 1
    await asyncio.sleep(3)
    assert member.woken == 1


async def test_a_group_has_counts_once_it_has_members_and_a_test_cluster_sees_each_outcome():
    queue, seen = await started(), []
    queue.context.watch = lambda share, outcome, span: seen.append((share, outcome, span.first))
    assert list(queue.context.counts.by_group) == []
    queue.share.sessions = 1
    queue.acquire(1)
    assert list(queue.context.counts.by_group) == ["g"]
    queue.acknowledge(ACCEPT)
    assert (queue.context.outcomes, seen) == ({"accepted": 1}, [(queue.share, "accepted", 0)])
