"""When a log may be compacted, how far, and which segments become one."""

from dataclasses import replace
from types import SimpleNamespace

import pytest

from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.storage.cleanup.cleanable import GROUP_SEGMENTS_MAX, groups
from raftkafka.storage.config import LogConfig
from raftkafka.storage.producers import abort_index
from raftkafka.storage.replica.aborted import Aborted, AbortedTransactions
from raftkafka.storage.segment.index import RELATIVE_MAX
from tests.support.partitions.cleaning import Workers
from tests.unit.storage.cleanup.scripted import BATCH_BYTES, COMPACT, NOW_MS, scripted


def cleanable(log, now_ms=NOW_MS):
    return log.log.cleanup.cleanable(high_watermark=log.log.log_end_offset, now_ms=now_ms)


async def test_the_dirty_ratio_compares_the_closed_segments_before_and_after_the_last_cleaning():
    log = await scripted(**COMPACT)
    await log.clean("a")
    log.write("b c | d | e")
    await log.sync()
    part = cleanable(log)
    assert (part.first_dirty, part.end, part.clean_bytes, part.ratio) == (1, 4, BATCH_BYTES, 0.75)


async def test_a_segment_is_compacted_only_once_its_indexes_are_synced_too():
    log = await scripted("a", **COMPACT)
    await log.sync()
    log.write("|")
    assert cleanable(log) is None
    await log.sync()
    assert cleanable(log).end == 1


async def test_a_closed_segment_without_batches_is_not_dirty():
    log = await scripted("a | b", **COMPACT)
    await log.reopen()
    for suffix in (".log", ".index", ".timeindex"):
        log.put(log.path(0, suffix), b"")
    await log.reopen()
    assert (log.log.corruption, cleanable(log)) == (None, None)


async def test_compaction_stops_at_an_open_transaction_and_at_the_brake_of_the_backup():
    log = await scripted("a | b | c@7t | d |", **COMPACT)
    await log.sync()
    for brake, end in [(None, 2), (lambda: 1, 1), (lambda: 4, 2)]:
        log.log.cleanup.brake = brake
        assert cleanable(log).end == end


async def test_the_minimum_lag_counts_from_the_newest_record_and_zero_ignores_future_times():
    log = await scripted("a |", min_compaction_lag_ms=10, **COMPACT)
    await log.sync()
    assert [cleanable(log, NOW_MS + each) is None for each in (9, 10)] == [True, False]
    log.log.reconfigure(replace(log.log.config, min_compaction_lag_ms=0))
    assert cleanable(log, NOW_MS - 1).end == 1


@pytest.mark.parametrize(("time_ms", "since_ms"), [(0, 0), (-1, NOW_MS)])
async def test_the_maximum_lag_counts_from_the_first_dirty_record_or_else_from_its_append(time_ms, since_ms):
    log = await scripted(max_compaction_lag_ms=10, **COMPACT)
    log.write("a |", time_ms=time_ms)
    log.write("b |", time_ms=5 * NOW_MS)
    await log.sync()
    assert [cleanable(log, since_ms + each).overdue for each in (10, 11)] == [False, True]


@pytest.mark.parametrize("state", ["not compacted", "failed", "damaged", "closed"])
async def test_a_log_that_must_not_change_is_not_compacted(state):
    log = await scripted("a a |", **COMPACT)
    await log.sync()
    {
        "not compacted": lambda: log.log.reconfigure(LogConfig()),
        "failed": lambda: log.log.take_offline(StorageError("gone")),
        "damaged": lambda: setattr(log.log.appender, "corruption", CorruptionError("damaged")),
        "closed": log.log.close,
    }[state]()
    cleaned = await log.log.cleanup.clean(high_watermark=2, now_ms=NOW_MS, workers=Workers(), key_map_bytes=1_000)
    assert (cleanable(log), cleaned, log.disk.file_size(log.path(0))) == (None, None, 2 * BATCH_BYTES)


async def test_a_running_compaction_excludes_another_and_puts_off_retention():
    log, seen = await scripted(**COMPACT | {"cleanup_policy": "compact,delete", "retention_ms": 0}), set()
    cleanup = log.log.cleanup
    assert not cleanup.is_retention_put_off

    def meanwhile():
        seen.add((cleanable(log), log.expire(2 * NOW_MS), cleanup.is_retention_put_off))

    await log.clean("a", workers=Workers(between=meanwhile))
    assert seen == {(None, 0, True)}
    assert (log.expire(2 * NOW_MS), cleanup.is_retention_put_off) == (1, False)


async def test_records_that_replace_truncated_ones_are_dirty():
    log = await scripted(**COMPACT)
    await log.clean("x y z")
    log.log.truncation.truncate_to(1)
    await log.clean("a a")
    assert await log.shown() == "x a"


async def test_the_reach_bounds_all_that_compaction_may_have_changed():
    """After a restart, and in what a leader has sent, any closed segment may be compacted."""
    log = await scripted("a | b | c | d", **COMPACT)
    cleanup, reaches = log.log.cleanup, []
    await log.sync()
    for high_watermark in (2, 1, 4):
        await cleanup.clean(high_watermark=high_watermark, now_ms=NOW_MS, workers=Workers(), key_map_bytes=1_000)
        reaches.append(cleanup.reach)
    log.write("|")
    assert [*reaches, cleanup.reach] == [2, 2, 3, 3]
    await log.reopen()
    cleanup = log.log.cleanup
    assert cleanup.reach == 4
    log.log.truncation.truncate_to(2)
    assert cleanup.reach == 0
    cleanup.copied_until = 2
    assert cleanup.reach == 2
    log.log.reconfigure(LogConfig())
    assert cleanup.reach == 0


def group_sizes(count, *, offsets=1, aborts=0, **config):
    """For segments of 100 bytes that each have so many offsets. The first offsets are aborts."""
    segments = [
        SimpleNamespace(base_offset=at * offsets, next_offset=(at + 1) * offsets, size=100) for at in range(count)
    ]
    aborted = AbortedTransactions()
    for at in range(aborts):
        aborted.add(Aborted(7, at, at, at))
    return [len(each) for each in groups(segments, LogConfig(**config), aborted)]


def test_segments_become_one_as_far_as_its_file_and_its_indexes_can_hold_them(monkeypatch):
    """An index has 8 bytes for each interval of a segment, and for the rest."""
    monkeypatch.setattr(abort_index, "ROWS_MAX", 3)
    for limits, sizes in [
        ({}, [5]),
        ({"segment_bytes": 300}, [3, 2]),
        ({"segment_bytes": 299}, [2, 2, 1]),
        ({"segment_bytes": 1}, [1] * 5),
        ({"index_interval_bytes": 50, "index_size_max_bytes": 72}, [3, 2]),
        ({"index_interval_bytes": 50, "index_size_max_bytes": 71}, [2, 2, 1]),
        ({"index_interval_bytes": 0}, [5]),
        ({"offsets": RELATIVE_MAX // 2 + 1}, [1] * 5),
        ({"offsets": RELATIVE_MAX // 2}, [2, 2, 1]),
        ({"aborts": 3}, [5]),
        ({"aborts": 4}, [3, 2]),
    ]:
        assert group_sizes(5, **limits) == sizes, limits
    assert group_sizes(GROUP_SEGMENTS_MAX + 1) == [GROUP_SEGMENTS_MAX, 1]
    widest = [SimpleNamespace(base_offset=at, next_offset=end, size=1) for at, end in [(0, 1), (1, RELATIVE_MAX)]]
    assert groups(widest, LogConfig(), AbortedTransactions()) == [widest]
