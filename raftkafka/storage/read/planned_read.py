"""Reads whole batches from a known position, on the event loop or in threads.

Layer 2. Invariants (I15): the checksum, offset and epoch of every returned batch are verified by this very read, and no
batch at or above the end offset is returned. A plan is void once its log was truncated or has lost a segment.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final

from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.model.file_region import FileRegion
from raftkafka.model.frozen import frozen, mutable
from raftkafka.model.ids import Offset
from raftkafka.ports.disk import Bytes, Disk, Run, RunRead, Stretch
from raftkafka.record.header import HEADER_BYTES
from raftkafka.storage.batches import BATCH_BYTES_MAX
from raftkafka.storage.read.runs import DAMAGED
from raftkafka.storage.segment.segment import Segment

HINTS_MAX: Final = 64

Place = tuple[Segment, int, int]
"""A segment, the position of a batch in it, and the offset at which that batch begins unless it follows a gap."""


@frozen
class ReadResult:
    """Zero or more consecutive whole batches. A sequential reader continues at `next_offset`."""

    records: bytes | memoryview
    """A `FileRegion` stands for them if the caller has allowed that."""
    first_offset: Offset
    next_offset: Offset
    ends_segment: bool = False
    """Whether the last batch is the last of its segment. One read never spans two segments."""
    unfit_bytes: int = 0
    """If there are no records because the first batch exceeds the limit: the size of that batch."""


class Hints:
    """What the reads of one log share. `places` has the offsets at which reads have begun or ended, so that sequential
    and tail reads need no index. It says where batches are, never that they are sound.
    """

    __slots__ = ("changes", "disk", "places", "sound_run")

    def __init__(self, disk: Disk, sound_run: Callable[[Bytes, bytes], Run]) -> None:
        self.disk = disk
        self.sound_run = sound_run
        self.places: dict[int, Place] = {}
        self.changes = 0

    def remember(self, offset: int, place: Place) -> Place:
        places = self.places
        places[offset] = place
        if len(places) > HINTS_MAX:
            del places[next(iter(places))]
        return place

    def damaged(self, segment: Segment, position: int) -> CorruptionError:
        self.places.clear()
        return CorruptionError(f"{segment.path} is damaged at position {position}")


@mutable
class PlannedRead:
    """The batches of one segment from `offset` on, not yet read. Only `max_bytes` and `keeps` are for callers to set."""

    hints: Hints
    changes: int
    offset: Any
    segment: Segment
    position: int
    rules: bytes
    available_bytes: int
    reaches_end: bool
    """Whether no later segment has records below the end offset."""
    max_bytes: int = 0
    """The limit for `read_on_loop` and `read_off_loop`."""
    keeps: bool = True
    """Whether the records must be bytes. Otherwise they may stay in their file, as a region."""
    read: RunRead | CorruptionError | None = None
    """What these two functions have found. `outcome` interprets it."""

    def outcome(self) -> ReadResult | None:
        """The result of `read_on_loop` or `read_off_loop`. None if the plan is void or was not carried out. Raises as
        `read_cached`.
        """
        read = self.read
        if read is None or self.changes != self.hints.changes:
            return None
        if isinstance(read, tuple):
            return self.result(read[0], read[1], self.max_bytes)
        raise read

    def read_cached(self, max_bytes: int) -> ReadResult | None:
        """Read at most `max_bytes` now. None on a page cache miss.

        Raises:
            CorruptionError: the first batch is damaged.
            StorageError: a disk operation failed.
        """
        size = self.available_bytes
        if not size:
            return self._nothing(0)
        if size > max_bytes:
            size = self._size(max_bytes)
        segment = self.segment
        chunk = (segment.file or segment.opened()).read_cached(self.position, size)
        return None if chunk is None else self.result(self.hints.sound_run(chunk, self.rules), chunk, max_bytes)

    def _size(self, max_bytes: int) -> int:
        size = max_bytes if max_bytes > HEADER_BYTES else HEADER_BYTES  # noqa: FURB136 - `max` is five times slower
        return size if size < self.available_bytes else self.available_bytes  # noqa: FURB136

    def result(self, run: Run, records: Any, max_bytes: int) -> ReadResult:
        """Interpret the run that was found in `records`. Raises as `read_cached`."""
        first_offset: Any
        next_offset: Any
        size, first_offset, next_offset, following = run
        if size > max_bytes:
            return self._nothing(size)
        if not size:
            could_fit = 0 < following <= self._size(max_bytes)
            if following == DAMAGED or could_fit or following > min(self.available_bytes, BATCH_BYTES_MAX):
                raise self.hints.damaged(self.segment, self.position)
            return self._nothing(following)
        segment, stop = self.segment, self.position + size
        self.hints.remember(next_offset, (segment, stop, next_offset))
        if type(records) is not FileRegion and size != len(records):
            records = memoryview(records)[:size]
        return ReadResult(
            records=records, first_offset=first_offset, next_offset=next_offset, ends_segment=stop >= segment.size
        )

    def _nothing(self, unfit_bytes: int) -> ReadResult:
        return ReadResult(records=b"", first_offset=self.offset, next_offset=self.offset, unfit_bytes=unfit_bytes)


def read_on_loop(plans: Sequence[PlannedRead]) -> None:
    """Carry out those plans on one disk whose bytes are in the page cache."""
    valid, stretches = _stretches(plans)
    if valid:
        for each, read in zip(valid, valid[0].hints.disk.read_cached_runs(stretches), strict=True):
            each.read = read


async def read_off_loop(plans: Sequence[PlannedRead]) -> None:
    """Carry out plans on one disk with one switch to a thread."""
    valid, stretches = _stretches(plans)
    if valid:
        for each, read in zip(valid, await valid[0].hints.disk.read_runs(stretches), strict=True):
            each.read = read


def _stretches(plans: Sequence[PlannedRead]) -> tuple[list[PlannedRead], list[Stretch]]:
    valid, stretches = [], []
    for each in plans:
        if each.changes == each.hints.changes:
            try:
                file = each.segment.file or each.segment.opened()
            except (CorruptionError, StorageError) as error:
                each.read = error
            else:
                valid.append(each)
                stretches.append((file, each.position, each._size(each.max_bytes), each.rules, each.keeps))
    return valid, stretches
