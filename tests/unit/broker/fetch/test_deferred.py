"""Large reads run in threads, stay in their files where that is safe, and notice what changes meanwhile."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from pathlib import Path

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.broker.fetch import memory, request
from raftkafka.model.api.fetch import READ_COMMITTED, Fetch, FetchPartition, FetchResponse
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.file_region import TRUSTED_S, FileRegion
from raftkafka.model.ids import LeaderEpoch, NodeId
from raftkafka.record.header import iter_headers
from raftkafka.record.markers import Marker
from raftkafka.wire.native.fetch import encode_fetch_response


class Threads:
    """Stands between the fetches and the disk, and calls `meanwhile` after a read."""

    def __init__(self, disk) -> None:
        self.disk, self.calls, self.meanwhile = disk, 0, lambda: None

    async def read_runs(self, stretches, **options):
        self.calls += 1
        reading = asyncio.ensure_future(OsDisk.read_runs(self.disk, stretches, **options))
        while not reading.done():
            await asyncio.sleep(0)  # the loop's clock would jump ahead while it waits for a thread
        meanwhile, self.meanwhile = self.meanwhile, lambda: None
        meanwhile()
        return reading.result()


@pytest.fixture
async def threads(world, monkeypatch):
    monkeypatch.setattr(request, "SMALL_BYTES", 100)
    monkeypatch.setattr(request, "ON_LOOP_BYTES", 500)
    monkeypatch.setattr(memory, "STREAM_MIN_BYTES", 500)
    threads = Threads(world.disk)
    monkeypatch.setattr(world.disk, "read_runs", threads.read_runs)
    world.start_brokers(1, 2)
    world.run()
    return threads


async def filled(world, name, *replicas, batches=6, size=3_000):
    partition = await world.leading(name, *replicas)
    for _ in range(batches):
        world.send(partition, acks=1, records=world.batch(bytes(size)))
    await world.until(lambda: partition.log.flushed_offset == batches)
    return partition


def stored(partition, offset=0, end=6):
    return bytes(partition.log.reads.read(offset, max_bytes=1 << 20, end=end).records)


def plain():
    return RequestContext(listener="PLAINTEXT", client_address="test", takes_regions=True)


def ask_all(world, partitions, **fields):
    rows = [FetchPartition(topic_id=each.topic_partition.topic_id, partition=0, fetch_offset=0) for each in partitions]
    return world.fetch(plain(), Fetch(partitions=tuple(rows), **fields))


async def test_only_committed_records_for_a_fast_consumer_stay_in_their_file(world, threads):
    shared = await filled(world, "shared", 1, 2)
    for context, fields, expected, stays in (
        (plain(), {"follower": 2}, stored(shared, 4), False),
        (plain(), {}, stored(shared, 1, 4), True),
        (RequestContext(listener="SSL", client_address="test"), {}, stored(shared, 1, 4), False),
    ):
        for pause_s, is_fast in ((0, False), (0, True), (TRUSTED_S * 2, False)):
            await asyncio.sleep(pause_s)
            [row] = (await world.ask(shared, 4 if fields else 1, context=context, **fields)).partitions
            records, is_region = row.records, type(row.records) is FileRegion
            assert is_region == (stays and is_fast)
            assert (records.file.read(records.position, records.size) if is_region else records) == expected


async def test_kafka_go_gets_no_region_if_it_asks_within_a_batch(world, threads):
    orders = await filled(world, "orders", 1)
    world.send(orders, acks=1, records=world.batch(bytes(1_000), bytes(1_000)))
    await world.until(lambda: orders.high_watermark == 8)
    context = plain()
    context.kafka_version = 10
    await world.ask(orders, 0, context=context)
    [row] = (await world.ask(orders, 7, context=context)).partitions
    assert type(row.records) is not FileRegion
    assert [(each.base_offset, each.records_count) for _, each in iter_headers(row.records)] == [(6, 2)]


async def test_only_the_first_records_of_a_consumer_that_can_stream_are_limited(world, threads, monkeypatch):
    orders = await filled(world, "orders", 1)
    batch_bytes = len(stored(orders)) // 6
    monkeypatch.setattr(request, "GRANT_MIN_BYTES", 2 * batch_bytes)

    async def batches(context, offset=0, **fields):
        asked = world.ask(orders, offset, context=context, **fields)
        response = asked if isinstance(asked, FetchResponse) else await asked
        return len(response.partitions[0].records) // batch_bytes

    context = plain()
    assert [await batches(context, 6), await batches(context), await batches(context)] == [0, 2, 6]
    assert await batches(plain(), min_bytes=4 * batch_bytes) == 4
    assert await batches(RequestContext(listener="PLAINTEXT", client_address="test")) == 6


async def test_aborted_records_are_removed_from_a_large_read_of_a_native_consumer(world, threads):
    orders = await filled(world, "orders", 1)
    epoch = orders.leader_epoch
    orders.log.producers.allow(7, 0)
    orders.append_in_transaction([(b"key", b"aborted", 1_000, ())], (7, 0), epoch=epoch, now_ms=1_000)
    orders.append_marker(Marker(False, 0), producer_id=7, producer_epoch=0, epoch=epoch, now_ms=1_000)
    await world.until(lambda: orders.high_watermark == 8)
    context = plain()
    await world.ask(orders, 0, context=context)
    response = await world.ask(orders, 0, context=context, isolation_level=READ_COMMITTED)
    [sent] = encode_fetch_response(response)[1]
    assert (sent.startswith(stored(orders)), b"aborted" in sent) == (True, False)


async def test_partitions_share_one_switch_and_the_limit_of_the_response(world, threads):
    topics = [await filled(world, name, 1) for name in "abc"]
    whole = stored(topics[0])
    response = await ask_all(world, topics, max_bytes=len(whole) * 3 // 2 + 100)
    assert [len(each.records) for each in response.partitions] == [len(whole), len(whole) // 2, 0]
    assert [each.high_watermark for each in response.partitions] == [6, 6, 6]
    assert (threads.calls, topics[1].counters.bytes_out) == (1, len(whole) // 2)
    response = await ask_all(world, topics, max_bytes=1_000)
    assert [len(each.records) for each in response.partitions] == [len(whole) // 6, 0, 0]


async def test_a_fetch_reads_nothing_until_enough_is_committed(world, threads):
    shared = await filled(world, "shared", 1, 2)
    batch_bytes = len(stored(shared)) // 6
    await world.ask(shared, 2, follower=2)
    waiting = world.ask(shared, 0, min_bytes=2 * batch_bytes + 1, max_wait_ms=10_000)
    await asyncio.sleep(0.1)
    assert (waiting.done(), threads.calls) == (False, 1)
    world.ask(shared, 6, follower=2)
    assert len((await waiting).partitions[0].records) == 6 * batch_bytes


@pytest.mark.parametrize("follower", [{}, {"follower": 2}])
async def test_records_are_dropped_if_the_log_was_truncated_after_the_read(world, threads, follower):
    shared = await filled(world, "shared", 1, 2)
    world.ask(shared, 6, follower=2)

    def lose_leadership():
        shared.follow(replace(shared.state, leader=NodeId(2), leader_epoch=LeaderEpoch(shared.leader_epoch + 1)))
        shared.log.truncation.truncate_to(1)

    threads.meanwhile = lose_leadership
    [response] = (await world.ask(shared, 0, context=plain(), **follower)).partitions
    assert (response.error_code, len(response.records), shared.offline) == (ErrorCode.NOT_LEADER_OR_FOLLOWER, 0, None)


@pytest.mark.parametrize("change", ["unloaded", "stale"])
async def test_records_are_served_if_only_the_segments_have_changed(world, threads, change):
    orders = await filled(world, "orders", 1)
    whole, log = stored(orders), orders.log
    threads.meanwhile = log._segments.active.close if change == "unloaded" else log.reads._reader.forget
    [response] = (await world.ask(orders, 0, context=plain())).partitions
    assert (bytes(response.records), threads.calls) == (whole, 1 if change == "unloaded" else 2)


@pytest.fixture
async def on_loop(world, threads, monkeypatch):
    """A partition whose records fit within the limit for the loop twice, but not three times."""
    orders = await filled(world, "orders", 1)
    monkeypatch.setattr(request, "ON_LOOP_BYTES", 2 * len(stored(orders)))
    return orders


async def test_a_short_response_needs_no_thread(world, threads, on_loop):
    topics = [on_loop, await filled(world, "b", 1), await filled(world, "c", 1)]
    response = ask_all(world, topics[:2])
    assert [(type(each.records), bytes(each.records)) for each in response.partitions] == [
        (bytes, stored(each)) for each in topics[:2]
    ]
    assert (threads.calls, response.reserved.size_bytes) == (0, 2 * len(stored(on_loop)))
    await ask_all(world, topics)
    assert threads.calls == 1


async def test_only_a_read_that_needs_the_device_leaves_the_loop(world, threads, on_loop, monkeypatch):
    topics = [on_loop, await filled(world, "b", 1)]
    expected = [*map(stored, topics)]
    read, cold = world.disk.read_cached_run, on_loop.log._segments.active.file
    monkeypatch.setattr(
        world.disk, "read_cached_run", lambda stretch, **_: None if stretch[0] is cold else read(stretch)
    )
    response = await ask_all(world, topics)
    assert ([bytes(each.records) for each in response.partitions], threads.calls) == (expected, 1)


async def test_the_loop_serves_no_damaged_batch(world, on_loop):
    sound = stored(on_loop, 0, 3)
    with Path(on_loop.log._segments.active.path).open("r+b") as file:
        file.seek(len(sound) + 1_000)
        file.write(b"x")
    [before] = world.ask(on_loop, 0, context=plain()).partitions
    [damaged] = world.ask(on_loop, 3, context=plain()).partitions
    assert (bytes(before.records), damaged.records, damaged.error_code) == (sound, b"", ErrorCode.KAFKA_STORAGE_ERROR)
    assert on_loop.offline is not None
