"""Finding one batch in a segment: by offset for a truncation, by timestamp for ListOffsets.

Most searches read little (an index entry, then headers), so they read on the loop. A long one pauses between
two reads if its caller allows that (`pausing`).
Invariant (I15): only a wrong checksum or header is damage. Records that cannot be decoded were sent that way.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import partial
from typing import Final, NoReturn

from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.model.ids import LeaderEpoch, Offset, TimestampMs
from raftkafka.ports.disk import Disk
from raftkafka.record.compression import UNFOLDED_BYTES_MAX
from raftkafka.record.header import HEADER_BYTES, ZSTD, read_header
from raftkafka.record.iterate import decode_records
from raftkafka.record.rewrite import section_of
from raftkafka.record.scanning import TIME_MAX, TIME_MIN
from raftkafka.record.searching import find_time
from raftkafka.storage.batches import StoredBatch, content_ok, shape_at, walk
from raftkafka.storage.segment.index import RELATIVE_MAX
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.steps import RunsSteps, at_once

HEADERS_CHUNK_BYTES: Final = 64 << 10
REBUILD_CHUNK_BYTES: Final = 256 << 10
LIGHT_BYTES: Final = 2 << 20
LIGHT_ZSTD_BYTES: Final = 256 << 10
"""The stored size. zstd cannot stop halfway, and takes about 15 ms for so many bytes of empty frames."""

_InBatch = tuple[int, int] | None
Finished = dict[tuple[object, ...], _InBatch]

_FINISHED: Final[ContextVar[Finished | None]] = ContextVar("finished heavy searches", default=None)
_PAUSE: Final[ContextVar[Callable[[Segment], None] | None]] = ContextVar("pause of a search", default=None)


class HeavySearchError(Exception):
    """A batch decompresses to more than `LIGHT_BYTES`, or may take long for another reason. See `only_light`."""

    def finish(self) -> Finished:
        """Search the batch. This uses nothing but a copy of its bytes, so it may run in a thread."""
        return {self.args: search_batch(*self.args, is_light=False)}


@contextmanager
def only_light(finished: Finished) -> Iterator[None]:
    """Searches raise HeavySearchError instead of holding the loop. The caller adds its `finish` to `finished`, and retries."""
    token = _FINISHED.set(finished)
    try:
        yield
    finally:
        _FINISHED.reset(token)


@contextmanager
def pausing(pause: Callable[[Segment], None]) -> Iterator[None]:
    """Searches call `pause` between two reads. It raises if the segment is no longer what it was, except for appends.

    Truncation and retention use the same searches, and must stay atomic.
    """
    token = _PAUSE.set(pause)
    try:
        yield
    finally:
        _PAUSE.reset(token)


def between_reads(segment: Segment) -> None:
    """Pause if that is allowed. Indexes that others have unloaded meanwhile are loaded again."""
    if (pause := _PAUSE.get()) is not None:
        was_loaded = segment.index is not None
        pause(segment)
        if was_loaded:
            require_indexes(segment)


def headers_from(segment: Segment, position: int) -> Iterator[tuple[int, StoredBatch]]:
    """(position in the file, batch) for each batch from `position` on; only the bytes around headers are read.

    Raises:
        CorruptionError: a batch header is invalid.
    """
    end = segment.size
    while position < end:
        chunk = segment.opened().read(position, min(HEADERS_CHUNK_BYTES, end - position))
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
        between_reads(segment)


def require_indexes(segment: Segment) -> None:
    """Load the indexes of `segment` from their files, or rebuild them from the batch headers."""
    if segment.index is None and not segment.load_indexes():
        rebuild_indexes(segment)


def rebuild_indexes(segment: Segment) -> None:
    """Rebuild the indexes from the batch headers, reading on the event loop.

    Raises:
        CorruptionError: a batch header is invalid.
    """
    rebuilt = segment.rebuilding = segment.rebuilding or segment.without_indexes()
    while (position := rebuilt.size) < segment.size:
        chunk = segment.opened().read(position, min(HEADERS_CHUNK_BYTES, segment.size - position))
        if not _note_headers(rebuilt, chunk, segment.size):
            segment.rebuilding = None
            raise CorruptionError(f"{segment.path} is damaged at position {position}")
        between_reads(segment)
        if segment.rebuilding is not rebuilt:
            require_indexes(segment)  # another reader has finished
            return
    segment.adopt_indexes(rebuilt)


async def load_indexes(disk: Disk, segment: Segment, *, rebuild: bool, run: RunsSteps = at_once) -> None:
    """Load the indexes of `segment`, or rebuild them off the loop if the files are unusable.

    A rebuild stops at the first damaged batch. The read that reaches that batch reports the damage. After a truncation
    the indexes may still be missing.
    """
    if not rebuild and segment.load_indexes():
        return
    rebuilt = segment.rebuilding = segment.rebuilding or segment.without_indexes()

    def note(chunk: bytes, position: int) -> bool:
        is_outdated = segment.rebuilding is not rebuilt or rebuilt.size != position
        return is_outdated or _note_headers(rebuilt, chunk, segment.size)

    while (position := rebuilt.size) < segment.size:
        chunk = await disk.read_cold(segment.opened(), position, min(REBUILD_CHUNK_BYTES, segment.size - position))
        is_sound = await run(partial(note, chunk, position))
        if segment.rebuilding is not rebuilt:
            return
        if not is_sound:
            break
    segment.adopt_indexes(rebuilt)


def _note_headers(rebuilt: Segment, chunk: bytes, size: int) -> bool:
    """Index the batches of `chunk`, which begins at the end of `rebuilt`. Return False if the first one is damaged."""
    position = rebuilt.size
    for batch in walk(chunk):
        # The checksum does not cover the offset, and the index cannot hold a damaged one.
        if rebuilt.size + batch.size > size or not 0 <= batch.last_offset - rebuilt.base_offset <= RELATIVE_MAX:
            break
        rebuilt.note_stored(batch, rebuilt.size)
    return rebuilt.size > position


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
        segment.note_timestamp(batch.size, batch.last_offset, batch.max_timestamp)


def locate(segment: Segment, offset: int) -> tuple[int, int] | None:
    """The position of the batch that contains `offset`, and the end offset of the batch before it.

    If compaction has removed that batch, the next one counts. None when the segment ends before `offset`.
    """
    end = segment.base_offset
    # The search begins at an earlier batch, because compaction may have left a gap between the two.
    for at, batch in headers_from(segment, search_from(segment, offset - 1)):
        if batch.last_offset >= offset:
            return at, end
        end = batch.last_offset + 1
    return None


Found = tuple[TimestampMs, Offset, LeaderEpoch]


def offset_for_timestamp(segment: Segment, timestamp_ms: int, *, start: int, end: int) -> Found | None:
    """The first record of `segment` in [start, end) with a timestamp >= `timestamp_ms`."""
    if segment.max_timestamp < timestamp_ms or segment.next_offset <= start:
        return None
    require_indexes(segment)
    relative = max(_before(segment, timestamp_ms), start - segment.base_offset)
    begin = search_from(segment, segment.base_offset + relative)
    for position, batch in headers_from(segment, _past_older(segment, timestamp_ms, begin)):
        if batch.base_offset >= end:
            return None
        if batch.max_timestamp >= timestamp_ms and batch.last_offset >= start:
            found = _find_in(segment, position, batch, start, timestamp_ms)
            if found is not None and found[0] >= timestamp_ms:
                return found if found[1] < end else None
    return None


def _past_older(segment: Segment, timestamp_ms: int, begin: int) -> int:
    """Skip a long run of batches from `begin` on that did not raise the largest timestamp, and so have no time entries.

    The next entry was written together with an offset entry. All batches up to the offset entry before it are older.
    """
    assert segment.time_index is not None
    newer_ms, relative = segment.time_index.ceiling(timestamp_ms) or (
        segment.max_timestamp,
        segment.max_timestamp_offset - segment.base_offset,
    )
    offset = segment.base_offset + relative
    if (segment.position_for(offset - 1) or (0,))[0] <= begin + HEADERS_CHUNK_BYTES or not _carries(
        segment, offset, newer_ms
    ):
        return begin
    position = search_from(segment, offset - 1)
    return position if next(headers_from(segment, position))[1].max_timestamp < timestamp_ms else begin


def _carries(segment: Segment, offset: int, timestamp_ms: int) -> bool:
    """Whether the batch at `offset` has this largest timestamp, as an entry of the time index says."""
    found = locate(segment, offset)
    return found is not None and next(headers_from(segment, found[0]))[1].max_timestamp == timestamp_ms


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
    own = _find_in(segment, position, batch, start, TIME_MAX)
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
    if _carries(segment, segment.max_timestamp_offset, segment.max_timestamp):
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
    if entry is None or _carries(segment, segment.base_offset + relative, entry[0]):
        return relative
    rebuild_indexes(segment)
    return segment.time_index.before(timestamp_ms)


def _find_in(segment: Segment, position: int, batch: StoredBatch, start: int, since_ms: int) -> Found | None:
    """The first of `records_from` with a timestamp >= `since_ms`, or else the first newest. No record is decoded."""
    content = _content(segment, position, batch)
    wanted, finished = (content, start - batch.base_offset, since_ms), _FINISHED.get()
    found = (
        finished[wanted] if finished and wanted in finished else search_batch(*wanted, is_light=finished is not None)
    )
    if found is None:
        time_ms, offset = batch.max_timestamp, min(max(batch.base_offset, start), batch.last_offset)
    elif found[1] < 0:
        return None
    else:
        time_ms, offset = found[0], batch.base_offset + found[1]
    return (TimestampMs(time_ms), Offset(offset), LeaderEpoch(batch.leader_epoch)) if offset >= start else None


def search_batch(content: bytes, from_delta: int, since_ms: int, *, is_light: bool) -> _InBatch:
    """`find_time` for a whole batch; None if it cannot be decoded. If `is_light`, may raise HeavySearchError."""

    def give_up() -> NoReturn:
        raise HeavySearchError(content, from_delta, since_ms) from None

    try:
        header = read_header(content)
        if is_light and header.compression == ZSTD and len(content) > LIGHT_ZSTD_BYTES:
            give_up()
        max_bytes = LIGHT_BYTES if is_light else UNFOLDED_BYTES_MAX
        section = (
            section_of(content, header, max_bytes=max_bytes, between=give_up if is_light else None)
            if header.compression
            else memoryview(content)[HEADER_BYTES:]
        )
        found = find_time(header, section, from_delta, TIME_MIN if header.has_log_append_time else since_ms)
    except ApiError as error:
        if is_light and error.code is ErrorCode.RECORD_LIST_TOO_LARGE:
            give_up()
        return None
    except CorruptionError:
        return None
    return (header.max_timestamp, found[1]) if found is not None and header.has_log_append_time else found


def _content(segment: Segment, position: int, batch: StoredBatch) -> bytes:
    content = segment.opened().read(position, batch.size)
    whole = shape_at(content, 0) if len(content) == batch.size else None
    if whole is None or not content_ok(content, whole):
        raise CorruptionError(f"{segment.path} is damaged at position {position}")
    return content


def records_from(segment: Segment, position: int, batch: StoredBatch, start: int) -> Iterator[Found]:
    """The records of a batch from the offset `start` on. A batch that cannot be decoded counts as one record."""
    content = _content(segment, position, batch)
    try:
        records = [(each.timestamp_ms, each.offset) for each in decode_records(content, check_crc=False)]
    except ApiError, CorruptionError:
        records = [(batch.max_timestamp, min(max(batch.base_offset, start), batch.last_offset))]
    for time_ms, offset in records:
        if offset >= start:
            yield TimestampMs(max(TIME_MIN, min(time_ms, TIME_MAX))), Offset(offset), LeaderEpoch(batch.leader_epoch)
