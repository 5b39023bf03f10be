"""Plain Produce frames get the same responses, logs and metrics from the compiled call as from the dispatch."""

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
from raftkafka.listeners.clients.plain import produce as plain_produce

from raftkafka.broker.transactions.verifying import AT_ONCE_MAX
from raftkafka.broker.turns import OF_LOOPS, Turns
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclOperation
from raftkafka.record.build import encode_values
from raftkafka.record.header import set_attributes
from raftkafka.record.markers import Marker
from raftkafka.settings.values import FlushPolicy
from tests.support.example_counts import examples
from tests.support.partitions.leading_node import REFUSALS, TOPIC_ID, change, files_up_to, lead, row, running
from tests.support.partitions.produce_frames import Client, frame, in_transaction, plain
from tests.support.partitions.random_batches import CONFIGS, NOW_MS, compressed, damage, random_batch

pytestmark = pytest.mark.skipif(not plain_produce.is_available(), reason="no compiler was there")


@pytest.mark.parametrize("acks", [-1, 1])
@pytest.mark.parametrize("takes_frames", [True, False])
async def test_the_frame_that_reaches_flush_messages_is_answered_after_its_sync(takes_frames, acks):
    async with running(1, flush_messages=3) as node:
        node.request_files, [partition] = node.request, node.partitions
        client = await Client.connect(node, takes_frames=takes_frames)
        for offset in range(2, 9):
            await client.send(frame(plain(0), acks=acks))
            assert bool(node.to_flush) == (offset % 3 == 2)
            if node.to_flush:
                assert client.rows() == []
                node.to_flush.clear()
                files, end = partition.files_to_sync()
                partition.on_flushed(end, files)
                await client.settle()
            assert client.rows() == [[(0, offset)]]
        assert client.dispatched == (0 if takes_frames else 7)


def random_frame(rng, node):
    indexes = rng.sample(range(len(node.partitions)), rng.choice([1, 1, 2, 4]))
    indexes += rng.choice([[]] * 20 + [indexes[:1], [99], [-1]])
    rows = plain(*indexes)
    for at, index in enumerate(indexes):
        if index in range(len(node.partitions)) and rng.random() < 0.4:
            rows[at] = index, random_batch(rng, node.partitions[index].log.producers)
        if rng.random() < 0.02:
            damage(rng, rows[at][1])
    split = rng.choice([0, 0, 0, 1])
    return frame(
        *([rows[:1], rows[1:]] if split else [rows]),
        version=rng.randint(3, 13),
        acks=rng.choice([-1, -1, -1, 1, 1, 1, 0]),
        name="orders" if rng.random() < 0.98 else "other",
    )


async def history(seed, policy, config, *, is_compiled):
    rng, states = Random(seed), []
    # Two runs are compared step by step, so the machine's speed must not decide where work pauses.
    OF_LOOPS[asyncio.get_running_loop()] = Turns(now=lambda: 0.0)
    async with running(5, policy, is_compiled=is_compiled, **config) as node:
        client = None
        for _ in range(25):
            if client is None or client.is_closed:
                # From a limit of 3 on, the paths stall at different frames, because compiled responses can share a slot.
                client = await Client.connect(node, in_flight_max=rng.choice([2, 1_000, 1_000]))
            node.has_lease = rng.random() < 0.97
            for _ in range(rng.randrange(3)):
                change(rng, node)
                await client.settle()
            await client.send(*[random_frame(rng, node) for _ in range(rng.choice([1, 1, 4]))])
            written, *rest = client.state()
            states.append((repr(rest), written, client.is_closed and client.has_needed_thread))
    return states


@pytest.mark.long
@settings(max_examples=examples(100), deadline=None)
@given(st.integers(0, 1 << 30), st.sampled_from([FlushPolicy.OS, FlushPolicy.GROUP]), st.just({}) | CONFIGS)
def test_both_paths_answer_store_and_count_the_same(seed, policy, config):
    compiled, in_python = (uvloop.run(history(seed, policy, config, is_compiled=each)) for each in (True, False))
    for (state, written, is_cut), (twin_state, twin_written, is_twin_cut) in zip(compiled, in_python, strict=True):
        assert state == twin_state
        # The twins need a thread for different batches, and a connection that closes sends only the ready responses.
        end = min(len(written), len(twin_written)) if is_cut != is_twin_cut else None
        assert written[:end] == twin_written[:end]


@pytest.mark.parametrize("version", range(3, 14))
async def test_plain_frames_need_no_dispatch(version):
    async with running(130) as node:
        client = await Client.connect(node)
        await client.send(frame(plain(*range(130)), version=version), *[frame(plain(7), version=version)] * 100)
        assert client.rows(version) == [[(0, 2)] * 130] + [[(0, offset)] for offset in range(3, 103)]
        assert (client.dispatched, client.received, len(client.counted)) == (0, 101, 101)


async def test_a_stalled_partition_delays_no_earlier_response():
    async with running(2) as node:
        lead(node.partitions[1], replicas=(1, 2), isr=(1, 2))
        node.produce(node.plain_rows())
        client = await Client.connect(node)
        await client.send(frame(plain(0)), frame(plain(0, 1)), frame(plain(0)))
        assert (client.rows(), client.dispatched) == ([[(0, 3)]], 0)


async def test_only_a_stalled_partition_times_out_and_the_responses_keep_their_order():
    async with running(2) as node:
        lead(node.partitions[1], replicas=(1, 2), isr=(1, 2))
        node.produce(node.plain_rows())
        client, rows = await Client.connect(node), []
        await client.send(frame(plain(0)), frame(plain(0, 1), timeout_ms=50), frame(plain(0)))
        while len(rows) < 3:
            await asyncio.sleep(0.01)
            rows += client.rows()
        assert rows == [[(0, 3)], [(0, 4), (ErrorCode.REQUEST_TIMED_OUT, -1)], [(0, 5)]]
        assert client.dispatched == 0


@pytest.mark.long
@pytest.mark.parametrize("takes_frames", [True, False])
async def test_a_batch_that_waits_does_not_keep_a_lost_connection(takes_frames):
    async with running(1, FlushPolicy.GROUP) as node:
        [partition] = node.partitions
        client = await Client.connect(
            node, takes_frames=takes_frames, has_granted=lambda context, operation, kind, topic: True
        )
        await client.send(frame(plain(0)))
        login = weakref.ref(client.connection._exchange.authentication)
        client.connection.connection_lost(None)
        await client.settle()
        client.connection = None
        await asyncio.sleep(0)  # the loop drops the cancelled timer
        gc.collect()
        assert partition.waiting_commits
        assert login() is None
        files, end = partition.files_to_sync()
        partition.on_flushed(end, files)
        assert not partition.waiting_commits


async def test_a_batch_that_commits_after_the_lease_has_ended_is_not_acknowledged():
    async with running(1, FlushPolicy.GROUP) as node:
        [partition], client = node.partitions, await Client.connect(node)
        await client.send(frame(plain(0)))
        assert client.rows() == []
        node.has_lease = False
        files, end = partition.files_to_sync()
        partition.on_flushed(end, files)
        await client.settle()
        assert (client.rows(), client.dispatched) == ([[(ErrorCode.NOT_LEADER_OR_FOLLOWER, -1)]], 0)


@pytest.mark.parametrize("name", [each for each in REFUSALS if each != "new epoch"])
async def test_a_change_between_two_frames_refuses_the_second(name):
    cause, code = REFUSALS[name]
    async with running(1) as node:
        client = await Client.connect(node)
        await client.send(frame(plain(0)))
        cause(node, node.partitions[0])
        assert node.partitions[0].appender.segment.room_size, "without room, no rule in C is tried"
        await client.send(frame(plain(0)))
        assert (client.rows(), client.dispatched) == ([[(0, 2)], [(code, -1)]], 1)


async def test_exhausted_quotas_unknown_rights_and_new_transactions_are_left_to_the_dispatch():
    async with running(1) as node:
        writers = {"orders"}
        client = await Client.connect(node, has_granted=lambda context, operation, kind, topic: topic in writers)
        await client.send(frame(plain(0)), frame(plain(0), version=13))
        assert client.dispatched == 0
        await client.send(frame(plain(0), transactional_id="billing"))
        vars(client.quotas).update(active=True, applies=lambda *_: True, has_headroom=lambda *_: False)
        await client.send(frame(plain(0)))
        client.quotas.active = False
        writers.clear()
        await client.send(frame(plain(0)), frame(plain(0), version=13))
        assert client.dispatched == 4


async def test_a_batch_that_does_not_begin_at_offset_zero_is_refused():
    async with running(1) as node:
        client, rows = await Client.connect(node), plain(0)
        rows[0][1][3] = 1
        await client.send(frame(rows))
        assert client.rows() == [[(ErrorCode.INVALID_RECORD, -1)]]


async def test_no_more_frames_wait_than_the_limit_allows():
    async with running(1, FlushPolicy.GROUP) as node:
        client = await Client.connect(node, in_flight_max=3)
        await client.send(frame(plain(0)) * 10)
        assert node.partitions[0].log.log_end_offset == 5


@pytest.mark.long
@pytest.mark.parametrize("written_bytes", [0, 10])
@pytest.mark.parametrize(("version", "acks"), [(3, 1), (8, -1), (12, -1), (9, 0)])
async def test_a_failed_write_refuses_only_its_row_and_later_ones_of_its_log(version, acks, written_bytes):
    states = []
    for takes_frames in (True, False):
        async with running(3) as node:
            node.produce([row(1, encode_values([bytes(5_000)], timestamp_ms=NOW_MS))])
            client, log = await Client.connect(node, takes_frames=takes_frames), node.partitions[1].log
            with files_up_to(log.size_bytes + written_bytes):
                await client.send(frame(plain(0, 1, 2), version=version, acks=acks), frame(plain(1), version=version))
            states.append(repr(client.state()))
            assert client.dispatched == (acks != 0) + (not takes_frames)
            assert client.is_closed == (acks == 0)
            code = ErrorCode.KAFKA_STORAGE_ERROR if version > 3 else ErrorCode.NOT_LEADER_OR_FOLLOWER
            assert client.rows(version) == ([[(0, 2), (code, -1), (0, 2)], [(code, -1)]] if acks else [])
    assert states[0] == states[1]


@pytest.mark.long
@pytest.mark.parametrize("may_describe", [True, False])
async def test_a_failed_write_names_its_file_only_to_a_client_that_may_describe_the_topic(may_describe):
    async with running(1) as node:
        node.produce([row(0, encode_values([bytes(5_000)], timestamp_ms=NOW_MS))])
        client = await Client.connect(
            node, has_granted=lambda context, operation, kind, name: may_describe or operation == AclOperation.WRITE
        )
        with files_up_to(node.partitions[0].log.size_bytes):
            await client.send(frame(plain(0), version=13))
        assert (b"cannot write to" in client.written, client.dispatched) == (may_describe, 0)
        assert client.rows(13) == [[(ErrorCode.KAFKA_STORAGE_ERROR, -1)]]


async def test_no_reference_is_kept_or_lost(request):
    if gc.isenabled():
        gc.disable()  # the garbage of earlier tests also refers to TOPIC_ID
        request.addfinalizer(gc.enable)
    async with running(6) as node:
        lead(node.partitions[1], replicas=(1, 2), isr=(1, 2))
        node.produce(node.plain_rows())
        node.partitions[5].log.reconfigure(replace(node.partitions[5].log.config, message_max_bytes=10))
        client = await Client.connect(node)
        taker = plain_produce.ProduceTaker(client.connection._plain)
        parts = [(each, each.appender, each.log.producers, each.log._segments.active) for each in node.partitions]
        counted = [TOPIC_ID, *[each for some in parts for each in some]]
        before = [*map(sys.getrefcount, counted)]
        for rows in (plain(0), plain(0, 1, 2, 3), plain(0, 99), plain(0, 0), plain(0, 1, 5)):
            with memoryview(bytearray(frame(rows, acks=1))) as view:  # its end raises while a buffer is exported
                step = client.server._connection_context.rounds[0].step
                step.begin()
                taker.take(view, 10, step)
        assert [*map(sys.getrefcount, counted)] == before
        assert [each.log.log_end_offset for each in node.partitions] == [5, 4, 4, 4, 3, 3]


@pytest.mark.parametrize("codec", [1, 2, 3, 4])
async def test_compressed_batches_need_no_dispatch_unless_they_inflate(codec):
    async with running(2) as node:
        client = await Client.connect(node)
        for value, dispatched in ((b"v" * 1_000, 0), (bytes(600_000), 1)):
            await client.send(frame([(at, compressed(each, codec)) for at, each in plain(0, 1, value=value)]))
            while not client.written:
                await asyncio.sleep(0)
            assert (client.rows(), client.dispatched) == ([[(0, 2 + dispatched)] * 2], dispatched)


@pytest.mark.parametrize("obstacle", [None, "right", "no id", "mixed", "not open", "queued"])
async def test_a_transaction_continues_without_the_dispatch_only_if_nothing_is_to_decide(obstacle):
    async with running(3) as node:
        for index, producer_id in ((0, 7), (1, 7), (1, 8)):
            node.partitions[index].log.producers.allow(producer_id, 0)
            node.produce([row(*in_transaction(index, 0, producer_id))])
        client = await Client.connect(
            node, has_granted=lambda context, operation, kind, name: name == "orders" or obstacle != "right"
        )
        if obstacle == "queued":
            client.server._connection_context.plain_requests._verifying["billing"] = None
        second = {"mixed": in_transaction(1, 1, 8), "not open": in_transaction(2, 0)}.get(
            obstacle, in_transaction(1, 1)
        )
        await client.send(
            frame([in_transaction(0, 1), second], transactional_id=None if obstacle == "no id" else "billing")
        )
        assert client.dispatched == (obstacle is not None)


@pytest.mark.parametrize("obstacle", [None, "unconfirmed", "no id", "sequence", "queued", "too wide"])
async def test_a_further_transaction_opens_without_the_dispatch_only_if_its_coordinator_confirms_each_row(obstacle):
    def confirms(name, producer, partitions):
        assert (name, producer) == ("billing", (7, 0))
        return obstacle != "unconfirmed" or partitions == (node.partitions[0],)

    count = AT_ONCE_MAX + 1 if obstacle == "too wide" else 2
    async with running(count) as node:
        for index, each in enumerate(node.partitions):
            each.log.producers.allow(7, 0)
            node.produce([row(*in_transaction(index, 0))])
            each.append_marker(Marker(True, 0), producer_id=7, producer_epoch=0, epoch=each.leader_epoch, now_ms=NOW_MS)
        client = await Client.connect(node)
        client.confirms = confirms
        if obstacle == "queued":
            client.server._connection_context.plain_requests._verifying["billing"] = None
        rows = [in_transaction(index, 1 + (obstacle == "sequence")) for index in range(count)]
        await client.send(frame(rows, transactional_id=None if obstacle == "no id" else "billing"))
        assert client.dispatched == (obstacle is not None)
        for each in node.partitions:
            assert each.log.producers.undecided == ({} if obstacle else {7: 4})
            assert each.log.producers.entries[7].open_from == (-1 if obstacle else 4)


async def test_another_client_id_reaches_the_dispatch_because_it_may_have_another_quota():
    async with running(1) as node:
        client = await Client.connect(node)
        await client.send(frame(plain(0)), *[frame(plain(0)).replace(b"shop", b"mall")] * 3)
        assert (len(client.rows()), client.dispatched) == (4, 1)


async def test_compressed_bytes_that_yield_nothing_count_against_the_work_of_a_frame():
    def padded(batch):
        packed = compressed(batch, 1)
        packed[71:71] = b"\0\0\0\xff\xff" * 10_000  # empty deflate blocks, behind the headers of the batch and of gzip
        packed[8:12] = (len(packed) - 12).to_bytes(4)
        set_attributes(packed, 0, 1)
        return packed

    async with running(4) as node:
        client = await Client.connect(node)
        for count, dispatched in ((1, 0), (4, 1)):
            await client.send(frame([(at, padded(each)) for at, each in plain(*range(count))]))
            assert client.dispatched == dispatched


@pytest.mark.parametrize("codec", [1, 2, 3, 4], ids=["gzip", "snappy", "lz4", "zstd"])
async def test_a_compressed_batch_needs_the_dispatch_only_if_it_is_damaged(codec):
    async with running(1) as node:
        client = await Client.connect(node)
        [(_, batch)] = plain(0, value=b"v" * 100_000)
        await client.send(frame([(0, compressed(batch, codec))]))
        assert (client.rows(), client.dispatched) == ([[(ErrorCode.NONE, 2)]], 0)
        # The buffer still holds the sound records of the first batch.
        cut = compressed(batch, codec)[:-5]
        cut[8:12] = (len(cut) - 12).to_bytes(4)
        set_attributes(cut, 0, codec)
        await client.send(frame([(0, cut)]))
        assert (client.rows(), client.dispatched) == ([[(ErrorCode.UNKNOWN_SERVER_ERROR, -1)]], 1)
