"""Whatever is appended, the state of a log is what its stored batches say."""

import asyncio
import resource
from pathlib import Path
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.model.errors import ApiError, CorruptionError, StorageError
from raftkafka.record.header import stamp
from raftkafka.record.markers import Marker, encode_marker
from raftkafka.storage.batches import content_ok, walk
from raftkafka.storage.directory import checkpoint
from raftkafka.storage.producers.state import note_batch
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.segment.segment import base_offsets
from tests.support.example_counts import examples
from tests.support.partitions.random_batches import CONFIGS, NOW_MS, damage, random_batch, state


def random_run(rng, log):
    """What a leader might send, with markers, gaps and new epochs."""
    run, offset, epoch = bytearray(), log.log_end_offset, max(0, log.epochs.latest - (rng.random() < 0.1))
    for _ in range(rng.choice([1, 3, 12])):
        batch = random_batch(rng, log.producers)
        if rng.random() < 0.1:
            marker = Marker(commits=rng.random() < 0.5, coordinator_epoch=0)
            batch = encode_marker(marker, producer_id=rng.randrange(3), producer_epoch=0, timestamp_ms=NOW_MS)
        offset += rng.random() < 0.03
        epoch += rng.random() < 0.03
        stamp(batch, 0, offset, epoch)
        offset += int.from_bytes(batch[23:27], "big") + 1
        run += batch
    if rng.random() < 0.1:
        run[rng.randrange(len(run))] ^= 1 << rng.randrange(2)
    return bytes(run[: -1 if rng.random() < 0.03 else None])


def step(rng, log):
    choice = rng.random()
    if choice < 0.03:
        return log.truncation.truncate_to(max(0, log.log_end_offset - rng.randrange(12)))
    if choice < 0.05:
        return log.appender.begin_epoch(log.epochs.latest + 1)
    if choice < 0.1:
        files, end = log.files_to_sync()
        log.mark_flushed(end, files)
        return [file.path for file in files]
    if choice < 0.3:
        return log.append_as_follower(random_run(rng, log), now_ms=NOW_MS)
    batch, is_checked = memoryview(random_batch(rng, log.producers)), rng.random() < 0.2
    if rng.random() < 0.15:
        damage(rng, batch)
    if is_checked:
        batch = log.appender.check.checked(batch, NOW_MS)
    log.producers.allow(rng.randrange(3), 0)
    return log.appender.append_produced(batch, max(0, log.epochs.latest) + (choice > 0.97), NOW_MS, is_checked)


def replayed(log):
    """The producers that recovery would find in the log's batches, and the end of each segment."""
    table, ends = ProducerTable(0), []
    for segment in log._segments:
        content = segment.opened().read(0, segment.size)
        for batch in walk(content):
            assert batch.base_offset >= table.end
            assert content_ok(content, batch)
            assert batch.leader_epoch <= log.epochs.latest
            note_batch(table, batch, content)
        ends.append((sum([batch.size for batch in walk(content)]), table.end))
    return table, ends


@pytest.mark.long
@settings(max_examples=examples(100))
@given(CONFIGS, st.integers(0, 1 << 30))
def test_the_state_follows_the_stored_bytes_and_a_refusal_changes_nothing(logs, config, seed):
    log, rng = asyncio.run(logs.open(logs.disk(), **config)), Random(seed)
    for _ in range(50):
        before = state(log)
        try:
            step(rng, log)
        except ApiError:
            assert state(log) == before
    table, ends = replayed(log)
    assert (log.producers.packed, log.producers.undecided) == (table.packed, table.undecided)
    assert [size for size, _ in ends] == [each.size for each in log._segments]
    assert all(end <= each.next_offset for (_, end), each in zip(ends, log._segments, strict=True))


async def test_a_short_write_is_undone_if_the_rest_fails(logs, tmp_path):
    disk = OsDisk()
    log = await logs.open(disk, str(tmp_path))
    stored = [logs.append(log, b"v") for _ in range(3)]
    before, limits = state(log), resource.getrlimit(resource.RLIMIT_FSIZE)
    resource.setrlimit(resource.RLIMIT_FSIZE, (log.size_bytes + 10, limits[1]))  # Python ignores SIGXFSZ
    try:
        with pytest.raises(StorageError, match="cannot write"):
            logs.append(log, b"v")
    finally:
        resource.setrlimit(resource.RLIMIT_FSIZE, limits)
    assert state(log) == before
    assert log.offline is not None
    assert Path(log._segments.active.path).read_bytes() == b"".join(stored)
    log.close()
    disk.close()


async def test_a_follower_refuses_offsets_that_no_segment_can_index(logs, disk):
    log = await logs.open(disk)
    with pytest.raises(ApiError, match="where 0 is next"):
        log.append_as_follower(logs.fetched(1 << 32, 0, b"v"), now_ms=NOW_MS)
    assert (log.log_end_offset, log.size_bytes) == (0, 0)


def test_no_file_yields_a_number_that_the_append_state_cannot_hold():
    assert base_offsets([f"{each:020}.log" for each in (7, 1 << 63)]) == [7]
    assert checkpoint.decode(b"0\n1\norders 0 %d\n" % (1 << 63)) is None
    with pytest.raises(CorruptionError):
        EpochHistory.decode(b"0\n1\n%d 0\n" % (1 << 63))
