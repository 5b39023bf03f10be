"""A consumer's response goes on past segments that compaction has emptied. A follower's does not."""

from __future__ import annotations

import pytest

from raftkafka.broker.fetch import empty_batches
from raftkafka.broker.logs.cleaner import LogCleaner, LoopWorkers
from raftkafka.model.api.fetch import Fetch, FetchPartition, FetchResponse
from raftkafka.model.context import RequestContext
from raftkafka.record.build import encode_records
from raftkafka.record.header import HEADER_BYTES, iter_headers
from raftkafka.storage.read import runs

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


async def compacted(world, *replicas):
    """A log with one batch in each segment, of which the last two have a record."""
    partition = await world.leading("compacted", *replicas, cleanup_policy="compact")
    for _ in range(EMPTIED + 2):
        world.send(partition, acks=1, records=memoryview(encode_records([(b"key", bytes(200), 500, ())])))
    await world.until(lambda: partition.log.flushed_offset == EMPTIED + 2)
    if replicas:
        world.ask(partition, EMPTIED + 2, follower=2)
    await world.until(lambda: partition.high_watermark == EMPTIED + 2)
    await LogCleaner(logs=world.logs, settings=lambda: world.live.log, clock=world.clock).clean_all()
    return partition


async def counts_in(asked):
    response = asked if isinstance(asked, FetchResponse) else await asked
    return [header.records_count for _, header in iter_headers(response.partitions[0].records)]


def ask(world, partition, offset, max_bytes=1 << 20):
    topic_id = partition.topic_partition.topic_id
    row = FetchPartition(topic_id=topic_id, partition=0, fetch_offset=offset, max_bytes=max_bytes)
    return world.fetch(RequestContext(listener="PLAINTEXT", client_address="test"), Fetch(partitions=(row,)))


@pytest.mark.parametrize("is_cached", [True, False])
async def test_a_consumer_gets_the_empty_batches_together_with_the_next_record(world, monkeypatch, is_cached):
    partition = await compacted(world)
    if not is_cached:
        monkeypatch.setattr(world.disk, "read_cached_run", lambda stretch, **options: None)
    assert await counts_in(ask(world, partition, 0)) == [0] * EMPTIED + [1]
    assert await counts_in(ask(world, partition, EMPTIED - 1)) == [0, 1]
    assert await counts_in(ask(world, partition, EMPTIED)) == [1]


async def test_the_read_keeps_its_limits(world, monkeypatch):
    partition = await compacted(world)
    assert await counts_in(ask(world, partition, 0, 3 * HEADER_BYTES + 1)) == [0] * 3
    assert await counts_in(ask(world, partition, 0, (EMPTIED + 1) * HEADER_BYTES)) == [0] * EMPTIED
    monkeypatch.setattr(empty_batches, "SEGMENTS_MAX", 4)
    assert await counts_in(ask(world, partition, 0)) == [0] * 5


async def test_a_follower_gets_one_segment_at_a_time(world):
    partition = await compacted(world, 1, 2)
    assert await counts_in(world.ask(partition, 0, follower=2)) == [0]
