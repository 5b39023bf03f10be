"""Reads whole batches from a known position, on the event loop or in threads.

Layer 2. Invariants (I15): the checksum, offset and epoch of every returned batch are verified by this very read, and no
batch at or above the end offset is returned. A plan is void once its log was truncated or has lost a segment.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import Any, Final

from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.model.file_region import FileRegion
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import Offset
from raftkafka.ports.disk import Bytes, Disk, Run, Stretch
from raftkafka.record.header import HEADER_BYTES
from raftkafka.storage.batches import BATCH_BYTES_MAX
from raftkafka.storage.runs import DAMAGED
from raftkafka.storage.segment import Segment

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


class PlannedRead:
    """The batches of one segment from `offset` on, not yet read. `available_bytes` is their size, and `reaches_end`
    says that no later segment has records below the end offset. Set `max_bytes` and `keeps` before `read_off_loop`.
    """

    __slots__ = (
        "_offset", "_position", "_rules", "_segment", "available_bytes", "changes", "hints", "keeps", "max_bytes",
        "reaches_end",
    )  # fmt: skip

    max_bytes: int
    keeps: bool
    """Whether the records must be bytes. Otherwise they may stay in their file, as a region."""

    def __init__(  # noqa: PLR0917 - every read makes one, and keywords are slower
        self,
        hints: Hints,
        offset: int,
        segment: Segment,
        position: int,
        available_bytes: int,
        rules: bytes,
        reaches_end: bool,
    ) -> None:
        self.hints = hints
        self.changes = hints.changes
        self._offset: Any = offset
        self._segment = segment
        self._position = position
        self._rules = rules
        self.available_bytes = available_bytes
        self.reaches_end = reaches_end

    @property
    def is_stale(self) -> bool:
        return self.changes != self.hints.changes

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
        segment = self._segment
        chunk = (segment.file or segment.opened()).read_cached(self._position, size)
        return None if chunk is None else self.result(self.hints.sound_run(chunk, self._rules), chunk, max_bytes)

    def stretch(self) -> Stretch:
        segment = self._segment
        return segment.file or segment.opened(), self._position, self._size(self.max_bytes), self._rules, self.keeps

    def _size(self, max_bytes: int) -> int:
        return min(self.available_bytes, max(max_bytes, HEADER_BYTES))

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
                raise self.hints.damaged(self._segment, self._position)
            return self._nothing(following)
        segment, stop = self._segment, self._position + size
        self.hints.remember(next_offset, (segment, stop, next_offset))
        if type(records) is not FileRegion and size != len(records):
            records = memoryview(records)[:size]
        return ReadResult(
            records=records, first_offset=first_offset, next_offset=next_offset, ends_segment=stop >= segment.size
        )

    def _nothing(self, unfit_bytes: int) -> ReadResult:
        return ReadResult(records=b"", first_offset=self._offset, next_offset=self._offset, unfit_bytes=unfit_bytes)


async def read_off_loop(plans: Sequence[PlannedRead]) -> list[ReadResult | Exception | None]:
    """Carry out plans on one disk with one switch to a thread. None stands for a plan that has gone stale. The errors of
    `read_cached` are returned, not raised.
    """
    outcomes: list[ReadResult | Exception | None] = [None] * len(plans)
    stretches: dict[int, Stretch] = {}
    for index, planned in enumerate(plans):
        try:
            if planned.changes == planned.hints.changes:
                stretches[index] = planned.stretch()
        except (CorruptionError, StorageError) as error:
            outcomes[index] = error
    reads = await plans[0].hints.disk.read_runs(list(stretches.values())) if stretches else []
    for index, read in zip(stretches, reads, strict=True):
        planned = plans[index]
        try:
            if planned.changes == planned.hints.changes:
                outcomes[index] = planned.result(*read, planned.max_bytes) if isinstance(read, tuple) else read
        except CorruptionError as error:
            outcomes[index] = error
    return outcomes
