"""A tiered log keeps the producers of the records that have left its disk."""

import pytest

from raftkafka.broker.partitions.head_rules import may_follow
from raftkafka.model.errors import DiskFullError, StorageError
from raftkafka.model.tiers import Head
from raftkafka.storage.producers.state import ProducerState
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.segment.segments import Segments
from tests.unit.storage.producer_batches import append
from tests.unit.storage.trusted_store import trust_the_store

TIERED = {"segment_bytes": 200, "is_tiered": True, "uploads": True, "local_retention_bytes": 0}


async def filled(logs, disk):
    """Producer 1 has written only offset 0."""
    log = await logs.open(disk, **TIERED)
    append(log, 1, 0, 0)
    for sequence in range(7):
        append(log, 2, 0, sequence)
    await logs.flush(log, disk)
    return log


def leave_the_disk(log, below):
    log.appender.tier_end = log.appender.high_watermark = below
    trust_the_store(log)
    log.cleanup.prepare_retention(now_ms=2_000, most=16)
    assert log.cleanup.delete_old_segments(now_ms=2_000, high_watermark=below)


def knows_the_first_batch(log):
    retry = append(log, 1, 0, 0)
    return (retry.first_offset, retry.bytes) == (0, 0)


async def test_a_retry_is_recognized_after_two_crashes_with_retention_between(logs, disk):
    await filled(logs, disk)
    leave_the_disk(await logs.open(disk, **TIERED), 6)
    assert knows_the_first_batch(await logs.open(disk, **TIERED))


async def test_a_full_disk_gets_the_producers_once_the_segment_has_left(logs, disk, monkeypatch):
    def save_if_there_is_space(state, table, save=ProducerState.save):
        if log.log_start_offset < table.end:
            raise DiskFullError("the segment takes the space")
        save(state, table)

    await filled(logs, disk)
    log = await logs.open(disk, **TIERED)
    monkeypatch.setattr(ProducerState, "save", save_if_there_is_space)
    leave_the_disk(log, 6)
    assert knows_the_first_batch(await logs.open(disk, **TIERED))


async def test_a_truncation_to_the_local_start_keeps_the_producers_below_it(logs, disk):
    leave_the_disk(log := await filled(logs, disk), 6)
    log.truncation.truncate_to(start := log.log_start_offset)
    assert log.log_end_offset == start
    assert knows_the_first_batch(log)
    assert log.producers.entries[2].last_offset == start - 1


async def test_a_truncation_to_a_start_within_a_batch_leaves_an_empty_log_there(logs, disk):
    log = await logs.open(disk, **TIERED)
    append(log, 1, 0, 0, 3)
    log.appender.tier_start = 1
    log.cleanup.advance_log_start(1)
    log.truncation.truncate_to(1)
    assert (log.log_start_offset, log.log_end_offset) == (1, 1)


async def test_a_crash_before_the_old_segments_go_leaves_their_producers(logs, disk, monkeypatch):
    def crash(*_):
        raise StorageError("the process ends here")

    leave_the_disk(log := await filled(logs, disk), 6)
    monkeypatch.setattr(Segments, "begin_anew", crash)
    with pytest.raises(StorageError):
        log.truncation.truncate_fully_and_start_at(20, ProducerTable(20))
    assert knows_the_first_batch(await logs.open(disk, **TIERED))


async def test_an_empty_follower_needs_the_producers_of_the_records_before_it(logs, disk):
    log, head = await logs.open(disk, log_start_offset=5, **TIERED), Head(manifest="m", end=8, last_epoch=0)
    assert not may_follow(log, head, 3)
    log.truncation.truncate_fully_and_start_at(5, ProducerTable(5))
    assert may_follow(log, head, 3)


@pytest.mark.parametrize(("last_epoch", "may"), [(0, True), (1, False)])
async def test_the_head_vouches_for_a_tail_that_the_leader_no_longer_has(logs, disk, last_epoch, may):
    assert may_follow(await filled(logs, disk), Head(manifest="m", end=8, last_epoch=last_epoch), 8) is may


def test_the_transactions_of_a_chunk_do_not_hold_up_the_last_stable_offset():
    table = ProducerTable(5)
    table.note(1, 0, 0, 3, 4, 1_000, True)
    closed = table.without_transactions()
    assert (table.stable_below(9), closed.stable_below(9), closed.entries[1].last_offset) == (3, 9, 4)
