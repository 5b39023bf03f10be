"""However a log is split into segments and reads, its replayed producers are those of a full scan (T12)."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.model.errors import CorruptionError
from raftkafka.model.slices import PAUSE
from raftkafka.record.build import encode_values
from raftkafka.record.header import HEADER_BYTES, TRANSACTIONAL, set_attributes, stamp
from raftkafka.record.markers import Marker, encode_marker
from raftkafka.storage.batches import walk
from raftkafka.storage.config import LogConfig
from raftkafka.storage.producers import replay, state
from raftkafka.storage.read import lookup
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import CLOSED_LOADED_MAX, Segments
from raftkafka.storage.steps import at_once

STEPS = ("7", "8", "abort", "7", "plain", "large", "empty", "commit", "9", "8")
"""One batch for each offset. The markers are those of producer 7."""
MARKER_BYTES = 78
CHUNKS_BYTES = (MARKER_BYTES, 215, 216, 1 << 20)
"""The first marker ends at byte 216."""


def batch_at(offset):
    step = STEPS[offset]
    if step in ("abort", "commit"):
        batch = encode_marker(Marker(step == "commit", 1), producer_id=7, producer_epoch=0, timestamp_ms=1)
    elif step == "plain":
        batch = encode_values([b"v"], timestamp_ms=1)
    else:
        value = b"v" * (500 if step == "large" else 1)
        batch = encode_values([value], timestamp_ms=1, producer_id=producer(step), producer_epoch=0, base_sequence=0)
        set_attributes(batch, 0, TRANSACTIONAL)
    if step == "empty":  # compaction leaves the header of a producer's last batch
        batch = batch[:8] + (HEADER_BYTES - 12).to_bytes(4, "big") + batch[12:HEADER_BYTES]
    stamp(batch, 0, offset, 0)
    return bytes(batch)


def producer(step):
    return int(step) if step.isdigit() else 100 + STEPS.index(step)


BATCHES = [batch_at(each) for each in range(len(STEPS))]


def scanned(end):
    table = ProducerTable(0)
    for offset, step in enumerate(STEPS[:end]):
        if step in ("abort", "commit"):
            table.note_marker(7, 0, offset, 1, commits=step == "commit", coordinator_epoch=1)
        elif step != "plain":
            table.note(producer(step), 0, 0, offset, offset, 1, True)
    table.end = end
    return table


class Log:
    """Closed segments at these offsets. `reads` has the base offset and the size of each read of batches."""

    def __init__(self, disk, *bases, index_interval_bytes=4_096):
        self.disk, self.reads, self.list = disk, [], []
        reads = self.reads

        class File(type(disk).file_type):
            def read(self, position, count):
                reads.extend([(int(self.path[-24:-4]), count)] if self.path.endswith(".log") else [])
                return super().read(position, count)

        async def read_cold(file, position, count):
            return file.read(position, count)

        disk.file_type, disk.read_cold = File, read_cold
        for base, following in zip(bases, [*bases[1:], len(STEPS)], strict=True):
            segment = Segment.create(disk, "/data", base, index_interval_bytes=index_interval_bytes)
            segment.file.append(BATCHES[base:following])
            for batch in walk(b"".join(BATCHES[base:following])):
                segment.note_stored(batch, segment.size)
            segment.seal()
            segment.begin_sync()
            segment.end_sync()
            segment.unload()
            self.list.append(segment)
        self.segments = Segments(disk, "/data", LogConfig(), self.list, saved=None)

    async def at_once(self, start, end):
        replay.replay(self.segments, table := scanned(start), end)
        return table

    async def in_slices(self, start, end, is_stale=lambda: False):
        table = scanned(start)
        await replay.replay_in_slices(self.disk, self.segments, table, end, in_slices=at_once, is_stale=is_stale)
        return table

    async def loaded(self, start, end):
        self.disk.write_atomic(f"/data/{start:020d}.snapshot", state.encode(scanned(start)))
        return await state.load(self.disk, "/data", [start], self.list, upto=end, run=at_once)


WAYS = ("at_once", "in_slices", "loaded")


@pytest.mark.parametrize("way", WAYS)
async def test_the_result_is_that_of_a_full_scan_in_bounded_reads_of_the_segments_between(disk, monkeypatch, way):
    log = Log(disk, 0, 3, 7)
    for chunk_bytes in CHUNKS_BYTES:
        monkeypatch.setattr(state if way == "loaded" else replay, "CHUNK_BYTES", chunk_bytes)
        for start, end, bases in ((0, 10, {0, 3, 7}), (0, 2, {0}), (1, 5, {0, 3}), (3, 7, {3}), (8, 9, {7})):
            log.reads.clear()
            table = await getattr(log, way)(start, end)
            assert (state.encode(table), table.end) == (state.encode(scanned(end)), end), (chunk_bytes, start, end)
            assert {base for base, _ in log.reads} == bases
            assert all(0 < count <= chunk_bytes for _, count in log.reads)


@pytest.mark.parametrize("way", WAYS)
async def test_a_long_replay_leaves_few_files_open_and_indexes_loaded(disk, way):
    log = Log(disk, *range(len(STEPS)))
    for _ in range(2):
        await getattr(log, way)(0, len(STEPS))
        loaded = sum(each.index is not None for each in log.list)
        assert max(disk.process.open_files, loaded) <= (1 if way == "loaded" else CLOSED_LOADED_MAX + 1)
        for each in log.list:
            lookup.require_indexes(each)


@pytest.mark.parametrize("way", WAYS)
async def test_a_damaged_header_ends_a_load_and_fails_a_replay(disk, way):
    """A start finds the damage when it checks the segment. A truncation must not go on with a wrong table."""
    log = Log(disk, 0, 7)
    second = len(BATCHES[0])
    lookup.require_indexes(log.list[0])
    for position, mask in ((second + 16, 1), *[(second + 9, 1)] * (way != "loaded")):  # the magic byte, the length
        disk.flip(log.list[0].path, position, mask)
        if way == "loaded":
            table = await log.loaded(0, 5)
            assert (table.packed, table.end) == (scanned(1).packed, 5)
        else:
            with pytest.raises(CorruptionError, match=f"damaged at position {second}"):
                await getattr(log, way)(0, 5)
        disk.flip(log.list[0].path, position, mask)


async def test_a_load_reads_no_batch_that_its_snapshot_covers(disk):
    log = Log(disk, 0, 3)
    for start, end in ((5, 5), (6, 5)):
        assert (await log.loaded(start, end)).end == start
    assert not log.reads


async def test_a_replay_stops_reading_once_the_segments_have_changed(disk, monkeypatch):
    monkeypatch.setattr(replay, "CHUNK_BYTES", MARKER_BYTES)
    log = Log(disk, 0, 3)
    for reads in (0, 1):  # after the indexes, and after a chunk
        await log.in_slices(0, 10, is_stale=lambda: True)
        assert len(log.reads) == reads


async def test_long_work_pauses_only_where_its_caller_allows_it(disk):
    log, pauses = Log(disk, 0, 3), []

    async def paused(work):
        pauses.clear()
        PAUSE.set(lambda: pauses.append("slice"))
        with lookup.pausing(lambda _: pauses.append("read")):
            await work
        return set(pauses)

    works = log.at_once(0, 10), log.in_slices(0, 10), log.loaded(5, 5)
    assert [await asyncio.create_task(paused(each)) for each in works] == [{"read"}, {"slice"}, {"slice"}]


@pytest.mark.parametrize("way", ["at_once", "in_slices"])
async def test_a_replay_finds_its_start_by_the_index(disk, way):
    log = Log(disk, 0, index_interval_bytes=1)
    await getattr(log, way)(8, 10)
    assert sum(count for _, count in log.reads) < log.list[0].size / 2


async def test_a_load_fails_on_a_marker_that_is_cut_short(disk):
    """It must not guess the outcome of the transaction."""
    log = Log(disk, 0, 3)
    log.list[0].size -= 1
    with pytest.raises(CorruptionError):
        await log.loaded(0, 5)
