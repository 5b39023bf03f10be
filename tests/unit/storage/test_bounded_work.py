"""Truncations, searches and rebuilds read what their job needs, and pause when that is much."""

import contextvars

import pytest

from raftkafka.model.errors import ApiError
from raftkafka.model.slices import PAUSE
from raftkafka.record.build import encode_records, encode_values
from raftkafka.record.header import TRANSACTIONAL, set_attributes, stamp
from raftkafka.record.markers import Marker
from raftkafka.settings.values import LogSettings
from raftkafka.storage.config import INDEX_BYTES_MAX, log_config
from raftkafka.storage.log import LogChangedError
from raftkafka.storage.producers import abort_index
from raftkafka.storage.producers import replay as producer_replay
from raftkafka.storage.read import lookup
from raftkafka.storage.recovery import scan, unknown_end
from raftkafka.storage.replica import producers
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.segment import index_entries
from tests.support.partitions.cleaning import Workers
from tests.support.simulated.disk import SimFile

BATCHES, PRODUCERS = 1_200, 7


@pytest.fixture(autouse=True)
def small_steps(monkeypatch):
    monkeypatch.setattr(producers, "CHECKPOINT_BATCHES_MIN", 20)
    monkeypatch.setattr(producer_replay, "CHUNK_BYTES", 1_000)
    monkeypatch.setattr(lookup, "HEADERS_CHUNK_BYTES", 1_000)
    monkeypatch.setattr(lookup, "REBUILD_CHUNK_BYTES", 1_000)
    monkeypatch.setattr(index_entries, "PAGE_BYTES", 48)


@pytest.fixture
def reads(monkeypatch):
    """The sizes of the reads on the event loop. None stands for a pause."""
    sizes, read = [], SimFile.read
    monkeypatch.setattr(SimFile, "read", lambda file, at, count: sizes.append(count) or read(file, at, count))
    return sizes


def with_pauses(pause, function, *arguments, **named):
    context = contextvars.copy_context()
    context.run(PAUSE.set, pause)
    return context.run(function, *arguments, **named)


async def filled(logs, disk, time_of=lambda offset: 1_000, **config):
    log = await logs.open(disk, index_interval_bytes=300, **config)
    for first in range(0, BATCHES, 100):
        batches = bytearray()
        for offset in range(first, first + 100):
            sequence, producer_id = divmod(offset, PRODUCERS)
            fields = {"producer_id": producer_id, "producer_epoch": 0, "base_sequence": sequence}
            batch = encode_values([b"v"], timestamp_ms=time_of(offset), **fields)
            stamp(batch, 0, offset, 0)
            batches += batch
        log.append_as_follower(bytes(batches), now_ms=1_000)
    return log


async def reopened(logs, disk, log):
    await logs.flush(log, disk)
    log.close()
    return await logs.open(disk, clean=True, recovery_point=BATCHES, index_interval_bytes=300)


def producers_below(end):
    table = ProducerTable(0)
    for offset in range(end):
        table.note(offset % PRODUCERS, 0, offset // PRODUCERS, offset, offset, 1_000)
    return table.entries


async def test_a_truncation_replays_in_proportion_to_its_depth(logs, disk, monkeypatch):
    log, noted, note = await filled(logs, disk), [], producer_replay.note_batch
    monkeypatch.setattr(producer_replay, "note_batch", lambda *arguments: noted.append(1) or note(*arguments))
    log.truncation.truncate_to(BATCHES - 150)
    assert len(noted) < 3 * 150
    assert log.producers.entries == producers_below(BATCHES - 150)
    for end in (900, 899, 500, 3):
        log.truncation.truncate_to(end)
        assert log.producers.entries == producers_below(end)


@pytest.mark.parametrize("end", [BATCHES - 1, 600, 1])
async def test_a_prepared_truncation_does_not_read_the_segment_on_the_loop(logs, disk, reads, end):
    log = await reopened(logs, disk, await filled(logs, disk))
    assert not log.truncation.is_ready_to_truncate(end)
    reads.clear()
    await log.truncation.prepare_truncation(end, Workers().in_slices)
    assert log.truncation.is_ready_to_truncate(end)
    assert (log.log_end_offset, log.producers.entries) == (BATCHES, producers_below(BATCHES))
    log.truncation.truncate_to(end)
    assert sum(reads) < 5_000 + log._segments.active.index.size_bytes
    assert log.producers.entries == producers_below(end)


@pytest.mark.parametrize(
    "change", [lambda log: log.truncation.truncate_to(700), lambda log: log.close(to_be_deleted=True)]
)
async def test_a_preparation_gives_up_if_the_log_changes(logs, disk, change):
    log = await reopened(logs, disk, await filled(logs, disk))
    calls = []
    workers = Workers(between=lambda: calls.append(1) or (len(calls) == 100 and change(log)))
    await log.truncation.prepare_truncation(500, workers.in_slices)
    assert 100 <= len(calls) < 130
    assert not log.truncation.is_ready_to_truncate(500)


def test_a_truncation_brings_back_an_evicted_producer(monkeypatch):
    monkeypatch.setattr(producers, "PRODUCERS_MAX", 3)
    table = ProducerTable(0)
    for offset in range(5):
        table.note(offset, 0, 0, offset, offset, 1_000)
    assert table.truncate(3)
    assert table.entries == producers_below(3)


async def test_a_search_skips_a_run_of_equal_timestamps(logs, disk, reads):
    log = await filled(logs, disk, lambda offset: 1_000 + max(0, offset - 1_100))
    for later in (1, 2, 5, 99):
        reads.clear()
        assert log.reads.offset_for_timestamp(1_000 + later, end=BATCHES) == (1_000 + later, 1_100 + later, 0)
        assert sum(reads) < log.size_bytes / 3


async def test_the_largest_timestamp_is_looked_up_in_one_segment(logs, disk, monkeypatch):
    log = await filled(logs, disk, lambda offset: 1_000 + min(offset, 950), segment_bytes=8_000)
    searched, search = [], lookup.max_timestamp_offset
    monkeypatch.setattr(
        lookup, "max_timestamp_offset", lambda each, **more: searched.append(each) or search(each, **more)
    )
    assert log.reads.max_timestamp_offset(BATCHES) == (1_950, 950, 0)
    assert len(searched) == 1


async def test_a_search_decodes_no_records(logs, disk, monkeypatch):
    log = await logs.open(disk)
    times = [1_000 + 7 * at % 500 for at in range(500)]
    log.appender.append_produced(
        memoryview(encode_records([(b"k", b"v", each, ()) for each in times])), leader_epoch=0, now_ms=0
    )
    monkeypatch.delattr(lookup, "decode_records")
    assert log.reads.offset_for_timestamp(1_490, end=500) == (1_490, 70, 0)
    assert log.reads.max_timestamp_offset(500) == (1_499, times.index(1_499), 0)


async def long_search(logs, disk):
    """The largest timestamp belongs to a deleted record, so the time index does not help."""
    log = await filled(logs, disk, lambda offset: {0: 9_000, 1_150: 2_000}.get(offset, 1_000))
    log.cleanup.advance_log_start(1)
    return log


@pytest.mark.parametrize("damaged_index", [False, True])
async def test_a_long_search_pauses_and_survives_the_unloading_of_its_segment(logs, disk, reads, damaged_index):
    log = await long_search(logs, disk)
    segment = log._segments.active
    log._segments.roll()
    await logs.flush(log, disk)
    if damaged_index:
        disk.remove(segment.path.replace(".log", ".index"))
    segment.unload()
    reads.clear()

    def pause():
        assert sum(reads) < 25_000 < segment.size / 3
        reads.clear()
        pauses.append(1)
        if len(pauses) % 100 == 50:
            segment.unload()

    pauses = []
    assert with_pauses(pause, log.reads.max_timestamp_offset, BATCHES) == (2_000, 1_150, 0)
    assert with_pauses(pause, log.reads.offset_for_timestamp, 1_001, end=BATCHES) == (2_000, 1_150, 0)
    assert len(pauses) > 100


@pytest.mark.parametrize(
    ("change", "error"),
    [(lambda log: log.truncation.truncate_to(5), LogChangedError), (lambda log: log.close(), ApiError)],
)
async def test_a_search_ends_if_the_log_changes_during_a_pause(logs, disk, change, error):
    log = await long_search(logs, disk)
    with pytest.raises(error):
        with_pauses(lambda: contextvars.Context().run(change, log), log.reads.max_timestamp_offset, BATCHES)


async def test_a_truncation_never_pauses(logs, disk):
    log = await reopened(logs, disk, await filled(logs, disk))
    with_pauses(pytest.fail, log.truncation.truncate_to, 600)
    assert log.producers.entries == producers_below(600)


async def test_a_rebuild_includes_what_is_appended_meanwhile(logs, disk):
    log = await filled(logs, disk)

    async def append():
        disk.on_read_cold = None
        logs.append(log, b"late", timestamp=5_000)

    disk.on_read_cold = append
    await lookup.load_indexes(disk, log._segments.active, rebuild=True)
    assert log.reads.max_timestamp_offset(BATCHES + 1) == (5_000, BATCHES, 0)


async def test_recovery_checks_a_bounded_number_of_batches_in_one_turn(logs, disk, monkeypatch):
    await logs.flush(await filled(logs, disk), disk)
    disk.crash()
    monkeypatch.setattr(scan, "STEP_BATCHES", 50)
    turns, note = [], scan.note_batch

    async def waited():
        turns.append(0)

    def noted(*arguments):
        turns[-1] += 1
        return note(*arguments)

    disk.on_read_cold = waited
    monkeypatch.setattr(scan, "note_batch", noted)
    log = await logs.open(disk)
    assert (max(turns), sum(turns)) == (50, BATCHES)
    assert log.producers.entries == producers_below(BATCHES)


@pytest.mark.parametrize("gap", [1, 2, 138, 139, 140, 141, 199, 200, 201, 500])
async def test_a_valid_batch_after_damage_is_found_wherever_the_windows_end(logs, disk, monkeypatch, gap):
    monkeypatch.setattr(unknown_end, "CHUNK_BYTES", 200)
    segment = (await logs.open(disk))._segments.active
    segment.opened().append([b"\xff" * gap, logs.fetched(9, 0, bytes(300))])
    assert await unknown_end.valid_after(disk, segment, 0, 5)
    assert not await unknown_end.valid_after(disk, segment, 0, 9)


async def test_retention_removes_at_most_the_given_number_of_segments(logs, disk):
    log = await filled(logs, disk, segment_bytes=8_000, retention_ms=1)
    counts = [log.cleanup.delete_old_segments(now_ms=9_000, high_watermark=BATCHES, most=5) for _ in range(4)]
    assert (counts, log.log_start_offset) == ([5, 5, 2, 0], BATCHES)


async def with_closed_segment(logs, disk, **config):
    log = await filled(logs, disk, lambda offset: 1_000 + offset, **config)
    segment = log._segments.active
    log._segments.roll()
    await logs.flush(log, disk)
    segment.unload()
    return log, segment


async def test_a_search_reads_only_some_pages_of_the_indexes(logs, disk, reads):
    _, segment = await with_closed_segment(logs, disk)
    reads.clear()
    assert segment.load_indexes()
    assert segment.max_timestamp == 1_000 + BATCHES - 1
    assert 695 <= segment.position_for(700)[1] <= 700
    assert 694 <= segment.time_index.before(1_700) < 700
    assert 0 < sum(reads) < (segment.index.size_bytes + segment.time_index.size_bytes) / 4


@pytest.mark.parametrize("suffix", [".index", ".timeindex"])
async def test_a_search_survives_the_removal_of_a_loaded_index(logs, disk, suffix):
    log, segment = await with_closed_segment(logs, disk)
    assert segment.load_indexes()
    disk.remove(segment.path.replace(".log", suffix))
    for offset in (700, 1, 1_190):
        assert log.reads.offset_for_timestamp(1_000 + offset, end=BATCHES) == (1_000 + offset, offset, 0)


async def test_a_segment_that_is_active_again_keeps_its_entries(logs, disk):
    log, segment = await with_closed_segment(logs, disk)
    names = [segment.path.replace(".log", suffix) for suffix in (".index", ".timeindex")]
    before, removed = [disk.read_file(name) for name in names], log.reads.read(700, max_bytes=1 << 20, end=BATCHES)
    removed = removed or await log.reads.read_cold(700, max_bytes=1 << 20, end=BATCHES)
    records = bytes(removed.records)
    log.truncation.truncate_to(700)
    log.append_as_follower(records, now_ms=1_000)
    for _ in range(2):
        log = await reopened(logs, disk, log)
        assert [disk.read_file(name) for name in names] == before


async def test_retention_rebuilds_a_missing_index_with_pauses(logs, disk, reads):
    log, segment = await with_closed_segment(logs, disk, retention_ms=1)
    disk.remove(segment.path.replace(".log", ".index"))

    def pause():
        assert sum(reads) < 5_000
        reads.clear()

    reads.clear()
    with_pauses(pause, log.cleanup.prepare_retention, now_ms=9_000, most=4)
    assert log.cleanup.delete_old_segments(now_ms=9_000, high_watermark=BATCHES, most=4) == 1
    assert sum(reads) < segment.size / 3


async def test_a_segment_with_many_aborted_transactions_rolls(logs, disk, monkeypatch):
    monkeypatch.setattr(abort_index, "ROWS_MAX", 3)
    log = await logs.open(disk)
    for sequence in range(8):
        batch = encode_values([b"v"], timestamp_ms=1_000, producer_id=1, producer_epoch=0, base_sequence=sequence)
        set_attributes(batch, 0, TRANSACTIONAL)
        log.producers.allow(1, 0)
        log.appender.append_produced(memoryview(batch), leader_epoch=0, now_ms=1_000)
        log.appender.append_marker(Marker(False, 1), producer_id=1, producer_epoch=0, leader_epoch=0, now_ms=1_000)
    assert [log.aborted.count(each.base_offset, each.next_offset) for each in log._segments] == [3, 3, 2]


@pytest.mark.parametrize(
    ("interval", "index_bytes", "segment_bytes", "used"),
    [
        (4_096, INDEX_BYTES_MAX, 1 << 30, 4_096),
        (0, INDEX_BYTES_MAX, 1 << 30, 0),
        (0, 1 << 30, 1 << 20, 0),
        (0, 1 << 30, (1 << 31) - 1, 2_458),
        (1 << 30, INDEX_BYTES_MAX, 1 << 30, 64 << 10),
        (1 << 30, 4, 1 << 30, 1 << 30),
    ],
)
def test_the_distance_between_index_entries_is_bounded(interval, index_bytes, segment_bytes, used):
    own = {"index.interval.bytes": interval, "segment.index.bytes": index_bytes, "segment.bytes": segment_bytes}
    assert log_config(LogSettings(), {key: str(value) for key, value in own.items()}).index_interval_bytes == used
