"""A deferred read never outlives the list of aborted transactions that belongs to its records."""

from __future__ import annotations

import asyncio

from raftkafka.broker.fetch import request
from raftkafka.handlers.apis.delete_records import delete_records_before
from raftkafka.model.api.fetch import READ_COMMITTED
from raftkafka.model.errors import ErrorCode
from raftkafka.record.markers import Marker


async def test_aborted_records_are_not_served_after_their_segment_is_deleted(world, monkeypatch):
    world.start_brokers(1)
    world.run()
    partition = await world.leading("orders", 1, **{"segment.bytes": "1024"})
    log, epoch = partition.log, partition.leader_epoch
    log.producers.allow(7, 0)
    partition.append_in_transaction([(b"key", b"aborted", 1_000, ())], (7, 0), epoch=epoch, now_ms=1_000)
    partition.append_marker(Marker(False, 0), producer_id=7, producer_epoch=0, epoch=epoch, now_ms=1_000)
    for size in (300, 900):
        world.send(partition, acks=1, records=world.batch(bytes(size)))
    await world.until(lambda: partition.high_watermark == 4)
    monkeypatch.setattr(request, "SMALL_BYTES", 0)
    monkeypatch.setattr(request, "ON_LOOP_BYTES", 0)

    [whole] = (await world.ask(partition, 0, isolation_level=READ_COMMITTED)).partitions
    assert len(whole.aborted_transactions) == 1
    reading = world.ask(partition, 0, isolation_level=READ_COMMITTED)
    await asyncio.sleep(0)
    delete_records_before(partition, 3)
    log.cleanup.delete_old_segments(now_ms=1_000, high_watermark=4)
    [late] = (await reading).partitions
    assert (len(late.records), late.aborted_transactions, late.error_code) == (0, (), ErrorCode.OFFSET_OUT_OF_RANGE)
