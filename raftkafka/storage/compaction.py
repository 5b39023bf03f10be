"""Compacts one log, keeping the last record of each key (`cleanup.policy=compact`).

Layer 2. There are two passes, as in Kafka's cleaner. The first finds the last offset of each key in the dirty range.
The second copies each group of segments up to the end of that range without superseded records, and swaps the copy in
(`storage.swap`).

Invariants (I14):
- The last value of every key stays, and offsets never change.
- A tombstone stays for `delete.retention.ms` after the first cleaning that saw it (KIP-534). It stays longer if an
  earlier batch is unreadable.
- Aborted records are removed. Once a transaction has no batch left, its marker expires like a tombstone (T11).
- Batches that cannot be decoded are copied unchanged.
- An empty batch stays if it is the last of its segment, the first of a leader epoch or the last of a producer id. This
  preserves segment boundaries, the epoch history and producer sequences.
"""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable, Sequence
from typing import Final

from raftkafka.model.errors import ApiError, CorruptionError, StorageError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import Offset
from raftkafka.ports.disk import Disk, File
from raftkafka.record import rewrite
from raftkafka.record.header import BatchHeader, read_header
from raftkafka.record.markers import read_marker
from raftkafka.record.scanning import TIME_MAX, TIME_MIN, scan
from raftkafka.replica.aborted import AbortedTransactions
from raftkafka.replica.epochs import EpochHistory
from raftkafka.storage import swap
from raftkafka.storage.batches import content_ok, shape_at, walk
from raftkafka.storage.cleanable import Cleanable, cleanable_part, groups
from raftkafka.storage.cleaned_transactions import CleanedTransactions
from raftkafka.storage.config import LogConfig
from raftkafka.storage.key_map import ENTRY_BYTES, KeyMap
from raftkafka.storage.segment import Segment
from raftkafka.storage.segments import Segments

READ_BYTES: Final = 1 << 20
WRITE_BYTES: Final = 1 << 20
TIME_MAX_MS: Final = (1 << 62) - 1
"""A batch with a timestamp further from 1970 is kept unchanged, because deltas from a delete horizon could exceed 64
bits. A topic may accept any timestamp.
"""
RECORDS_PER_SLICE: Final = 500
"""Records processed between two pauses. They take one or two milliseconds on the event loop."""

Pause = Callable[[], Awaitable[None]]


@frozen
class Cleaned:
    """The result of one cleaning. `unread_batches` counts batches that could not be decoded."""

    first_dirty: int
    end: int
    bytes_before: int
    bytes_after: int
    unread_batches: int


class _StoppedError(Exception):
    """The log was truncated, closed or taken offline, so the unfinished work is discarded."""


class Compactor:
    """Runs one cleaning at a time. The owning log calls `stop` before it truncates or closes anything."""

    def __init__(
        self,
        disk: Disk,
        directory: str,
        segments: Segments,
        epochs: EpochHistory,
        config: LogConfig,
        *,
        cleaned_until: Offset,
        aborted: AbortedTransactions,
        before_swap: Callable[[Sequence[Segment]], None],
    ) -> None:
        self.cleaned_until = cleaned_until
        """Every record below this offset has been through a cleaning (`cleaner-offset-checkpoint`)."""
        self._disk = disk
        self._directory = directory
        self._segments = segments
        self._epochs = epochs
        self._config = config
        self._aborted = aborted
        self._before_swap = before_swap
        self._run: _Run | None = None

    def reconfigure(self, config: LogConfig) -> None:
        """Use `config` from now on, including for the rest of a running cleaning."""
        self._config = config

    @property
    def is_running(self) -> bool:
        return self._run is not None

    def cleanable(self, *, limit: Offset, now_ms: int) -> Cleanable | None:
        """The range to clean below the offset `limit`, or None if there is none."""
        if not self._config.compacts or self._run is not None:
            return None
        return cleanable_part(
            self._segments, self._config, cleaned_until=self.cleaned_until, limit=limit, now_ms=now_ms
        )

    async def clean(self, *, limit: Offset, now_ms: int, pause: Pause, key_map_bytes: int) -> Cleaned | None:
        """Compact the dirty range below the offset `limit`, calling `pause` between slices of work.

        Return None if nothing was dirty, or if the cleaning was abandoned because the log was truncated or closed.

        Raises:
            CorruptionError: a batch is damaged.
            StorageError: the disk failed or is full. Only completed groups have changed.
        """
        part = self.cleanable(limit=limit, now_ms=now_ms)
        if part is None:
            return None
        run = self._run = _Run(self, part, now_ms=now_ms, pause=pause, key_map_bytes=key_map_bytes)
        try:
            cleaned = await run.clean()
        except _StoppedError:
            return None
        except (CorruptionError, StorageError):
            # If the log was closed or truncated meanwhile, the error does not indicate a disk failure.
            if self._run is run:
                raise
            return None
        finally:
            if self._run is run:
                self.stop()
        self.cleaned_until = Offset(cleaned.end)
        return cleaned

    def stop(self) -> None:
        """Abort the running cleaning and remove its files."""
        if self._run is not None:
            run, self._run = self._run, None
            run.stop()

    def cut(self, end: Offset) -> None:
        """After a truncation, treat all offsets from `end` on as dirty."""
        self.cleaned_until = min(self.cleaned_until, end)


class _Run:
    """One compaction run."""

    def __init__(self, log: Compactor, part: Cleanable, *, now_ms: int, pause: Pause, key_map_bytes: int) -> None:
        self._log = log
        self._part = part
        self._now_ms = now_ms
        self._pause = pause
        self._keys = KeyMap(key_map_bytes)
        self._transactions = CleanedTransactions(log._aborted)
        self._useless_markers: list[int] = []
        """Offsets of the markers omitted from the new segment."""
        self._producers: dict[int, int] = {}
        self._marked: dict[int, int] = {}
        """The last marker of each producer."""
        self._producers_max = max(1, key_map_bytes // ENTRY_BYTES)
        self._epoch_starts = {int(entry.start_offset) for entry in log._epochs.entries()}
        self._copy: _Copy | None = None
        self._stopped = False
        self._slice = 0
        self._end: int = part.end
        self._unread_below = False
        self._unread = 0

    def stop(self) -> None:
        self._stopped = True
        if self._copy is not None:
            self._copy.discard()

    async def clean(self) -> Cleaned:
        log, part = self._log, self._part
        closed = [segment for segment in log._segments if segment.base_offset < part.end]
        for segment in closed:
            if segment.base_offset < part.first_dirty:
                await self._note_producers(segment)
        end = self._end = await self._map([segment for segment in closed if segment.next_offset > part.first_dirty])
        before = after = 0
        for group in groups([segment for segment in closed if segment.base_offset < end], log._config):
            before += sum(segment.size for segment in group)
            after += await self._clean_group(group)
        return Cleaned(
            first_dirty=part.first_dirty,
            end=end,
            bytes_before=before,
            bytes_after=after,
            unread_batches=self._unread,
        )

    # First pass

    async def _note_producers(self, segment: Segment) -> None:
        """Record the last batch of each producer in the range that is already clean."""
        async for header, _ in self._batches(segment):
            if header.next_offset <= self._part.first_dirty:
                self._note_producer(header)

    def _note_producer(self, header: BatchHeader) -> None:
        producers = self._producers
        if header.is_control:
            # Tracked separately, because a marker carries no sequence number.
            self._marked[header.producer_id] = header.last_offset
            return
        if header.producer_id >= 0 and (header.producer_id in producers or len(producers) < self._producers_max):
            producers[header.producer_id] = header.last_offset

    async def _map(self, dirty: list[Segment]) -> int:
        """Map each key to its last offset. Return the offset up to which the keys fit into the map."""
        end = self._part.first_dirty
        for segment in dirty:
            async for header, batch in self._batches(segment):
                if header.next_offset <= self._part.first_dirty:
                    continue
                if self._keys.is_full:
                    return end
                self._note_producer(header)
                aborted = self._transactions.is_aborted(header)
                section = None if header.is_control or aborted else _readable(header, batch)
                if section is not None:
                    for record in rewrite.raw_records(section, header):
                        if record.key is not None:
                            self._keys.put(record.key, header.base_offset + record.offset_delta)
                        await self._breathe()
                end = header.next_offset
        return self._part.end

    # Second pass

    async def _clean_group(self, group: list[Segment]) -> int:
        """Replace the segments of `group` with a copy that omits superseded records. Return the size of the copy."""
        log = self._log
        copy = self._copy = _Copy(log._disk, log._directory, group[0])
        dropped: bytearray | None = None
        rewritten = len(group) > 1
        for segment in group:
            async for header, batch in self._batches(segment):
                if header.is_control:
                    kept = self._marker(header, batch)
                else:
                    self._transactions.meet(header)
                    kept = await self._reduced(header, batch)
                dropped = rewrite.emptied(header) if kept is None else None
                if kept is None and self._stays_empty(header):
                    kept, dropped = dropped, None
                if kept is not None:
                    rewritten = rewritten or kept != batch
                    copy.add(kept)
        if dropped is not None:
            # The last batch says where the segment ends.
            copy.add(dropped)
        if copy.next_offset != group[-1].next_offset:
            raise CorruptionError(f"{group[-1].path} ends before {group[-1].next_offset}")
        if not rewritten and copy.segment.size == group[0].size:
            copy.discard()
            self._copy = None
            return group[0].size
        await self._sync(copy)
        # From here on, crash recovery uses the new segment even if old segments remain.
        for offset in self._useless_markers:
            log._aborted.discard(offset)
        self._useless_markers.clear()
        log._before_swap(group)
        copy.publish()
        await log._disk.sync_names(log._directory)
        self._check()
        log._segments.replace(group, copy.finish(group[-1]))
        self._copy = None
        await log._disk.sync_names(log._directory)
        self._check()
        return copy.segment.size

    async def _sync(self, copy: _Copy) -> None:
        await self._log._disk.sync(copy.written())
        self._check()

    def _stays_empty(self, header: BatchHeader) -> bool:
        """Whether the batch must be kept although all its records are removed."""
        if header.base_offset in self._epoch_starts:
            return True
        if header.producer_id < 0 or header.is_control:
            return False
        last = self._producers.get(header.producer_id)
        return last is None or header.last_offset >= last

    def _marker(self, header: BatchHeader, batch: bytes) -> bytes | bytearray | None:
        """Return the control batch, with a delete horizon once it is obsolete. Return None after the horizon."""
        if self._transactions.is_needed(header) or header.base_offset >= self._end or read_marker(batch) is None:
            return batch
        if header.producer_id not in self._producers and self._marked.get(header.producer_id) == header.last_offset:
            return batch  # no other batch records the producer's epoch
        horizon = rewrite.delete_horizon_ms(header)
        if horizon is None:
            section = rewrite.section_of(batch, header)
            horizon_ms = min(self._now_ms + self._log._config.delete_retention_ms, TIME_MAX_MS)
            return rewrite.rebuild(section, header, list(rewrite.raw_records(section, header)), horizon_ms=horizon_ms)
        if self._now_ms < horizon:
            return batch
        self._useless_markers.append(header.base_offset)
        return None

    async def _reduced(self, header: BatchHeader, batch: bytes) -> bytes | bytearray | None:
        """Return the batch without superseded records: the same object if all records stay, None if none stays."""
        if header.base_offset >= self._end:
            # The key map was full before this batch, so the values that its tombstones delete may still exist.
            return batch
        if header.records_count == 0 or self._transactions.is_aborted(header):
            return None
        section = _readable(header, batch)
        if section is None:
            self._unread_below = True
            self._unread += 1
            return batch
        horizon = rewrite.delete_horizon_ms(header)
        may_go = horizon is not None and self._now_ms >= horizon and not self._unread_below
        kept: list[rewrite.RawRecord] = []
        tombstones = False
        for record in rewrite.raw_records(section, header):
            await self._breathe()
            if not -TIME_MAX_MS <= header.base_timestamp + record.time_delta <= TIME_MAX_MS:
                self._unread_below = True
                self._unread += 1
                return batch
            key = record.key
            if key is None or self._keys.last(key) > header.base_offset + record.offset_delta:
                continue
            if record.is_tombstone:
                if may_go:
                    continue
                tombstones = True
            kept.append(record)
        if not kept:
            return None
        if tombstones and horizon is None:
            horizon_ms = min(self._now_ms + self._log._config.delete_retention_ms, TIME_MAX_MS)
            return rewrite.rebuild(section, header, kept, horizon_ms=horizon_ms)
        return batch if len(kept) == header.records_count else rewrite.rebuild(section, header, kept)

    # Reading

    async def _batches(self, segment: Segment) -> AsyncIterator[tuple[BatchHeader, bytes]]:
        """Yield the batches of a segment and verify each one, so that damage is never copied (I15)."""
        log = self._log
        position, count = 0, READ_BYTES
        expected = segment.base_offset
        while position < segment.size:
            log._segments.touch(segment)
            chunk = await log._disk.read_cold(segment.opened(), position, min(count, segment.size - position))
            self._check()
            within, count = 0, READ_BYTES
            for found in walk(chunk):
                stop = found.position + found.size
                if position + stop > segment.size:
                    break
                if stop > len(chunk):
                    count = max(READ_BYTES, found.size)
                    break
                if not content_ok(chunk, found) or found.base_offset < expected:
                    break
                yield read_header(chunk, found.position), chunk[found.position : stop]
                await self._breathe()
                within, expected = stop, found.last_offset + 1
            if within == 0 and count == READ_BYTES:
                raise CorruptionError(f"{segment.path} is damaged at position {position}")
            position += within

    async def _breathe(self) -> None:
        self._slice += 1
        if self._slice >= RECORDS_PER_SLICE:
            self._slice = 0
            await self._pause()
            self._check()

    def _check(self) -> None:
        if self._stopped:
            raise _StoppedError


class _Copy:
    """The compacted copy of a group of segments. Its files are not yet part of the log."""

    def __init__(self, disk: Disk, directory: str, first: Segment) -> None:
        self._disk = disk
        self._directory = directory
        self.segment = first.without_indexes()
        self._files: list[File] = []
        self._buffer = bytearray()
        self._log = self._create(swap.names_of(first.base_offset, swap.CLEANED_SUFFIX)[-1])

    def _create(self, name: str) -> File:
        file = self._disk.open(f"{self._directory}/{name}", create=True)
        self._files.append(file)
        file.truncate(0)
        return file

    @property
    def next_offset(self) -> int:
        return self.segment.next_offset

    def add(self, batch: bytes | bytearray) -> None:
        found = shape_at(batch, 0)
        assert found is not None
        self.segment.note(found, self.segment.size)
        self._buffer += batch
        if len(self._buffer) >= WRITE_BYTES:
            self._flush()

    def _flush(self) -> None:
        if self._buffer:
            self._log.append((self._buffer,))
            self._buffer = bytearray()

    def written(self) -> list[File]:
        """Finish writing and return the files to sync."""
        self._flush()
        encoded = self.segment.encode_indexes()
        for name, content in zip(swap.names_of(self.segment.base_offset, swap.CLEANED_SUFFIX), encoded, strict=False):
            file = self._create(name)
            if content:
                file.append((content,))
        return self._files

    def publish(self) -> None:
        self._close()
        swap.rename_all(self._disk, self._directory, self.segment.base_offset, swap.CLEANED_SUFFIX, swap.SWAP_SUFFIX)

    def finish(self, last: Segment) -> Segment:
        """Return the new segment, ready for the swap. `last` is the newest source segment."""
        segment = self.segment
        segment.flushed_size = segment.syncing_size = segment.size
        segment.created_ms, segment.last_append_ms = last.created_ms, last.last_append_ms
        segment.index = segment.time_index = None
        return segment

    def discard(self) -> None:
        self._close()
        swap.discard(self._disk, self._directory, self.segment.base_offset)

    def _close(self) -> None:
        for file in self._files:
            file.close()
        self._files = []


def _readable(header: BatchHeader, batch: bytes) -> bytes | None:
    """The decompressed records, or None if the batch must be kept unchanged."""
    # The checksum is valid, so records that are too large, malformed or misnumbered were sent that way.
    try:
        section = rewrite.section_of(batch, header)
    except (ApiError, CorruptionError):
        return None
    flaw = scan(section, header.records_count, header.last_offset_delta, 0, TIME_MIN, TIME_MAX, False)[0]
    return None if flaw else section
