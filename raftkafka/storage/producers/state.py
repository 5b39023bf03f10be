"""The producer table of one log and its snapshots, `<20-digit offset>.snapshot` beside the segments, in Kafka's format.

A snapshot holds the table as of its offset. One is written when a segment rolls and when the log closes, and
is included in the log's next group sync. A torn snapshot fails its checksum and is skipped. Invariants: snapshots above
the log end are durably removed before the log grows again. After an unclean shutdown, only snapshots at or below the
first rescanned segment are used, because a truncation may have outdated later ones.

Bytes, big-endian: `version i16 = 1 | crc u32 (CRC32C of what follows) | count i32`, then per row `producer id i64,
epoch i16, last sequence i32, last offset i64, offset delta i32, timestamp i64, coordinator epoch i32, first offset of
the open transaction i64`, -1 for none.

Kafka writes one row per producer. This module writes a row for each of the last five batches, so all five survive a
restart. The newest comes last, because Kafka keeps the last row that it reads. A producer known only from a marker has
one row with last offset -1.

A truncation can undo up to 128 appends in memory. A longer truncation replays batch headers from the newest snapshot.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from functools import partial
from struct import Struct
from typing import Final, NamedTuple

from crc32c import crc32c

from raftkafka.model.errors import CorruptionError, DiskFullError, FileError, NoDescriptorError
from raftkafka.model.slices import sliced
from raftkafka.ports.disk import Disk, File
from raftkafka.record.header import CONTROL, HEADER_BYTES, TRANSACTIONAL, Buffer
from raftkafka.record.markers import Marker, read_marker
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.batches import StoredBatch, shape_at
from raftkafka.storage.producers import abort_index
from raftkafka.storage.replica.aborted import Aborted, AbortedTransactions
from raftkafka.storage.replica.producer_entry import HEAD, SEQUENCE_MAX, WRITTEN, with_batch
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.segment.segment import Segment, base_offsets, file_name
from raftkafka.storage.steps import RunsSteps

SNAPSHOT_SUFFIX: Final = ".snapshot"
VERSION: Final = 1
CHUNK_BYTES: Final = 128 << 10
"""At most 2,000 batches, which are replayed in one step."""

SNAPSHOT_ROW: Final = Struct(">qhiqiqiq")
_HEAD: Final = Struct(">hI")
_COUNT: Final = Struct(">i")


class Row(NamedTuple):
    """One batch of a producer. `last_offset` is -1 if the producer is known only from a marker."""

    producer_id: int
    epoch: int
    last_sequence: int
    last_offset: int
    offset_delta: int
    timestamp_ms: int
    coordinator_epoch: int
    open_from: int


def encode(table: ProducerTable, *, may_pause: bool = False) -> bytes:
    """The table as a snapshot."""
    pack = SNAPSHOT_ROW.pack
    packed = [
        pack(producer_id, epoch, sequence, last_offset, last_offset - base_offset, timestamp_ms, marked_by, open_from)
        for producer_id, entry in (sliced(table.packed.items()) if may_pause else table.packed.items())
        for epoch, marked_by, open_from, marked_ms in (HEAD.unpack_from(entry),)
        for _, sequence, base_offset, last_offset, timestamp_ms in (
            WRITTEN.iter_unpack(entry[HEAD.size :]) if len(entry) > HEAD.size else ((-1, -1, -1, -1, marked_ms),)
        )
    ]
    encoded = b"".join(packed)
    count = _COUNT.pack(len(encoded) // SNAPSHOT_ROW.size)
    return _HEAD.pack(VERSION, crc32c(encoded, crc32c(count))) + count + encoded


def rows(content: bytes) -> Iterator[Row] | None:
    """The rows of a snapshot in order, or None if `content` is not a complete snapshot."""
    if len(content) < _HEAD.size + _COUNT.size:
        return None
    version, crc = _HEAD.unpack_from(content)
    start = _HEAD.size + _COUNT.size
    (count,) = _COUNT.unpack_from(content, _HEAD.size)
    if version != VERSION or len(content) != start + count * SNAPSHOT_ROW.size or crc32c(content[_HEAD.size :]) != crc:
        return None
    return map(Row._make, SNAPSHOT_ROW.iter_unpack(content[start:]))


def decode(content: bytes, end: int, *, may_pause: bool = False) -> ProducerTable | None:
    """The table as of `end`; None for anything that is not a whole snapshot."""
    found = rows(content)
    if found is None:
        return None
    entries: dict[int, bytes] = {}
    for producer_id, epoch, sequence, offset, delta, timestamp, marked_by, open_from in (
        sliced(found) if may_pause else found
    ):
        before = entries.pop(producer_id, None)
        if offset < 0:
            entries[producer_id] = HEAD.pack(epoch, marked_by, open_from, timestamp)
            continue
        if offset - delta > INT64_MAX:
            return None  # no log has such an offset
        entries[producer_id] = with_batch(
            before, epoch, marked_by, open_from, (sequence - delta) & SEQUENCE_MAX, offset - delta, offset, timestamp
        )
    return ProducerTable(end, entries.items())


def snapshot_offsets(names: Iterable[str]) -> list[int]:
    """The offsets of the snapshots in a directory listing, in ascending order."""
    return base_offsets(names, SNAPSHOT_SUFFIX)


def note_batch(table: ProducerTable, batch: StoredBatch, buffer: Buffer) -> Aborted | None:
    """Apply the log's next batch to `table`, unless already applied. Return the transaction that it aborts, if any.

    `buffer` holds the batch at its position. A control batch must be complete.
    """
    if batch.base_offset < table.end:
        return None
    aborted = None
    if batch.base_sequence >= 0:
        table.note(
            batch.producer_id,
            batch.producer_epoch,
            batch.base_sequence,
            batch.base_offset,
            batch.last_offset,
            batch.max_timestamp,
            batch.attributes & TRANSACTIONAL != 0,
        )
    elif batch.attributes & CONTROL and (marker := read_marker(buffer, batch.position)) is not None:
        aborted = table.note_marker(
            batch.producer_id,
            batch.producer_epoch,
            batch.base_offset,
            batch.max_timestamp,
            commits=marker.commits,
            coordinator_epoch=marker.coordinator_epoch,
        )
    table.end = batch.last_offset + 1
    return aborted


class ProducerState:
    """Keeps the snapshots of `directory` in step with the table."""

    def __init__(
        self,
        disk: Disk,
        directory: str,
        table: ProducerTable,
        offsets: Iterable[int],
        aborted: AbortedTransactions | None = None,
    ) -> None:
        """`offsets` are the offsets of the existing snapshots."""
        self.table = table
        self.aborted = AbortedTransactions() if aborted is None else aborted
        self._disk = disk
        self._directory = directory
        self._offsets = sorted(offsets)
        self._unsynced: list[int] = []
        self._syncing: dict[int, File] = {}
        """Files are open only during a sync, because many segments may roll between two syncs."""

    def note_control(self, content: Buffer) -> None:
        """Apply an appended control batch that has a producer id."""
        batch = shape_at(content, 0)
        assert batch is not None
        if (aborted := note_batch(self.table, batch, content)) is not None:
            self.aborted.add(aborted)

    def note_marker(self, marker: Marker, producer: tuple[int, int], offset: int, timestamp_ms: int) -> None:
        """As `note_control`, for a marker that this node has just encoded."""
        if producer[0] >= 0:
            aborted = self.table.note_marker(
                *producer, offset, timestamp_ms, commits=marker.commits, coordinator_epoch=marker.coordinator_epoch
            )
            if aborted is not None:
                self.aborted.add(aborted)
        self.table.end = offset + 1

    def save_aborted(self, *segments: Segment) -> None:
        """Write the abort index for one segment, or for adjacent ones that become one."""
        first, last = segments[0], segments[-1]
        abort_index.save(
            self._disk, self._directory, self.aborted, base_offset=first.base_offset, next_offset=last.next_offset
        )

    # Snapshots

    def take_snapshot(self, segments: Iterable[Segment]) -> None:
        """Write a snapshot if the log has grown since the last one. Remove older snapshots that are not at a segment
        base.

        On a full disk the snapshot is skipped, because the table can be rebuilt from the log. Even a removal may need
        space. It is then left to the next call, because the append that rolled the segment has already been written.
        """
        offset = self.table.end
        if self._offsets and self._offsets[-1] == offset:
            return  # producers that have expired since are recognized by their timestamps
        path = self._path(offset)
        try:
            self._disk.remove(path)
            file = self._disk.open(path, create=True)
            try:
                file.append((encode(self.table),))
            finally:
                file.close()
        except DiskFullError:
            with suppress(DiskFullError):  # a torn snapshot fails its checksum
                self._remove([offset])
            return
        self._unsynced.append(offset)
        self._offsets.append(offset)
        keep = {offset, *[each.base_offset for each in segments]}
        with suppress(DiskFullError):
            self._remove([old for old in self._offsets if old not in keep])

    def drop_above(self, end: int) -> None:
        """Durably remove the snapshots above `end` before the log is truncated there."""
        outdated = [offset for offset in self._offsets if offset > end]
        if outdated:
            self._remove(outdated)
            self._disk.sync_dir(self._directory)

    def drop_below(self, start: int) -> None:
        """Remove the snapshots of the deleted segments below `start`."""
        self._remove(self._offsets[: bisect_left(self._offsets, start)])

    def _remove(self, offsets: list[int]) -> None:
        for offset in offsets:
            self._forget_sync(offset)
            self._disk.remove(self._path(offset))
            at = bisect_left(self._offsets, offset)
            if self._offsets[at : at + 1] == [offset]:
                del self._offsets[at]

    def _forget_sync(self, offset: int) -> None:
        if offset in self._syncing:
            self._syncing.pop(offset).close()
        if offset in self._unsynced:
            self._unsynced.remove(offset)

    def _path(self, offset: int) -> str:
        return f"{self._directory}/{file_name(offset, SNAPSHOT_SUFFIX)}"

    # Durability

    def begin_sync(self) -> list[File]:
        """The snapshots that no sync has covered, to be synced with the log's files."""
        if not self._unsynced:
            return []
        self.close()
        # If no descriptor is free, the snapshots wait for the next sync. Records have priority.
        with suppress(NoDescriptorError):
            for offset in self._unsynced:
                self._syncing[offset] = self._disk.open(self._path(offset))
        return list(self._syncing.values())

    def end_sync(self, files: Sequence[File]) -> None:
        """`files` were synced; a snapshot written or removed meanwhile is not among them."""
        if not self._syncing:
            return
        for offset, file in list(self._syncing.items()):
            if file in files:
                file.close()
                del self._syncing[offset]
                self._unsynced.remove(offset)

    def close(self) -> None:
        for file in self._syncing.values():
            file.close()
        self._syncing = {}

    # Truncation

    def newest_table(self, upto: int, *, may_pause: bool = False) -> ProducerTable:
        """The table of the newest checkpoint or whole snapshot at or below `upto`; empty, as of offset 0, without one."""
        for offset in reversed([offset for offset in self._offsets if offset <= upto]):
            table = self.table.checkpoint(offset, upto) or decode(self._read(offset), offset, may_pause=may_pause)
            if table is not None:
                return table
        return self.table.checkpoint(0, upto) or ProducerTable(0)

    def _read(self, offset: int) -> bytes:
        """A snapshot that cannot be read is skipped like a torn one."""
        try:
            return self._disk.read_file(self._path(offset))
        except FileError:
            return b""

    def has_snapshot(self, offset: int, *, synced: bool = False) -> bool:
        return offset in self._offsets and not (synced and offset in self._unsynced)

    def snapshot_at(self, offset: int) -> bytes | None:
        """The content of the snapshot at this offset, if there is a whole one."""
        content = self._read(offset) if self.has_snapshot(offset) else b""
        return None if rows(content) is None else content

    def save(self, table: ProducerTable) -> None:
        """Durably write a snapshot with which the log is about to start."""
        self._disk.write_atomic(self._path(table.end), encode(table))
        self._forget_sync(table.end)
        self._offsets = sorted({*self._offsets, table.end})

    def clear(self, end: int, saved: ProducerTable | None = None) -> None:
        """Reset the state for an empty log that starts at `end`, with no producers or with those that `save` was given."""
        self.drop_below(end)
        self.table.clear(end)
        if saved is not None:
            self.table.restore(saved)
        self.aborted.truncate(0)


async def load(
    disk: Disk, directory: str, offsets: Sequence[int], segments: Sequence[Segment], *, upto: int, run: RunsSteps
) -> ProducerTable:
    """Build the table from the newest valid snapshot in `offsets`, then replay later batch headers up to `upto`.

    The snapshot may be above `upto`. A damaged header is not reported here, but when its segment is checked.

    Raises:
        CorruptionError: a marker is malformed, so the outcome of its transaction is unknown.
    """
    newest = offsets[-1] if offsets else 0
    state = ProducerState(disk, directory, ProducerTable(0), offsets)
    table = await run(partial(state.newest_table, newest, may_pause=True))
    for at, segment in enumerate(segments):
        if segment.base_offset >= upto:
            break
        if at + 1 == len(segments) or segments[at + 1].base_offset > table.end:
            await _read_headers(disk, segment, table, upto, run)
            if at + 1 < len(segments):
                segment.unload()
    table.end = max(table.end, upto)
    return table


async def _read_headers(disk: Disk, segment: Segment, table: ProducerTable, upto: int, run: RunsSteps) -> None:
    if table.end >= upto:
        return
    try:
        file = segment.opened()
    except CorruptionError:
        return
    position = 0
    while position < segment.size:
        chunk = await disk.read_cold(file, position, min(CHUNK_BYTES, segment.size - position))
        if not (within := await run(partial(_note_headers, table, chunk, upto))):
            return
        position += within


def _note_headers(table: ProducerTable, chunk: bytes, upto: int) -> int:
    """Return the distance to the next batch, or 0 if there is none to read."""
    within = 0
    while within + HEADER_BYTES <= len(chunk):
        batch = shape_at(chunk, within)
        if batch is None or batch.base_offset >= upto:
            return 0
        if batch.attributes & CONTROL and within + batch.size > len(chunk) and within:
            break  # its record is in the next chunk
        note_batch(table, batch, chunk)
        within += batch.size
    return within
