"""Reads whole batches from a known position, on the event loop or in threads.

Invariants (I15): the checksum, offset and epoch of every returned batch are verified by this very read, and no
batch at or above the end offset is returned. A plan is void once its log was truncated or has lost a segment.
"""

from collections.abc import Sequence
from typing import Any, Final

from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.model.ids import Offset
from raftkafka.ports.disk import Disk, RunRead
from raftkafka.record.batch_cursor import BATCH_BYTES_MAX
from raftkafka.record.header import HEADER_BYTES
from raftkafka.storage.read.runs import DAMAGED
from raftkafka.storage.replica.aborted import AbortedTransactions
from raftkafka.storage.segment.segment import Segment

HINTS_MAX: Final = 64

BatchPosition = tuple[Segment, int, int]
"""A segment, the position of a batch in it, and the offset at which that batch begins unless it follows a gap."""


class ReadResult:
    """Zero or more consecutive whole batches. A sequential reader continues at `next_offset`."""

    def __init__(  # noqa: PLR0917 - compiled calls are positional
        self,
        records: bytes | memoryview,
        first_offset: Offset,
        next_offset: Offset,
        ends_segment: bool = False,
        empty_batches: int = 0,
        position: int = 0,
        unfit_bytes: int = 0,
        aborted: AbortedTransactions | None = None,
    ) -> None:
        self.records = records
        """A `FileRegion` stands for them if the caller has allowed that."""
        self.first_offset, self.next_offset = first_offset, next_offset
        self.ends_segment = ends_segment
        """Whether the last batch is the last of its segment. One read of a log never spans two segments."""
        self.empty_batches = empty_batches
        """How many batches have no records. A region has none of these."""
        self.position = position
        """Where the batches begin in their segment, if they were read from one."""
        self.unfit_bytes = unfit_bytes
        """If there are no records because the first batch exceeds the limit: the size of that batch."""
        self.aborted = aborted
        """For records from the object store, the aborted transactions there. The log has those of its own records."""

    @property
    def has_only_empty(self) -> bool:
        return 0 < self.empty_batches * HEADER_BYTES == len(self.records)


class Hints:
    """What the reads of one log share. `places` has the offsets at which reads have begun or ended, so that sequential
    and tail reads need no index. It says where batches are, never that they are sound.
    """

    def __init__(self, disk: Disk) -> None:
        self.disk = disk
        self.places: dict[int, BatchPosition] = {}
        self.changes = 0

    def remember(self, offset: int, place: BatchPosition) -> BatchPosition:
        places = self.places
        places[offset] = place
        if len(places) > HINTS_MAX:
            del places[next(iter(places))]
        return place

    def damaged(self, segment: Segment, position: int) -> CorruptionError:
        self.places.clear()
        return CorruptionError(f"{segment.path} is damaged at position {position}")


class PlannedRead:
    """The batches of one segment from `offset` on, not yet read. Callers set only `max_bytes`."""

    def __init__(  # noqa: PLR0917 - compiled calls are positional
        self, hints: Hints, offset: Any, segment: Segment, position: int, rules: bytes, stop: int, reaches_end: bool
    ) -> None:
        self.hints, self.changes = hints, hints.changes
        self.offset, self.segment, self.position, self.rules = offset, segment, position, rules
        self.available_bytes = stop - position
        self.reaches_end = reaches_end
        """Whether no later segment has records below the end offset."""
        self.max_bytes = 0
        """The limit for `read_off_loop`."""
        self.read: RunRead | StorageError | CorruptionError | None = None
        """What that function has found. `outcome` interprets it."""

    def outcome(self) -> ReadResult | None:
        """The result of `read_off_loop`. None if the plan is void or was not carried out. Raises as `read_cached`."""
        read = self.read
        if read is None or self.changes != self.hints.changes:
            return None
        if isinstance(read, tuple):
            return self._result(read, self.max_bytes)
        raise read

    def read_cached(self, max_bytes: int, as_region: bool = False) -> ReadResult | None:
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
        if self.position >= segment.tail.start:
            return self._result(segment.tail.read_run(self.position, size, self.rules), max_bytes)
        stretch = segment.opened(), self.position, size, self.rules
        read = self.hints.disk.read_cached_run(stretch, as_region=as_region)
        return None if read is None else self._result(read, max_bytes)

    def _size(self, max_bytes: int) -> int:
        return min(max(max_bytes, HEADER_BYTES), self.available_bytes)

    def _result(self, read: RunRead, max_bytes: int) -> ReadResult:
        first_offset: Any
        next_offset: Any
        records: Any
        (size, first_offset, next_offset, following, empty_batches), records = read
        if size > max_bytes:
            return self._nothing(size)
        if not size:
            could_fit = 0 < following <= self._size(max_bytes)
            if following == DAMAGED or could_fit or following > min(self.available_bytes, BATCH_BYTES_MAX):
                raise self.hints.damaged(self.segment, self.position)
            return self._nothing(following)
        segment, stop = self.segment, self.position + size
        self.hints.remember(next_offset, (segment, stop, next_offset))
        return ReadResult(records, first_offset, next_offset, stop >= segment.size, empty_batches, self.position)

    def _nothing(self, unfit_bytes: int) -> ReadResult:
        return ReadResult(records=b"", first_offset=self.offset, next_offset=self.offset, unfit_bytes=unfit_bytes)


async def read_off_loop(plans: Sequence[PlannedRead], *, as_regions: bool = False) -> None:
    """Carry out plans on one disk with one switch to a thread."""
    valid, stretches = [], []
    for each in plans:
        if each.changes == each.hints.changes:
            try:
                file = each.segment.opened()
            except (CorruptionError, StorageError) as error:
                each.read = error
            else:
                valid.append(each)
                stretches.append((file, each.position, each._size(each.max_bytes), each.rules))
    if valid:
        reads = await valid[0].hints.disk.read_runs(stretches, as_regions=as_regions)
        for each, read in zip(valid, reads, strict=True):
            each.read = read
