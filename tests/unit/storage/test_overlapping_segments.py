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
