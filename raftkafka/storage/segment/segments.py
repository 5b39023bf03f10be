"""The ordered segments of one log: rolls, syncs, truncates and removes them.

Invariants:
- Base offsets increase, and only the last (active) segment grows.
- A sync covers older segments before newer ones, and the journal takes bytes only after them.
- A closed segment ends where the next one begins, even after compaction.
- Only a few closed segments keep files open and indexes in memory.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Iterator, Sequence
from contextlib import suppress
from typing import Final

from raftkafka.model.errors import DiskFullError, FileError, InvariantViolationError
from raftkafka.ports.disk import Bytes, Disk, File
from raftkafka.record.header import HEADER_BYTES
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.append.appended import Appended
from raftkafka.storage.cleanup import swap
from raftkafka.storage.config import LogConfig
from raftkafka.storage.journal.ring import Journal
from raftkafka.storage.journal.voids import Void
from raftkafka.storage.read import lookup
from raftkafka.storage.recovery.recover import save_sparse_mark
from raftkafka.storage.saved_log import SavedLog
from raftkafka.storage.segment import rolling
from raftkafka.storage.segment.open_segments import OpenSegments
from raftkafka.storage.segment.segment import Segment

CLOSED_LOADED_MAX: Final = 4
"""Closed segments of one log whose file is open and whose indexes are in memory."""

UNSYNCED_MAX: Final = 4
"""Segments of one log that wait for a sync, with their files open; Kafka syncs at every roll."""


class Segments:
    """Always holds at least one segment."""

    def __init__(
        self,
        disk: Disk,
        directory: str,
        config: LogConfig,
        segments: list[Segment],
        *,
        saved: SavedLog,
        sparse: bool = False,
        has_sparse_mark: bool = False,
        open_segments: OpenSegments | None = None,
        journal: Journal | None = None,
    ) -> None:
        self._saved = saved
        self._journal = journal
        self._disk = disk
        self._directory = directory
        self._config = config
        self._segments = segments
        self._dirty = [segment for segment in segments if segment.is_dirty]
        self._loaded: dict[Segment, None] = {}
        self._open_segments = OpenSegments() if open_segments is None else open_segments
        self.active = segments[-1]
        self.on_replaced: Callable[[], None] = lambda: None
        self.before_roll: Callable[[Segment], None] = lambda segment: None
        """Called with the active segment before it is rolled."""
        self.has_full_abort_index: Callable[[Segment], bool] = lambda segment: False
        self.sparse = sparse
        """Compaction may have removed batches: offsets increase from batch to batch but need not be consecutive."""
        self.has_sparse_mark = has_sparse_mark

    def reconfigure(self, config: LogConfig) -> None:
        """Use `config` for new segments."""
        self._config = config
        self.active.end_room()

    def __len__(self) -> int:
        return len(self._segments)

    def __getitem__(self, at: int) -> Segment:
        return self._segments[at]

    def __iter__(self) -> Iterator[Segment]:
        return iter(self._segments)

    @property
    def first(self) -> Segment:
        return self._segments[0]

    @property
    def size_bytes(self) -> int:
        return sum(segment.size for segment in self._segments)

    def covering(self, offset: int) -> Segment:
        """The segment in whose range `offset` lies; the first one for anything below."""
        return self._segments[max(0, bisect_right(self._segments, offset, key=_base_offset) - 1)]

    def after(self, segment: Segment) -> Segment | None:
        at = bisect_right(self._segments, segment.base_offset, key=_base_offset)
        return self._segments[at] if at < len(self._segments) else None

    def touch(self, segment: Segment) -> None:
        """Mark `segment` as recently read, and unload the least recently used closed segments."""
        if segment is self.active:
            return
        self._loaded.pop(segment, None)
        self._loaded[segment] = None
        while len(self._loaded) > CLOSED_LOADED_MAX:
            oldest = next(iter(self._loaded))
            del self._loaded[oldest]
            self._open_segments.forget(oldest)
            if oldest is not self.active:
                oldest.unload()
        self._open_segments.touch(segment)

    # Appending

    def allow_gaps(self) -> None:
        """Durably mark the log as sparse before its first gap, so recovery accepts gaps under any cleanup policy."""
        if not self.has_sparse_mark:
            save_sparse_mark(self._disk, self._directory)
            self.has_sparse_mark = True
        self.sparse = True

    def write(self, records: Bytes, batches: Appended, now_ms: int) -> None:
        """Write `batches`, for which the active segment has no room, and compute the next room. The caller indexes them.

        Raises:
            DiskFullError, StorageError: nothing was appended.
        """
        active, config = self.active, self._config
        active.end_room()
        if active.size and (rolling.is_due(active, config, batches, now_ms) or self.has_full_abort_index(active)):
            active = self.roll()
        reserved = active.reserve(batches.bytes, config.preallocate_bytes)
        file = active.opened()
        if file.size != active.size:
            raise InvariantViolationError(f"{active.path} has {file.size} bytes, its log counts {active.size}")
        file.append((records,))
        if not active.size:
            active.created_ms = now_ms
            active.note_first(records[:HEADER_BYTES])
        rolling.set_room(active, config, reserved)
        self._list_active()

    def note_marker(self) -> None:
        """A marker may have filled the abort index, and the next append must then roll the segment."""
        if self.has_full_abort_index(self.active):
            self.active.end_room()

    def _list_active(self) -> None:
        """List the active segment as unsynced. Appends within its room do not."""
        if not self._dirty or self._dirty[-1] is not self.active:
            self._dirty.append(self.active)

    def roll(self) -> Segment:
        """Start a new active segment. The next group sync covers the old one."""
        old = self.active
        old.tail.close()
        self.before_roll(old)
        new = Segment.create(
            self._disk, self._directory, old.next_offset, index_interval_bytes=self._config.index_interval_bytes
        )
        self._segments.append(new)
        self.active, old.takes_journal = new, False
        try:
            old.seal()
        except DiskFullError:
            # Only the index files are incomplete. They are rebuilt on demand.
            old.unload()
        if old.is_dirty and old not in self._dirty:
            self._dirty.append(old)
        self.touch(old)
        return new

    # Durability

    @property
    def wants_sync(self) -> bool:
        """True if unsynced segments hold too many descriptors, regardless of the flush policy."""
        return len(self._dirty) > UNSYNCED_MAX

    @property
    def are_closed_ones_synced(self) -> bool:
        return all(each is self.active for each in self._dirty)

    @property
    def uncertain_from(self) -> int | None:
        """The base offset of the first segment with an unsynced truncation, or None.

        After a crash the truncated bytes may reappear among newer ones, so recovery must check this segment.
        """
        if not self._dirty:
            return None
        return min((segment.base_offset for segment in self._dirty if not segment.cut_is_synced), default=None)

    def begin_sync(self) -> list[File]:
        """The files with unsynced bytes, oldest segment first."""
        if self.active.is_dirty or self.active.is_new:
            self._list_active()
        files = []
        for segment in self._dirty:
            files += segment.begin_sync()
        return files

    def end_sync(self, files: Sequence[File]) -> None:
        """`files` were synced; what was written or cut since `begin_sync` stays dirty."""
        dirty = []
        for segment in self._dirty:
            if is_synced := segment.file in files:
                segment.end_sync()
            if segment.is_dirty:
                dirty.append(segment)
            elif (
                is_synced
                and segment is not self.active
                and not (segment in self._loaded and segment in self._open_segments)
            ):
                segment.unload()  # that was deferred until the segment was synced
        self._dirty = dirty
        self.resume_journal()

    def resume_journal(self) -> None:
        """Let the journal take the next bytes, if the log is durable apart from the end of its active segment."""
        active = self.active
        active.takes_journal = not active.is_new and active.cut_is_synced and self.are_closed_ones_synced

    def void_from(self, segment: Segment, position: int) -> bool:
        """Keep the journal out of everything from `position` of `segment` on. True if it had live entries there.

        Raises:
            CorruptionError, StorageError: nothing has changed.
        """
        later = self._segments[self._segments.index(segment) :]
        if not self._void(later, base_offset=segment.base_offset, position=position, end=INT64_MAX):
            return False
        for each in later:
            each.journaled_size = min(each.journaled_size, position if each is segment else 0)
        return True

    def void_all(self) -> None:
        """Like `void_from`, but also for deleted segments, whose names may return."""
        self._add_void(0, 0, INT64_MAX)
        for each in self._segments:
            each.journaled_size = 0

    def void_closed(self, group: Sequence[Segment]) -> None:
        """Keep the journal out of adjacent segments that are closed and synced. Raises as `void_from`."""
        self._void(group, base_offset=group[0].base_offset, position=0, end=group[-1].base_offset + 1)

    def _void(self, segments: Sequence[Segment], *, base_offset: int, position: int, end: int) -> bool:
        if self._journal is None or not self._journal.is_live(max(each.journal_sequence for each in segments)):
            return False
        self._add_void(base_offset, position, end)
        return True

    def _add_void(self, base_offset: int, position: int, end: int) -> None:
        journal = self._journal
        if journal is not None and journal.head is not None:
            self._saved.add_void(journal.head, Void(journal.next_sequence, base_offset, position, end))

    # Truncation

    def cut(self, segment: Segment, position: int, next_offset: int) -> None:
        """Truncate `segment` at `position`, where `next_offset` begins, and make it the active segment.

        Later segments are removed newest first, and durably before the next write, so a crash leaves no hole.
        """
        if segment is not self.active:
            while self._segments[-1] is not segment:
                self._remove(self._segments.pop())
            self._disk.sync_dir(self._directory)
        self._forget(segment)
        self.active = segment
        lookup.cut(segment, position, next_offset)
        if segment not in self._dirty:
            self._dirty.append(segment)

    def begin_anew(self, base_offset: int, keep_from: int | None = None) -> None:
        """Remove all segments and go on with an empty one at `base_offset`.

        Those with records from `keep_from` on leave their batches in files for the operator.
        """
        while self._segments:
            segment = self._segments.pop()
            if keep_from is not None and segment.size and segment.next_offset > keep_from:
                segment.keep_batches()
            self._remove(segment)
        self._saved.before_start(base_offset)
        self._disk.sync_dir(self._directory)
        self.active = Segment.create(
            self._disk, self._directory, base_offset, index_interval_bytes=self._config.index_interval_bytes
        )
        self._segments.append(self.active)

    def remove_first(self) -> None:
        """Remove the oldest segment, which is not the active one."""
        assert self._segments[0] is not self.active
        self._saved.before_start(self._segments[1].base_offset)
        self._remove(oldest := self._segments.pop(0))
        self._saved.before_start(self.first.base_offset)  # the disk may have been too full even for a name
        if not oldest.cut_is_synced:
            # The recovery point no longer waits for it, so a crash must not bring it back with its truncated records.
            self._disk.sync_dir(self._directory)

    def replace(self, group: list[Segment], compacted: Segment) -> None:
        """Replace the adjacent closed segments `group` with `compacted`, whose `.swap` files are complete."""
        at = self._segments.index(group[0])
        assert self._segments[at : at + len(group)] == group
        assert self.active not in group
        for old in group[1:]:
            self._remove(old)
        first = group[0]
        # With a descriptor open, the blocks are freed when it is closed and not during the rename.
        first.opened()
        swap.rename_all(self._disk, self._directory, first.base_offset, swap.SWAP_SUFFIX, "")
        first.close()
        self._forget(first)
        self._segments[at : at + len(group)] = [compacted]
        self.on_replaced()

    def close(self, *, write_indexes: bool) -> None:
        self.on_replaced = lambda: None  # its owner refers to this object
        if write_indexes:
            # The index files may remain incomplete. They are rebuilt on demand.
            with suppress(DiskFullError, FileError):
                self.active.seal()
        for segment in self._segments:
            self._open_segments.forget(segment)
            segment.close()

    def _remove(self, segment: Segment) -> None:
        if segment in self._dirty:
            self._dirty.remove(segment)
        self._forget(segment)
        segment.delete()

    def _forget(self, segment: Segment) -> None:
        self._loaded.pop(segment, None)
        self._open_segments.forget(segment)


def _base_offset(segment: Segment) -> int:
    return segment.base_offset
