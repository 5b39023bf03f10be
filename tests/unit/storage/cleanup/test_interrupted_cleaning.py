"""Damage, a truncation or a crash at any step of a compaction loses no record and leaves no file behind (I14, I15)."""

import asyncio
from itertools import count

import pytest

from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.record.header import HEADER_BYTES
from raftkafka.storage.cleanup import cleaned_copy, cleaning_reader, swap
from raftkafka.storage.config import LogConfig
from raftkafka.storage.segment.segments import CLOSED_LOADED_MAX
from tests.support.partitions.cleaning import Workers
from tests.unit.storage.cleanup.scripted import BATCH_BYTES, COMPACT, HORIZON_MS, LOGS, scripted


def with_offset(batch, offset):
    return offset.to_bytes(8) + batch[8:]


HARMS = {
    "an offset again": lambda batch: with_offset(batch, 0),
    "a wrong checksum": lambda batch: batch[:-1] + b"?",
    "a length beyond the file": lambda batch: batch[:8] + (10_000).to_bytes(4) + batch[12:],
    "a cut header": lambda batch: batch[: HEADER_BYTES - 1],
    "cut records": lambda batch: batch[:-1],
}


async def test_a_damaged_batch_is_reported_with_its_position_and_not_copied():
    log = await scripted("a a |", **COMPACT)
    content = log.disk.content(log.path(0))
    second = bytes(content[BATCH_BYTES:])
    for name, harm in HARMS.items():
        content[BATCH_BYTES:] = harm(second)
        with pytest.raises(CorruptionError, match=f"damaged at position {BATCH_BYTES * ('cut' not in name)}$"):
            await log.clean()
        assert (log.disk.content(log.path(0)) is content, log.leftovers()) == (True, []), name


@pytest.mark.parametrize("rest", [0, 1, HEADER_BYTES - 1, HEADER_BYTES, HEADER_BYTES + 1, BATCH_BYTES - 1])
async def test_a_read_that_ends_inside_a_batch_is_no_damage(monkeypatch, rest):
    whole, cut = await scripted("a b a |", **COMPACT), await scripted("a b a |", **COMPACT)
    await whole.clean()
    monkeypatch.setattr(cleaning_reader, "READ_BYTES", BATCH_BYTES + rest)
    await cut.clean()
    assert cut.disk.content(cut.path(0)) == whole.disk.content(whole.path(0))
    assert len(cut.disk.content(cut.path(0))) < 3 * BATCH_BYTES


async def test_a_last_batch_that_has_moved_into_a_gap_is_damage():
    log = await scripted(**COMPACT)
    await log.clean("x a a")
    content = log.disk.content(log.path(0))
    content[BATCH_BYTES:] = with_offset(content[BATCH_BYTES:], 1)
    log.write("b c |")
    log.log.reconfigure(LogConfig(segment_bytes=2 * BATCH_BYTES, **COMPACT))
    with pytest.raises(CorruptionError, match="ends before 3"):
        await log.clean()


@pytest.mark.parametrize("error", [CorruptionError("damaged"), StorageError("closed")], ids=repr)
async def test_a_failed_read_is_no_error_if_the_log_was_truncated_meanwhile(error):
    log = await scripted("a a", **COMPACT)

    async def truncate_and_fail():
        log.log.truncation.truncate_to(1)
        raise error

    log.disk.on_read_cold = truncate_and_fail
    assert await log.clean() is None


async def test_the_end_of_an_abandoned_cleaning_does_not_stop_the_next_one():
    log, is_reading, may_read = await scripted("a a", **COMPACT), asyncio.Event(), asyncio.Event()

    async def wait_once():
        log.disk.on_read_cold = None
        is_reading.set()
        await may_read.wait()

    log.disk.on_read_cold = wait_once
    abandoned = asyncio.ensure_future(log.clean())
    await is_reading.wait()
    log.log.compactor.stop()
    assert (await log.clean(workers=Workers(between=may_read.set))).end == 2
    assert await abandoned is None


def after_waits(log, action):
    """Call `action` after each wait of a cleaning for the disk."""

    def followed(call):
        async def wait(*given):
            await call(*given)
            if log.log.compactor.is_running:
                action()

        return wait

    log.disk.sync, log.disk.sync_names = followed(log.disk.sync), followed(log.disk.sync_names)
    log.log.saved.before_swap = followed(log.log.saved.before_swap)


@pytest.mark.parametrize(("wait", "kept"), [(0, "x a a"), (1, "x a a"), (2, "x a a"), (3, "x a a"), (4, "x a")])
async def test_a_truncation_during_a_wait_for_the_disk_ends_the_cleaning(wait, kept, monkeypatch):
    monkeypatch.setattr(cleaned_copy, "WRITE_BYTES", 1)
    log, waits, later_steps = await scripted("x a | a b", **COMPACT), count(), []

    def truncate():
        if next(waits) == wait:
            log.log.truncation.truncate_to(3)
            log.disk.on_step = lambda *step: later_steps.append(step)

    after_waits(log, truncate)
    assert (await log.clean(), later_steps) == (None, [])
    assert (await log.shown(), log.leftovers(), log.log.compactor.cleaned_until) == (kept, [], 0)
    log.log.close()
    assert log.disk.process.open_files == 0


async def test_a_cleaning_that_is_stopped_while_it_copies_writes_nothing_more(monkeypatch):
    monkeypatch.setattr(cleaned_copy, "WRITE_BYTES", 1)
    log, after_stop = await scripted("a b c", **COMPACT), []

    def stop_once_written():
        path = log.path(0, ".log.cleaned")
        if log.disk.exists(path) and log.disk.file_size(path):
            log.log.compactor.stop()
            log.disk.on_step = lambda *step: after_stop.append(step)

    assert await log.clean(workers=Workers(between=stop_once_written)) is None
    assert (after_stop, log.leftovers()) == ([], [])


async def test_a_stopped_cleaning_forgets_no_abort():
    """After a truncation, another marker may have the offset of an obsolete one."""
    log = await scripted(**COMPACT)
    await log.clean("x a@7t abort@7 b@7")
    await log.clean("z")

    def stop_once_copied():
        if log.offsets(".index.cleaned"):
            log.log.compactor.stop()

    assert await log.clean("z", now_ms=HORIZON_MS, workers=Workers(between=stop_once_copied)) is None
    assert len(log.log.aborted) == 1


async def test_a_finished_cleaning_is_durable_with_its_indexes_and_keeps_few_files_open():
    log = await scripted(segment_bytes=4 * BATCH_BYTES, index_interval_bytes=1, **COMPACT)
    log.write("x a a b " + " ".join(f"{key},{key}{key},{key}{key}{key} {key}1 {key}2 |" for key in "cdefgh"))
    log.put(log.path(0, ".log.cleaned"), b"of an earlier attempt")
    await log.clean()
    assert log.disk.process.open_files <= CLOSED_LOADED_MAX + 2
    log.disk.crash()
    assert log.leftovers() == []
    assert [log.disk.file_size(log.path(0, each)) for each in (".log", ".index", ".timeindex")] == [210, 16, 12]


class PowerLossError(BaseException):
    """No further call reaches the disk."""


@pytest.mark.long
@pytest.mark.parametrize("survivors", ["none", "all"])
async def test_after_a_crash_at_any_step_the_log_has_the_old_segments_or_the_new_one(survivors):
    outcomes = []
    for step in count():
        log, steps = await scripted("x a | a | b |", **COMPACT), count()
        await log.sync()

        def lose_power(name, _, steps=steps, step=step):
            if name in ("rename", "remove", "sync_dir") and next(steps) >= step:
                raise PowerLossError

        log.disk.on_step = lose_power
        try:
            await log.clean()
        except PowerLossError:
            log.disk.on_step = lambda *_: None
        else:
            break
        if survivors == "all":
            log.disk.sync_all()
        log.disk.crash()
        await log.open(recovery_point=4)
        outcomes.append(await log.shown())
        closed = {"x a a b": [0, 2, 3], "x a b": [0]}[outcomes[-1]]
        assert log.offsets() == [*closed, 4], step
        assert (set(log.offsets("index")) - {4}, log.leftovers(), log.log.corruption) == (set(closed), [], None), step
    assert outcomes == sorted(outcomes)
    assert set(outcomes) == {"x a a b", "x a b"}


async def finish_swaps(log):
    return await swap.finish_swaps(log.disk, LOGS.PATH, log.disk.list_dir(LOGS.PATH))


@pytest.mark.parametrize("chunk_bytes", [HEADER_BYTES, BATCH_BYTES, 2 * BATCH_BYTES - 1, 1_000])
async def test_a_start_durably_replaces_exactly_the_segments_that_a_swap_covers(chunk_bytes, monkeypatch):
    monkeypatch.setattr(swap, "CHUNK_BYTES", chunk_bytes)
    log = await scripted("x | a | b | c | d |", **COMPACT)
    merged = b"".join(log.disk.content(log.path(each)) for each in (1, 2, 3))
    log.disk.rename(log.path(1, ".index"), log.path(1, ".index.swap"))
    for name, content in [(".log.swap", merged), (".log.cleaned", b"")]:
        log.put(log.path(1, name), content)
    log.put(log.path(4, ".index.swap"), b"its log was not renamed")
    log.disk.sync_all()
    assert await finish_swaps(log)
    log.disk.crash()
    assert [log.offsets(each) for each in (".log", ".index", ".timeindex")] == [[0, 1, 4, 5], [0, 1, 4], [0, 1, 4]]
    assert (log.disk.content(log.path(1)), log.leftovers()) == (merged, [])


async def test_a_damaged_swap_replaces_nothing(monkeypatch):
    monkeypatch.setattr(swap, "CHUNK_BYTES", 2 * BATCH_BYTES)
    log = await scripted("a | b |", **COMPACT)
    first, second = (bytes(log.disk.content(log.path(each))) for each in (0, 1))
    before, open_files = log.disk.paths(), log.disk.process.open_files
    for name, harm in HARMS.items():
        log.put(log.path(0, ".log.swap"), first + harm(second))
        assert not await finish_swaps(log), name
        assert (log.disk.paths(), log.disk.content(log.path(0))) == (before, first), name
    assert log.disk.process.open_files == open_files


async def test_a_swap_whose_sync_has_failed_is_judged_by_the_disk_and_not_by_the_cache():
    log = await scripted("a |", **COMPACT)
    log.put(log.path(0, ".log.swap"), bytes(log.disk.content(log.path(0))))
    log.disk.host.inode(log.path(0, ".log.swap")).fail_sync()
    assert not await finish_swaps(log)


async def test_a_file_that_no_cleaning_has_named_replaces_nothing():
    log = await scripted("a | b |", **COMPACT)
    before, merged = log.disk.paths(), b"".join(log.disk.content(log.path(each)) for each in (0, 1))
    for stem in ("0", "x" * 20, "\N{ARABIC-INDIC DIGIT ZERO}" * 20):
        log.put(f"{LOGS.PATH}/{stem}.log.swap", merged)
        assert await finish_swaps(log), stem
        assert log.disk.paths() == before, stem
