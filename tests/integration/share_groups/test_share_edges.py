"""Share groups on a real node, with records and fetches of unusual sizes."""

from __future__ import annotations

import time

from raftkafka.client import Producer
from raftkafka.coordinators.shares import dead_letters, reading
from raftkafka.coordinators.shares.fetching import ShareFetching
from tests.integration.share_groups.raw_queue import EARLIEST, LETTERS, TAKES_LETTERS, numbered, offsets, queue
from tests.support.share_members import REJECT, RELEASE
from tests.support.waiting import eventually

__all__ = ["queue"]


async def test_records_below_min_bytes_are_delivered_if_the_wait_ends_during_an_attempt(queue, monkeypatch):
    a = await queue.worker("a", EARLIEST)
    await a.fetch()
    await queue.put([b"small"])
    attempt = ShareFetching._attempt

    def slow(fetching: ShareFetching) -> None:
        attempt(fetching)
        if fetching._must_poll:
            time.sleep(max(0, fetching._deadline - fetching._loop.time()))

    monkeypatch.setattr(ShareFetching, "_attempt", slow)
    assert await a.fetch(min_bytes=10_000, max_wait_ms=100) == [(0, 0, 1)]


async def test_a_backlog_in_several_segments_satisfies_min_bytes(queue, monkeypatch):
    await queue.cluster.create_topic("rolled", configs={"segment.bytes": str(1 << 20)})
    async with Producer(queue.cluster.bootstrap) as producer:
        for _ in range(3):
            await producer.send("rolled", bytes(600_000))
    a = await queue.worker("a", EARLIEST, joins=False)
    await a.join("rolled")
    monkeypatch.setattr(reading, "ON_LOOP_BYTES", 1_000)
    monkeypatch.setattr(ShareFetching, "_wait", None)  # the fetch fails if it waits
    assert await a.wait(min_bytes=1_000_000) == [(0, 0, 1)]


async def test_dead_letters_unfold_few_more_batches_than_they_send(queue, monkeypatch):
    await queue.cluster.create_topic("dlq.jobs", configs=TAKES_LETTERS)
    values = [b"%d" % each * dead_letters.STEP_BYTES for each in range(10)]
    async with Producer(queue.cluster.bootstrap, compression_type="zstd") as producer:
        for value in values:
            await producer.send("jobs", value)
    a = await queue.worker("a", EARLIEST | LETTERS)
    decoded, decode = [], dead_letters.decode_records

    def counted(records, position, **options):
        decoded.append(position)
        return decode(records, position, **options)

    async def is_done():
        return await offsets(a) == [(10, 0)]

    monkeypatch.setattr(dead_letters, "decode_records", counted)
    await a.fetch()
    await a.ack((0, 9, REJECT))
    await eventually(is_done, "the letters are written")
    assert [each.value for each in await queue.cluster.records("dlq.jobs")] == values
    assert len(decoded) <= 2 * len(values)


async def test_a_waiting_member_gets_the_room_that_retention_has_made(queue):
    await queue.put(numbered(100), [b"next"])
    limits = {"share.partition.max.record.locks": "100", "share.retry.backoff.ms": "600000"}
    a = await queue.worker("a", EARLIEST | limits)
    assert await a.fetch() == [(0, 99, 1)]
    assert await a.fetch((0, 99, RELEASE)) == []
    (share,) = queue.parts.shares.table
    share.partition.log.cleanup.advance_log_start(100)  # as retention does, which tells no fetch
    await queue.parts.shares.tidy()
    assert await a.fetch(partitions=()) == [(100, 100, 1)]  # naming the partition would wake it
