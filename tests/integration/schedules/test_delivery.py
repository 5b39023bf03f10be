"""Records wait in a schedule, and reach its target when they are due."""

from __future__ import annotations

import random

import pytest

from raftkafka.client import Admin, AlterableConfig, ApiError, ConfigResource, ErrorCode, Producer, ResourceType
from raftkafka.client.offsets import fetch_once
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.schedules import DUE_HEADER
from raftkafka.record.compression import CODECS
from raftkafka.record.header import read_header
from raftkafka.testing import Cluster
from tests.support.schedules import (
    DAY_S,
    FIRST,
    HOUR_S,
    SCHEDULE,
    TARGET,
    delivered,
    described,
    due_in,
    obstacle,
    schedule,
    until_waiting,
)
from tests.support.waiting import eventually


@pytest.fixture
async def cluster():
    async with Cluster(topics=[TARGET]) as running:
        yield running


@pytest.mark.core
async def test_records_arrive_in_the_order_of_their_times_and_not_before(cluster):
    await schedule(cluster, (b"day", DAY_S), (b"hour", HOUR_S), (b"now", 0), (b"past", -HOUR_S), (b"week", 7 * DAY_S))
    await until_waiting(cluster, 3)
    assert await delivered(cluster) == [b"past", b"now"]
    assert [each.offset for each in (await described(cluster, limit=2)).next] == [1, 0]
    await cluster.advance(DAY_S)
    await until_waiting(cluster, 1)
    assert await delivered(cluster) == [b"past", b"now", b"hour", b"day"]


@pytest.mark.parametrize("codec", ["none", "gzip", "zstd"])
async def test_a_record_keeps_its_key_value_headers_and_partition(codec):
    headers = (("trace", b"7"), *due_in(0), ("empty", None))
    async with Cluster(topics={TARGET: 4}) as cluster:
        async with Producer(cluster.bootstrap, compression_type=codec) as producer:
            sent = [producer.send(SCHEDULE, b"%d" % n * 500, key=b"%d" % n, headers=headers) for n in range(3_000)]
            sent.append(producer.send(SCHEDULE, None, key=b"tombstone", headers=headers))
            places = [(await each).partition for each in sent]
        records = {each.key: each for each in await cluster.records(TARGET, at_least=len(sent))}
    assert records.pop(b"tombstone").value is None
    assert set(places) == {0, 1, 2, 3}
    for n in range(3_000):
        record = records[b"%d" % n]
        assert (record.value, tuple(record.headers), record.partition) == (b"%d" % n * 500, headers, places[n])
        assert record.timestamp_ms >= int(dict(headers)[DUE_HEADER])


@pytest.mark.parametrize("codec", ["none", "lz4"])
@pytest.mark.parametrize("text", [None, b"", b"1800000000", b"1800000000000000", b"tomorrow", b"-180000000000"])
async def test_a_malformed_time_is_refused(cluster, text, codec):
    await schedule(cluster, (b"sound", DAY_S))
    async with Producer(cluster.bootstrap, compression_type=codec) as producer:
        with pytest.raises(ApiError, match=DUE_HEADER) as refusal:
            await producer.send(SCHEDULE, b"x" * 200, headers=() if text is None else [(DUE_HEADER, text)])
    assert refusal.value.code is ErrorCode.INVALID_RECORD
    assert len(await cluster.records(SCHEDULE)) == 1


async def test_only_committed_records_are_delivered_and_an_open_transaction_delays_no_other(cluster):
    async with Producer(cluster.bootstrap, transactional_id="shop") as producer:
        await producer.begin_transaction()
        await producer.send(SCHEDULE, b"aborted", headers=due_in(0))
        await producer.abort_transaction()
        await producer.begin_transaction()
        await producer.send(SCHEDULE, b"committed", headers=due_in(0))
        await schedule(cluster, (b"plain", 0))
        await until_waiting(cluster, 0)
        assert await delivered(cluster, 1) == [b"plain"]
        await producer.commit_transaction()
    assert await delivered(cluster, 2) == [b"plain", b"committed"]


async def test_a_cancelled_record_is_never_delivered(cluster):
    first, second = await schedule(cluster, (b"cancelled", HOUR_S), (b"kept", HOUR_S))
    async with Admin(cluster.bootstrap) as admin:
        await admin.cancel_scheduled(FIRST, first)
        await cluster.kill(1)
        await cluster.restart(1)
        await cluster.advance(HOUR_S)
        await until_waiting(cluster, 0)
        assert await delivered(cluster) == [b"kept"]
        for offset in (first, second, second + 1, 1_000):
            with pytest.raises(ApiError) as refusal:
                await admin.cancel_scheduled(FIRST, offset)
            assert refusal.value.code is ErrorCode.OFFSET_OUT_OF_RANGE


async def test_records_wait_for_a_missing_target():
    async with Cluster() as cluster:
        await schedule(cluster, (b"a", 0))
        assert await obstacle(cluster) == "the target topic mails does not exist"
        await cluster.create_topic(TARGET)
        assert await delivered(cluster, 1) == [b"a"]


async def test_a_schedule_does_not_deliver_to_a_later_schedule():
    async with Cluster() as cluster:
        await schedule(cluster, (b"a", HOUR_S))
        await cluster.create_topic(TARGET, configs={"schedule.target.topic": "secret"})
        await cluster.advance(HOUR_S)

        async def is_refused() -> bool:
            return "is a schedule itself" in await obstacle(cluster)

        await eventually(is_refused, "the target refuses")
        assert await delivered(cluster) == []


async def limit_target(admin: Admin, size_bytes: int) -> None:
    limit = AlterableConfig(name="max.message.bytes", value=str(size_bytes))
    await admin.alter_configs({ConfigResource(ResourceType.TOPIC, TARGET): [limit]})


async def test_a_record_that_the_target_refuses_waits_alone(cluster):
    await cluster.create_topic(SCHEDULE)
    large = random.randbytes(5_000)
    async with Admin(cluster.bootstrap) as admin:
        await limit_target(admin, 1000)
        await schedule(cluster, (b"before", 0), (large, 0), (b"z" * 5_000, 0), (b"after", 0))
        assert await delivered(cluster, 3) == [b"before", b"z" * 5_000, b"after"]
        await until_waiting(cluster, 1)
        assert "the record at offset 1 waits" in await obstacle(cluster)
        assert "mails-0 refuses" in (await described(cluster)).next[0].refusal
        await limit_target(admin, 10000)
    assert (await delivered(cluster, 4))[3:] == [large]


@pytest.mark.parametrize(("own", "stored"), [("none", "gzip"), ("gzip", "gzip"), ("lz4", "lz4"), ("zstd", "zstd")])
async def test_a_large_record_arrives_with_its_own_codec_or_gzip(cluster, own, stored):
    await cluster.create_topic(SCHEDULE)
    async with Admin(cluster.bootstrap) as admin:
        await limit_target(admin, 1000)
        await schedule(cluster, (b"z" * 5_000, 0), compression_type=own)
        assert await delivered(cluster, 1) == [b"z" * 5_000]
        row = await fetch_once(admin._router, TopicPartition(TARGET, 0), 0, max_bytes=1, timeout_s=30)
    assert read_header(row.records).compression == CODECS[stored]


async def test_records_above_a_megabyte_reach_a_target_on_another_node():
    values = [random.randbytes(2 << 20), b"z" * (5 << 20), b"after"]
    async with Cluster(nodes=2) as cluster, Admin(cluster.bootstrap) as admin:
        limit = (("max.message.bytes", str(3 << 20)),)
        for topic, node in ((TARGET, 1), (SCHEDULE, 2)):
            await admin.create_topics([NewTopic(name=topic, assignments=((0, (node,)),), configs=limit)])
        async with Producer(cluster.bootstrap, compression_type="lz4", max_request_size=8 << 20) as producer:
            for value in values:
                await producer.send(SCHEDULE, value, headers=due_in(0))
        assert await delivered(cluster, 3) == values


async def test_retention_keeps_a_waiting_record_and_deletes_it_after_its_delivery(cluster):
    await cluster.create_topic(SCHEDULE, configs={"retention.ms": "1000", "segment.bytes": "1024"})
    for delay_s in (0, 0, 30 * DAY_S, 0, 0):
        await schedule(cluster, (b"%d" % delay_s + b" " * 600, delay_s))
    await until_waiting(cluster, 1)
    (waiting,) = (await described(cluster)).next
    async with Admin(cluster.bootstrap) as admin:

        async def start() -> int:
            return (await admin.list_offsets({FIRST: -2}))[FIRST].offset

        await cluster.advance(DAY_S)
        assert 0 < await start() <= waiting.offset
        await cluster.kill(1)
        await cluster.restart(1)
        await cluster.advance(29 * DAY_S)
        await until_waiting(cluster, 0)
        assert (await delivered(cluster))[-1].strip() == b"%d" % (30 * DAY_S)
        await cluster.advance(DAY_S)
        assert await start() > waiting.offset


async def test_deleting_records_cancels_them(cluster):
    await schedule(cluster, (b"deleted", HOUR_S), (b"kept", HOUR_S))
    async with Admin(cluster.bootstrap) as admin:
        await admin.delete_records({FIRST: 1})
    await until_waiting(cluster, 1)
    await cluster.advance(HOUR_S)
    await until_waiting(cluster, 0)
    assert await delivered(cluster) == [b"kept"]


async def test_each_record_arrives_once_while_the_leaders_die():
    values = [b"%d" % each for each in range(2_000)]
    async with Cluster(nodes=3, topics=[TARGET]) as cluster:
        await schedule(cluster, *[(value, 1 + at / 250) for at, value in enumerate(values)])
        for topic in (SCHEDULE, TARGET):
            await delivered(cluster, min(len(values), len(await delivered(cluster)) + 1))
            await cluster.kill(leader := await cluster.leader(topic))
            await cluster.restart(leader)
        await until_waiting(cluster, 0)
        assert await delivered(cluster) == values
