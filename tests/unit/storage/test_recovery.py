"""Recovery after a crash keeps all synced data, serves no damaged data, and decides what to do with the rest."""

import asyncio
from random import Random

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.record.header import read_header
from raftkafka.storage.directory.state import LogState
from tests.support.example_counts import examples

LOG = "/data/orders-0/00000000000000000000.log"
SMALL = {"segment_bytes": 1_000, "index_interval_bytes": 200}


async def test_a_tail_torn_at_any_byte_is_cut_off(logs):
    disk = logs.disk()
    log = await logs.open(disk)
    kept = [logs.append(log, b"a" * at) for at in range(3)]
    last = logs.append(log, b"some value", b"another one")
    whole = disk.read_file(LOG)
    for cut in range(1, len(last)):
        disk = logs.disk()
        disk.make_dir(logs.PATH)
        disk.open(LOG, create=True).append([whole[: len(whole) - cut]])
        log = await logs.open(disk, recovery_point=2)
        assert (log.log_end_offset, log.corruption) == (3, None)
        assert await logs.read_all(log) == kept
        logs.append(log, b"goes on")
        assert log.log_end_offset == 4


async def test_a_flip_in_the_last_batch_is_damage_and_no_torn_tail(logs):
    """The batch may have been acknowledged: dropping it could make an intact replica truncate it too (I1)."""
    for position in range(68):
        if 12 <= position < 16:
            continue  # the leader epoch: no checksum covers it, and the history is built from the batches
        disk = logs.disk()
        log = await logs.open(disk)
        kept = logs.append(log, b"a")
        whole = logs.append(log, b"b")
        assert len(whole) >= 68
        disk.flip(LOG, len(kept) + position)
        damaged = disk.read_file(LOG)
        log = await logs.open(disk, recovery_point=1)
        assert log.corruption is not None, position
        assert disk.read_file(LOG) == damaged, "nothing is removed: perhaps somebody can make sense of it"


@pytest.mark.parametrize("lost", [16, 30, 60])
async def test_a_page_that_never_came_to_the_disk_is_a_torn_tail(logs, lost):
    disk = logs.disk()
    log = await logs.open(disk)
    kept = logs.append(log, b"a")
    torn = logs.append(log, b"b" * 40)
    inode = disk.host.inode(LOG)
    inode.content[len(kept) + len(torn) - lost :] = bytes(lost)
    inode.sync()
    log = await logs.open(disk, recovery_point=1)
    assert (log.corruption, log.log_end_offset) == (None, 1)
    assert await logs.read_all(log) == [kept]


async def test_a_page_in_the_middle_of_a_large_batch_is_missed_too(logs):
    disk = logs.disk()
    log = await logs.open(disk)
    logs.append(log, b"x" * 20_000)
    inode = disk.host.inode(LOG)
    inode.content[4096:8192] = bytes(4096)
    inode.sync()
    log = await logs.open(disk, recovery_point=0)
    assert (log.corruption, log.log_end_offset) == (None, 0)


async def test_a_flip_before_valid_batches_is_kept_and_marked(logs):
    reference = logs.disk()
    log = await logs.open(reference)
    batches = [logs.append(log, b"value") for _ in range(4)]
    size = len(batches[0])
    whole = reference.read_file(LOG)
    for position in range(size, 2 * size):
        if 12 <= position - size < 16:
            continue  # the leader epoch: no checksum covers it, and the history is built from the batches
        disk = logs.disk()
        disk.make_dir(logs.PATH)
        disk.open(LOG, create=True).append([whole])
        disk.flip(LOG, position, 0x40)
        damaged = disk.read_file(LOG)
        log = await logs.open(disk, recovery_point=0)
        assert isinstance(log.corruption, CorruptionError), position - size
        assert disk.read_file(LOG) == damaged
        assert log.reads.read(0, max_bytes=1 << 20, end=4).records == batches[0]
        with pytest.raises(CorruptionError):
            log.reads.read(1, max_bytes=1 << 20, end=4)
        with pytest.raises(StorageError):
            logs.append(log, b"more")


async def test_damage_below_the_recovery_point_is_not_cut(logs, disk):
    log = await logs.open(disk)
    batches = [logs.append(log, b"value") for _ in range(2)]
    await logs.flush(log, disk)
    disk.flip(LOG, len(batches[0]) + 70)
    size = disk.file_size(LOG)
    log = await logs.open(disk, recovery_point=2)
    assert log.corruption is not None
    assert disk.file_size(LOG) == size


async def test_a_log_shorter_than_its_recovery_point_is_marked(logs, disk):
    log = await logs.open(disk)
    batches = [logs.append(log, b"value") for _ in range(3)]
    await logs.flush(log, disk)
    disk.open(LOG).truncate(2 * len(batches[0]))
    log = await logs.open(disk, recovery_point=3)
    assert log.corruption is not None


async def test_a_log_whose_files_are_gone_is_marked(logs, disk):
    log = await logs.open(disk)
    logs.append(log, b"value")
    await logs.flush(log, disk)
    disk.remove(LOG)
    log = await logs.open(disk, recovery_point=1)
    assert log.corruption is not None
    with pytest.raises(StorageError):
        logs.append(log, b"value")
    assert (await logs.open(disk, recovery_point=1)).corruption is not None
    assert (await logs.open(disk, recovery_point=0)).corruption is None


@pytest.mark.parametrize("missing", [0, -1], ids=["first", "last"])
async def test_a_segment_that_is_missing_after_an_orderly_stop_is_damage(logs, disk, missing):
    log = await logs.open(disk, **SMALL)
    for _ in range(20):
        logs.append(log, bytes(100))
    await logs.flush(log, disk)
    log.close()
    assert (await logs.open(disk, clean=True, recovery_point=20, **SMALL)).corruption is None
    disk.remove(f"{logs.PATH}/{[name for name in disk.list_dir(logs.PATH) if name.endswith('.log')][missing]}")
    assert (await logs.open(disk, clean=True, recovery_point=20, **SMALL)).corruption is not None


async def test_an_orderly_stop_right_after_all_records_were_deleted_is_no_damage(logs, disk):
    log = await logs.open(disk, **SMALL)
    for _ in range(20):
        logs.append(log, bytes(100))
    await logs.flush(log, disk)
    log.cleanup.advance_log_start(20)
    assert log.cleanup.delete_old_segments(now_ms=0, high_watermark=20)
    log.close()
    log = await logs.open(disk, clean=True, recovery_point=20, log_start_offset=20, **SMALL)
    assert (log.corruption, log.log_start_offset, log.log_end_offset) == (None, 20, 20)


async def test_an_orderly_start_reads_little(logs, disk, monkeypatch):
    log = await logs.open(disk, index_interval_bytes=500)
    batches = [logs.append(log, bytes(100), epoch=at // 10) for at in range(50)]
    await logs.flush(log, disk)
    log.close()
    read = []
    read_cold = disk.read_cold

    async def counting(file, position, count):
        chunk = await read_cold(file, position, count)
        read.append(len(chunk))
        return chunk

    monkeypatch.setattr(disk, "read_cold", counting)
    reopened = await logs.open(disk, clean=True, index_interval_bytes=500)
    assert sum(read) < 1_000 < sum(map(len, batches))
    assert reopened.log_end_offset == reopened.flushed_offset == 50
    assert reopened.epochs == log.epochs
    batches.append(logs.append(reopened, b"more", epoch=9))
    assert await logs.read_all(reopened) == batches


async def test_a_missing_segment_below_the_recovery_point_is_damage(logs, disk):
    names = await _without_second_segment(logs, disk)
    log = await logs.open(disk, recovery_point=20, **SMALL)
    assert log.corruption is None  # closed segments below the recovery point are not read at startup
    with pytest.raises(CorruptionError):
        await logs.read_all(log)
    log = await logs.open(disk, recovery_point=int(names[1][:20]) + 1, **SMALL)
    assert log.corruption is not None


async def test_a_missing_segment_above_the_recovery_point_ends_the_log_and_later_ones_are_set_aside(logs, disk):
    names = await _without_second_segment(logs, disk)
    log = await logs.open(disk, **SMALL)
    assert (log.corruption, log.log_end_offset) == (None, int(names[1][:20]))
    assert f"{names[2]}.aside" in disk.list_dir(logs.PATH)
    await logs.flush(log, disk)
    log.close()
    await logs.open(disk, clean=True, **SMALL)
    assert f"{names[2]}.aside" not in disk.list_dir(logs.PATH)


async def _without_second_segment(logs, disk):
    log = await logs.open(disk, **SMALL)
    for _ in range(20):
        logs.append(log, bytes(200))
    await logs.flush(log, disk)
    names = [name for name in disk.list_dir(logs.PATH) if name.endswith(".log")]
    disk.remove(f"{logs.PATH}/{names[1]}")
    return names


async def test_damage_at_the_end_of_a_closed_segment_is_kept(logs, disk):
    """Wrong content or a wrong batch length is damage: only a short file shows that the segment was never synced."""
    log = await logs.open(disk, **SMALL)
    batches = [logs.append(log, bytes(200)) for _ in range(6)]
    names = [name for name in disk.list_dir(logs.PATH) if name.endswith(".log")]
    last = int(names[1][:20]) - 1
    at = sum(map(len, batches[:last]))
    for position, mask in ((at + 100, 1), (at + 9, 2), (at + 11, 1)):
        disk.flip(LOG, position, mask)
        log = await logs.open(disk, **SMALL)
        assert log.corruption is not None, position
        disk.flip(LOG, position, mask)
    disk.open(LOG).truncate(at + 100)
    log = await logs.open(disk, **SMALL)
    assert (log.corruption, log.log_end_offset) == (None, last)


async def _zeroed(logs, disk, start, end, *, first_bytes=100, **config):
    """Zero a range of the first segment, whose first batch has `first_bytes`. Valid batches follow the range."""
    log = await logs.open(disk, **config)
    value = next(each for each in map(b"v".__mul__, range(first_bytes)) if len(logs.batch(each)) == first_bytes)
    logs.append(log, value)
    for _ in range(30):
        logs.append(log, b"v" * 200)
    inode = disk.host.inode(LOG)
    inode.content[start:end] = bytes(len(inode.content[start:end]))
    disk.sync_all()


@pytest.mark.parametrize("config", [SMALL, {}], ids=["a later segment survives", "a later page survives"])
async def test_zeros_from_the_end_of_a_batch_to_valid_batches_are_damage(logs, disk, config):
    """A power loss leaves this, but so does a wiped sector that the journal's replay has partly written again."""
    await _zeroed(logs, disk, 100, 4096, **config)
    damaged = disk.read_file(LOG)
    assert (await logs.open(disk, recovery_point=1, **config)).corruption is not None
    assert disk.read_file(LOG) == damaged


@pytest.mark.parametrize("config", [SMALL, {}], ids=["closed", "active"])
@pytest.mark.parametrize("first_bytes", [100, 508, 512, 513])
async def test_wiped_sectors_before_valid_batches_are_damage(logs, disk, config, first_bytes):
    """They may have been synced (I1). A batch begins with zeros and ends with one, so these prove nothing."""
    await _zeroed(logs, disk, 512, 4096, first_bytes=first_bytes, **config)
    damaged = disk.read_file(LOG)
    assert (await logs.open(disk, recovery_point=0, **config)).corruption is not None
    assert disk.read_file(LOG) == damaged


async def test_a_batch_larger_than_a_read_is_recovered(logs, disk, monkeypatch):
    monkeypatch.setattr("raftkafka.storage.recovery.scan.CHUNK_BYTES", 256)
    log = await logs.open(disk, index_interval_bytes=0)
    batches = [logs.append(log, bytes(size)) for size in (10, 1_000, 100, 3_000, 5)]
    reopened = await logs.open(disk)
    assert await logs.read_all(reopened) == batches
    disk.flip(LOG, len(batches[0]) + 500)
    damaged = await logs.open(disk)
    assert damaged.corruption is not None
    for at in (4, 3, 2):
        disk.open(LOG).truncate(sum(map(len, batches[:at])))
    torn = await logs.open(disk)
    assert (torn.corruption, torn.log_end_offset) == (None, 1)


async def test_leftovers_of_deletions_go(logs, disk):
    log = await logs.open(disk)
    batch = logs.append(log, b"a")
    for name in ("00000000000000000007.log.deleted", "00000000000000000007.index", "x.tmp"):
        disk.open(f"{logs.PATH}/{name}", create=True)
    log = await logs.open(disk)
    assert await logs.read_all(log) == [batch]
    assert not {"00000000000000000007.index", "x.tmp"} & set(disk.list_dir(logs.PATH))


async def test_epochs_come_back_from_the_batches(logs, disk):
    log = await logs.open(disk, **SMALL)
    for at in range(20):
        logs.append(log, bytes(150), epoch=at // 4)
    expected = log.epochs.entries()
    await logs.flush(log, disk)
    disk.crash()
    log = await logs.open(disk, recovery_point=log.recovery_point, **SMALL)
    assert log.epochs.entries() == expected
    disk.flip(f"{logs.PATH}/leader-epoch-checkpoint", 0)
    log = await logs.open(disk, recovery_point=20, **SMALL)
    assert log.epochs.entries() == expected


async def test_records_are_readable_after_a_crash_has_lost_the_log_start_that_trimmed_their_epochs(logs, disk):
    log = await logs.open(disk, **SMALL)
    batches = [logs.append(log, bytes(150), epoch=at // 4) for at in range(20)]
    expected = log.epochs.entries()
    log.cleanup.advance_log_start(13)
    await logs.flush(log, disk)
    disk.crash()
    log = await logs.open(disk, recovery_point=20, **SMALL)
    assert (await log.reads.read_cold(0, max_bytes=1, end=20)).records == batches[0]
    assert log.epochs.entries() == expected


async def test_an_idle_log_waits_for_no_device_when_it_is_closed_or_opened(logs, disk, monkeypatch):
    """A node has tens of thousands of logs, and each sync on its event loop would block all the others."""
    log = await logs.open(disk, **SMALL)
    logs.append(log, b"one", epoch=0)
    await logs.flush(log, disk)
    waits = []
    for name in ("write_atomic", "sync_dir", "sync", "sync_names"):
        monkeypatch.setattr(disk, name, lambda *_, name=name: waits.append(name))
    for epoch in (1, 2):
        log.appender.begin_epoch(epoch)
        assert log.is_saved
        log.close()
        log = await logs.open(disk, clean=True, recovery_point=1, **SMALL)
        assert log.epochs.entries() == ((0, 0),)
    assert waits == []


async def test_a_log_opens_on_a_full_disk_although_its_indexes_are_gone(logs, disk):
    log = await logs.open(disk, **SMALL)
    batches = [logs.append(log, bytes(150)) for _ in range(20)]
    await logs.flush(log, disk)
    log.close()
    for name in disk.list_dir(logs.PATH):
        if name.endswith("index"):
            disk.remove(f"{logs.PATH}/{name}")
    disk.capacity_bytes = disk.used_bytes()
    log = await logs.open(disk, recovery_point=20, **SMALL)
    assert await logs.read_all(log) == batches
    log.close()


@settings(max_examples=examples(200), deadline=None)
@given(st.integers(0, 1 << 32))
def test_no_synced_record_is_lost_whatever_the_crash(logs, seed):
    asyncio.run(_crash_often(logs, Random(seed)))


async def _crash_often(logs, random):
    """Simulate a broker that appends, syncs, checkpoints, truncates and deletes, with power losses in between."""
    disk = logs.disk()
    log = await logs.open(disk, retention_bytes=2_000, **SMALL)
    written: dict[int, bytes] = {}  # base offset -> batch; every batch has one record
    checkpoint = start = epoch = 0
    for _ in range(4):
        clean = False
        for _ in range(random.randint(1, 12)):
            match random.choice(["append"] * 6 + ["sync", "checkpoint", "cut", "epoch", "retain", "begin", "stop"]):
                case "append":
                    offset = log.log_end_offset
                    written[offset] = logs.append(log, bytes(random.randint(0, 300)), epoch=epoch)
                case "sync":
                    await logs.flush(log, disk)
                case "checkpoint":
                    checkpoint = log.recovery_point
                    start = log.log_start_offset
                    log.saved.on_saved(LogState(), LogState())
                case "cut":
                    cut = random.randint((log.log_start_offset + log.log_end_offset) // 2, log.log_end_offset)
                    log.truncation.truncate_to(cut)
                    written = {offset: batch for offset, batch in written.items() if offset < cut}
                    epoch += 1
                case "epoch":
                    epoch += 1
                case "retain":
                    log.cleanup.delete_old_segments(now_ms=1_000, high_watermark=log.flushed_offset)
                case "begin" if random.random() < 0.3:
                    log.truncation.truncate_fully_and_start_at(log.log_end_offset + random.randint(0, 5))
                    written.clear()
                    epoch += 1
                case "stop":
                    await logs.flush(log, disk)
                    log.close()
                    clean = True
                    break
        synced = {offset: batch for offset, batch in written.items() if offset < log.flushed_offset}
        first = log.log_start_offset
        if clean:
            checkpoint, start = log.recovery_point, log.log_start_offset
            disk.sync_all()
        else:
            disk.crash(random)
        log = await logs.open(
            disk, clean=clean, recovery_point=checkpoint, log_start_offset=start, retention_bytes=2_000, **SMALL
        )
        assert log.corruption is None
        assert log.log_start_offset <= first
        survived = {read_header(batch).base_offset: batch for batch in await logs.read_all(log)}
        assert all(survived[offset] == batch for offset, batch in synced.items() if offset >= first)
        assert log.log_start_offset <= log.flushed_offset <= log.log_end_offset
        if clean:
            assert log.flushed_offset == log.log_end_offset
        written = survived
        for offset, batch in survived.items():
            header = read_header(batch)
            epoch = max(epoch, header.partition_leader_epoch)
            assert log.epochs.epoch_at(offset) == header.partition_leader_epoch
            again = log.reads.read(offset, max_bytes=1, end=log.log_end_offset)
            assert again is None or again.records == batch


async def test_what_a_failed_sync_left_in_the_cache_is_not_believed(logs):
    disk = logs.disk()
    log = await logs.open(disk)
    kept = logs.append(log, b"synced")
    await logs.flush(log, disk)
    logs.append(log, b"never written")
    disk.sync_error = StorageError("input/output error")
    with pytest.raises(StorageError):
        await logs.flush(log, disk)
    disk.sync_error = None
    # The process restarts without a reboot: the page cache still has the record.
    log = await logs.open(disk)
    assert log.log_end_offset == 1
    assert await logs.read_all(log) == [kept]


async def restart_cleanly(logs, disk, log):
    """Sync only what `LogDirs.close` does. The page cache stays."""
    if not log.is_saved:
        await logs.flush(log, disk)
    log.close()
    return await logs.open(disk, clean=True, recovery_point=log.recovery_point, log_start_offset=log.log_start_offset)


async def test_a_segment_that_retention_began_before_a_clean_stop_keeps_later_records(logs, disk):
    log = await logs.open(disk, retention_ms=1)
    logs.append(log, b"expired")
    await logs.flush(log, disk)
    assert log.cleanup.delete_old_segments(now_ms=9_000, high_watermark=1) == 1
    log = await restart_cleanly(logs, disk, log)
    acknowledged = logs.append(log, b"acknowledged")
    await logs.flush(log, disk)
    disk.crash()
    assert await logs.read_all(await logs.open(disk, recovery_point=1, log_start_offset=1)) == [acknowledged]


@pytest.mark.parametrize("is_killed", [False, True])
async def test_a_clean_stop_syncs_a_truncation_that_has_emptied_the_active_segment(logs, disk, is_killed):
    log = await logs.open(disk)
    logs.append(log, b"kept")
    log.cleanup.close_active(at_least=1)
    logs.append(log, b"truncated")
    await logs.flush(log, disk)
    log.truncation.truncate_to(1)
    if is_killed:
        log = await logs.open(disk, recovery_point=2)
    await restart_cleanly(logs, disk, log)
    disk.crash()
    assert (await logs.open(disk, recovery_point=1)).log_end_offset == 1


async def test_a_clean_stop_syncs_the_deleted_records_that_a_killed_process_has_left(logs, disk):
    """The journal continues the segment after them."""
    log = await logs.open(disk)
    await logs.flush(log, disk)
    deleted = logs.append(log, b"deleted")
    await restart_cleanly(logs, disk, await logs.open(disk, log_start_offset=1))
    disk.crash()
    assert disk.read_file(LOG) == deleted
