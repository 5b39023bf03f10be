"""Passes over offsets that have nothing to deliver, and counts those that compaction has emptied."""

from __future__ import annotations

from typing import cast

from raftkafka.coordinators.rules.shares.deliveries import Deliveries
from raftkafka.coordinators.rules.shares.losses import Loss
from raftkafka.coordinators.shares.batches import Batches
from raftkafka.record.header import iter_headers


def batch_at(batches: Batches, offset: int) -> memoryview:
    """The whole batch that contains the offset, or the next one."""
    return batches.containing([(offset, offset)], lambda batch, _: cast(bytes, batch))[0]


def pass_over(deliveries: Deliveries, offsets: range, batches: Batches) -> None:
    """`offsets` is a stretch of `batches` without records: a gap, a batch with nothing to deliver, or one after the other.

    Markers and aborted records were never jobs, so they are not counted.
    """
    _, header = next(iter_headers(batch_at(batches, offsets[-1])))
    end = max(offsets.start, header.base_offset) if header.records_count or header.is_control else offsets.stop
    deliveries.skip(range(offsets.start, min(end, offsets.stop)), Loss.COMPACTED)
    deliveries.skip(offsets)
