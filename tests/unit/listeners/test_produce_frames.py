"""Produce frames get the same results in a round, in the connection's job, and as request objects."""

import asyncio
import gc
import sys
import weakref
from dataclasses import replace
from random import Random

import pytest
import uvloop
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.broker.produce import waits
from raftkafka.model.errors import ErrorCode
from raftkafka.record.build import encode_values
from raftkafka.record.header import set_attributes
from raftkafka.settings.values import FlushPolicy
from tests.support.example_counts import examples
from tests.support.partitions.leading_node import REFUSALS, TOPIC_ID, change, files_up_to, lead, row, running
from tests.support.partitions.produce_frames import WAYS, Client, frame, plain
from tests.support.partitions.random_batches import CONFIGS, NOW_MS, compressed, damage, random_batch

ways = pytest.mark.parametrize("way", WAYS)


@pytest.fixture
def in_threads(monkeypatch):
    """The tables that have needed a thread."""
    tables, check = [], waits._check_slice
    monkeypatch.setattr(waits, "_check_slice", lambda table, *given: (tables.append(table), check(table, *given)))
    return tables


def sync(partition):
    files, end = partition.files_to_sync()
    partition.on_flushed(end, files)


@ways
@pytest.mark.parametrize("version", range(3, 14))
async def test_every_version_is_served_and_counted_once(way, version):
    async with running(3) as node:
        client = await Client.connect(node, way=way)
        await client.send(frame(plain(0, 1), plain(2), version=version), *[frame(plain(1), version=version)] * 70)
        assert client.rows(version) == [[(0, 2)] * 3] + [[(0, offset)] for offset in range(3, 73)]
        assert (client.dispatched, client.counted) == (71 * (way == "observed"), [("PRODUCE", ErrorCode.NONE)] * 71)


async def test_a_frame_with_too_many_rows_for_a_round_is_served_once():
    async with running(1) as node:
        client = await Client.connect(node)
        await client.send(frame(plain(*[0] * 600)))
        assert client.rows() == [[(0, offset) for offset in range(2, 602)]]


@ways
@pytest.mark.parametrize("name", [each for each in REFUSALS if each != "new epoch"])
async def test_a_change_between_two_frames_refuses_the_second(way, name):
    cause, code = REFUSALS[name]
    async with running(1) as node:
        client, [partition] = await Client.connect(node, way=way), node.partitions
        await client.send(frame(plain(0)))
        cause(node, partition)
        assert partition.appender.segment.room_size, "the next append would need no check of the segment"
        await client.send(frame(plain(0)))
        assert (client.rows(), partition.log.log_end_offset) == ([[(0, 2)], [(code, -1)]], 3)
        assert client.counted == [("PRODUCE", ErrorCode.NONE), ("PRODUCE", code)]


@ways
async def test_a_refused_row_spares_the_others(way):
    rows = plain(0, 0, 0, 0, 9, 0)
    rows[1][1][3] = 1  # the base offset
    rows[2][1][-1] ^= 1
    rows[3][1].extend(rows[0][1])
    async with running(1) as node:
        client = await Client.connect(node, way=way)
        await client.send(frame(rows))
        codes = ErrorCode.INVALID_RECORD, ErrorCode.CORRUPT_MESSAGE, ErrorCode.INVALID_RECORD
        refused = [(code, -1) for code in (*codes, ErrorCode.NOT_LEADER_OR_FOLLOWER)]
        assert client.rows() == [[(0, 2), *refused, (0, 3)]]


@ways
async def test_too_few_replicas_come_before_a_verdict_on_the_records(way):
    [(_, damaged)] = plain(0)
    damaged[-1] ^= 1
    async with running(1) as node:
        client = await Client.connect(node, way=way)
        REFUSALS["small ISR"][0](node, node.partitions[0])
        await client.send(frame([(0, damaged)]), frame([(0, damaged)], acks=1))
        assert client.rows() == [[(ErrorCode.NOT_ENOUGH_REPLICAS, -1)], [(ErrorCode.CORRUPT_MESSAGE, -1)]]


@ways
@pytest.mark.parametrize(
    ("refused", "code"),
    [
        ({"name": "other"}, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION),
        ({"name": "other", "version": 13}, ErrorCode.UNKNOWN_TOPIC_ID),
        ({"version": 6}, ErrorCode.UNSUPPORTED_COMPRESSION_TYPE),
    ],
)
async def test_what_the_codec_refuses_is_not_appended_and_closes_a_connection_without_acks(way, refused, code):
    rows = [(0, compressed(plain(0)[0][1], 4))]
    async with running(1) as node:
        client = await Client.connect(node, way=way)
        await client.send(frame(rows, acks=0), frame(rows, **refused))
        assert (client.rows(refused.get("version", 9)), client.is_closed) == ([[(code, -1)]], False)
        await client.send(frame(rows, acks=0, **refused))
        assert (client.written, client.is_closed, node.partitions[0].log.log_end_offset) == (b"", True, 3)


@ways
@pytest.mark.parametrize("acks", [-1, 1])
async def test_the_frame_that_reaches_flush_messages_is_answered_after_its_sync(way, acks):
    async with running(1, flush_messages=3) as node:
        node.request_files, [partition] = node.request, node.partitions
        client = await Client.connect(node, way=way)
        for offset in range(2, 9):
            await client.send(frame(plain(0), acks=acks))
            assert bool(node.to_flush) == (offset % 3 == 2)
            if node.to_flush:
                assert client.rows() == []
                node.to_flush.clear()
                sync(partition)
                await client.settle()
            assert client.rows() == [[(0, offset)]]


@ways
async def test_only_a_stalled_partition_times_out_and_the_responses_keep_their_order(way):
    async with running(2) as node:
        lead(node.partitions[1], replicas=(1, 2), isr=(1, 2))
        client = await Client.connect(node, way=way)
        await client.send(frame(plain(0)), frame(plain(1)), frame(plain(0)))
        assert client.rows() == [[(0, 2)]], "a stalled partition delays no earlier response"
        client, rows = await Client.connect(node, way=way), []
        await client.send(frame(plain(0, 1), timeout_ms=20), frame(plain(0)))
        while len(rows) < 2:
            await asyncio.sleep(0.01)
            rows += client.rows()
        assert rows == [[(0, 4), (ErrorCode.REQUEST_TIMED_OUT, -1)], [(0, 5)]]


@ways
async def test_a_batch_that_commits_after_the_lease_has_ended_is_not_acknowledged(way):
    async with running(1, FlushPolicy.GROUP) as node:
        client = await Client.connect(node, way=way)
        await client.send(frame(plain(0)))
        assert client.rows() == []
        node.has_lease = False
        sync(node.partitions[0])
        await client.settle()
        assert client.rows() == [[(ErrorCode.NOT_LEADER_OR_FOLLOWER, -1)]]


@ways
async def test_no_more_frames_wait_than_the_limit_allows(way):
    async with running(1, FlushPolicy.GROUP) as node:
        client = await Client.connect(node, way=way, in_flight_max=3)
        await client.send(frame(plain(0)) * 10)
        assert node.partitions[0].log.log_end_offset == 5


@ways
async def test_no_frame_is_served_while_too_many_bytes_are_unsent(way):
    async with running(1, FlushPolicy.GROUP) as node:
        client, [partition] = await Client.connect(node, way=way, unsent_max_bytes=100), node.partitions
        await client.send(frame(plain(0)), frame(plain(0), acks=1) * 9)
        assert (client.rows(), partition.log.log_end_offset) == ([], 5)
        sync(partition)
        await client.settle()
        assert client.rows() == [[(0, offset)] for offset in range(2, 12)]


@pytest.mark.long
@ways
@pytest.mark.parametrize("written_bytes", [0, 10])
@pytest.mark.parametrize(("version", "acks"), [(3, 1), (12, -1), (9, 0)])
async def test_a_failed_write_refuses_only_its_row_and_later_ones_of_its_log(way, version, acks, written_bytes):
    async with running(3) as node:
        node.produce([row(1, encode_values([bytes(5_000)], timestamp_ms=NOW_MS))])
        client, log = await Client.connect(node, way=way), node.partitions[1].log
        with files_up_to(log.size_bytes + written_bytes):
            await client.send(frame(plain(0, 1, 2), version=version, acks=acks), frame(plain(1), version=version))
        assert (client.is_closed, [each.log.log_end_offset for each in node.partitions]) == (acks == 0, [3] * 3)
        code = ErrorCode.KAFKA_STORAGE_ERROR if version > 3 else ErrorCode.NOT_LEADER_OR_FOLLOWER
        assert client.rows(version) == ([[(0, 2), (code, -1), (0, 2)], [(code, -1)]] if acks else [])


# Compressed batches


@ways
@pytest.mark.parametrize("codec", [1, 2, 3, 4])
async def test_compressed_batches_need_a_thread_only_if_they_inflate(in_threads, way, codec):
    async with running(2) as node:
        client = await Client.connect(node, way=way)
        for value, is_heavy in ((b"v" * 1_000, False), (bytes(600_000), True)):
            rows = [(at, compressed(each, codec)) for at, each in plain(0, 1, value=value)]
            await client.send(frame(rows), frame(plain(0, 1)))
            assert client.rows() == [[(0, 2 + 2 * is_heavy)] * 2, [(0, 3 + 2 * is_heavy)] * 2]
            assert bool(in_threads) == is_heavy


async def test_compressed_bytes_that_yield_nothing_count_against_the_work_of_a_frame(in_threads):
    def padded(batch):
        packed = compressed(batch, 1)
        packed[71:71] = b"\0\0\0\xff\xff" * 10_000  # empty deflate blocks, behind the headers of the batch and of gzip
        packed[8:12] = (len(packed) - 12).to_bytes(4)
        set_attributes(packed, 0, 1)
        return packed

    async with running(4) as node:
        client = await Client.connect(node)
        for count in (1, 4):
            await client.send(frame([(at, padded(each)) for at, each in plain(*range(count))]))
            assert bool(in_threads) == (count > 1)


@pytest.mark.parametrize("codec", [1, 2, 3, 4], ids=["gzip", "snappy", "lz4", "zstd"])
async def test_a_cut_batch_does_not_pass_by_the_records_that_the_last_one_left_in_the_workspace(codec):
    async with running(1) as node:
        client, [(_, batch)] = await Client.connect(node), plain(0, value=b"v" * 100_000)
        cut = compressed(batch, codec)[:-5]
        cut[8:12] = (len(cut) - 12).to_bytes(4)
        set_attributes(cut, 0, codec)
        await client.send(frame([(0, compressed(batch, codec))]), frame([(0, cut)]))
        assert client.rows() == [[(ErrorCode.NONE, 2)], [(ErrorCode.UNKNOWN_SERVER_ERROR, -1)]]


# Memory


@pytest.mark.long
@ways
async def test_a_batch_that_waits_does_not_keep_a_lost_connection(way):
    async with running(1, FlushPolicy.GROUP) as node:
        [partition], client = node.partitions, await Client.connect(node, way=way)
        await client.send(frame(plain(0)))
        login = weakref.ref(client.connection._exchange.authentication)
        client.connection.connection_lost(None)
        await client.settle()
        client.connection = None
        await asyncio.sleep(0)  # the loop drops the cancelled timer
        gc.collect()
        assert partition.waiting_commits
        assert login() is None
        sync(partition)
        assert not partition.waiting_commits


@ways
async def test_frames_that_wait_or_are_refused_do_not_keep_the_receive_buffer(way):
    async with running(2, FlushPolicy.GROUP) as node:
        node.partitions[1].log.reconfigure(replace(node.partitions[1].log.config, message_max_bytes=10))
        client = await Client.connect(node, way=way)
        memory = client.connection.get_buffer(-1).obj
        await client.send(frame(plain(0)))
        before = sys.getrefcount(memory)
        await client.send(frame(plain(0, 1, 9)), frame(plain(0), name="other"), frame(plain(0)))
        assert (len(node.partitions[0].waiting_commits), sys.getrefcount(memory)) == (3, before)


@ways
async def test_an_answered_frame_keeps_no_reference(request, way):
    if gc.isenabled():
        gc.disable()  # the garbage of earlier tests also refers to TOPIC_ID
        request.addfinalizer(gc.enable)
    async with running(2) as node:
        node.partitions[1].log.reconfigure(replace(node.partitions[1].log.config, message_max_bytes=10))
        client, counts = await Client.connect(node, way=way), []
        counted = [TOPIC_ID, *node.partitions, *[each.appender for each in node.partitions]]
        for _ in range(2):
            await client.send(frame(plain(0)), frame(plain(0, 1, 9, 0)))
            counts.append([*map(sys.getrefcount, counted)])
        assert counts[0] == counts[1]


# Anything


def random_rows(rng, node):
    rows = []
    for index in rng.sample(range(len(node.partitions)), rng.choice([1, 1, 2, 4])):
        rows.append((index, random_batch(rng, node.partitions[index].log.producers)))
        if rng.random() < 0.05:
            damage(rng, rows[-1][1])
    return rows


async def check_history(seed, way, config):
    rng = Random(seed)
    async with running(5, **config) as node:
        client = await Client.connect(node, way=way)
        for _ in range(25):
            node.has_lease = rng.random() < 0.9
            for _ in range(rng.randrange(3)):
                change(rng, node)
            rows, version = random_rows(rng, node), rng.randint(3, 13)
            ends = [each.log.log_end_offset for each in node.partitions]
            may_write = [node.has_lease and each.is_leader and not each.log.offline for each in node.partitions]
            await client.send(frame(rows, version=version, acks=1, transactional_id="billing"))
            [results] = client.rows(version)
            for (index, batch), (code, offset) in zip(rows, results, strict=True):
                grown = node.partitions[index].log.log_end_offset - ends[index]
                assert code or may_write[index]
                if code or offset < ends[index]:
                    assert not grown
                else:
                    assert (offset, grown) == (ends[index], int.from_bytes(batch[57:61]))


@pytest.mark.long
@settings(max_examples=examples(60), deadline=None)
@given(st.integers(0, 1 << 30), st.sampled_from(WAYS), st.just({}) | CONFIGS)
def test_a_log_grows_by_exactly_the_batches_that_are_acknowledged_as_new(seed, way, config):
    uvloop.run(check_history(seed, way, config))
