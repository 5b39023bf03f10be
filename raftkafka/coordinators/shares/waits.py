"""Finds out since when the oldest waiting record of each share-partition has waited.

A record waits while it is neither finished, held nor due for a dead letter, and its age counts from its timestamp.
That is read ahead of time and off the event loop, once for each offset, so a scrape needs no disk. If it finds only markers,
aborted records and gaps, it skips them as a fetch does. Otherwise a group without members would seem to lose them.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from contextlib import suppress
from typing import Final

from raftkafka.broker.partitions.either_tier import aborted_in, read_cold
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.rules.shares.losses import Loss
from raftkafka.coordinators.shares.batches import Batches
from raftkafka.coordinators.shares.gaps import batch_at, pass_over
from raftkafka.coordinators.shares.share_partition import Oldest, SharePartition
from raftkafka.model.errors import ApiError, CorruptionError, StorageError
from raftkafka.model.slices import pause, sliced, sliced_sparsely
from raftkafka.ports.clock import Clock
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import decode_records
from raftkafka.storage.read.planned_read import ReadResult

READ_BYTES: Final = 16 << 10
READS_MAX: Final = 64
"""Of one share-partition in one call. Only a long run of offsets without records needs more than one."""
SPREAD_MAX_MS: Final = 1_000
"""A batch is decoded only if its first and its newest timestamp are further apart."""


def age_ms(share: SharePartition, now_ms: int) -> int:
    """Of the oldest waiting record, or 0. If the measured one has left, its age at that measurement stands in."""
    oldest, offset = share.oldest, share.first_waiting()
    if oldest is None or oldest.since_ms is None or offset is None:
        return 0
    return max(0, (now_ms if offset == oldest.offset else oldest.measured_ms) - oldest.since_ms)


async def measure(shares: Iterable[SharePartition], clock: Clock, *, within_s: float) -> int:
    """Bring `oldest` up to date, local records and the stalest first. Returns for how many no time was left."""
    now = asyncio.get_running_loop().time
    deadline, stale = now() + within_s, await in_slices(_stale, shares, clock)
    for done, share in enumerate(stale):
        if now() > deadline:
            return len(stale) - done
        try:
            await _measure(share, clock, deadline)
        except ApiError, TimeoutError:
            continue  # the log start or the leader has changed, or the object store holds the record back
        except (CorruptionError, StorageError) as error:
            share.partition.take_offline(error)
    return 0


def _stale(shares: Iterable[SharePartition], clock: Clock) -> list[SharePartition]:
    stale: list[tuple[bool, int, int, SharePartition]] = []
    for share in sliced(shares):
        oldest, offset = share.oldest, share.first_waiting()
        if offset is None:
            share.oldest = None
        elif oldest is not None and oldest.offset == offset and oldest.since_ms is not None:
            share.oldest = oldest._replace(measured_ms=clock.now_ms())
        else:
            stale.append((share.partition.is_remote(offset), oldest.measured_ms if oldest else 0, len(stale), share))
    return [share for *_, share in sorted(stale)]


async def _measure(share: SharePartition, clock: Clock, deadline: float) -> None:
    # A member would pass offsets without records, so they are skipped only if the last call has seen them too.
    may_skip = share.oldest is not None and share.oldest.offset == share.first_waiting()
    for _ in range(READS_MAX):
        if share.ready() is None or (offset := share.first_waiting()) is None:
            return
        end = share.end_offset(share.settings)
        async with asyncio.timeout_at(deadline if share.partition.is_remote(offset) else None):
            read = await read_cold(share.partition, offset, max_bytes=READ_BYTES, end=end)
        since_ms, now_ms = await in_slices(_timestamp, share, range(offset, end), read, may_skip), clock.now_ms()
        if since_ms is not None and not 0 < since_ms < now_ms:
            since_ms = now_ms  # the record has no timestamp, or one from a clock that is ahead
        share.oldest = Oldest(offset, since_ms, now_ms)
        if since_ms is not None or not may_skip:
            return
        share.stored.store_changes()
        share.changed()


def _timestamp(share: SharePartition, offsets: range, read: ReadResult, may_skip: bool) -> int | None:
    """Of the first record to deliver. None if the read has none."""
    if not len(read.records):
        if may_skip and (deliveries := share.ready()) is not None:
            deliveries.skip(offsets, Loss.COMPACTED)
        return None
    is_committed = share.settings.isolation_level == "read_committed"
    aborted = aborted_in(share.partition, offsets.start, read) if is_committed else ()
    batches = Batches(read.records, offsets.start, aborted)
    for stretch, has_records in batches.stretches:
        if has_records:
            return _timestamp_in(batch_at(batches, stretch.start), stretch.start)
    if may_skip and (deliveries := share.ready()) is not None:
        for stretch, _ in batches.stretches:
            pass_over(deliveries, stretch, batches)
    return None


def _timestamp_in(batch: memoryview, offset: int) -> int:
    _, header = next(iter_headers(batch))
    if not header.has_log_append_time and abs(header.max_timestamp - header.base_timestamp) > SPREAD_MAX_MS:
        with suppress(ApiError, CorruptionError):  # a producer has written it this way
            for each in sliced_sparsely(decode_records(batch, check_crc=False, between=pause)):
                if each.offset >= offset:
                    return each.timestamp_ms
    return header.max_timestamp
