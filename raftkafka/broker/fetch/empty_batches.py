"""Continues a consumer's read past segments that have only empty batches, as compaction and restores leave them.

Layer 3. librdkafka takes a response without a record for a sign that its fetch size is too small. It doubles that size,
and reports MSG_SIZE_TOO_LARGE after about ten such responses. Invariant: the empty batches stay in the response, because
a link that copies the log needs their producer sequences.
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.ids import Offset
from raftkafka.record.header import HEADER_BYTES, iter_headers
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
    parts = [first.records]
    left_bytes = max_bytes - len(first.records)
    last = first
    while last.ends_segment and last.next_offset < end and len(parts) <= SEGMENTS_MAX and _has_no_record(last):
        following = await reads.read_cold(last.next_offset, max_bytes=left_bytes, end=end, min_one=False)
        # After a truncation, the batches that follow may belong to another history.
        if changes != reads.changes or not following.records:
            break
        last = following
        parts.append(last.records)
        left_bytes -= len(last.records)
    if last is first:
        return first
    return ReadResult(b"".join(parts), first.first_offset, last.next_offset, last.ends_segment)


def _has_no_record(read: ReadResult) -> bool:
    return not any(header.records_count for _, header in iter_headers(read.records))
