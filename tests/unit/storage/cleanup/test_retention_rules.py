"""Which segments retention deletes from a local log, and what goes with them (I13)."""

import contextvars
from dataclasses import replace
from unittest.mock import Mock

import pytest

from raftkafka.model.errors import DiskFullError
from raftkafka.model.slices import PAUSE
from raftkafka.storage.cleanup.log_cleanup import VERIFIED_AT_ONCE
from raftkafka.storage.read.log_reads import LogChangedError
from tests.support.partitions.cleaning import Workers
from tests.support.protocol import odd_batches
from tests.unit.storage.cleanup.scripted import BATCH_BYTES, COMPACT, NOW_MS, scripted

LATER_MS = NOW_MS + 100


@pytest.mark.parametrize(
    ("config", "limits", "left"),
    [
        ({"retention_ms": 100}, {}, "a b c"),
        ({"retention_ms": 99}, {}, ""),
        ({"retention_ms": 0}, {"high_watermark": 2}, "c"),
        ({"retention_ms": 0}, {"high_watermark": 1}, "b c"),
        ({"retention_ms": 0}, {"most": 1}, "b c"),
        ({"retention_ms": 0}, {"most": 2}, "c"),
        ({"retention_ms": -1, "retention_bytes": BATCH_BYTES + 1}, {}, "b c"),
        ({"retention_ms": -1, "retention_bytes": BATCH_BYTES}, {}, "c"),
        ({"retention_ms": -1, "retention_bytes": 0}, {}, ""),
        ({"retention_ms": 0, "retention_bytes": 0, "cleanup_policy": "compact"}, {}, "a b c"),
    ],
)
async def test_committed_segments_go_from_the_oldest_on_by_age_or_size(config, limits, left):
    log = await scripted("a | b | c", **config)
    assert log.expire(LATER_MS, **limits) == 3 - len(left.split())
    assert await log.shown() == left


async def test_an_empty_active_segment_stays_and_a_mirror_keeps_one_that_the_start_has_not_passed():
    log = await scripted("a | b c", is_mirror=True)
    for start, offsets in [(2, [1]), (3, [3]), (3, [3])]:
        log.log.cleanup.advance_log_start(start)
        log.expire()
        assert log.offsets() == offsets
    assert log.expire(1 << 50) == 0


async def test_records_without_a_timestamp_expire_by_the_time_of_their_append():
    log = await scripted(retention_ms=100)
    log.write("a |", time_ms=0)
    log.write("b |", time_ms=-1)
    assert [log.expire(each) for each in (101, LATER_MS, LATER_MS + 1)] == [1, 0, 1]


async def test_a_record_that_is_newer_than_its_header_says_keeps_its_segment():
    log = await scripted(retention_ms=100)
    log.append(bytearray(odd_batches.batch(odd_batches.record(), first_ms=NOW_MS, largest_ms=0)))
    assert [log.expire(each) for each in (LATER_MS, LATER_MS + 1)] == [0, 1]


async def test_the_start_only_rises_up_to_the_end_and_consumers_learn_of_it():
    log, news = await scripted("a b"), []
    log.log.appender.waiting_fetches.join(Mock(news=lambda *, urgent: news.append(urgent)), follower=False)
    moves = [(log.log.cleanup.advance_log_start(each), log.log.log_start_offset) for each in (1, 1, 0, 9)]
    assert moves == [(True, 1), (False, 1), (False, 1), (True, 2)]
    assert news == [False, False]
    assert [start for _, start in log.log.epochs.entries()] == [2]


async def test_snapshots_and_aborts_go_with_their_segments_and_the_producers_stay():
    log = await scripted("a@7t abort@7 | b@8t abort@8 | c@9", retention_ms=0)
    assert log.expire(LATER_MS, most=1) == 1
    assert [each.producer_id for each in log.log.aborted] == [8]
    assert log.expire(LATER_MS) == 2
    assert (log.offsets(".snapshot"), len(log.log.aborted)) == ([5], 0)


async def test_a_search_that_has_paused_learns_that_segments_are_gone():
    log, context = await scripted("a | b", retention_ms=0), contextvars.copy_context()
    context.run(PAUSE.set, lambda: log.expire(LATER_MS, most=1))
    with pytest.raises(LogChangedError):
        context.run(log.log.reads.offset_for_timestamp, NOW_MS, end=2)


async def test_closed_segments_go_even_if_the_disk_is_too_full_for_a_roll():
    log = await scripted("a | b", retention_ms=0)

    def refuse(step, _):
        if step == "create":
            raise DiskFullError("no space left on device")

    log.disk.on_step = refuse
    assert (log.expire(LATER_MS), await log.shown()) == (1, "b")


async def with_wrong_index(time_ms, **config):
    """Two closed segments, of which the first has a time index that states `time_ms`."""
    log = await scripted("a | b | c", retention_ms=100, **config)
    await log.reopen()
    log.disk.content(log.path(0, ".timeindex"))[:8] = time_ms.to_bytes(8)
    await log.reopen()
    return log


async def test_a_damaged_time_index_neither_deletes_a_segment_nor_keeps_it_for_ever():
    too_old = await with_wrong_index(1)
    assert too_old.expire() == 0
    assert (await with_wrong_index(1)).log.cleanup.retained_from(0, now_ms=NOW_MS, high_watermark=3) == 0
    too_new = await with_wrong_index(1 << 50)
    assert [too_new.expire(LATER_MS + 1), too_new.expire(LATER_MS + 1)] == [0, 3]


async def test_the_size_limit_needs_no_time_index():
    log = await with_wrong_index(NOW_MS - 1, retention_bytes=0)
    assert log.log.cleanup.retained_from(0, now_ms=NOW_MS, high_watermark=3) == 3
    assert log.expire() == 3


def prepare(log, now_ms, *, most=4):
    """The number of pauses."""
    pauses, context = [], contextvars.copy_context()
    context.run(PAUSE.set, lambda: pauses.append(1))
    context.run(log.log.cleanup.prepare_retention, now_ms=now_ms, most=most)
    return len(pauses)


async def test_the_preparation_repairs_a_time_index_so_that_one_check_suffices():
    log = await with_wrong_index(1 << 50)
    assert prepare(log, LATER_MS + 1)
    assert log.expire(LATER_MS + 1) == 3


async def test_the_preparation_reads_only_the_segments_whose_time_retention_will_verify():
    """Those are the expired ones, and a first one from the future. It may pause before each."""
    log = await scripted("a | b | c |", retention_ms=100)
    for now_ms, most, pauses in [(NOW_MS, 4, 0), (NOW_MS - 1, 4, 1), (LATER_MS + 1, 4, 3), (LATER_MS + 1, 2, 2)]:
        assert prepare(log, now_ms, most=most) == pauses, (now_ms, most)


async def test_the_start_of_a_tiered_log_passes_a_bounded_number_of_local_segments_at_once():
    log = await scripted("a | " * (VERIFIED_AT_ONCE + 3), retention_ms=0)

    def retained_from(start, now_ms=LATER_MS, high_watermark=100):
        return log.log.cleanup.retained_from(start, now_ms=now_ms, high_watermark=high_watermark)

    assert [retained_from(0), retained_from(2)] == [VERIFIED_AT_ONCE, VERIFIED_AT_ONCE + 2]
    assert [retained_from(2, NOW_MS), retained_from(2, high_watermark=1), retained_from(2, high_watermark=3)] == [
        2,
        2,
        3,
    ]
    log.log.reconfigure(replace(log.log.config, retention_ms=-1, retention_bytes=9 * BATCH_BYTES))
    assert retained_from(0) == 2


async def test_the_oldest_segments_are_discarded_whatever_the_retention_even_during_a_compaction():
    log, counts = await scripted("a | b | c", **COMPACT), []
    assert log.log.cleanup.discard_oldest(now_ms=NOW_MS, most=3) == 0

    def discard():
        counts.append(log.log.cleanup.discard_oldest(now_ms=NOW_MS, most=2))

    assert await log.clean(workers=Workers(between=discard)) is None
    assert (counts, await log.shown()) == ([2], "c")
