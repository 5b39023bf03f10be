"""Computes where `retention.ms` and `retention.bytes` let a tiered partition begin, over the store and the disk together.

It changes nothing: the leader commits the new start, and garbage collection later deletes the objects. As in a
local log, whole segments go, oldest first. So the remote segments come first, and local ones only if all of those expire.
The partition's *head* is what the metadata knows of its records in the store. It names the manifest that lists them.
`local.retention.*`, which removes only a disk's copy, is in `storage/cleanup/local_retention.py`.
"""

from __future__ import annotations

from collections.abc import AsyncIterator
from contextlib import suppress
from typing import NamedTuple

from raftkafka.broker.partitions.partition import Partition
from raftkafka.model.ids import Offset, TimestampMs
from raftkafka.ports.object_store import BadObjectError
from raftkafka.services.object_store.objects import Objects
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.config import LogConfig
from raftkafka.storage.tier import formats
from raftkafka.storage.tier.formats import Entry


class Retained(NamedTuple):
    """What retention leaves of a partition."""

    start: Offset
    """The offset at which the partition should begin."""
    is_manifest_stale: bool
    """Whether the manifest and the head should be written again, because they still count deleted remote segments, or
    the head lacks the leader epoch of its start.
    """


async def retained_from(
    partition: Partition, objects: Objects, now_ms: TimestampMs, *, ignores_groups: bool = False
) -> Retained:
    """Find the first segment, remote or local, that has not expired, or that a share group has not finished.

    Raises:
        StoreError: the manifest cannot be read.
        CorruptionError, StorageError: as `LogReads.read`.
    """
    head = partition.head
    log = partition.log
    config = log.config
    start = partition.earliest_offset
    limit = INT64_MAX if ignores_groups else log.cleanup.retention_limit()

    if head.manifest and start < head.end:
        directory = objects.directory(partition.topic_partition)
        entries = await objects.entries(directory, head.manifest)
        remote_bytes = await objects.size_from(directory, entries, start)
        # A segment that both tiers have counts once.
        later_bytes = remote_bytes + log.cleanup.unsent_bytes()
        async for entry in objects.walk(directory, head.manifest, start):
            if entry.is_page:
                continue  # A page only groups remote segments, and the walk yields these next.
            later_bytes -= entry.size
            if entry.end > limit or not _has_expired(config, age_ms=now_ms - entry.newest_ms, later_bytes=later_bytes):
                is_stale = start > head.start or remote_bytes != head.size_bytes or head.start_epoch < 0
                return Retained(start=start, is_manifest_stale=is_stale)
            start = entry.end

    # The store keeps nothing. Judge the local segments too, unless the partition has changed during the downloads.
    if partition.head is head and partition.leader is not None:
        start = log.cleanup.retained_from(
            start, now_ms=now_ms, high_watermark=Offset(min(partition.high_watermark, limit))
        )
    return Retained(start=start, is_manifest_stale=False)


async def retained_despite_loss(partition: Partition, objects: Objects, now_ms: TimestampMs) -> Offset:
    """Where the partition may begin although its manifest or a page is lost. Raises StoreError for other failures.

    The records of a lost listing count as one segment, so they go only when all of them have expired.
    """
    start = partition.earliest_offset
    unsent_bytes = partition.log.cleanup.unsent_bytes()
    async for entry, later_bytes in _known_entries(partition, objects, start):
        if entry.end > partition.log.cleanup.retention_limit():
            break
        # Without a time, only the lost object knew the age.
        age_ms = now_ms - entry.newest_ms if entry.newest_ms >= 0 else 0
        if not _has_expired(partition.log.config, age_ms=age_ms, later_bytes=later_bytes + unsent_bytes):
            break
        start = entry.end
    return start


async def _known_entries(partition: Partition, objects: Objects, start: Offset) -> AsyncIterator[tuple[Entry, int]]:
    """The remote segments after `start`, or the summary of a lost listing, each with the remote bytes that follow it."""
    head = partition.head
    if not head.manifest or start >= head.end:
        return
    directory = objects.directory(partition.topic_partition)
    try:
        entries = list(formats.after(await objects.entries(directory, head.manifest), start))
    except BadObjectError:
        newest_ms = _newest_possible_ms(partition)
        entries = [Entry(head.manifest, head.start, head.end, head.size_bytes, head.max_timestamp, newest_ms)]
    later_bytes = sum([each.size for each in entries])
    for entry in entries:
        segments = [entry]
        if entry.is_page:
            with suppress(BadObjectError):
                segments = list(await objects.entries(directory, entry.name))
        for segment in segments:
            later_bytes -= segment.size
            if segment.end > start:
                yield segment, later_bytes


def _newest_possible_ms(partition: Partition) -> int:
    """A time that no uploaded record passes, or -1 if none is known.

    Records without timestamps count by the time of their append. The head lacks that, but a later append bounds it.
    """
    head = partition.head
    later = partition.log.cleanup.between(Offset(head.end - 1), Offset(head.end + 1))
    if not later or later[0].last_append_ms < 0:
        return -1
    return max(head.max_timestamp, later[0].last_append_ms)


def _has_expired(config: LogConfig, *, age_ms: int, later_bytes: int) -> bool:
    """Whether a segment is too old, or the log after it fills `retention.bytes`. A negative limit never applies."""
    if not config.deletes:
        return False
    return 0 <= config.retention_ms < age_ms or 0 <= config.retention_bytes <= later_bytes
