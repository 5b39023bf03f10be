"""Reads records that lie scattered over a log, such as those of a schedule that are due together."""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import AsyncGenerator, Collection, Sequence
from typing import Final

from raftkafka.client.admin.batches import Batches
from raftkafka.client.types import TopicPartition
from raftkafka.console.context import Context
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.cursor import Cursor, Wanted
from raftkafka.record.header import iter_headers
from raftkafka.record.iterate import Record

FETCH_BYTES: Final = 256 << 10
PORTION_RECORDS: Final = 500
GAP_MAX: Final = 32
"""To decode so many records in between costs less than to begin another portion."""


async def read_at(context: Context, place: TopicPartition, chosen: Collection[int]) -> AsyncGenerator[list[Record]]:
    """The records at these offsets in portions, without those that are deleted meanwhile. Raises ApiError."""
    logs, offsets, at = Batches(await context.admin()), sorted(chosen), 0
    while at < len(offsets):
        try:
            (first,) = [each async for each in logs.between(place, offsets[at], offsets[at] + 1, max_bytes=FETCH_BYTES)]
        except ApiError as error:
            if error.code is not ErrorCode.OFFSET_OUT_OF_RANGE:
                raise
            at = bisect_left(offsets, (await logs.bounds(place)).start, at + 1)
            continue
        fetched = memoryview(first.buffer)
        for position, header in iter_headers(fetched):
            await context.workload.pace.pause()
            while at < len(offsets) and offsets[at] < header.next_offset:
                cursor = Cursor(fetched[position:], offsets[at])
                wanted = Wanted(PORTION_RECORDS, _end_of_run(offsets, at))
                async with context.workload.portion(place, cursor, wanted) as portion:
                    yield [each for each in portion.records if each.offset in chosen]
                at = bisect_left(offsets, cursor.offset, at + 1)


def _end_of_run(offsets: Sequence[int], at: int) -> int:
    """The offset behind the neighbours of `offsets[at]` that one portion reads."""
    end = offsets[at] + 1
    for each in offsets[at + 1 : at + PORTION_RECORDS]:
        if each > end + GAP_MAX or each >= offsets[at] + PORTION_RECORDS:
            break
        end = each + 1
    return end
