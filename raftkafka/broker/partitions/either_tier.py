"""Reads a partition's records from the tier that has them. Invariant (O6): their aborts come from the same one."""

from __future__ import annotations

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.ids import Offset
from raftkafka.storage.read.planned_read import ReadResult
from raftkafka.storage.replica.aborted import Aborted


async def read_cold(partition: Partition, offset: int, *, max_bytes: int, end: Offset) -> ReadResult:
    """As `LogReads.read_cold`. It waits for the object store, whose failure is an ApiError."""
    if partition.remote is None and not partition.is_remote(offset):
        return await partition.log.reads.read_cold(Offset(offset), max_bytes=max_bytes, end=end)
    return await partition.remote_tier().read_cold(partition, Offset(offset), max_bytes=max_bytes, end=end)


def aborted_in(partition: Partition, offset: int, read: ReadResult) -> list[Aborted]:
    """A segment that has left the disk since a local read has taken its aborts along."""
    return (partition.log.aborted if read.aborted is None else read.aborted).between(offset, read.next_offset)
