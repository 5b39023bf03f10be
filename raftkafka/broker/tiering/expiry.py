"""Applies `retention.ms` and `retention.bytes` to both tiers of a partition. Layer 3.

As in a local log, whole chunks and segments go, oldest first.
"""

from __future__ import annotations

from raftkafka.broker.object_store.objects import Objects
from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.ids import Offset, TimestampMs


async def retained_from(partition: Partition, objects: Objects, now_ms: TimestampMs) -> tuple[Offset, bool]:
    """The offset at which the partition should begin, and whether its manifest still counts deleted chunks.

    Raises:
        StoreError: the manifest cannot be read.
        CorruptionError, StorageError: as `LogReads.read`.
    """
    head, log, config = partition.head, partition.log, partition.log.config
    start = partition.earliest_offset
    if head.manifest and start < head.end:
        directory = objects.directory(partition.topic_partition)
        size = await objects.size_from(directory, await objects.entries(directory, head.manifest), start)
        left_bytes = size + log.cleanup.unsent_bytes()
        async for chunk in objects.walk(directory, head.manifest, start):
            if chunk.is_page:
                continue
            left_bytes -= chunk.size
            is_old = 0 <= config.retention_ms < now_ms - chunk.newest_ms
            if not config.deletes or not (is_old or 0 <= config.retention_bytes <= left_bytes):
                return start, start > head.start or size != head.size_bytes or head.start_epoch < 0
            start = chunk.end
    if partition.head is not head or partition.leader is None:
        return start, False
    return log.cleanup.retained_from(start, now_ms=now_ms, high_watermark=partition.high_watermark), False
