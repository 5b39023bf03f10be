"""Every record of a share group is accounted for, also while the group has no members."""

from __future__ import annotations

import logging
import time

import pytest

from raftkafka.client import Admin, NewPartitions, Producer, TopicPartition
from raftkafka.coordinators.shares import table
from raftkafka.model.api.groups import DeleteGroups
from raftkafka.model.api.share_fetch import CLOSE_EPOCH, RECORD_LIMIT
from raftkafka.model.api.share_state import DescribeSharePartitions, SharePlace
from raftkafka.model.errors import ErrorCode
from raftkafka.testing import Cluster
from tests.integration.share_groups.losses import HOUR_MS, ages_s, delete, lost, tidy
from tests.integration.share_groups.raw_queue import (
    EARLIEST,
    LETTERS,
    TAKES_LETTERS,
    Queue,
    numbered,
    offsets,
    queue,
    reset,
    state,
)
from tests.support.share_members import ACCEPT, GAP, REJECT, RELEASE, Worker
from tests.support.waiting import eventually

__all__ = ["queue"]

pytestmark = pytest.mark.long


async def account(worker: Worker, partition: int = 0):
    places = (SharePlace(topic_id=worker.topic_id, partition=partition),)
    return (
        await worker.ask(DescribeSharePartitions(group_id="g", partitions=places, include_account=True))
    ).partitions[0]


async def leave(worker: Worker) -> None:
    assert not await worker.ack(session_epoch=CLOSE_EPOCH)
    await worker.beat(member_epoch=-1)


def written(queue: Queue) -> int:
    return sum(each.log.log_end_offset for each in queue.parts.replicas if each.topic == "__consumer_offsets")


def warnings(caplog) -> list[str]:
    return [
        each.getMessage()
        for each in caplog.records
        if each.name == "raftkafka.shares" and each.levelno == logging.WARNING
    ]


async def restart(queue: Queue, old: Worker) -> Worker:
    """Returns a connection that is no member."""
    await queue.cluster.kill(1)
    await queue.cluster.restart(1)
    new = await queue.worker("tool", joins=False)
    new.topic_id = old.topic_id

    async def serves() -> bool:
        found = await offsets(new)
        return bool(found) and all(lag >= 0 for start, lag in found if start >= 0)

    await eventually(serves, "the node coordinates and leads again")
    return new


async def test_records_that_fail_without_a_dead_letter_topic_are_given_up(queue, caplog):
    await queue.put(numbered(4))
    a = await queue.worker("a", EARLIEST | {"share.delivery.count.limit": "2"})
    await a.fetch()
    assert await a.fetch((0, 3, REJECT, ACCEPT, RELEASE, RELEASE)) == [(2, 3, 2)]
    (line,) = warnings(caplog)
    assert line == (
        "share group g has given up 1 record (offset 0 of jobs-0): a member rejected them, and the group has no "
        "dead-letter topic"
    )
    assert not await a.ack((2, 3, RELEASE))
    assert "2 records (offsets 2 to 3 of jobs-0): they reached share.delivery.count.limit" in warnings(caplog)[1]
    found = await account(a)
    assert (lost(queue), found.given_up, found.expired) == ({"given_up": 3}, 3, 0)
    assert abs(found.last_loss_ms - time.time() * 1000) < HOUR_MS
    assert (await state(a)).given_up == 0, "an earlier client would refuse the longer response"


async def test_records_are_given_up_when_their_dead_letter_topic_is_unset(queue, caplog):
    await queue.put(numbered(2))
    a = await queue.worker("a", EARLIEST | LETTERS)
    await a.fetch()
    await a.ack((0, 1, REJECT))
    assert lost(queue) == {}
    await queue.cluster.configure_group("g", {"errors.deadletterqueue.topic.name": ""})

    async def is_counted() -> bool:
        return lost(queue) == {"given_up": 2}

    await eventually(is_counted, "the records are given up")
    assert "dead-letter topic was unset" in warnings(caplog)[0]


async def test_a_deleted_record_expires_unless_its_holder_finishes_it(queue):
    await queue.put(numbered(6))
    a = await queue.worker("a", EARLIEST | {"share.retry.backoff.ms": "300000"})
    await a.fetch(max_records=4, acquire_mode=RECORD_LIMIT)
    await a.ack((0, 1, ACCEPT, RELEASE))
    await delete(queue, 5)
    await tidy(queue)
    assert lost(queue) == {"expired": 2}, "offset 1 waited for its retry, and 4 for its first delivery"
    await a.ack((2, 3, ACCEPT, RELEASE))
    await tidy(queue)
    assert (lost(queue), (await account(a)).expired, await offsets(a)) == ({"expired": 3}, 3, [(5, 1)])


async def test_a_group_without_members_is_watched_and_costs_no_writes(queue, caplog):
    a = await queue.worker("a", EARLIEST)
    await a.fetch()
    await leave(a)
    await queue.put(numbered(3), timestamp_ms=int(time.time() * 1000) - HOUR_MS)
    tool = await restart(queue, a)
    await tidy(queue)
    assert 3_600 <= ages_s(queue)["g"] < 7_200

    before = written(queue)
    for _ in range(3):
        queue.advance(2 * table.IDLE_S)
        await tidy(queue)
    assert (written(queue), ages_s(queue)["g"] >= 3_600) == (before, True)

    await delete(queue, 3)
    await tidy(queue)
    assert (lost(queue), ages_s(queue)) == ({"expired": 3}, {"g": 0})
    (line,) = warnings(caplog)
    assert line == (
        "share group g has lost 3 expired records (offsets 0 to 2 of jobs-0): retention or DeleteRecords deleted them "
        "before the group had finished them"
    )

    tool = await restart(queue, tool)
    await tidy(queue)
    assert (lost(queue), (await account(tool)).expired) == ({}, 3), "the count is stored, and is not made again"


async def test_the_state_of_a_deleted_group_leaves_memory_although_records_wait(queue):
    a = await queue.worker("a", EARLIEST)
    await a.beat(member_epoch=-1)
    async with Admin(queue.cluster.bootstrap) as admin:
        await admin.create_partitions([NewPartitions(name="jobs", count=4)])
    for partition in (1, 2, 3):
        await queue.put(numbered(1), partition=partition)
    await tidy(queue)
    assert len(list(queue.parts.shares.table)) == 3
    await a.ask(DeleteGroups(groups_names=("g",)))
    await queue.parts.shares.tidy()

    async def has_no_age() -> bool:
        return not ages_s(queue)

    await eventually(has_no_age, "one round has found all three states void")
    await queue.parts.shares.tidy()
    assert not list(queue.parts.shares.table)


async def test_what_was_deleted_before_the_start_or_a_reset_has_not_expired(queue, caplog):
    await queue.put(numbered(6))
    await delete(queue, 2)
    a = await queue.worker("a", EARLIEST)
    assert await a.fetch() == [(2, 5, 1)]
    await leave(a)
    assert await reset(a, 0) is ErrorCode.NONE
    await tidy(queue)
    assert (lost(queue), warnings(caplog), await offsets(a)) == ({}, [], [(2, 4)])


async def test_what_is_deleted_after_a_reset_expires_also_for_the_next_leader(queue):
    await queue.put(numbered(4))
    a = await queue.worker("a")
    await a.beat(member_epoch=-1)
    assert await reset(a, 1) is ErrorCode.NONE
    await tidy(queue)
    await restart(queue, a)
    await delete(queue, 3)
    await tidy(queue)
    assert lost(queue) == {"expired": 2}


async def test_records_of_a_new_partition_expire_before_its_first_fetch(queue):
    a = await queue.worker("a")
    await a.beat(member_epoch=-1)
    async with Admin(queue.cluster.bootstrap) as admin:
        await admin.create_partitions([NewPartitions(name="jobs", count=2)])
    await queue.put(numbered(5), partition=1)
    await delete(queue, 5, partition=1)
    await tidy(queue)
    assert lost(queue) == {"expired": 5}


async def test_markers_and_aborted_records_neither_wait_nor_expire(queue):
    a = await queue.worker("a", EARLIEST | {"share.isolation.level": "read_committed"})
    await a.fetch()
    await leave(a)
    async with Producer(queue.cluster.bootstrap, transactional_id="t") as producer:
        await producer.init_transactions()
        await producer.begin_transaction()
        await producer.send("jobs", b"never", timestamp_ms=1)
        await producer.abort_transaction()

    async def is_passed() -> bool:
        await tidy(queue)
        assert not ages_s(queue)["g"]
        return await offsets(a) == [(2, 0)]

    await eventually(is_passed, "the leader has skipped both offsets")
    await delete(queue, 2)
    await tidy(queue)
    assert lost(queue) == {}


async def test_a_gap_is_counted_without_a_warning(queue, caplog):
    await queue.put(numbered(3))
    a = await queue.worker("a", EARLIEST)
    await a.fetch()
    await a.ack((0, 2, GAP, GAP, ACCEPT))
    assert (lost(queue), warnings(caplog), (await account(a)).last_loss_ms) == ({"compacted": 2}, [], 0)


async def test_the_age_is_that_of_the_first_record_that_is_not_held(queue):
    now_ms = int(time.time() * 1000)
    async with Producer(queue.cluster.bootstrap, linger_ms=10_000) as producer:
        sent = [producer.send("jobs", b"job", timestamp_ms=now_ms - int(hours * HOUR_MS)) for hours in (9, 6, 3, -0.5)]
        await producer.flush()
        assert [(await each).offset for each in sent] == [0, 1, 2, 3]
    a = await queue.worker("a", EARLIEST | {"share.retry.backoff.ms": "300000"})

    async def hours() -> int:
        return (await account(a)).waiting_ms // HOUR_MS

    await a.fetch(max_records=2, acquire_mode=RECORD_LIMIT)
    assert await hours() == 3
    await a.ack((1, 1, RELEASE))
    assert await hours() == 6, "a record in its back-off waits"
    await delete(queue, 3)

    async def has_aged() -> bool:
        return 0 < (await account(a)).waiting_ms < HOUR_MS

    await eventually(has_aged, "a timestamp in the future counts from now")


async def test_the_progress_of_a_redrive_is_no_queue(queue):
    await queue.cluster.create_topic("dlq.jobs", configs=TAKES_LETTERS)
    await queue.worker("a")
    async with Admin(queue.cluster.bootstrap) as admin, Producer(queue.cluster.bootstrap) as producer:
        for _ in range(2):
            await producer.send("dlq.jobs", b"letter", timestamp_ms=int(time.time() * 1000) - HOUR_MS)
        await admin.alter_share_group_offsets("g.redrive", {TopicPartition("dlq.jobs", 0): 0})
    await delete(queue, 1, topic="dlq.jobs")
    await tidy(queue)
    assert (lost(queue), ages_s(queue)) == ({}, {"g.redrive": 0})


async def test_a_new_leader_notices_the_losses_of_a_group_that_another_node_coordinates():
    async with Cluster(nodes=3, topics={"jobs": 3}) as cluster, Admin(cluster.bootstrap) as admin:
        places = [TopicPartition("jobs", each) for each in range(3)]
        async with Producer(cluster.bootstrap) as producer:
            for place in places * 2:
                await producer.send_and_wait("jobs", b"job", partition=place.partition)
        await admin.alter_share_group_offsets("g", dict.fromkeys(places, 0))
        await admin.delete_records(dict.fromkeys(places, 1))

        async def have_expired(count: int) -> bool:
            nodes = [each.node.parts.shares for each in cluster._of_nodes._running.values()]
            for each in nodes:
                await each.tidy()
            return sum(each.table.context.outcomes["expired"] for each in nodes) == count

        await eventually(lambda: have_expired(3), "each leader has counted one record")
        (coordinator,) = [each.coordinator for each in await admin.describe_share_groups(["g"])]
        victim = coordinator % 3 + 1
        forgotten = cluster._of_nodes._running[victim].node.parts.shares.table.context.outcomes["expired"]
        await cluster.kill(victim)
        await cluster.restart(victim)
        await admin.delete_records(dict.fromkeys(places, 2))
        await eventually(lambda: have_expired(6 - forgotten), "the leaders have counted the second records")
        assert [each.expired for each in (await admin.describe_share_partitions("g")).values()] == [2, 2, 2]
