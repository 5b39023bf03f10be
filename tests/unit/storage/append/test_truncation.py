"""What a truncation removes, what it leaves after a failure, and when it needs the producers from the disk."""

from itertools import count

import pytest

from raftkafka.model.errors import CorruptionError, DiskFullError, StorageError
from raftkafka.storage.epoch_file import EPOCHS_FILE
from raftkafka.storage.log import LogChangedError
from raftkafka.storage.producers.state import decode
from raftkafka.storage.replica.producers import ProducerTable
from tests.support.partitions.cleaning import Workers
from tests.unit.storage.cleanup.scripted import COMPACT, LOGS, scripted
from tests.unit.storage.recovery.log_files import LogFiles, batch, batches, outcome


def last_offsets(table):
    return {producer: entry.last_offset for producer, entry in table.entries.items()}


async def reopened(script, **config):
    """After a restart, no truncation can be undone from memory."""
    files = await scripted(script, **config)
    await files.reopen()
    return files


async def test_a_step_towards_an_offset_removes_at_most_so_many_segments():
    for script, start, offset, most, step in (
        ("a | b | c | d", 0, 0, 2, 2),
        ("a | b | c | d", 0, 0, 3, 1),
        ("a | b | c | d", 0, 0, 4, 0),
        ("a | b | c | d", 0, 0, 5, 0),
        ("a | b | c | d", 0, 3, 2, 3),
        ("a | b | c | d", 1, 0, 2, 2),
        ("a | b | c | d", 2, 0, 2, 0),
        ("a | b |", 0, 0, 1, 0),
    ):
        log = (await scripted(script)).log
        log.cleanup.advance_log_start(start)
        assert log.truncation.step_towards(offset, most=most) == step, (script, start, offset, most)


async def test_only_a_cut_within_the_log_needs_the_producers_from_the_disk():
    for start, is_tiered, unready in ((0, False, [1, 2]), (0, True, [0, 1, 2]), (2, False, [2])):
        log = (await reopened("a@7 b@7 c@7", is_tiered=is_tiered)).log
        log.cleanup.advance_log_start(start)
        assert [each for each in range(5) if not log.truncation.is_ready_to_truncate(each)] == unready
    assert (await scripted("a@7 b@7")).log.truncation.is_ready_to_truncate(1)


async def test_a_preparation_serves_one_offset_and_one_truncation():
    for truncate in ("truncate_to", "truncate_fully_and_start_at"):
        files = await reopened("a@7 b@7 c@7 d@7")
        truncation = files.log.truncation
        await truncation.prepare_truncation(2, Workers().in_slices)
        await truncation.prepare_truncation(4, Workers().in_slices)
        assert [truncation.is_ready_to_truncate(each) for each in (1, 2, 3)] == [False, True, False]
        getattr(truncation, truncate)(1)
        files.write(" ".join(["x@8"] * 135))
        truncation.truncate_to(2)
        assert last_offsets(files.log.producers) == ({7: 0, 8: 1} if truncate == "truncate_to" else {8: 1})


async def test_a_deep_cut_restores_the_producers_whatever_was_prepared():
    for prepared in (1, 2, 3):
        files = await reopened("a@7 b@8 c@7 d e@8")
        await files.log.truncation.prepare_truncation(prepared, Workers().in_slices)
        files.log.truncation.truncate_to(2)
        assert (last_offsets(files.log.producers), files.log.producers.end) == ({7: 0, 8: 1}, 2), prepared


async def test_a_snapshot_has_the_producers_below_its_offset_unless_the_log_is_closed():
    log = (await reopened("a@7 b@8 c@7")).log
    for offset, producers in ((2, {7: 0, 8: 1}), (3, {7: 2, 8: 1})):
        content = await log.truncation.snapshot_at(offset, Workers().in_slices)
        assert last_offsets(decode(content, offset)) == producers
    log.close()
    for offset in (2, 3):
        with pytest.raises(LogChangedError):
            await log.truncation.snapshot_at(offset, Workers().in_slices)


async def test_a_failed_read_of_the_producers_counts_only_if_the_log_is_unchanged():
    for error in (StorageError("EIO"), CorruptionError("bad bytes")):
        for is_cut in (False, True):
            files = await reopened("a@7 b@8 c@7")

            async def fail(log=files.log, error=error, is_cut=is_cut):
                if is_cut:
                    log.truncation.truncate_fully_and_start_at(9)
                raise error

            files.disk.on_read_cold = fail
            with pytest.raises(LogChangedError if is_cut else type(error)):
                await files.log.truncation.snapshot_at(2, Workers().in_slices)


async def test_a_cut_below_the_log_start_or_in_its_batch_leaves_an_empty_log_at_that_offset():
    for offset, start, end in ((0, 0, 0), (1, 1, 1), (2, 2, 2), (3, 2, 3), (4, 2, 4), (5, 2, 4)):
        log = (await scripted("a b,c d")).log
        log.cleanup.advance_log_start(2)
        log.truncation.truncate_to(offset)
        assert (log.log_start_offset, log.log_end_offset) == (start, end), offset


async def test_a_cut_at_or_above_the_end_drops_only_an_epoch_without_records():
    for offset in (2, 3):
        log = (await scripted("a b")).log
        log.appender.begin_epoch(4)
        log.truncation.truncate_to(offset)
        assert (log.epochs.latest, log.log_end_offset) == (0, 2)


async def test_a_cut_takes_back_the_abort_that_it_removes():
    for script, truncate in (("a@7t b abort@7", "truncate_to"), ("a@7t abort@7", "truncate_fully_and_start_at")):
        log = (await scripted(script)).log
        assert log.aborted
        getattr(log.truncation, truncate)(2)
        assert not log.aborted


async def test_a_log_is_sound_again_once_its_damage_is_cut_off():
    for cut, is_sound in (
        (lambda each: each.truncate_to(2), False),
        (lambda each: each.truncate_to(1), True),
        (lambda each: each.truncate_fully_and_start_at(5), True),
    ):
        log = (await scripted("a b c")).log
        log.appender.corruption, log.appender.corrupt_from = CorruptionError("bad bytes"), 1
        cut(log.truncation)
        assert (log.offline is None) is is_sound


async def test_a_cut_in_a_missing_segment_ends_the_log_with_the_batch_before_it():
    for offset in (3, 4):
        log = await LogFiles({0: batches(0, 3), 6: batches(6, 9)}).open(durable_end=9)
        log.truncation.truncate_to(offset)
        assert (outcome(log), log.size_bytes) == ((3, None), len(batches(0, 3))), offset


async def test_a_log_that_starts_again_has_the_given_producers_and_no_unsynced_records():
    for offset in (1, 9):
        files, table = await scripted("a@7 | b@7 c@7"), ProducerTable(offset)
        table.note(8, 0, 0, 0, 0, 1_000)
        table.end = offset
        log = files.log
        synced, end = log.files_to_sync()
        log.truncation.truncate_fully_and_start_at(offset, table)
        assert (log.flushed_offset, log.epochs.latest, last_offsets(log.producers)) == (offset, -1, {8: 0})
        files.write("x")
        log.mark_flushed(end, synced)
        assert log.flushed_offset == offset, "the sync began before this record"
        files.disk.crash()
        await files.open()
        assert (files.log.log_start_offset, last_offsets(files.log.producers)) == (offset, {8: 0})


@pytest.mark.parametrize("error", [DiskFullError("no space"), StorageError("EIO")], ids=["full", "failed"])
@pytest.mark.parametrize("truncate", ["truncate_to", "truncate_fully_and_start_at"])
async def test_a_failed_step_takes_the_log_offline_unless_a_full_disk_has_changed_nothing(truncate, error):
    stayed_online = []
    for failing in count():
        files, steps = await scripted("a b | c"), count()
        LOGS.append(files.log, b"v", epoch=1)
        files.log.truncation.truncate_to(3)  # an earlier truncation leaves no trace

        def on_step(step, path, failing=failing, steps=steps):
            if next(steps) == failing:
                raise error

        files.disk.on_step = on_step
        try:
            getattr(files.log.truncation, truncate)(1)
        except StorageError:
            files.disk.on_step = lambda step, path: None
            stayed_online.append(files.log.offline is None)
            assert files.log.offline is error or await files.shown() == "a b c", failing
        else:
            if next(steps) <= failing:
                break
    assert (stayed_online[0], stayed_online[-1]) == (isinstance(error, DiskFullError), False)


async def test_a_cut_below_the_first_segment_moves_the_log_back():
    files = await scripted()
    files.log.truncation.truncate_fully_and_start_at(5)
    files.write("a")
    files.log.truncation.truncate_to(3)
    assert (files.log.log_start_offset, files.log.log_end_offset) == (3, 3)


async def test_the_producers_end_with_the_log_even_if_no_batch_is_left():
    files = await scripted()
    files.log.truncation.truncate_fully_and_start_at(5)
    files.write("a@7")
    await files.reopen()
    files.log.truncation.truncate_to(5)
    assert (files.log.producers.end, last_offsets(files.log.producers)) == (5, {})


async def test_a_closed_segment_that_was_not_loaded_takes_appends_after_a_cut():
    files = await reopened("a b c | d", index_interval_bytes=1)
    files.log.truncation.truncate_to(2)
    files.write("x y")
    await files.reopen()
    assert await files.shown() == "a b x y"


async def test_a_closed_segment_that_was_not_loaded_forgets_the_timestamps_that_a_cut_removes():
    files = LogFiles({0: batch(0, timestamp=5) + batch(1, timestamp=9), 2: batch(2)})
    log = await files.open(await files.stop_cleanly(), clean=True)
    log.truncation.truncate_to(1)
    assert (log._segments.active.max_timestamp, log.reads.max_timestamp_offset(1)) == (5, (5, 0, 0))


async def test_a_log_that_starts_again_without_producers_keeps_no_snapshot():
    for offset in (1, 2, 3):
        files = await reopened("a@7 b@7")
        assert files.offsets(".snapshot") == [2]
        files.log.truncation.truncate_fully_and_start_at(offset)
        assert files.offsets(".snapshot") == [], offset


async def test_records_that_replace_compacted_ones_count_as_dirty():
    for truncate, cleaned_until in (("truncate_to", 1), ("truncate_fully_and_start_at", 0)):
        files = await scripted(**COMPACT)
        await files.clean("a b c")
        getattr(files.log.truncation, truncate)(1)
        assert files.log.compactor.cleaned_until == cleaned_until


async def test_a_log_that_starts_again_ends_its_compaction():
    files, running = await scripted(**COMPACT), []

    def start_again():
        if not running:
            files.log.truncation.truncate_fully_and_start_at(9)
            running.append(files.log.compactor.is_running)

    await files.clean("a a b", workers=Workers(between=start_again))
    assert (running, files.offsets(), files.leftovers()) == ([False], [9], [])


async def test_synced_records_stay_durable_if_a_full_disk_refuses_their_cut():
    files = await scripted("a")
    LOGS.append(files.log, b"v", epoch=1)
    await files.sync()

    def refuse_epochs(step, path):
        if EPOCHS_FILE in path:
            raise DiskFullError("no space")

    files.disk.on_step = refuse_epochs
    with pytest.raises(DiskFullError):
        files.log.truncation.truncate_to(1)
    assert (files.log.flushed_offset, files.log.offline) == (2, None)
