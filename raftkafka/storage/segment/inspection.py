"""Inspects the files of a segment and reports problems, without opening the log.

Pure: the caller reads the files. This module repairs nothing. It checks the checksum and offset of every
batch, and compares every index entry with the batch it points to. It also reads segments that Kafka wrote.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterator, Sequence
from itertools import accumulate, pairwise
from struct import Struct
from typing import Final, NamedTuple

from raftkafka.model.errors import ApiError, CorruptionError
from raftkafka.record.header import HEADER_BYTES, BatchHeader, crc_ok, read_header
from raftkafka.record.iterate import decode_records
from raftkafka.storage.batches import find_valid

Buffer = bytes | memoryview

LOOK_AHEAD_BYTES: Final = 16 << 20
"""How far past damaged bytes to search for a valid batch."""

_OFFSET_ENTRY: Final = Struct(">II")
_TIME_ENTRY: Final = Struct(">qI")


class Seen(NamedTuple):
    """A batch and its byte position. `problem` describes its defect, or is None."""

    position: int
    header: BatchHeader
    problem: str | None


class Damage(NamedTuple):
    """The bytes at `position` are not a batch, so the rest of the file cannot be parsed reliably."""

    position: int
    problem: str


def batches(content: Buffer, *, base_offset: int) -> Iterator[Seen | Damage]:
    """Yield the batches of the segment that starts at `base_offset`. A `Damage` is always the last item.

    Compaction may have removed batches, so offsets increase but need not be consecutive.
    """
    position, expected = 0, base_offset
    while position < len(content):
        try:
            header = read_header(content, position)
        except CorruptionError:
            yield Damage(position, _what_stands_at(content, position))
            return
        if position + header.batch_size > len(content):
            missing = position + header.batch_size - len(content)
            yield Damage(
                position, f"the file ends {missing} bytes before the batch of offset {header.base_offset} does"
            )
            return
        problem = None
        if not crc_ok(content, position, header.batch_size):
            problem = "the checksum is wrong"
        elif header.base_offset < expected:
            problem = f"offset {header.base_offset} where {expected} or a later one is expected"
        yield Seen(position, header, problem)
        expected = max(expected, header.next_offset)
        position += header.batch_size


def _what_stands_at(content: Buffer, position: int) -> str:
    rest = len(content) - position
    ahead = content[position : position + LOOK_AHEAD_BYTES]
    if rest <= LOOK_AHEAD_BYTES and not any(memoryview(ahead)):
        return f"{rest} bytes of zeros"
    found = find_valid(ahead, 1, offset_min=0) if len(ahead) > HEADER_BYTES else None
    if found is not None:
        return (
            f"no batch begins here; the next valid batch has offset {found.base_offset} at {position + found.position}"
        )
    return f"no batch begins here, {rest} bytes are left"


def records_problem(content: Buffer, seen: Seen) -> str | None:
    """Describe the defect in the records of a batch with a valid checksum, or return None."""
    try:
        records = decode_records(content, seen.position, check_crc=False)
    except (CorruptionError, ApiError) as error:
        return str(error)
    if len(records) != seen.header.records_count:
        return f"{len(records)} records where the header says {seen.header.records_count}"
    offsets = [record.offset for record in records]
    rises = all(one < other for one, other in pairwise(offsets))
    if offsets and not (rises and seen.header.base_offset <= offsets[0] and offsets[-1] <= seen.header.last_offset):
        return "the offsets of its records are not ascending or lie outside the batch"
    return None


def offset_index_problems(content: bytes, seen: Sequence[Seen], *, base_offset: int) -> Iterator[str]:
    """Check an `.index` file: a scan from the position of each entry must find the entry's offset.

    An entry holds the last offset and the start position of one append. A leader appends one batch at a time. Kafka's
    followers and its cleaner append several (`LogSegment.append`).
    """
    if len(content) % _OFFSET_ENTRY.size:
        yield f"{len(content)} bytes are not a whole number of entries"
        return
    places = {each.position: place for place, each in enumerate(seen)}
    entries = list(offset_entries(content))
    before = (-1, -1)
    for number, (relative, position) in enumerate(entries):
        if relative <= before[0] or position <= before[1]:
            yield f"entry {number} (offset {base_offset + relative}, position {position}) is out of order"
        before = (relative, position)
        place = places.get(position)
        if place is None:
            yield f"entry {number}: no batch begins at position {position}"
            continue
        following = entries[number + 1][1] if number + 1 < len(entries) else None
        if not _ends_append(seen, place, following, base_offset + relative):
            yield (
                f"entry {number}: the batch at position {position} ends with offset {seen[place].header.last_offset}, "
                f"not with {base_offset + relative}"
            )


def _ends_append(seen: Sequence[Seen], place: int, following: int | None, offset: int) -> bool:
    """Whether `offset` ends a batch between `seen[place]` and `following`, the position of the next entry."""
    for at in range(place, len(seen)):
        header = seen[at].header
        if header.last_offset >= offset:
            # If Kafka's cleaner removes records from a batch, it indexes the offset of the last remaining record.
            is_reduced = header.records_count <= header.last_offset_delta and header.base_offset <= offset
            return header.last_offset == offset or is_reduced
        if following is not None and seen[at].position + header.batch_size >= following:
            return False
    return False


def time_index_problems(content: bytes, seen: Sequence[Seen], *, base_offset: int) -> Iterator[str]:
    """Check a `.timeindex` file: every entry must hold the largest timestamp up to its offset."""
    if len(content) % _TIME_ENTRY.size:
        yield f"{len(content)} bytes are not a whole number of entries"
        return
    ends = [each.header.last_offset for each in seen]
    largest = list(accumulate([each.header.max_timestamp for each in seen], max))
    # Kafka counts a batch emptied by compaction when it rebuilds the index, but not when it writes the segment.
    of_records = list(
        accumulate([each.header.max_timestamp if each.header.records_count else -1 for each in seen], max)
    )
    before = (-1 << 63, -1)
    for number, (timestamp, relative) in enumerate(time_entries(content)):
        offset = base_offset + relative
        if timestamp <= before[0] or relative < before[1]:
            yield f"entry {number} (timestamp {timestamp}, offset {offset}) is out of order"
        before = (timestamp, relative)
        place = bisect_left(ends, offset)
        if place == len(ends) or seen[place].header.base_offset > offset:
            yield f"entry {number}: no batch has offset {offset}"
        elif timestamp not in (largest[place], of_records[place]):
            yield f"entry {number}: the largest timestamp up to offset {offset} is {largest[place]}, not {timestamp}"


def offset_entries(content: bytes) -> Iterator[tuple[int, int]]:
    """Yield (relative offset, position), ignoring the zeros that a running Kafka preallocates."""
    yield from _OFFSET_ENTRY.iter_unpack(_without_room(content, _OFFSET_ENTRY.size))


def time_entries(content: bytes) -> Iterator[tuple[int, int]]:
    """Yield (timestamp in milliseconds, relative offset), ignoring preallocated zeros."""
    yield from _TIME_ENTRY.iter_unpack(_without_room(content, _TIME_ENTRY.size))


def _without_room(content: bytes, entry_bytes: int) -> bytes:
    """The complete entries without trailing zero padding. The first entry may itself be all zeros."""
    used = len(content.rstrip(b"\0"))
    if used <= entry_bytes and len(content) > entry_bytes:
        return b"" if not used else content[:entry_bytes]
    whole = len(content) // entry_bytes * entry_bytes
    return content[: min(-(-used // entry_bytes) * entry_bytes, whole) or whole]
