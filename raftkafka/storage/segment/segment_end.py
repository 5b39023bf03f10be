"""The part of a segment that grows with an append: its end, its cached tail, its index entries, and its room."""

from collections.abc import Callable, Sequence
from typing import Final

from raftkafka.model.ids import NO_TIMESTAMP
from raftkafka.ports.disk import Bytes, File
from raftkafka.record import header
from raftkafka.storage.segment.index import OffsetIndex, TimeIndex
from raftkafka.storage.segment.write_cache import Tail

_HEADER_BYTES: Final = header.HEADER_BYTES


class SegmentEnd:
    """The base of `Segment`. Compiled, each field also stands in `segment_end.pxd`."""

    def __init__(self, base_offset: int, size: int, index_interval_bytes: int) -> None:
        self.file: File | None = None
        """It may lack bytes of the `tail`. Readers call `Segment.opened`."""
        self.tail = Tail()
        self.base_offset = self.next_offset = base_offset
        self.size = size
        self.last_append_ms: int = NO_TIMESTAMP
        """The broker's time at the last append. After a restart it is the file's time, if records have no timestamps."""
        self.max_timestamp: int = NO_TIMESTAMP
        self.max_timestamp_offset = base_offset

        self.index_interval_bytes = self.until_index_bytes = index_interval_bytes
        """The next batch gets an index entry once `until_index_bytes` is no longer positive."""
        self.set_indexes(None, None)

        self.room_timestamp = self.room_offset = 0
        self.room_epoch = -1
        """The leader epoch of the last append."""

        self.flushed_size = size
        """The bytes that a sync of the file has made durable."""
        self.takes_journal = False
        """True if the segment is active, and a replay could restore its next bytes: all else in the log is durable."""
        self.journaled_size = 0
        """Where the next journal entry begins, unless `flushed_size` is larger."""
        self.journal_sequence = 0
        """The last commit of the journal that has bytes of this segment."""

    def set_indexes(self, index: OffsetIndex | None, time_index: TimeIndex | None) -> None:
        """It also ends the room, which depends on the size of the indexes."""
        self.index, self.time_index = index, time_index
        self.offset_entries = None if index is None else index.added
        """The buffer in which the offset index grows."""
        last = None if time_index is None else time_index.last
        self._indexed_timestamp = NO_TIMESTAMP - 1 if last is None else last[0]
        self.end_room()

    def end_room(self) -> None:
        """The next append must pass `Segments.write`."""
        self.room_size = 0
        """The *room*: batches need no roll and no more disk space while the segment stays within this size,
        `room_timestamp` and `room_offset`. The size is 0 without room.
        """
        self.write: Callable[[Sequence[Bytes]], None] | None = None
        """`File.append` of the segment's file, while there is room."""

    def has_room(self, size: int, max_timestamp: int, last_offset: int) -> bool:
        return (
            self.size + size <= self.room_size
            and max_timestamp <= self.room_timestamp
            and last_offset <= self.room_offset
        )

    def note(self, position: int, size: int, last_offset: int, max_timestamp: int) -> None:
        """Account for the batch at `position`, the current end, during an append or an index rebuild."""
        SegmentEnd.note_timestamp(self, size, last_offset, max_timestamp)
        if self.until_index_bytes <= 0:
            assert self.index is not None
            self.index.add(last_offset - self.base_offset, position)
            self.index_timestamp()
            self.until_index_bytes = self.index_interval_bytes
        self.until_index_bytes -= size
        self.size = position + size
        self.next_offset = last_offset + 1

    def note_timestamp(self, size: int, last_offset: int, max_timestamp: int) -> None:
        # A batch emptied by compaction keeps its timestamp for the producer state, but has no record to find.
        if max_timestamp > self.max_timestamp and size > _HEADER_BYTES:
            self.max_timestamp = max_timestamp
            self.max_timestamp_offset = last_offset

    def index_timestamp(self) -> None:
        if self.max_timestamp > self._indexed_timestamp and self.time_index is not None:
            self._indexed_timestamp = self.max_timestamp
            self.time_index.add(self.max_timestamp, self.max_timestamp_offset - self.base_offset)
