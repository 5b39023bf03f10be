"""Locates the batch that contains an offset, and plans the read from there.

The search is one generator that requests bytes, with two drivers. One serves from the page cache on the event
loop and gives up on a miss. The other waits for the disk. Sequential readers need no search.
"""

from collections.abc import Generator
from contextlib import suppress
from typing import Final, NamedTuple

from raftkafka.model.errors import CorruptionError
from raftkafka.ports.disk import Disk, File
from raftkafka.record.header import HEADER_BYTES
from raftkafka.storage.batches import shape_at, walk
from raftkafka.storage.read.lookup import load_indexes
from raftkafka.storage.read.planned_read import BatchPosition, Hints, PlannedRead, ReadResult, read_off_loop
from raftkafka.storage.read.runs import rules_of
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import Segments

SEARCH_BYTES: Final = 8 << 10
"""Twice the default distance between index entries. Reading fewer bytes in vain is cheaper than a search."""


class _Bytes(NamedTuple):
    """A request to the driver: read `size` bytes of `file` at `position`."""

    file: File
    position: int
    size: int


class _Indexes(NamedTuple):
    """A request to the driver: load the indexes of `segment`, or rebuild them if `damaged`."""

    segment: Segment
    damaged: bool


class LogReader:
    """Reads the segments of one log. They may change between the steps of a search, but never during a step."""

    def __init__(self, disk: Disk, segments: Segments, epochs: EpochHistory) -> None:
        self.disk = disk
        self._segments = segments
        self._epochs = epochs
        self._hints = Hints(disk)

    @property
    def changes(self) -> int:
        """Counts truncations and segment removals, which invalidate reads in progress."""
        return self._hints.changes

    def forget(self) -> None:
        """Drop cached positions after a truncation or a segment removal."""
        self._hints.places.clear()
        self._hints.changes += 1

    def plan(self, offset: int, end: int) -> PlannedRead | None:
        """As `LogReads.plan_read`; None when the page cache (or the indexes in memory) cannot answer."""
        place = self._hints.places.get(offset) if offset < end else self._end_of_log(offset)
        if place is None and (place := self._search_cached(offset)) is None:
            return None
        return self._plan(offset, place, end)

    async def read_cold(self, offset: int, *, max_bytes: int, end: int, min_one: bool) -> ReadResult | None:
        """None if the log has changed meanwhile."""
        changes = self.changes
        place = self._hints.places.get(offset) if offset < end else self._end_of_log(offset)
        place = place or await self._search_cold(offset)
        if changes != self.changes:
            return None
        planned = self._plan(offset, place, end)
        if not planned.available_bytes:
            return planned.read_cached(0)
        planned.max_bytes = max_bytes
        await read_off_loop([planned])
        read = planned.outcome()
        if read is not None and read.unfit_bytes and min_one:
            planned.max_bytes = read.unfit_bytes
            await read_off_loop([planned])
            return planned.outcome()
        return read

    def _end_of_log(self, offset: int) -> BatchPosition:
        return self._segments.active, self._segments.active.size, offset

    def _plan(self, offset: int, place: BatchPosition, end: int) -> PlannedRead:
        segments = self._segments
        segment, position, base_offset = place
        if segment is not segments.active:
            while position >= segment.size and (following := segments.after(segment)) is not None:
                segment, position = following, 0
            segments.touch(segment)
        stop = segment.size
        if end < segment.next_offset and stop - position > SEARCH_BYTES:
            stop = self._position_of(end, segment, position)
        rules = rules_of(base_offset, end, segment.next_offset if segments.sparse else 0, self._epochs)
        return PlannedRead(self._hints, offset, segment, position, rules, stop, end <= segment.next_offset)

    def _position_of(self, end: int, segment: Segment, start: int) -> int:
        """Where the batches below `end` stop. In doubt, the size of the segment: the read itself also stops at `end`."""
        place = None
        # Damage after `start` must not keep the batches before it from being served.
        with suppress(CorruptionError):
            place = self._hints.places.get(end) or self._search_cached(end)
        return place[1] if place is not None and place[0] is segment and place[1] > start else segment.size

    def _search_cached(self, offset: int) -> BatchPosition | None:
        search = self._search(offset)
        try:
            wish = next(search)
            while type(wish) is _Bytes and (chunk := wish.file.read_cached(wish.position, wish.size)) is not None:
                wish = search.send(chunk)
        except StopIteration as done:
            return done.value  # type: ignore[no-any-return]
        return None

    async def _search_cold(self, offset: int) -> BatchPosition:
        search = self._search(offset)
        try:
            wish = next(search)
            while True:
                if isinstance(wish, _Bytes):
                    wish = search.send(await self.disk.read_cold(wish.file, wish.position, wish.size))
                else:
                    await load_indexes(self.disk, wish.segment, rebuild=wish.damaged)
                    wish = search.send(b"")
        except StopIteration as done:
            return done.value  # type: ignore[no-any-return]

    def _search(self, offset: int) -> Generator[_Bytes | _Indexes, bytes | memoryview, BatchPosition]:
        segment, changes = self._segments.covering(offset), self.changes
        while (found := segment.position_for(offset)) is None:
            yield _Indexes(segment, False)
        position, indexed = found
        while indexed >= 0:
            chunk = yield _Bytes(segment.opened(), position, HEADER_BYTES)
            batch = shape_at(chunk, 0) if len(chunk) == HEADER_BYTES else None
            if batch is not None and batch.last_offset == indexed:
                break
            yield _Indexes(segment, True)
            position, indexed = segment.position_for(offset) or (0, -1)
        expected = segment.base_offset if indexed < 0 else -1
        self._segments.touch(segment)

        sparse = self._segments.sparse
        while position < segment.size:
            chunk = yield _Bytes(segment.opened(), position, min(SEARCH_BYTES, segment.size - position))
            behind = 0
            for batch in walk(chunk):
                if expected >= 0 and batch.base_offset != expected and not (sparse and batch.base_offset > expected):
                    raise self._hints.damaged(segment, position + batch.position)
                if batch.last_offset >= offset:
                    place = segment, position + batch.position, min(batch.base_offset, offset)
                    return self._hints.remember(offset, place) if changes == self.changes else place
                expected = batch.last_offset + 1
                behind = batch.position + batch.size
            if behind == 0:
                raise self._hints.damaged(segment, position)
            position += behind
        return segment, segment.size, offset
