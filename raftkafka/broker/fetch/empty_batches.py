"""What a consumer gets of the empty batches that compaction, links and restores leave.

Layer 3. Clients are tested against Kafka's logs, which have fewer of them. aiokafka and kafka-python fail at an empty
control batch, and kafka-go at two empty batches in a row. librdkafka takes a response without a record for a sign that
its fetch size is too small, and reports MSG_SIZE_TOO_LARGE after about ten.

Invariants: the last batch of a read stays, so the consumer's position advances. So do the batches of producers that have
not expired, because a link that copies the log needs their sequences.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.ids import Offset
from raftkafka.model.slices import sliced
from raftkafka.record.header import CONTROL, HEADER_BYTES, Buffer, read_header
from raftkafka.record.rewrite import placeholder
from raftkafka.replica.producers import ProducerTable
from raftkafka.storage.batches import walk
from raftkafka.storage.read.log_reads import LogReads
from raftkafka.storage.read.planned_read import PlannedRead, ReadResult

SEGMENTS_MAX: Final = 256
"""The most further segments that one read visits. The other partitions of its fetch wait meanwhile."""


def may_find_only_empty(planned: PlannedRead, max_bytes: int) -> bool:
    """Whether the rest of the segment may have no record, and leaves room for more. Raises as `read_cached`."""
    # An empty batch is only a header, so the size rules out most segments without a read.
    if planned.available_bytes % HEADER_BYTES or not 0 < planned.available_bytes < max_bytes:
        return False
    first = planned.read_cached(HEADER_BYTES)
    return first is None or not first.unfit_bytes


async def continued(reads: LogReads, first: ReadResult, *, max_bytes: int, end: Offset) -> ReadResult:
    """`first`, and what follows it up to a segment with records, within `max_bytes`. Raises as `LogReads.read_cold`."""
    changes = reads.changes
    parts, last = [first], first
    left_bytes = max_bytes - len(first.records)
    while last.has_only_empty and last.ends_segment and last.next_offset < end and len(parts) <= SEGMENTS_MAX:
        following = await reads.read_cold(last.next_offset, max_bytes=left_bytes, end=end, min_one=False)
        # After a truncation, the batches that follow may belong to another history.
        if changes != reads.changes or not following.records:
            break
        parts.append(last := following)
        left_bytes -= len(following.records)
    if last is first:
        return first
    return ReadResult(
        records=b"".join([each.records for each in parts]),
        first_offset=first.first_offset,
        next_offset=last.next_offset,
        ends_segment=last.ends_segment,
        empty_batches=sum([each.empty_batches for each in parts]),
    )


def without_needless(records: bytes | memoryview, producers: ProducerTable, cutoff_ms: int) -> bytes | memoryview:
    """These verified batches without the empty ones, except those of producers that have written after `cutoff_ms`.

    A table that was rebuilt or copied has all producers of the log until their next expiry check. May pause.
    """
    view = memoryview(records)
    parts: list[Buffer] = []
    start = 0
    for batch in sliced(walk(view)):
        if batch.size > HEADER_BYTES:
            continue
        if not batch.attributes & CONTROL and producers.is_active(batch.producer_id, batch.producer_epoch, cutoff_ms):
            continue
        stop = batch.position + HEADER_BYTES
        if stop < len(view) or batch.attributes & CONTROL:
            parts.append(view[start : batch.position])
            start = stop
        if stop == len(view) and batch.attributes & CONTROL:
            parts.append(placeholder(read_header(view, batch.position)))
    return b"".join([*parts, view[start:]]) if parts else records
