"""Records below the log start of a mirror leave its disk, wherever its segments end."""

from __future__ import annotations

import pytest

from raftkafka.broker.logs.cleaner import LoopWorkers
from raftkafka.record.build import encode_records
from raftkafka.record.header import TRANSACTIONAL, set_attributes, stamp
from raftkafka.record.markers import Marker
from raftkafka.storage.cleanup import trimming

MIRROR = {"is_mirror": True, "retention_ms": -1}


def files(logs, disk):
    paths = [f"{logs.PATH}/{each}" for each in disk.list_dir(logs.PATH) if each.endswith(".log")]
    return b"".join(bytes(file.read(0, file.size)) for file in map(disk.open, paths))


async def trim(logs, disk, log, now_ms=1_000):
    if not await log.trimming.due_bytes(now_ms):
        return 0
    log.trimming.close_first()
    await logs.flush(log, disk)
    return await log.trimming.trim(high_watermark=log.log_end_offset, now_ms=now_ms, workers=LoopWorkers())


@pytest.mark.parametrize("is_mirror", [False, True])
async def test_the_log_start_removes_the_active_segment_only_of_a_mirror(logs, disk, is_mirror):
    log = await logs.open(disk, is_mirror=is_mirror)
    logs.append(log, b"expired")
    log.cleanup.advance_log_start(1)
    assert log.cleanup.delete_old_segments(now_ms=1_000, high_watermark=1) == is_mirror
    assert (b"expired" in files(logs, disk)) != is_mirror


async def test_deleted_batches_leave_the_active_segment_and_the_others_stay(logs, disk):
    log = await logs.open(disk, **MIRROR)
    logs.append(log, b"expired")
    logs.append(log, b"expired")
    kept = [logs.append(log, b"before the start", b"after it"), logs.append(log, b"newer")]
    log.cleanup.advance_log_start(3)
    assert await trim(logs, disk, log)
    assert b"expired" not in files(logs, disk)
    assert await log.trimming.due_bytes(1 << 40) == 0
    kept.append(logs.append(log, b"newest"))
    assert await logs.read_all(log) == kept
    await logs.flush(log, disk)
    assert await logs.read_all(await logs.open(disk, log_start_offset=3, **MIRROR)) == kept


async def test_a_replay_after_a_trim_finds_the_same_transactions(logs, disk):
    log = await logs.open(disk, **MIRROR)
    for offset, producer in enumerate((7, 8)):
        batch = encode_records(
            [(b"k", b"expired", 1_000, ())], base_offset=offset, producer_id=producer, producer_epoch=0, base_sequence=0
        )
        set_attributes(batch, 0, TRANSACTIONAL)
        stamp(batch, 0, offset, 0)
        log.append_as_follower(bytes(batch), now_ms=1_000)
    log.appender.append_marker(Marker(True, 0), producer_id=7, producer_epoch=0, leader_epoch=0, now_ms=1_000)
    logs.append(log, b"kept")
    log.cleanup.advance_log_start(3)
    assert await trim(logs, disk, log)
    assert b"expired" not in files(logs, disk)
    for name in disk.list_dir(logs.PATH):
        if name.endswith(".snapshot"):
            disk.remove(f"{logs.PATH}/{name}")
    assert list((await logs.open(disk, log_start_offset=3, **MIRROR)).producers.open_producers()) == [8]


async def test_uncommitted_records_are_not_copied(logs, disk):
    log = await logs.open(disk, **MIRROR)
    for value in (b"expired", b"committed", b"uncommitted"):
        logs.append(log, value)
    log.cleanup.advance_log_start(1)
    log.trimming.close_first()
    await logs.flush(log, disk)
    assert await log.trimming.trim(high_watermark=2, now_ms=1_000, workers=LoopWorkers()) == 0
    assert b"expired" in files(logs, disk)


async def test_a_trim_that_frees_little_waits_in_proportion_to_what_it_copies(logs, disk):
    log = await logs.open(disk, **MIRROR)
    for value in (b"first", b"second", b"third", bytes(1_000 * trimming.BYTES_PER_MS)):
        logs.append(log, value)
    log.cleanup.advance_log_start(2)
    assert await trim(logs, disk, log, now_ms=1_000)
    log.cleanup.advance_log_start(3)
    assert not await trim(logs, disk, log, now_ms=1_500)
    assert await trim(logs, disk, log, now_ms=2_100)


@pytest.mark.parametrize(("span_ms", "segments"), [(100, 1), (101, 2)])
async def test_a_segment_that_one_append_has_made_too_long_rolls(logs, disk, span_ms, segments):
    log = await logs.open(disk, segment_ms=100, **MIRROR)
    batches = [encode_records([(b"k", b"v", 1_000 + at * span_ms, ())], base_offset=at) for at in range(2)]
    log.appender.append_produced(memoryview(bytearray().join(batches)), 0, 1_000)
    log.trimming.roll_if_overdue()
    assert log.segment_count == segments


@pytest.mark.parametrize(("earliest", "is_due"), [(0, False), (1, True)])
async def test_a_start_that_only_follows_local_retention_is_no_reason_to_trim(logs, disk, earliest, is_due):
    log = await logs.open(disk, is_tiered=True, **MIRROR)
    for value in (b"uploaded", b"uploaded too", b"local"):
        logs.append(log, value)
    log.appender.tier_start, log.appender.tier_end = earliest, 2
    with log.cleanup.found_in_store(1):
        log.cleanup.advance_log_start(1)
    assert bool(await log.trimming.due_bytes(1_000)) == is_due
