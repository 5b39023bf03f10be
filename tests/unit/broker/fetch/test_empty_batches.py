"""A consumer's response goes on past segments that compaction has emptied, and lacks needless batches. A follower gets all."""

from __future__ import annotations

import asyncio
from functools import partial

import pytest

from raftkafka.broker.fetch.answer import MISSES_MAX
from raftkafka.broker.fetch.empty_batches import RecordSearch
from raftkafka.broker.logs.cleaner import LogCleaner, LoopWorkers
from raftkafka.model.api.fetch import Fetch, FetchPartition, FetchResponse
from raftkafka.model.context import RequestContext
from raftkafka.record.build import encode_records
from raftkafka.record.header import HEADER_BYTES, iter_headers, read_header, stamp
from raftkafka.record.markers import Marker, encode_marker
from raftkafka.record.rewrite import emptied
from raftkafka.storage.read import runs
from raftkafka.storage.replica import append_rules

EMPTIED = 12


@pytest.fixture
async def world(make_world, monkeypatch):
    monkeypatch.setattr(LoopWorkers, "compiled", False)  # virtual time cannot wait for a thread
    world = make_world(log={"segment_bytes": 300})

    async def read_runs(stretches, **options):
        return [runs.verified(file.read(position, size), rules) for file, position, size, rules in stretches]

    monkeypatch.setattr(world.disk, "read_runs", read_runs)
    world.start_brokers(1, 2)
    world.run()
    return world


async def compacted(world, *replicas, name="compacted"):
    """A log with one batch in each segment, of which the last two have a record."""
    partition = await world.leading(name, *replicas, cleanup_policy="compact")
    for _ in range(EMPTIED + 2):
        world.send(partition, acks=1, records=memoryview(encode_records([(b"key", bytes(200), 500, ())])))
    await world.until(lambda: partition.log.flushed_offset == EMPTIED + 2)
    if replicas:
        world.ask(partition, EMPTIED + 2, follower=2)
    await world.until(lambda: partition.high_watermark == EMPTIED + 2)
    await LogCleaner(logs=world.logs, settings=lambda: world.live.log, clock=world.clock).clean_all()
    return partition


async def headers_in(asked):
    response = asked if isinstance(asked, FetchResponse) else await asked
    return [header for _, header in iter_headers(response.partitions[0].records)]


async def counts_in(asked):
    return [each.records_count for each in await headers_in(asked)]


async def offsets_in(asked):
    return [each.base_offset for each in await headers_in(asked)]


def ask(world, partition, offset, max_bytes=1 << 20):
    topic_id = partition.topic_partition.topic_id
    row = FetchPartition(topic_id=topic_id, partition=0, fetch_offset=offset, max_bytes=max_bytes)
    return world.fetch(RequestContext(listener="PLAINTEXT", client_address="test"), Fetch(partitions=(row,)))


@pytest.mark.parametrize("is_cached", [True, False])
async def test_a_consumer_gets_the_next_record_without_the_empty_batches_before_it(world, monkeypatch, is_cached):
    partition = await compacted(world)
    if not is_cached:
        monkeypatch.setattr(world.disk, "read_cached_run", lambda stretch, **options: None)
    assert await counts_in(ask(world, partition, 0)) == [1]
    assert await counts_in(ask(world, partition, EMPTIED - 1)) == [1]
    assert await counts_in(ask(world, partition, EMPTIED)) == [1]


@pytest.mark.parametrize("max_bytes", [1, 3 * HEADER_BYTES + 1, (EMPTIED + 1) * HEADER_BYTES])
async def test_the_first_batch_with_records_may_exceed_the_limit(world, max_bytes):
    assert await offsets_in(ask(world, await compacted(world), 0, max_bytes)) == [EMPTIED]


@pytest.mark.parametrize(("max_bytes", "answered", "searched"), [(100, 1, 1 + MISSES_MAX), (1_000, 20, 20)])
async def test_a_fetch_stops_searching_after_many_batches_were_too_large(
    world, monkeypatch, max_bytes, answered, searched
):
    topic_ids = [(await compacted(world, name=f"t{each}-")).topic_partition.topic_id for each in range(20)]
    rows = [FetchPartition(topic_id=each, partition=0, fetch_offset=0, max_bytes=max_bytes) for each in topic_ids]
    searches, read = [], RecordSearch.read
    monkeypatch.setattr(RecordSearch, "read", lambda *arguments: searches.append(arguments) or read(*arguments))
    response = await world.fetch(
        RequestContext(listener="PLAINTEXT", client_address="test"), Fetch(partitions=tuple(rows))
    )
    assert [bool(len(each.records)) for each in response.partitions] == [at < answered for at in range(20)]
    assert len(searches) == searched


async def test_a_follower_gets_one_segment_at_a_time(world):
    partition = await compacted(world, 1, 2)
    assert await counts_in(world.ask(partition, 0, follower=2)) == [0]


async def as_left_by_release_0_5(world, *replicas):
    """Empty batches of an expired producer (1), a known one (2) and none (3), and empty control batches (4, 6)."""
    partition = await world.leading("compacted", *replicas, cleanup_policy="compact", segment_bytes="1048576")
    record = partial(encode_records, [(b"key", b"value", 500, ())])
    marker = encode_marker(Marker(True, 0), producer_id=8, producer_epoch=0, timestamp_ms=500)
    of_producers = [record(producer_id=each, producer_epoch=0, base_sequence=0) for each in (7, 8)]
    empty = [emptied(read_header(each)) for each in (*of_producers, record(), marker, marker)]
    for offset, batch in enumerate([record(), *empty[:-1], record(), empty[-1]]):
        stamp(batch, 0, offset, partition.leader_epoch)
        partition.log.append_as_follower(bytes(batch), now_ms=1_000)
    del partition.log.producers.packed[7]
    append_rules.announce(partition.appender, partition, 0, 0)
    await world.until(lambda: partition.log.flushed_offset == 7)
    return partition


@pytest.mark.parametrize("is_cached", [True, False])
async def test_a_consumer_gets_only_the_empty_batches_of_known_producers_and_a_last_one(world, monkeypatch, is_cached):
    partition = await as_left_by_release_0_5(world)
    if not is_cached:
        monkeypatch.setattr(world.disk, "read_cached_run", lambda stretch, **options: None)
    headers = await headers_in(ask(world, partition, 0))
    assert [(each.base_offset, each.producer_id) for each in headers] == [(0, -1), (2, 8), (5, -1), (6, -1)]
    assert not any(each.is_control or each.is_transactional for each in headers)


@pytest.mark.parametrize(("epoch", "cutoff_ms", "stays"), [(0, 499, True), (0, 500, False), (1, 499, False)])
async def test_an_empty_batch_of_an_old_epoch_or_of_an_expired_producer_is_needless(world, epoch, cutoff_ms, stays):
    partition = await as_left_by_release_0_5(world)
    del partition.log.producers.packed[8]
    partition.log.producers.note(8, epoch, 0, 0, 2, 500)
    world.fetching.checks.expiry_cutoff_ms = lambda: cutoff_ms
    assert await offsets_in(ask(world, partition, 0)) == [0, *[2] * stays, 5, 6]


@pytest.mark.parametrize(("version", "offsets"), [(10, []), (11, [6])])
async def test_a_client_that_goes_by_records_waits_at_the_empty_end_of_a_log(world, version, offsets):
    partition = await as_left_by_release_0_5(world)
    context = RequestContext(listener="PLAINTEXT", client_address="test", kafka_version=version)
    pending = world.ask(partition, 6, context=context, max_wait_ms=500)
    await asyncio.sleep(0.4)
    assert not pending.done()
    assert await offsets_in(pending) == offsets
    pending = world.ask(partition, 6, context=context, max_wait_ms=500)
    world.send(partition, acks=1, records=memoryview(encode_records([(b"key", b"value", 500, ())])))
    assert await offsets_in(pending) == [7]


async def test_a_truncation_drops_the_note_of_an_empty_end(world):
    partition = await as_left_by_release_0_5(world)
    world.ask(partition, 6, context=RequestContext(listener="PLAINTEXT", client_address="test", kafka_version=10))
    assert partition.log.reads.empty_tail[:2] == (6, 7)
    partition.log.reads.forget()
    assert partition.log.reads.empty_tail is None


async def test_a_follower_gets_every_empty_batch(world):
    partition = await as_left_by_release_0_5(world, 1, 2)
    assert await offsets_in(world.ask(partition, 0, follower=2)) == list(range(7))
