"""Finding one batch in a segment: by offset for a truncation, by timestamp for ListOffsets.

Layer 2. These are rare and read little (an index entry, then headers), so they read on the loop, in bounded steps.
Invariant (I15): only a wrong checksum or header is damage. Records that cannot be decoded were sent that way.
"""

from __future__ import annotations

from collections.abc import Iterator
from operator import itemgetter
from typing import Final

from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.model.ids import LeaderEpoch, Offset, TimestampMs
from raftkafka.record.header import HEADER_BYTES
from raftkafka.record.iterate import decode_records
from raftkafka.record.scanning import TIME_MAX, TIME_MIN
from raftkafka.storage.batches import StoredBatch, content_ok, shape_at
from raftkafka.storage.segment import Segment

HEADERS_CHUNK_BYTES: Final = 64 << 10


def headers_from(segment: Segment, position: int) -> Iterator[tuple[int, StoredBatch]]:
    """(position in the file, batch) for each batch from `position` on; only the bytes around headers are read.

    Raises:
        CorruptionError: a batch header is invalid.
    """
    file, end = segment.opened(), segment.size
    while position < end:
        chunk = file.read(position, min(HEADERS_CHUNK_BYTES, end - position))
        within = 0
        while within + HEADER_BYTES <= len(chunk):
            batch = shape_at(chunk, within)
            if batch is None or position + within + batch.size > end:
                raise CorruptionError(f"{segment.path} is damaged at position {position + within}")
            yield position + within, batch
            within += batch.size
        if within == 0:
            raise CorruptionError(f"{segment.path} is damaged at position {position}")
        position += within


def require_indexes(segment: Segment) -> None:
    """Load the indexes of `segment` from their files, or rebuild them from the batch headers."""
    if segment.index is None and not segment.load_indexes():
        rebuild_indexes(segment)


def rebuild_indexes(segment: Segment) -> None:
    """Rebuild the indexes from the batch headers. This rare repair runs on the event loop."""
    rebuilt = segment.without_indexes()
    for position, batch in headers_from(segment, 0):
        rebuilt.note(batch, position)
    segment.adopt_indexes(rebuilt)


def first_timestamp(segment: Segment) -> int:
    """The largest timestamp in the first batch, which determines the segment's age. -1 if the batch has none."""
    if segment.first_timestamp is None:
        segment.note_first(segment.opened().read(0, HEADER_BYTES))
    assert segment.first_timestamp is not None
    return segment.first_timestamp


def cut(segment: Segment, position: int, next_offset: int) -> None:
    """Truncate `segment` at `position`, where `next_offset` begins. Update its indexes and largest timestamp."""
    segment.truncate(position, next_offset)
    for _, batch in headers_from(segment, search_from(segment, next_offset - 1)):
        segment.note_timestamp(batch)


def locate(segment: Segment, offset: int) -> tuple[int, int] | None:
    """(position, base offset) of the batch that contains `offset`; None when the segment ends before it.

    If compaction has removed that batch, return the position of the next batch and the end offset of the previous one.
    """
    end = segment.base_offset
    for at, batch in headers_from(segment, search_from(segment, offset)):
        if batch.last_offset >= offset:
            return at, batch.base_offset if batch.base_offset <= offset else end
        end = batch.last_offset + 1
    return None


Found = tuple[TimestampMs, Offset, LeaderEpoch]


def offset_for_timestamp(segment: Segment, timestamp_ms: int, *, start: int, end: int) -> Found | None:
    """The first record of `segment` in [start, end) with a timestamp >= `timestamp_ms`."""
    if segment.max_timestamp < timestamp_ms or segment.next_offset <= start:
        return None
    require_indexes(segment)
    relative = max(_before(segment, timestamp_ms), start - segment.base_offset)
    for position, batch in headers_from(segment, search_from(segment, segment.base_offset + relative)):
        if batch.base_offset >= end:
            return None
        if batch.max_timestamp >= timestamp_ms and batch.last_offset >= start:
            for found in records_from(segment, position, batch, start):
                if found[0] >= timestamp_ms:
                    return found if found[1] < end else None
    return None


def max_timestamp_offset(segment: Segment, *, start: int, end: int) -> Found | None:
    """The first of the records of `segment` in [start, end) that carry the largest timestamp."""
    if segment.size == 0 or segment.base_offset >= end or segment.next_offset <= start:
        return None
    require_indexes(segment)
    assert segment.time_index is not None
    # The time index covers the batches up to an offset index entry. Read the few headers after that entry.
    newest, relative = segment.time_index.floor(end - 1 - segment.base_offset) or (-1, -1)
    best, begin = segment.base_offset + relative, min(end, segment.next_offset) - 1
    if best < start:
        newest, best, begin = -1, -1, start
    for _, batch in headers_from(segment, search_from(segment, begin)):
        if batch.base_offset >= end:
            break
        if batch.max_timestamp > newest and batch.last_offset >= start and batch.size > HEADER_BYTES:
            newest, best = batch.max_timestamp, batch.last_offset
    found = locate(segment, best)
    if best < 0 or found is None:
        return None
    position, batch = next(headers_from(segment, found[0]))
    own = max(records_from(segment, position, batch, start), key=itemgetter(0), default=None)
    if batch.base_offset >= start:
        return own
    # The log starts inside this batch, so the batch's largest timestamp may belong to a deleted record.
    rest = max_timestamp_offset(segment, start=batch.last_offset + 1, end=end)
    return own if rest is None or (own is not None and own[0] >= rest[0]) else rest


def newest_is_true(segment: Segment) -> bool:
    """Verify the segment's largest timestamp against the batch that should carry it.

    Retention calls this so that a flipped bit in a time index cannot delete a segment. On a mismatch, rebuild the
    indexes and return False.
    """
    require_indexes(segment)
    if segment.max_timestamp < 0:
        return True  # no record has a timestamp, so the time of the last append applies
    found = locate(segment, segment.max_timestamp_offset)
    if found is not None and next(headers_from(segment, found[0]))[1].max_timestamp == segment.max_timestamp:
        return True
    rebuild_indexes(segment)
    return False


def search_from(segment: Segment, offset: int) -> int:
    """The position at which to start searching for `offset`, from a verified index entry."""
    found = segment.position_for(offset)
    if found is None or found[1] < 0:
        return 0
    header = segment.opened().read(found[0], HEADER_BYTES)
    batch = shape_at(header, 0) if len(header) == HEADER_BYTES else None
    if batch is not None and batch.last_offset == found[1]:
        return found[0]
    rebuild_indexes(segment)
    found = segment.position_for(offset)
    return 0 if found is None else found[0]


def _before(segment: Segment, timestamp_ms: int) -> int:
    """Like `TimeIndex.before`, but verify the entry against its batch."""
    assert segment.time_index is not None
    relative = segment.time_index.before(timestamp_ms)
    entry = segment.time_index.floor(relative) if relative else None
    if entry is None:
        return relative
    found = locate(segment, segment.base_offset + relative)
    if found is not None and next(headers_from(segment, found[0]))[1].max_timestamp == entry[0]:
        return relative
    rebuild_indexes(segment)
    return segment.time_index.before(timestamp_ms)


def records_from(segment: Segment, position: int, batch: StoredBatch, start: int) -> Iterator[Found]:
    """The records of a batch from the offset `start` on. A batch that cannot be decoded counts as one record."""
    content = segment.opened().read(position, batch.size)
    whole = shape_at(content, 0) if len(content) == batch.size else None
    if whole is None or not content_ok(content, whole):
        raise CorruptionError(f"{segment.path} is damaged at position {position}")
    try:
        records = [(each.timestamp_ms, each.offset) for each in decode_records(content, check_crc=False)]
    except (ApiError, CorruptionError):
        records = [(batch.max_timestamp, min(max(batch.base_offset, start), batch.last_offset))]
    for time_ms, offset in records:
        if offset >= start:
            yield TimestampMs(max(TIME_MIN, min(time_ms, TIME_MAX))), Offset(offset), LeaderEpoch(batch.leader_epoch)
