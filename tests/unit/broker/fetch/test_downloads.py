"""A fetch that waits for a download: how long it waits, what wakes it, and how it learns of a failure."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.model.api.fetch import Fetch, FetchPartition
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.storage.read.planned_read import ReadResult


class Remote:
    """It stands in for the store. `outcome` is None while the download runs."""

    fetch_wait_s = 0.5

    def __init__(self):
        self.outcome, self.waiters = None, {}

    def read(self, partition, offset, *, max_bytes, end, wake):
        if isinstance(self.outcome, ApiError):
            raise self.outcome
        self.waiters[wake] = None
        return self.outcome

    def end(self, outcome):
        self.outcome = outcome
        for wake in list(self.waiters):
            wake()


@pytest.fixture
async def old(world):
    """A partition whose first record is only in the store."""
    world.start_brokers(1)
    world.run()
    partition = await world.leading("old", 1)
    world.send(partition, acks=1)
    await world.until(lambda: partition.high_watermark > 0)
    partition.appender.log_start_offset = partition.appender.tier_end = partition.high_watermark
    partition.remote = Remote()
    return partition


@pytest.mark.parametrize("min_bytes", [0, 1, 1_000])
async def test_a_fetch_that_would_not_wait_gets_the_download(world, old, min_bytes):
    pending = world.ask(old, 0, min_bytes=min_bytes)
    await asyncio.sleep(0.4)
    old.remote.end(ReadResult(b"records", 0, 1))
    assert (await pending).partitions[0].records == b"records"


async def test_a_download_does_not_collect_the_fetches_of_a_connection(world, old):
    context = RequestContext(listener="PLAINTEXT", client_address="test")
    for _ in range(5):
        assert not (await world.ask(old, 0, context=context)).partitions[0].records
    assert len(old.remote.waiters) == 1
    pending = world.ask(old, 0, context=context, max_wait_ms=60_000)
    old.remote.end(ReadResult(b"records", 0, 1))
    assert (await asyncio.wait_for(pending, 1)).partitions[0].records == b"records"


async def test_a_long_fetch_reports_a_failure_while_the_download_is_repeated(world, old):
    pending = world.ask(old, 0, max_wait_ms=5_000)
    old.remote.end(ApiError(ErrorCode.KAFKA_STORAGE_ERROR))
    await asyncio.sleep(2)
    old.remote.outcome = None
    assert (await pending).partitions[0].error_code is ErrorCode.KAFKA_STORAGE_ERROR


async def test_local_records_wait_no_longer_than_their_client_has_asked(world, old):
    local = await world.leading("new", 1)
    rows = [
        FetchPartition(topic_id=each.topic_partition.topic_id, partition=0, fetch_offset=0) for each in (old, local)
    ]
    request = Fetch(partitions=tuple(rows), min_bytes=1 << 20, max_wait_ms=100)
    pending = world.fetch(RequestContext(listener="PLAINTEXT", client_address="test"), request)
    world.send(local, acks=1)
    assert [bool(each.records) for each in (await asyncio.wait_for(pending, 0.2)).partitions] == [False, True]
