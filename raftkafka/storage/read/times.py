"""Finds records by time in a whole log, also where batch headers state a wrong largest timestamp.

Earlier releases stored that field as the producer sent it, and some clients leave it at -1. The time index knows
only the stated values. So a lookup compares a few headers of a segment with their records. If one is wrong, it also
searches by the first timestamp of each batch, which assumes that times ascend except within `WINDOW_BYTES`. Reading all
records would be exact, but would stall the event loop.

A search by time hands a batch that decompresses to more than 2 MiB to a thread, and then starts again.

A batch that cannot be decoded counts as one record.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator
from itertools import chain, islice, takewhile
from operator import attrgetter, itemgetter
from typing import Final

from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.record.header import DELETE_HORIZON, HEADER_BYTES, LOG_APPEND_TIME, read_header
from raftkafka.record.rewrite import section_of
from raftkafka.record.scanning import MALFORMED, TIME_MAX, TIME_MIN, Scan
from raftkafka.storage.batches import walk
from raftkafka.storage.read import lookup
from raftkafka.storage.read.lookup import Found
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import Segments

WINDOW_BYTES: Final = 64 << 10
SAMPLE_BYTES: Final = 16 << 10
SAMPLE_BATCHES: Final = 32
_SAMPLE_UNFOLDED_BYTES: Final = 256 << 10


def first_since(segments: Segments, timestamp_ms: int, *, start: int, end: int) -> Found | None:
    """The first record in [start, end) with a timestamp >= `timestamp_ms`."""
    overlapping = _overlapping(segments, start, end)
    for at, segment in enumerate(overlapping, 1):
        if at < len(overlapping) and all(
            0 <= each.max_timestamp < timestamp_ms for each in overlapping[at - 1 : at + 1]
        ):
            continue  # even the next segment is too old
        segments.touch(segment)
        lookup.between_reads(segment)
        found = lookup.offset_for_timestamp(segment, timestamp_ms, start=start, end=end)
        if _has_wrong_headers(segment):
            below = end if found is None else found[1]
            near = _near(segment, _first_begun_since(segment, timestamp_ms, start, below), start, below)
            found = next((each for each in near if each[0] >= timestamp_ms), found)
        if found is not None:
            return found
    return None


def newest(segments: Segments, *, start: int, end: int) -> Found | None:
    """The first of the records in [start, end) that have the largest timestamp."""
    best: Found | None = None
    overlapping = _overlapping(segments, start, end)
    # The sort is stable, so the earlier of two segments with the same timestamp comes first.
    for segment in sorted(overlapping, key=attrgetter("max_timestamp"), reverse=True):
        if best is not None and (segment.max_timestamp, -segment.base_offset) <= (best[0], -best[1]):
            break
        segments.touch(segment)
        lookup.between_reads(segment)
        found = lookup.max_timestamp_offset(segment, start=start, end=end)
        if found is not None and (best is None or (found[0], -found[1]) > (best[0], -best[1])):
            best = found
    if overlapping:
        segments.touch(last := overlapping[-1])
        if _has_wrong_headers(last):
            timed = (each for each in _near(last, end - 1, start, end) if each[0] >= 0)
            best = max(chain(() if best is None else (best,), timed), key=itemgetter(0), default=None)
    return best


def hides_record(segments: Segments, segment: Segment, *, since_ms: int, until_ms: int) -> bool:
    """Whether `segment` ends with a record from that period, although its headers state only earlier times."""
    segments.touch(segment)
    if not segment.size or not _has_wrong_headers(segment):
        return False
    last = _near(segment, segment.next_offset - 1, segment.base_offset, segment.next_offset)
    return any(since_ms <= each[0] <= until_ms for each in last)


def _overlapping(segments: Segments, start: int, end: int) -> list[Segment]:
    return [each for each in segments if each.size and each.next_offset > start and each.base_offset < end]


def _has_wrong_headers(segment: Segment) -> bool:
    """Whether one of the first or last batches of `segment` misstates its largest timestamp."""
    if _is_wrong_from(segment, 0):
        return True
    if segment.max_timestamp < 0:
        return False
    lookup.require_indexes(segment)
    position = lookup.search_from(segment, segment.next_offset - 1)
    return position > 0 and _is_wrong_from(segment, position)


def _is_wrong_from(segment: Segment, position: int) -> bool:
    sample = memoryview(segment.opened().read(position, min(SAMPLE_BYTES, segment.size - position)))
    return any(_is_wrong(sample[each.position :][: each.size]) for each in islice(walk(sample), SAMPLE_BATCHES))


def _is_wrong(batch: memoryview) -> bool:
    """`batch` may be cut off. Damage is not reported here, but by the code that returns a record."""
    try:
        header = read_header(batch)
        if header.attributes & (LOG_APPEND_TIME | DELETE_HORIZON) or not header.records_count:
            return False
        if len(batch) < header.batch_size:
            return header.max_timestamp == -1 and header.base_timestamp >= 0
        section = section_of(batch, header, max_bytes=_SAMPLE_UNFOLDED_BYTES)
    except ApiError:
        return header.max_timestamp == -1 and header.base_timestamp >= 0
    except CorruptionError:
        return False
    found = Scan(section)
    found.expect(header.records_count, header.last_offset_delta, header.base_timestamp, TIME_MIN, TIME_MAX, False)
    return found.run() != MALFORMED and found.largest_ms != header.max_timestamp


def _first_begun_since(segment: Segment, timestamp_ms: int, start: int, end: int) -> int:
    """An offset in the first indexed batch that begins at `timestamp_ms` or later, or else the last offset."""

    def begun_ms(offset: int) -> int:
        header = read_header(segment.opened().read(lookup.search_from(segment, offset), HEADER_BYTES))
        return header.max_timestamp if header.attributes & (LOG_APPEND_TIME | DELETE_HORIZON) else header.base_timestamp

    lookup.require_indexes(segment)
    offsets = range(max(start, segment.base_offset), min(end, segment.next_offset))
    return min(offsets.start + bisect_left(offsets, timestamp_ms, key=begun_ms), offsets.stop - 1)


def _near(segment: Segment, offset: int, start: int, end: int) -> Iterator[Found]:
    """The records in [start, end) of the batches from `WINDOW_BYTES` before `offset` to as many after it."""
    lookup.require_indexes(segment)
    middle = lookup.search_from(segment, offset)
    located = lookup.locate(segment, offset)
    stop = (segment.size if located is None else located[0]) + WINDOW_BYTES
    offsets = range(segment.base_offset, segment.next_offset)
    within = bisect_left(offsets, middle - WINDOW_BYTES, key=lambda each: (segment.position_for(each) or (0,))[0])
    begin = lookup.search_from(segment, max(start, offsets.start + within - 1))
    for position, batch in lookup.headers_from(segment, begin):
        if position > stop or batch.base_offset >= end:
            return
        if batch.last_offset >= start:
            lookup.between_reads(segment)
            yield from takewhile(lambda each: each[1] < end, lookup.records_from(segment, position, batch, start))
