"""Where a backup has one partition's batches.

An *extent* is a run of batches within one object of the store. A *trail* lists a partition's extents in the order of their
offsets. Each extent is packed into a *row* of fixed size, so a long trail is cheap to keep, compare and store.

Pure. Invariant: the extents have no gap or overlap, and the first one begins no later than the trail's
`needed_from`.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Iterator
from struct import Struct
from typing import Final, NamedTuple

from raftkafka.model.ids import LeaderEpoch, Offset
from raftkafka.model.slices import sliced
from raftkafka.model.tiers import NO_HEAD, Head

ROW: Final = Struct(">?IQIIIIqqi")
"""The fields of an `Extent`, in order."""
OWN_BYTES: Final = 1 << 20
"""An upload of at least this size gets objects of its own, which go when its records do. Smaller ones share objects."""


class Extent(NamedTuple):
    """A run of one partition's batches in an object. One of size 0 has no object: compaction has left no batch there."""

    is_shared: bool
    """Whether the object also has extents of other partitions."""
    generation: int
    """With `token`, this names the object."""
    token: int
    written_s: int
    """The time of the upload, in seconds since the epoch."""
    position: int
    """The first byte within the object."""
    size: int
    crc: int
    start: Offset
    end: Offset
    """The offset after the last one."""
    epoch: LeaderEpoch
    """The leader epoch of the last batch."""

    @property
    def object_id(self) -> tuple[int, int]:
        return self.generation, self.token


class Trail(NamedTuple):
    """What a backup has of a partition that had the records from `start` up to `end`."""

    start: Offset = Offset(0)
    end: Offset = Offset(0)
    is_whole: bool = False
    """Whether all of these records are saved. Otherwise the extents may end earlier."""
    since_ms: int = 0
    """The extents miss no tombstone that was committed before this time."""
    head: Head = NO_HEAD
    """The state of the partition's remote log in tiered storage. The records that are there need no extents."""
    rows: bytes = b""
    """The packed extents."""

    @property
    def needed_from(self) -> Offset:
        """The first offset that only an extent can provide."""
        return max(self.start, self.head.end)

    @property
    def saved_end(self) -> Offset:
        """The offset up to which a restore gets records."""
        last = self.last_extent
        if last is None:
            return min(self.end, self.needed_from)
        return min(self.end, last.end)

    @property
    def length(self) -> int:
        """The number of extents."""
        return len(self.rows) // ROW.size

    @property
    def last_extent(self) -> Extent | None:
        return self.extent(-1) if self.rows else None

    def extent(self, at: int) -> Extent:
        """The extent with the index `at`."""
        return Extent(*ROW.unpack_from(self.rows, at * ROW.size))

    def extents(self, first: int = 0) -> Iterator[Extent]:
        """The extents from the index `first` on. May pause."""
        rows = memoryview(self.rows)[first * ROW.size :]
        return map(Extent._make, sliced(ROW.iter_unpack(rows)))

    def count_until(self, offset: int) -> int:
        """How many extents end at or before `offset`."""
        return bisect_right(range(self.length), offset, key=lambda at: self.extent(at).end)

    def first_shared(self, first: int = 0) -> int:
        """The index of the first extent from `first` on that shares its object, or else `length`."""
        shared_flags = self.rows[:: ROW.size]  # `is_shared` is the first byte of each row.
        at = shared_flags.find(1, first)
        return at if at >= 0 else self.length

    def between(self, first: int, last: int) -> bytes:
        """The rows from the index `first` up to `last`, without that one."""
        return self.rows[first * ROW.size : last * ROW.size]

    def until(self, offset: int) -> Trail:
        """The trail without the extents that end after `offset`."""
        kept = self.count_until(offset)
        if kept == self.length:
            return self
        # The dropped extents may have had tombstones of any age.
        return self._replace(since_ms=0, rows=self.between(0, kept))

    def trimmed(self) -> Trail:
        """The trail with only the extents from `needed_from` to `end`. It has none if they would begin with a gap."""
        first = self.count_until(self.needed_from)
        if first == self.length or self.extent(first).start > self.needed_from:
            return self._replace(rows=b"")
        return self._replace(rows=self.between(first, self.length)).until(self.end)

    def size_from(self, offset: int) -> int:
        """About how many bytes follow `offset`, with those in the remote log. May pause."""
        head = self.head
        remote_offsets = max(1, head.end - head.start)
        remote_offsets_left = max(0, head.end - max(offset, head.start))
        remote_bytes = head.size_bytes * remote_offsets_left // remote_offsets
        return remote_bytes + sum([each.size for each in self.extents(self.count_until(offset))])


def overlap(base: bytes, rows: bytes) -> tuple[int, int]:
    """The run of rows in `base` with which `rows` begins: its first index, and the one after its last."""
    position = base.find(rows[: ROW.size])
    if position < 0 or position % ROW.size:
        return 0, 0
    view = memoryview(rows)

    def differs_within(count: int) -> bool:
        return not base.startswith(view[: count * ROW.size], position)

    equal_rows = bisect_left(range(1, len(rows) // ROW.size + 1), True, key=differs_within)
    first = position // ROW.size
    return first, first + equal_rows
