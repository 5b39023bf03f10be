"""A read that pauses never outlives the list of aborted transactions that belongs to its records."""

from __future__ import annotations

from raftkafka.broker.fetch import records, request
from raftkafka.model.api.fetch import READ_COMMITTED
from raftkafka.model.errors import ErrorCode
from raftkafka.record.markers import Marker
from tests.unit.broker.fetch.test_bounded_work import at_marks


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
    monkeypatch.setattr(records, "PIECE_BYTES", 200)
    monkeypatch.setattr(request, "PIECE_BYTES", 200)

    def delete(_):
        partition.delete_records_before(3)
        log.delete_old_segments(now_ms=1_000, high_watermark=4)

    [whole] = world.ask(partition, 0, isolation_level=READ_COMMITTED).partitions
    assert len(whole.aborted_transactions) == 1
    [late] = at_marks(delete, lambda: world.ask(partition, 0, isolation_level=READ_COMMITTED)).partitions
    assert (len(late.records), late.aborted_transactions, late.error_code) == (0, (), ErrorCode.OFFSET_OUT_OF_RANGE)
