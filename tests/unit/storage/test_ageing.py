"""Segments age by the timestamps of their records, as in Kafka, regardless of the broker's clock and restarts."""

from __future__ import annotations

import pytest

from raftkafka.model.ids import NO_TIMESTAMP
from raftkafka.record.build import encode_records
from raftkafka.record.header import stamp

HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS
NOW_MS = 10_000 * DAY_MS


def append(log, timestamp: int, *, now_ms: int = NOW_MS, size: int = 1) -> None:
    batch = memoryview(encode_records([(b"k", bytes(size), timestamp, ())]))
    log.appender.append_produced(batch, leader_epoch=0, now_ms=now_ms)


@pytest.fixture(params=["running", "stopped", "killed"])
def restarted(request, logs, disk):
    """Continues with a log after the kind of restart that the parameter names."""

    async def restart(log, now_ms: int, **config):
        if request.param == "running":
            return log
        await logs.flush(log, disk)
        if request.param == "stopped":
            log.close()
        disk.crash()
        recovery_point = log.log_end_offset
        clean = request.param == "stopped"
        return await logs.open(disk, clean=clean, recovery_point=recovery_point, now_ms=now_ms, **config)

    return restart


@pytest.mark.parametrize("batches", [1, 200])
async def test_a_segment_is_as_old_as_its_first_batch_also_after_a_restart(logs, disk, restarted, batches):
    config = {"segment_ms": 6 * HOUR_MS, "index_interval_bytes": 100}
    log = await logs.open(disk, **config)
    for _ in range(batches):
        append(log, NOW_MS)
    log = await restarted(log, NOW_MS + 4 * HOUR_MS, **config)
    append(log, NOW_MS + 6 * HOUR_MS, now_ms=NOW_MS + 6 * HOUR_MS)
    assert log.segment_count == 1
    append(log, NOW_MS + 6 * HOUR_MS + 1, now_ms=NOW_MS + 6 * HOUR_MS + 1)
    assert log.segment_count == 2


@pytest.mark.parametrize("role", ["leader", "follower"])
async def test_old_and_new_records_share_no_segment_whenever_they_come(logs, disk, role):
    log = await logs.open(disk, segment_ms=7 * DAY_MS, retention_ms=7 * DAY_MS)
    for offset, age_days in enumerate((30, 29, 0)):
        batch = memoryview(encode_records([(b"k", b"v", NOW_MS - age_days * DAY_MS, ())]))
        if role == "leader":
            log.appender.append_produced(batch, leader_epoch=0, now_ms=NOW_MS)
        else:
            stamp(batch, 0, offset, 0)
            log.append_as_follower(batch, now_ms=NOW_MS)
    assert log.segment_count == 2
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS, high_watermark=3) == 1
    assert log.log_start_offset == 2


async def test_older_records_behind_newer_ones_begin_no_segment(logs, disk):
    log = await logs.open(disk, segment_ms=HOUR_MS)
    for age_days in range(5):
        append(log, NOW_MS - age_days * DAY_MS, now_ms=NOW_MS + age_days * DAY_MS)
    assert log.segment_count == 1


async def test_the_brokers_time_counts_where_it_replaces_the_producers(logs, disk):
    log = await logs.open(disk, segment_ms=HOUR_MS, timestamp_type="LogAppendTime")
    append(log, 1)
    append(log, NOW_MS, now_ms=NOW_MS + HOUR_MS)
    assert log.segment_count == 1
    append(log, 1, now_ms=NOW_MS + HOUR_MS + 1)
    assert log.segment_count == 2


async def test_the_brokers_time_counts_where_records_carry_none(logs, disk):
    log = await logs.open(disk, segment_ms=HOUR_MS, retention_ms=DAY_MS)
    append(log, NO_TIMESTAMP)
    append(log, NO_TIMESTAMP, now_ms=NOW_MS + HOUR_MS)
    assert log.segment_count == 1
    append(log, NO_TIMESTAMP, now_ms=NOW_MS + HOUR_MS + 1)
    assert log.segment_count == 2
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS + HOUR_MS + DAY_MS, high_watermark=3) == 0
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS + HOUR_MS + DAY_MS + 1, high_watermark=3) == 1


async def test_a_cut_segment_keeps_its_age(logs, disk):
    log = await logs.open(disk, segment_ms=HOUR_MS)
    append(log, NOW_MS)
    append(log, NOW_MS + 10)
    append(log, NOW_MS + 2 * HOUR_MS)
    assert log.segment_count == 2
    log.truncation.truncate_to(1)
    append(log, NOW_MS + HOUR_MS)
    assert log.segment_count == 1
    append(log, NOW_MS + HOUR_MS + 1)
    assert log.segment_count == 2
    log.truncation.truncate_to(0)
    append(log, NOW_MS + 2 * DAY_MS)
    append(log, NOW_MS + 2 * DAY_MS + HOUR_MS)
    assert log.segment_count == 1


async def test_segments_roll_at_their_age_less_the_jitter(logs, disk):
    ages = set()
    for path in (f"/data/orders-{number}" for number in range(8)):
        log = await logs.open(disk, path, segment_ms=1_000, segment_jitter_ms=900)
        append(log, NOW_MS)
        age = 0
        while log.segment_count == 1:
            age += 1
            append(log, NOW_MS + age)
        ages.add(age)
    assert len(ages) > 1
    assert all(100 < age <= 1_001 for age in ages)


@pytest.mark.parametrize(("rising", "entries"), [(False, 6), (True, 3)])
async def test_segments_roll_when_an_index_is_full(logs, disk, rising, entries):
    """48 bytes hold six entries of an offset index, or four of a time index, with the last reserved for the roll."""
    log = await logs.open(disk, index_interval_bytes=0, index_size_max_bytes=48)
    for at in range(40):
        append(log, NOW_MS + at * rising)
    await logs.flush(log, disk)
    log.close()
    sizes = [disk.file_size(f"{logs.PATH}/{name}") for name in disk.list_dir(logs.PATH) if name.endswith("index")]
    assert max(sizes) <= 48
    assert log.segment_count == -(-40 // entries)


async def test_records_from_the_future_wait_for_their_time(logs, disk, restarted):
    config = {"retention_ms": 7 * DAY_MS}
    log = await logs.open(disk, **config)
    year = NOW_MS + 365 * DAY_MS
    append(log, year)
    log = await restarted(log, NOW_MS, **config)
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS + 8 * DAY_MS, high_watermark=1) == 0
    assert log.cleanup.delete_old_segments(now_ms=year + 7 * DAY_MS, high_watermark=1) == 0
    assert log.cleanup.delete_old_segments(now_ms=year + 7 * DAY_MS + 1, high_watermark=1) == 1


async def test_a_damaged_time_index_does_not_put_records_into_the_future(logs, disk):
    config = {"retention_ms": HOUR_MS, "segment_bytes": 250}
    log = await logs.open(disk, **config)
    append(log, NOW_MS, size=150)
    append(log, NOW_MS + DAY_MS, size=150)
    await logs.flush(log, disk)
    log.close()
    time_index = f"{logs.PATH}/{0:020d}.timeindex"
    disk.flip(time_index, disk.file_size(time_index) - 12, 0x10)
    log = await logs.open(disk, clean=True, **config)
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS + DAY_MS, high_watermark=2) == 0
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS + DAY_MS, high_watermark=2) == 1


async def test_the_active_segment_stays_while_an_older_one_does(logs, disk):
    """Otherwise each check of a log whose first record has a future timestamp would add a segment."""
    log = await logs.open(disk, retention_ms=HOUR_MS, segment_bytes=250)
    append(log, NOW_MS + DAY_MS, size=150)
    append(log, 1, size=150)
    assert log.segment_count == 2
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS, high_watermark=2) == 0
    assert log.segment_count == 2


async def test_retention_of_no_bytes_empties_the_log(logs, disk):
    log = await logs.open(disk, retention_bytes=0, retention_ms=-1)
    append(log, NOW_MS)
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS, high_watermark=0) == 0
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS, high_watermark=1) == 1
    assert (log.log_start_offset, log.log_end_offset, log.size_bytes) == (1, 1, 0)


async def test_no_limit_of_time_keeps_everything(logs, disk):
    log = await logs.open(disk, retention_ms=-1)
    append(log, 1)
    append(log, NO_TIMESTAMP)
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS, high_watermark=2) == 0


async def test_compaction_leaves_records_of_the_future_alone_as_long_as_young_ones(logs, disk):
    config = {"cleanup_policy": "compact", "segment_bytes": 200, "min_cleanable_dirty_ratio": 0.0}
    log = await logs.open(disk, min_compaction_lag_ms=HOUR_MS, **config)
    for _ in range(10):
        append(log, NOW_MS + DAY_MS, size=100)
    await logs.flush(log, disk)
    assert log.cleanup.cleanable(high_watermark=10, now_ms=NOW_MS + HOUR_MS + 1) is None
    assert log.cleanup.cleanable(high_watermark=10, now_ms=NOW_MS + DAY_MS + HOUR_MS) is not None


async def test_times_lead_to_records_after_a_restart(logs, disk, restarted):
    config = {"segment_ms": HOUR_MS, "index_interval_bytes": 100}
    log = await logs.open(disk, **config)
    for at in range(300):
        append(log, NOW_MS + at * 60_000)
    log = await restarted(log, NOW_MS, **config)
    assert log.segment_count == 5
    append(log, NOW_MS + 300 * 60_000)
    for at in (0, 1, 59, 60, 61, 299, 300):
        wanted = NOW_MS + at * 60_000
        assert log.reads.offset_for_timestamp(wanted, end=301) == (wanted, at, 0)
    assert log.reads.max_timestamp_offset(301)[1] == 300


async def test_without_times_a_closed_segment_is_as_old_as_its_file_after_a_restart(logs, disk, restarted):
    config = {"retention_ms": DAY_MS, "segment_bytes": 250}
    log = await logs.open(disk, **config)
    disk.now_ms = NOW_MS
    append(log, NO_TIMESTAMP, size=150)
    disk.now_ms = NOW_MS + HOUR_MS
    append(log, NO_TIMESTAMP, now_ms=NOW_MS + HOUR_MS, size=150)
    log = await restarted(log, NOW_MS + 20 * HOUR_MS, **config)
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS + DAY_MS, high_watermark=2) == 0
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS + DAY_MS + 1, high_watermark=2) == 1
    assert log.cleanup.delete_old_segments(now_ms=NOW_MS + HOUR_MS + DAY_MS + 1, high_watermark=2) == 1
