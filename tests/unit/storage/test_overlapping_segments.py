"""A power loss can undo an unsynced truncation and keep the segment that was rolled after it."""

from __future__ import annotations

from raftkafka.storage.producers.state import SNAPSHOT_SUFFIX
from raftkafka.storage.segment.segment import file_name


async def test_the_log_opens_as_damaged_although_its_snapshots_are_dropped(logs, disk):
    disk.make_dir(logs.PATH)
    disk.write_atomic(f"{logs.PATH}/{file_name(0)}", logs.fetched(0, 0, b"flipped")[:-1] + b"?")
    disk.write_atomic(f"{logs.PATH}/{file_name(1)}", b"".join(logs.fetched(at, 0, b"old") for at in range(1, 5)))
    disk.write_atomic(f"{logs.PATH}/{file_name(2)}", logs.fetched(2, 0, b"new"))
    disk.write_atomic(f"{logs.PATH}/{file_name(1, SNAPSHOT_SUFFIX)}", b"")
    log = await logs.open(disk, recovery_point=0)
    assert log.corruption is not None


async def test_a_deleted_segment_does_not_return_with_its_truncated_records(logs, disk):
    log = await logs.open(disk)
    for value in (b"kept", b"truncated"):
        logs.append(log, value)
    await logs.flush(log, disk)
    log.truncation.truncate_to(1)
    assert log.cleanup.delete_old_segments(now_ms=10**12, high_watermark=1) == 1
    disk.crash()
    assert not disk.exists(f"{logs.PATH}/{file_name(0)}")
