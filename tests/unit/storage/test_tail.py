"""Both twins of `read_tail` return the bytes of the general read, or None in any doubt (I15)."""

import sys
from itertools import product
from types import SimpleNamespace
from unittest.mock import Mock

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.record.header import HEADER_BYTES
from raftkafka.replica.append_state import IS_COMPILED
from raftkafka.storage.read import tail
from tests.fuzz.compiled.inputs import FITS_LENGTH, repaired

compiled_only = pytest.mark.skipif(not IS_COMPILED, reason="no compiler was there")
ANY_BYTES = 1 << 20
COUNTS = (1, 3, 2, 1, 4, 1)
ENDS = (1, 4, 6, 7, 11, 12)


@pytest.fixture(params=[pytest.param("read_tail", marks=compiled_only), "read_tail_in_python"])
def read_tail(request):
    return getattr(tail, request.param)


async def filled(logs, disk, *path, index_interval_bytes=150):
    log = await logs.open(disk, *path, index_interval_bytes=index_interval_bytes)
    return log, [logs.append(log, *[b"value"] * count) for count in COUNTS]


@pytest.mark.parametrize("interval_bytes", [1, 150, 4_096])
async def test_every_range_has_the_bytes_of_the_general_read(logs, disk, read_tail, interval_bytes):
    log, _ = await filled(logs, disk, index_interval_bytes=interval_bytes)
    for offset, end in product(range(-1, 14), repeat=2):
        is_whole = 0 <= offset < end and end in ENDS
        wanted = log.reads.read(offset, max_bytes=ANY_BYTES, end=end).records if is_whole else None
        assert read_tail(log.appender, offset, end, ANY_BYTES) == wanted


@pytest.mark.long
async def test_a_real_file_is_read_with_and_without_its_descriptor(logs, read_tail, tmp_path):
    log, batches = await filled(logs, disk := OsDisk(), str(tmp_path))
    try:
        assert read_tail(log.appender, 5, 12, ANY_BYTES) == b"".join(batches[2:])
        disk.open_files.closed(file := log.appender.segment.file)
        file.rest()
        assert read_tail(log.appender, 5, 12, ANY_BYTES) == b"".join(batches[2:])
    finally:
        log.close(to_be_deleted=True)
        disk.close()


async def test_all_records_must_fit(logs, disk, read_tail):
    log, batches = await filled(logs, disk)
    wanted = b"".join(batches[3:])
    limits = (-(1 << 63), 0, len(wanted) - 1, len(wanted), (1 << 63) - 1)
    assert [read_tail(log.appender, 6, 12, each) for each in limits] == [None, None, None, wanted, wanted]


@pytest.mark.parametrize("excess", [0, 1])
async def test_a_read_skips_a_limited_number_of_bytes(logs, disk, read_tail, excess):
    log = await logs.open(disk, index_interval_bytes=ANY_BYTES)
    overhead = len(logs.batch(bytes(70_000))) - 70_000
    logs.append(log, bytes(tail.SKIPPED_MAX_BYTES - overhead + excess))
    last = logs.append(log, b"value")
    assert read_tail(log.appender, 1, 2, len(last)) == (None if excess else last)


async def test_no_flipped_bit_is_served(logs, disk, read_tail):
    log, batches = await filled(logs, disk)
    stored, first = disk.content(log.appender.segment.file.path), sum(map(len, batches[:4]))
    for position in range(len(stored)):
        stored[position] ^= 1 << position % 8
        found = read_tail(log.appender, 7, 12, ANY_BYTES)
        assert found is None or (position < first and found == b"".join(batches[4:]))
        stored[position] ^= 1 << position % 8
    assert log.appender.corruption is None


async def test_a_damaged_index_leads_to_no_other_batches(logs, disk, read_tail):
    log, batches = await filled(logs, disk, index_interval_bytes=1)
    entries = log.appender.segment.offset_entries
    for position, bit in product(range(len(entries)), range(8)):
        entries[position] ^= 1 << bit
        assert read_tail(log.appender, 4, 7, ANY_BYTES) in (None, b"".join(batches[2:4]))
        entries[position] ^= 1 << bit
    entries.pop()
    assert read_tail(log.appender, 11, 12, ANY_BYTES) == batches[-1]


async def test_an_earlier_epoch_is_left_to_the_general_read(logs, disk, read_tail):
    log, _ = await filled(logs, disk)
    last = logs.append(log, b"value", epoch=1)
    assert [read_tail(log.appender, each, 13, ANY_BYTES) for each in (11, 12)] == [None, last]


async def test_an_earlier_segment_is_left_to_the_general_read(logs, disk, read_tail):
    log = await logs.open(disk, segment_bytes=1_000)
    _, last = [logs.append(log, bytes(600)) for _ in range(2)]
    assert [read_tail(log.appender, each, 2, ANY_BYTES) for each in (0, 1)] == [None, last]


async def test_a_gap_is_left_to_the_general_read(logs, disk, read_tail):
    log, _ = await filled(logs, disk)
    stored = disk.content(log.appender.segment.file.path)
    stored[-len(logs.batch(b"value")) + 7] += 1
    log.appender.segment.next_offset += 1
    assert [read_tail(log.appender, each, 13, ANY_BYTES) for each in (7, 11, 12)] == [None] * 3


async def test_a_batch_without_records_is_left_to_the_general_read(logs, disk, read_tail):
    log, batches = await filled(logs, disk)
    stored = disk.content(log.appender.segment.file.path)
    stored[-len(batches[-1]) :] = repaired(batches[-1][:HEADER_BYTES], FITS_LENGTH)
    assert read_tail(log.appender, 11, 12, ANY_BYTES) is None


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("room_size", 0),
        ("file", None),
        ("offset_entries", None),
        ("size", -(1 << 63)),
        ("size", (1 << 63) - 1),
        ("base_offset", -(1 << 63)),
        ("next_offset", 11),
        ("room_epoch", 1),
    ],
)
async def test_an_unusual_segment_is_not_read(logs, disk, read_tail, name, value):
    log, _ = await filled(logs, disk)
    setattr(log.appender.segment, name, value)
    assert read_tail(log.appender, 11, 12, ANY_BYTES) is None


async def test_a_log_with_known_damage_is_not_read(logs, disk, read_tail):
    log, _ = await filled(logs, disk)
    log.appender.corruption = CorruptionError("damaged")
    assert read_tail(log.appender, 11, 12, ANY_BYTES) is None


async def test_a_cold_or_short_read_declines_and_a_failed_one_raises(logs, disk, read_tail):
    log, batches = await filled(logs, disk)
    outcomes = [None, b"", b"".join(batches)[:-1], StorageError("gone")]
    log.appender.segment.file = SimpleNamespace(descriptor=-1, read_cached=Mock(side_effect=outcomes))
    assert [read_tail(log.appender, 0, 12, ANY_BYTES) for _ in range(3)] == [None] * 3
    with pytest.raises(StorageError):
        read_tail(log.appender, 0, 12, ANY_BYTES)


@compiled_only
async def test_wrong_types_are_errors(logs, disk):
    log, _ = await filled(logs, disk)
    state = log.appender
    for arguments in (
        (state, 0, 12),
        (log, 0, 12, 1),
        (state, "0", 12, 1),
        (state, 0, None, 1),
        (state, 0, 12, 1 << 63),
    ):
        with pytest.raises((TypeError, OverflowError)):
            tail.read_tail(*arguments)
    for file in (object(), SimpleNamespace(descriptor="3"), SimpleNamespace(descriptor=-1, read_cached=lambda *_: 7)):
        state.segment.file = file
        with pytest.raises((TypeError, AttributeError)):
            tail.read_tail(state, 0, 12, ANY_BYTES)
    state.segment.offset_entries = b"no bytearray"
    assert tail.read_tail(state, 0, 12, ANY_BYTES) is None
    del state.segment
    with pytest.raises(TypeError):
        tail.read_tail(state, 0, 12, ANY_BYTES)


@compiled_only
async def test_no_reference_is_kept_or_lost(logs, disk):
    log, batches = await filled(logs, disk)
    chunk, segment = bytearray(b"".join(batches)), log.appender.segment
    segment.file = SimpleNamespace(descriptor=-1, read_cached=lambda *_: chunk)
    used = log.appender, segment, segment.file, segment.offset_entries, chunk
    before = [*map(sys.getrefcount, used)]
    for offset, max_bytes in product((0, 11), (1, ANY_BYTES)):
        tail.read_tail(log.appender, offset, 12, max_bytes)
    assert [*map(sys.getrefcount, used)] == before
    chunk.clear()  # raises BufferError unless the buffer is released
