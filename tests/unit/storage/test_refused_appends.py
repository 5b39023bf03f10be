"""An error that comes after the write of an append does not leave the log half changed."""

import pytest
from crc32c import crc32c

from raftkafka.model.errors import ApiError, DiskFullError, ErrorCode, StorageError
from raftkafka.record.build import encode_records
from raftkafka.record.header import CONTROL, CRC_START, HEADER_BYTES, TRANSACTIONAL, set_attributes, stamp
from raftkafka.record.markers import Marker, encode_marker

NOW_MS = 1_000


def transactional(offset):
    batch = encode_records([(b"k", b"v", NOW_MS, ())], producer_id=7, producer_epoch=0, base_sequence=offset)
    set_attributes(batch, 0, TRANSACTIONAL)
    stamp(batch, 0, offset, 0)
    return bytes(batch)


def marker(offset, *, is_malformed):
    batch = encode_marker(Marker(False, 0), producer_id=7, producer_epoch=0, timestamp_ms=NOW_MS)
    if is_malformed:
        batch[HEADER_BYTES] = 0x7E  # the record says that it is 63 bytes long
        batch[17:21] = crc32c(batch[CRC_START:]).to_bytes(4)
    stamp(batch, 0, offset, 0)
    return bytes(batch)


def full(*_):
    raise DiskFullError("no space left")


@pytest.mark.parametrize("segment_bytes", [200, 1 << 20])
@pytest.mark.parametrize("count", [0, 2])
async def test_a_follower_refuses_a_marker_that_cannot_be_decoded(logs, disk, count, segment_bytes):
    log = await logs.open(disk, segment_bytes=segment_bytes)
    stored = [transactional(offset) for offset in range(count)]
    for batch in stored:
        log.append_as_follower(batch, now_ms=NOW_MS)
    before = count, log.size_bytes, dict(log.producers.packed), None

    with pytest.raises(ApiError) as refusal:
        log.append_as_follower(transactional(count) + marker(count + 1, is_malformed=True), now_ms=NOW_MS)
    assert refusal.value.code is ErrorCode.CORRUPT_MESSAGE
    assert (log.log_end_offset, log.size_bytes, log.producers.packed, log.offline) == before

    stored += [transactional(count), marker(count + 1, is_malformed=False)]
    log.append_as_follower(b"".join(stored[count:]), now_ms=NOW_MS)
    assert not log.producers.has_open(7)
    await logs.flush(log, disk)
    disk.crash()
    assert await logs.read_all(await logs.open(disk, segment_bytes=segment_bytes)) == stored


async def test_a_follower_refuses_a_marker_with_an_unknown_codec(logs, disk):
    log = await logs.open(disk)
    log.append_as_follower(transactional(0), now_ms=NOW_MS)
    odd = bytearray(marker(1, is_malformed=False))
    set_attributes(odd, 0, TRANSACTIONAL | CONTROL | 7)
    with pytest.raises(ApiError, match="malformed marker"):
        log.append_as_follower(bytes(odd), now_ms=NOW_MS)
    assert (log.log_end_offset, log.size_bytes) == (1, len(transactional(0)))


async def test_a_log_that_cannot_remove_a_malformed_marker_takes_no_more_appends(logs, disk, monkeypatch):
    log = await logs.open(disk)
    log.append_as_follower(transactional(0), now_ms=NOW_MS)
    monkeypatch.setattr(log.saved, "before_cut", full)
    with pytest.raises(StorageError):
        log.append_as_follower(marker(1, is_malformed=True), now_ms=NOW_MS)
    assert log.offline is not None


async def test_an_append_that_rolls_succeeds_if_an_old_snapshot_cannot_be_removed(logs, disk, monkeypatch):
    """A file system that copies on write needs space to remove a file."""
    log = await logs.open(disk, segment_bytes=200)
    stored = [logs.append(log, b"a")]
    await logs.flush(log, disk)
    log.close()  # its snapshot is not at the base of a segment, so the next roll removes it
    log = await logs.open(disk, clean=True, recovery_point=1, segment_bytes=200)
    remove = disk.remove
    monkeypatch.setattr(disk, "remove", lambda path: full() if path.endswith("1.snapshot") else remove(path))
    stored += [logs.append(log, value) for value in (b"b", b"c", b"d")]
    assert log.segment_count == 2
    assert await logs.read_all(log) == stored
    log.truncation.truncate_to(1)
    assert not disk.exists(f"{logs.PATH}/{2:020d}.snapshot")
