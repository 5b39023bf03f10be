"""Share groups on a real node, with raw members."""

from __future__ import annotations

import asyncio
import os
from contextlib import AsyncExitStack
from random import Random

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.client import (
    Admin,
    AlterableConfig,
    ConfigResource,
    NewPartitions,
    Producer,
    ResourceType,
    TopicPartition,
)
from raftkafka.handlers.apis import share_fetch
from raftkafka.model import dead_letters
from raftkafka.model.api.committed_offsets import OffsetFetch, OffsetFetchGroup
from raftkafka.model.api.consumer_groups import ConsumerGroupHeartbeat
from raftkafka.model.api.groups import DeleteGroups, ListGroups
from raftkafka.model.api.share_fetch import RECORD_LIMIT, ShareFetch, SharePartitionRow
from raftkafka.model.api.share_groups import (
    AlterShareGroupOffsets,
    DeleteShareGroupOffsets,
    ShareGroupDescribe,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.testing import Cluster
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
from tests.support.share_members import ACCEPT, REJECT, RELEASE, RENEW
from tests.support.waiting import eventually

__all__ = ["queue"]

pytestmark = pytest.mark.core

E = ErrorCode


async def test_workers_share_a_partition_and_what_they_confirm_survives_a_restart(queue):
    await queue.put(numbered(4), numbered(4))
    a, b = await queue.worker("a", EARLIEST), await queue.worker("b")
    assert await a.fetch(max_records=2) == [(0, 3, 1)]
    assert await b.fetch(max_records=2, acquire_mode=RECORD_LIMIT) == [(4, 5, 1)]
    assert await b.ack((0, 0, ACCEPT)) is E.INVALID_RECORD_STATE
    assert await a.ack((0, 3, ACCEPT, RELEASE, REJECT, ACCEPT)) is E.NONE
    assert await b.fetch((4, 4, ACCEPT)) == [(1, 1, 2), (6, 7, 1)]
    assert (b.values, await offsets(a)) == ({1: b"1", 4: b"0", 5: b"1", 6: b"2", 7: b"3"}, [(1, 4)])

    await queue.cluster.kill(1)
    await queue.cluster.restart(1)
    c = await queue.worker("c")
    assert await c.fetch() == [(1, 1, 2), (5, 7, 1)]
    (group,) = (await c.ask(ShareGroupDescribe(group_ids=("g",)))).groups
    assert [each.member_id for each in group.members] == ["a", "b", "c"]


async def test_records_return_when_a_lock_a_session_or_a_connection_ends(queue):
    a, b, c = await queue.worker("a"), await queue.worker("b"), await queue.worker("c")
    waiting = [asyncio.create_task(each.wait(max_records=1)) for each in (a, b, c) if await each.fetch() == []]
    await queue.put([b"a"], [b"b"], [b"c"])
    taken = {each: (await task)[0][0] for each, task in zip((a, b, c), waiting, strict=True)}
    assert sorted(taken.values()) == [0, 1, 2]
    await b.link.close()
    assert await a.wait() == [(taken[b], taken[b], 2)]
    assert await c.ack(session_epoch=-1) is E.NONE
    assert await a.wait() == [(taken[c], taken[c], 2)]
    queue.advance(20)
    assert await a.ack((1, 1, RENEW)) is E.INVALID_REQUEST
    assert await a.ack((1, 1, RENEW), is_renew_ack=True) is E.NONE
    queue.advance(20)
    assert [at for first, last, _ in await a.fetch() for at in range(first, last + 1)] == [0, 2]


async def test_an_acknowledgement_is_repeated_once_the_coordinator_writes_again(queue, monkeypatch):
    await queue.put(numbered(3))
    a = await queue.worker("a", EARLIEST)
    await a.fetch()
    with monkeypatch.context() as patched:
        patched.setattr(share_fetch, "REQUEST_TIMEOUT_S", 0.01)
        patched.setattr(queue.parts.groups.serving("g").parts.journal, "refusal", E.COORDINATOR_NOT_AVAILABLE)
        assert await a.ack((1, 2, ACCEPT, RELEASE)) is E.COORDINATOR_NOT_AVAILABLE
    assert await a.ack((1, 2, ACCEPT, RELEASE)) is E.NONE
    assert await a.fetch() == [(2, 2, 2)]
    assert await a.fetch((2, 2, RELEASE)) == [(2, 2, 3)]


async def test_a_deleted_topic_is_an_unknown_id_only_to_a_later_session(queue):
    a = await queue.worker("a")
    await a.fetch()
    async with Admin(queue.cluster.bootstrap) as admin:
        await admin.delete_topics(["jobs"])
    for code in E.UNKNOWN_TOPIC_OR_PARTITION, E.UNKNOWN_TOPIC_ID:
        assert [each.error_code for each in (await a.send(ShareFetch, max_wait_ms=30_000)).partitions] == [code]
        a.session_epoch = 0


async def test_a_later_request_ends_the_wait_and_a_wrong_epoch_changes_nothing(queue):
    a = await queue.worker("a")
    assert await a.ack(session_epoch=5) is E.SHARE_SESSION_NOT_FOUND
    await a.fetch()
    assert await a.ack(session_epoch=5) is await a.ack(session_epoch=0) is E.INVALID_SHARE_SESSION_EPOCH
    assert (await a.send(ShareFetch, [(0, 0, ACCEPT)], session_epoch=0)).error_code is E.INVALID_REQUEST
    assert await asyncio.gather(a.fetch(max_wait_ms=60_000), a.ack()) == [[], E.NONE]
    (row,) = (await a.send(ShareFetch, partition=7)).partitions
    assert row.error_code is E.UNKNOWN_TOPIC_OR_PARTITION


async def test_a_latest_group_skips_nothing_while_it_is_away_and_nothing_of_a_new_partition(queue):
    await queue.put([b"old"])
    a = await queue.worker("a")
    assert (await a.fetch(), await offsets(a)) == ([], [(1, 0)])
    await queue.cluster.kill(1)
    await queue.cluster.restart(1)
    async with Admin(queue.cluster.bootstrap) as admin:
        await admin.create_partitions([NewPartitions(name="jobs", count=2)])
    await queue.put([b"new"])
    await queue.put([b"added"], partition=1)
    b = await queue.worker("b")
    assert await offsets(b) == [(1, 1), (0, 1)]
    assert (await b.fetch(), await b.fetch(partition=1)) == ([(1, 1, 1)], [(0, 0, 1)])


async def test_the_brokers_dead_letter_settings_change_while_letters_wait(queue):
    await queue.put([b"bad"])
    a = await queue.worker("a", EARLIEST | LETTERS)
    await a.fetch()

    async def alter(broker, name, value):
        change = AlterableConfig(name=f"errors.deadletterqueue.{name}", value=value)
        async with Admin(queue.cluster.bootstrap) as admin:
            await admin.alter_configs({ConfigResource(ResourceType.BROKER, broker): [change]})

    async def has_other_prefix():
        return "does not begin with other." in ((await state(a)).obstacle or "")

    async def is_done():
        return await offsets(a) == [(1, 0)]

    await alter("", "topic.name.prefix", "other.")
    await alter("", "auto.create.topics.enable", "true")
    await a.fetch((0, 0, REJECT))
    await eventually(has_other_prefix, "the default of all brokers applies")
    await alter("1", "topic.name.prefix", "dlq.")
    await eventually(is_done, "the broker's own prefix applies, and it creates the topic")
    assert len(await queue.cluster.records("dlq.jobs")) == 1


async def test_a_failed_record_waits_until_its_dead_letter_is_written(queue):
    await queue.put([b"bad", b"good"], key=b"k", headers=[("trace", b"7")])
    await queue.put([Random(1).randbytes(5_000), b"x" * 5_000])
    a = await queue.worker("a", EARLIEST | LETTERS | {"share.delivery.count.limit": "2"})
    await a.fetch()
    assert await a.fetch((0, 3, RELEASE, ACCEPT, REJECT, REJECT)) == [(0, 0, 2)]
    assert await a.fetch((0, 0, RELEASE)) == []

    async def obstacle():
        return (await state(a)).obstacle

    assert "dlq.jobs does not exist" in await eventually(obstacle, "the obstacle shows")
    assert await offsets(a) == [(0, 3)]
    await queue.cluster.kill(1)
    await queue.cluster.restart(1)
    await queue.cluster.create_topic("dlq.jobs", configs=TAKES_LETTERS | {"max.message.bytes": "1000"})
    b = await queue.worker("b", joins=False)

    async def is_done():
        await queue.parts.shares.tidy()
        return await offsets(b) == [(4, 0)]

    await eventually(is_done, "the letters are written although no member fetches")
    copy, pointer, compressed = await queue.cluster.records("dlq.jobs")
    assert compressed.value == b"x" * 5_000
    assert (copy.key, copy.value, copy.headers[0], pointer.value) == (b"k", b"bad", ("trace", b"7"), None)
    told = [dict(each.headers) for each in (copy, pointer)]
    assert [(each[dead_letters.OFFSET], each[dead_letters.DELIVERY_COUNT]) for each in told] == [
        (b"0", b"2"),
        (b"2", b"1"),
    ]
    assert [dead_letters.OMITTED in each for each in told] == [False, True]


async def test_a_reset_needs_an_empty_group_and_reaches_an_open_session(queue):
    await queue.put(numbered(3))
    a = await queue.worker("a", EARLIEST)
    await a.fetch()
    await a.ack((0, 2, ACCEPT))
    assert await reset(a, 1) is E.NON_EMPTY_GROUP
    await a.beat(member_epoch=-1)
    assert await reset(a, 1) is E.NONE
    assert await a.fetch() == [(1, 2, 1)]
    assert (await a.ask(DeleteShareGroupOffsets(group_id="g", topic_names=("jobs",)))).topics[0].error_code is E.NONE
    assert (await a.ack((1, 2, ACCEPT)), await offsets(a)) == (E.NOT_LEADER_OR_FOLLOWER, [])
    b = await queue.worker("b")
    assert await b.fetch() == [(0, 2, 1)]
    await b.beat(member_epoch=-1)
    assert (await b.ask(DeleteGroups(groups_names=("g",)))).results[0].error_code is E.NONE
    assert (await b.ask(AlterShareGroupOffsets(group_id="g", topics=()))).error_code is E.NONE
    assert (await b.ask(ListGroups())).groups == ()
    assert await (await queue.worker("c")).fetch() == [(0, 2, 1)]


async def test_read_committed_delivers_neither_aborted_nor_open_transactions(queue):
    a = await queue.worker("a", EARLIEST | {"share.isolation.level": "read_committed"})
    async with Producer(queue.cluster.bootstrap, transactional_id="t") as producer:
        for value in (b"aborted", b"kept"):
            await producer.begin_transaction()
            await producer.send("jobs", value)
            await producer.flush()
            assert await a.fetch() == []
            await (producer.commit_transaction() if value == b"kept" else producer.abort_transaction())
    assert await a.wait() == [(2, 2, 1)]
    await a.fetch((2, 2, ACCEPT))
    assert await offsets(a) == [(4, 0)]


async def test_records_are_read_from_the_device_and_deleted_ones_are_skipped(queue, monkeypatch):
    await queue.put(*[[b"x" * 20_000]] * 4)
    a = await queue.worker("a", EARLIEST)
    monkeypatch.setattr(OsDisk, "read_cached_run", lambda self, stretch, **_: None)
    assert await a.fetch(max_bytes=1) == [(0, 0, 1)]
    assert await a.fetch((0, 0, RELEASE), max_records=1) == [(0, 0, 2)]
    await a.ack((0, 0, RELEASE))
    async with Admin(queue.cluster.bootstrap) as admin:
        await admin.delete_records({TopicPartition("jobs", 0): 3})
    assert (await a.fetch(), await offsets(a)) == ([(3, 3, 1)], [(3, 1)])


async def test_a_failing_partition_delays_records_from_the_device_by_at_most_one_fetch(queue, monkeypatch):
    await queue.put(numbered(3))
    a = await queue.worker("a", EARLIEST)
    monkeypatch.setattr(OsDisk, "read_cached_run", lambda self, stretch, **_: None)
    asked = tuple(SharePartitionRow(topic_id=a.topic_id, partition=each) for each in (0, 7))
    acquired = []
    for _ in range(2):
        rows = (await a.send(ShareFetch, partitions=asked, max_wait_ms=0)).partitions
        assert {row.partition: row.error_code for row in rows if row.error_code} == {7: E.UNKNOWN_TOPIC_OR_PARTITION}
        acquired += [each for row in rows for each in row.acquired]
    assert [(each.first_offset, each.last_offset, each.delivery_count) for each in acquired] == [(0, 2, 1)]


async def test_min_bytes_holds_a_fetch_back_until_its_wait_is_over(queue):
    await queue.put([b"small"])
    a = await queue.worker("a", EARLIEST)
    began = asyncio.get_running_loop().time()
    assert await a.fetch(min_bytes=10_000, max_wait_ms=100) == [(0, 0, 1)]
    assert asyncio.get_running_loop().time() - began >= 0.09


async def test_members_have_epochs_and_a_group_has_one_kind(queue):
    a = await queue.worker("a")
    first = a.member_epoch
    assert (await a.beat()).assignment is None
    b = await queue.worker("b")
    for _ in range(2):  # the first response may be lost
        assert (await a.beat(member_epoch=first)).assignment[0].partitions == (0,)
    assert (await a.beat(member_epoch=99)).error_code is E.FENCED_MEMBER_EPOCH
    await b.beat(member_epoch=-1)
    assert (await b.beat(member_epoch=first)).error_code is E.UNKNOWN_MEMBER_ID
    join = ConsumerGroupHeartbeat(
        **a.ids, member_epoch=0, rebalance_timeout_ms=9, subscribed_topic_names=("jobs",), topic_partitions=()
    )
    assert (await a.ask(join)).error_code is E.GROUP_ID_NOT_FOUND
    (committed,) = (await a.ask(OffsetFetch(groups=(OffsetFetchGroup(group_id="g"),)))).groups
    assert (committed.error_code, committed.topics) == (E.NONE, ())
    (listed,) = (await a.ask(ListGroups())).groups
    assert (listed.group_type, listed.protocol_type, listed.group_state) == ("share", "share", "Stable")


async def test_new_records_are_delivered_at_offsets_that_the_log_has_lost(tmp_path):
    unsynced = {"log.flush.policy": "os"}  # a node knows where its synced records ended
    async with (
        Cluster(topics={"jobs": 1}, directory=tmp_path, properties=unsynced) as cluster,
        AsyncExitStack() as stack,
    ):
        queue = Queue(cluster, stack)
        await queue.put([b"kept"])
        (segment,) = tmp_path.rglob("jobs-0/*.log")
        size = segment.stat().st_size
        await queue.put([b"lost"], [b"lost"])
        a = await queue.worker("a", EARLIEST)
        await a.fetch()
        assert await a.ack((0, 2, RELEASE, RELEASE, ACCEPT)) is E.NONE
        await cluster.kill(1)
        os.truncate(segment, size)
        await cluster.restart(1)
        await queue.put([b"new", b"new", b"new"])
        assert await (await queue.worker("b")).fetch() == [(0, 0, 2), (1, 3, 1)]
