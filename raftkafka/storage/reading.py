"""Locates and reads whole batches.

Layer 2. The read logic is one generator that requests bytes, with two drivers. One serves from the page cache on the
event loop and gives up on a miss. The other waits for the disk. Invariants (I15): the checksum, offset and epoch of
every returned batch are verified, and no batch at or above `end` is returned.
"""

from __future__ import annotations

from collections.abc import Generator
from dataclasses import replace
from typing import Final, NamedTuple

from raftkafka.model.errors import CorruptionError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import Offset
from raftkafka.ports.disk import Disk, File
from raftkafka.record.header import HEADER_BYTES
from raftkafka.replica.epochs import EpochHistory
from raftkafka.storage.batches import StoredBatch, shape_at, sound_run, walk
from raftkafka.storage.lookup import load_indexes
from raftkafka.storage.segment import Segment
from raftkafka.storage.segments import Segments

HINTS_MAX: Final = 64


@frozen
class ReadResult:
    """Zero or more consecutive whole batches. A sequential reader continues at `next_offset`."""

    records: bytes | memoryview
    first_offset: Offset
    next_offset: Offset
    ends_segment: bool = False
    """Whether the last batch is the last of its segment. One read never spans two segments."""
    unfit_bytes: int = 0
    """If there are no records because the first batch exceeds the limit: the size of that batch."""


class _Bytes(NamedTuple):
    """A request to the driver: read `size` bytes of `file` at `position`."""

    file: File
    position: int
    size: int


class _Indexes(NamedTuple):
    """A request to the driver: load the indexes of `segment`, or rebuild them if `damaged`."""

    segment: Segment
    damaged: bool


_Reading = Generator[_Bytes | _Indexes, bytes | memoryview, ReadResult]


class LogReader:
    """Reads the segments of one log. They may change between the steps of a read, but never during a step."""

    def __init__(self, disk: Disk, segments: Segments, epochs: EpochHistory) -> None:
        self._disk = disk
        self._segments = segments
        self._epochs = epochs
        # Maps a next offset to the location of its batch, so sequential and tail reads need no index.
        self._hints: dict[int, tuple[Segment, int]] = {}
        self._changes = 0

    @property
    def changes(self) -> int:
        """Counts truncations and segment removals, which invalidate reads in progress."""
        return self._changes

    def forget(self) -> None:
        """Drop cached positions after a truncation or a segment removal."""
        self._hints.clear()
        self._changes += 1

    def read(self, offset: int, *, max_bytes: int, end: int, min_one: bool) -> ReadResult | None:
        """As `Log.read`; None when the page cache (or the indexes in memory) cannot answer."""
        reading = self._reading(offset, max_bytes=max_bytes, end=end, min_one=min_one)
        try:
            wish = next(reading)
            while type(wish) is _Bytes:
                chunk = wish.file.read_cached(wish.position, wish.size)
                if chunk is None:
                    return None
                wish = reading.send(chunk)
        except StopIteration as done:
            return done.value  # type: ignore[no-any-return]
        return None

    async def read_cold(self, offset: int, *, max_bytes: int, end: int, min_one: bool) -> ReadResult:
        reading = self._reading(offset, max_bytes=max_bytes, end=end, min_one=min_one)
        try:
            wish = next(reading)
            while True:
                if isinstance(wish, _Bytes):
                    wish = reading.send(await self._disk.read_cold(wish.file, wish.position, wish.size))
                else:
                    await load_indexes(self._disk, wish.segment, rebuild=wish.damaged)
                    wish = reading.send(b"")
        except StopIteration as done:
            return done.value  # type: ignore[no-any-return]

    def _reading(self, offset: int, *, max_bytes: int, end: int, min_one: bool) -> _Reading:
        hint = self._hints.get(offset)
        expected = -1
        if hint is not None:
            segment, position = hint
            expected = offset
            if position >= segment.size and (following := self._segments.after(segment)) is not None:
                segment, position = following, 0
        else:
            segment = self._segments.covering(offset)
            while (found := segment.position_for(offset)) is None:
                yield _Indexes(segment, False)
            position, indexed = found
            while indexed >= 0:
                chunk = yield _Bytes(segment.opened(), position, HEADER_BYTES)
                batch = shape_at(chunk, 0) if len(chunk) == HEADER_BYTES else None
                if batch is not None and batch.last_offset == indexed:
                    break
                yield _Indexes(segment, True)
                found = segment.position_for(offset)
                position, indexed = found if found is not None else (0, -1)
            if indexed < 0:
                expected = segment.base_offset
        self._segments.touch(segment)

        sparse = self._segments.sparse
        nothing = ReadResult(records=b"", first_offset=Offset(offset), next_offset=Offset(offset))
        count = max(max_bytes, HEADER_BYTES)
        while True:
            if position >= segment.size:
                following = self._segments.after(segment)
                if following is None:
                    return nothing
                segment, position = following, 0
                self._segments.touch(segment)
            chunk = yield _Bytes(segment.opened(), position, min(count, segment.size - position))
            behind = 0
            wanted: StoredBatch | None = None
            for batch in walk(chunk):
                if expected >= 0 and batch.base_offset != expected and not (sparse and batch.base_offset > expected):
                    raise self._damaged(segment, position + batch.position)
                if batch.last_offset >= offset:
                    wanted = batch
                    break
                expected = batch.last_offset + 1
                behind = batch.position + batch.size
            if wanted is None:
                if behind == 0:
                    raise self._damaged(segment, position)
                position += behind
                continue
            if wanted.position + wanted.size > len(chunk):
                # The batch that contains `offset` is larger than what was read.
                position += wanted.position
                if position + wanted.size > segment.size:
                    raise self._damaged(segment, position)
                if wanted.size > max_bytes and not min_one:
                    return replace(nothing, unfit_bytes=wanted.size)
                expected = wanted.base_offset
                count = max(wanted.size, max_bytes)
                continue
            start = wanted.position
            if wanted.base_offset > offset and (not sparse or wanted.last_offset >= segment.next_offset):
                # The checksum does not cover the offset. A gap from compaction never extends past its segment.
                raise self._damaged(segment, position + start)
            run = sound_run(
                chunk,
                start,
                base_offset=wanted.base_offset,
                end=end,
                max_bytes=max_bytes,
                epochs=self._epochs,
                sparse=sparse,
            )
            if run.stop == start:
                # A damaged batch may appear to extend past `end`. Do not mistake it for the end of the log.
                if run.damaged:
                    raise self._damaged(segment, position + start)
                return nothing
            if run.stop - start > max_bytes and not min_one:
                return replace(nothing, unfit_bytes=run.stop - start)
            self._remember(run.next_offset, segment, position + run.stop)
            records = chunk if start == 0 and run.stop == len(chunk) else memoryview(chunk)[start : run.stop]
            return ReadResult(
                records=records,
                first_offset=Offset(wanted.base_offset),
                next_offset=Offset(run.next_offset),
                ends_segment=position + run.stop >= segment.size,
            )

    def _damaged(self, segment: Segment, position: int) -> CorruptionError:
        self._hints.clear()
        return CorruptionError(f"{segment.path} is damaged at position {position}")

    def _remember(self, offset: int, segment: Segment, position: int) -> None:
        hints = self._hints
        if len(hints) >= HINTS_MAX and offset not in hints:
            del hints[next(iter(hints))]
        hints[offset] = (segment, position)
