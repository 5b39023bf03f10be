"""Compacts one log, keeping the last record of each key (`cleanup.policy=compact`).

There are two passes, as in Kafka's cleaner. The first finds the last offset of each key in the dirty range.
The second copies each group of segments up to the end of that range without superseded records, and swaps the copy in
(`storage.cleanup.swap`). `storage.cleanup.cleaning_reader` says which work runs on the event loop and which in a thread.

Invariants (I14):
- The last value of every key stays, and offsets never change.
- A tombstone stays for `delete.retention.ms` after the first cleaning that saw it (KIP-534). It stays longer if an
  earlier batch is unreadable, or while a follower is catching up with it (I3).
- Aborted records are removed. Once a transaction has no batch left, its marker expires like a tombstone (T11).
- Batches that cannot be decoded are copied unchanged.
- An empty batch stays if it is the last of its segment, the first of a leader epoch or the last of a producer that has
  not expired. This preserves segment boundaries, the epoch history and producer sequences. It is never a control batch.

Such a placeholder loses its producer id by the second cleaning, so it keeps no transaction marker alive. Gaps are valid
only under a `compact` policy or if the partition has a `sparse-offsets` file, which a follower creates before it copies
its first gap. A flipped bit in a base offset can go undetected if it only moves the batch within a gap. A truncation, a
deletion or a shutdown aborts a pass.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable, Sequence
from functools import partial
from typing import Final

from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import Offset
from raftkafka.model.slices import sliced
from raftkafka.ports.disk import Disk
from raftkafka.record import rewrite
from raftkafka.record.compression import compress
from raftkafka.record.header import CONTROL, DELETE_HORIZON, TRANSACTIONAL, BatchHeader, Buffer
from raftkafka.record.markers import read_marker
from raftkafka.record.sifting import TIME_MAX_MS, Plain, Reduced, Sifted, Sifter
from raftkafka.storage.cleanup.cleanable import Cleanable, cleanable_part, groups
from raftkafka.storage.cleanup.cleaned_copy import CleanedCopy
from raftkafka.storage.cleanup.cleaned_transactions import CleanedTransactions
from raftkafka.storage.cleanup.cleaning_reader import (
    LOOP_UNFOLDED_BYTES_MAX,
    Batch,
    CleaningReader,
    StoppedError,
    Workers,
    are_large,
)
from raftkafka.storage.cleanup.expiry import Expiry
from raftkafka.storage.cleanup.last_batches import LastBatches
from raftkafka.storage.config import LogConfig
from raftkafka.storage.replica.aborted import AbortedTransactions
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.saved_log import SavedLog
from raftkafka.storage.segment.segment import Segment
from raftkafka.storage.segment.segments import Segments

DISCARDED_AT_ONCE: Final = 500
_UNUSED_MAP_BYTES: Final = 4096


@frozen
class Cleaned:
    """The result of one cleaning. `unread_batches` counts batches that could not be decoded."""

    first_dirty: int
    end: int
    bytes_before: int
    bytes_after: int
    unread_batches: int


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
        producers: ProducerTable,
        expiry: Expiry,
        before_swap: Callable[[Sequence[Segment]], None],
        saved: SavedLog,
    ) -> None:
        self.cleaned_until = cleaned_until
        """Every record below this offset has been through a cleaning."""
        self._disk = disk
        self._directory = directory
        self._segments = segments
        self._epochs = epochs
        self._config = config
        self._aborted = aborted
        self._producers = producers
        self._expiry = expiry
        self._before_swap = before_swap
        self._saved = saved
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

    async def clean(
        self, *, limit: Offset, committed: Offset, now_ms: int, workers: Workers, key_map_bytes: int
    ) -> Cleaned | None:
        """Compact the dirty range below the offset `limit`. No truncation and no crash reaches below `committed`.

        Return None if nothing was dirty, or if the cleaning was abandoned because the log was truncated or closed.

        Raises:
            CorruptionError: a batch is damaged.
            StorageError: the disk failed or is full. Only completed groups have changed.
        """
        part = self.cleanable(limit=limit, now_ms=now_ms)
        if part is None:
            return None
        run = _Run(self, part, committed=committed, now_ms=now_ms, workers=workers, key_map_bytes=key_map_bytes)
        if (cleaned := await self._alone(run, run.clean)) is not None:
            self.cleaned_until = Offset(cleaned.end)
        return cleaned

    async def trim(self, *, below: Offset, now_ms: int, workers: Workers) -> Cleaned | None:
        """Remove the records below the log start `below` from the first segment, which is closed and synced.

        Return None if a cleaning runs. Otherwise it returns and raises as `clean`.
        """
        if self._run is not None:
            return None
        nothing = Cleanable(first_dirty=0, end=0, clean_bytes=0, dirty_bytes=0, overdue=False)
        run = _Run(self, nothing, committed=below, now_ms=now_ms, workers=workers, key_map_bytes=_UNUSED_MAP_BYTES)
        return await self._alone(run, partial(run.trim, below))

    async def _alone(self, run: _Run, work: Callable[[], Awaitable[Cleaned]]) -> Cleaned | None:
        self._run = run
        try:
            return await work()
        except StoppedError:
            return None
        except CorruptionError, StorageError:
            # If the log was closed or truncated meanwhile, the error does not indicate a disk failure.
            if self._run is run:
                raise
            return None
        finally:
            if self._run is run:
                self.stop()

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

    def __init__(
        self, log: Compactor, part: Cleanable, *, committed: int, now_ms: int, workers: Workers, key_map_bytes: int
    ) -> None:
        self._log = log
        self._part = part
        self._now_ms = now_ms
        self._horizon_ms = min(now_ms + log._config.delete_retention_ms, TIME_MAX_MS)
        self._reader = CleaningReader(log._disk, log._segments, workers)
        self._compiled = workers.compiled
        self._sifter = Sifter(key_map_bytes)
        self._transactions = CleanedTransactions()
        self._useless_markers: list[int] = []
        """Offsets of the markers omitted from the new segment."""
        self._last_batches = LastBatches(log._producers, committed=committed)
        self._needed_from = log._expiry.catching_up.first_needed(
            now_ms=now_ms, delete_retention_ms=log._config.delete_retention_ms
        )
        self._expired_until = 0
        """The end of the last batch of the group from which a tombstone or a marker has expired."""
        self._epochs = log._epochs.copy()
        self._copy: CleanedCopy | None = None
        self._dropped: BatchHeader | None = None
        """The latest batch of the group, if it was omitted."""
        self._rewritten = False
        self._end: int = part.end
        self._unread = self._deleted_below = 0

    def stop(self) -> None:
        self._reader.is_stopped = True
        if self._copy is not None:
            self._copy.discard()

    async def clean(self) -> Cleaned:
        log, part = self._log, self._part
        await self._reader.run(partial(self._transactions.load, log._aborted))
        closed = [segment for segment in log._segments if segment.base_offset < part.end]
        end = self._end = await self._map([segment for segment in closed if segment.next_offset > part.first_dirty])
        before = after = 0
        for group in groups([segment for segment in closed if segment.base_offset < end], log._config, log._aborted):
            before += sum(segment.size for segment in group)
            after += await self._clean_group(group)
        return Cleaned(
            first_dirty=part.first_dirty,
            end=end,
            bytes_before=before,
            bytes_after=after,
            unread_batches=self._unread,
        )

    async def trim(self, below: int) -> Cleaned:
        self._deleted_below, first = below, self._log._segments.first
        before = first.size
        after = await self._clean_group([first])
        return Cleaned(first_dirty=0, end=0, bytes_before=before, bytes_after=after, unread_batches=0)

    # First pass

    async def _map(self, dirty: list[Segment]) -> int:
        """Map each key to its last offset. Return the offset up to which the keys fit into the map."""
        reader, first_dirty = self._reader, self._part.first_dirty
        for segment in dirty:
            async for _, plain in reader.unfolded(
                segment,
                lambda header: header.base_offset + header.last_offset_delta >= first_dirty and self._is_live(header),
            ):
                taken = await reader.run(partial(self._sifter.add, plain), in_thread=self._compiled)
                if taken < len(plain):
                    return plain[taken][0].base_offset
        return self._part.end

    def _is_live(self, header: BatchHeader) -> bool:
        """Whether the batch has records that consumers read, and lies in the range that is cleaned."""
        if header.attributes & CONTROL or not header.records_count or header.base_offset >= self._end:
            return False
        return not (header.attributes & TRANSACTIONAL and self._transactions.is_aborted(header))

    # Second pass

    def _may_stay(self, header: BatchHeader) -> bool:
        return self._is_live(header) and not self._sifter.is_superseded(header)

    async def _clean_group(self, group: list[Segment]) -> int:
        """Replace the segments of `group` with a copy that omits superseded records. Return the size of the copy."""
        log = self._log
        copy = self._copy = CleanedCopy(log._disk, log._directory, group[0])
        self._rewritten, self._expired_until = len(group) > 1, 0
        for segment in group:
            async for batches, plain in self._reader.unfolded(segment, self._may_stay):
                await self._reader.run(partial(self._write, copy, batches, await self._sift(batches, plain)))
        if self._dropped is not None:
            # The last batch says where the segment ends.
            copy.add(self._placeholder(self._dropped))
            self._rewritten = self._rewritten or self._dropped.producer_id >= 0
            self._dropped = None
        if copy.next_offset != group[-1].next_offset:
            raise CorruptionError(f"{group[-1].path} ends before {group[-1].next_offset}")
        if not self._rewritten and copy.segment.size == group[0].size:
            copy.discard()
            self._copy = None
            return group[0].size
        await log._saved.before_swap(group[0].base_offset, group[-1].next_offset)
        self._reader.check()
        await self._sync(copy)
        await log._expiry.before_swap(self._expired_until)
        self._reader.check()
        log._expiry.drop_old_marks()
        if self._useless_markers:
            await self._reader.run(self._discard_aborted)
        # From here on, crash recovery uses the new segment even if old segments remain.
        log._before_swap(group)
        copy.publish()
        await log._disk.sync_names(log._directory)
        self._reader.check()
        log._segments.replace(group, copy.finish(group[-1]))
        log._expiry.catching_up.expired(self._expired_until)
        self._copy = None
        await log._disk.sync_names(log._directory)
        self._reader.check()
        return copy.segment.size

    def _discard_aborted(self) -> None:
        """The old segments have no records of these transactions either, so readers do not miss the rows."""
        markers, self._useless_markers = self._useless_markers, []
        for at in sliced(range(0, len(markers), DISCARDED_AT_ONCE)):
            self._reader.check()
            self._log._aborted.discard(markers[at : at + DISCARDED_AT_ONCE])

    async def _sift(self, batches: list[Batch], plain: list[Plain]) -> dict[int, Sifted]:
        """What stays of the live batches, by base offset. The records are compressed again."""
        if not plain:
            return {}
        keeps_tombstones = self._unread > 0 or plain[-1][0].last_offset >= self._needed_from
        work = partial(self._sifter.sift, plain, self._now_ms, self._horizon_ms, keeps_tombstones)
        results = await self._reader.run(work, in_thread=self._compiled)
        self._unread += results.count(None)
        if not keeps_tombstones:
            await self._reader.run(partial(self._note_expired, plain, results))
        in_thread = are_large(batches) or any(
            type(result) is tuple and len(result[0]) > LOOP_UNFOLDED_BYTES_MAX and header.compression
            for (header, _), result in zip(plain, results, strict=True)
        )
        return await self._reader.run(partial(_packed, plain, results), in_thread=in_thread)

    def _note_expired(self, plain: list[Plain], results: list[Sifted]) -> None:
        """A batch that has lost records after its delete horizon may have lost a tombstone."""
        for (header, _), result in sliced(zip(plain, results, strict=True)):
            if header.attributes & DELETE_HORIZON and header.base_timestamp <= self._now_ms and result is not True:
                self._expired_until = max(self._expired_until, header.next_offset)

    def _write(self, copy: CleanedCopy, batches: list[Batch], sifted: dict[int, Sifted]) -> None:
        for header, batch in sliced(batches):
            self._reader.check()
            kept: Buffer | None
            if header.attributes & CONTROL:
                kept = self._marker(header, batch)
            elif header.last_offset < self._deleted_below:
                kept = None
            else:
                self._transactions.meet(header)
                # If the key map was full before this batch, the values that its tombstones delete may still exist.
                result = sifted.get(header.base_offset, header.base_offset >= self._end)
                if isinstance(result, tuple):
                    kept = self._rebuilt(header, result)
                else:
                    kept = None if result is False else batch
            if kept is None and (empty := self._empty_batch(header)) is not None:
                kept = batch if empty == batch else empty
            self._dropped = header if kept is None else None
            if kept is not None:
                self._rewritten = self._rewritten or kept is not batch
                copy.add(kept)

    def _rebuilt(self, header: BatchHeader, reduced: Reduced) -> bytearray:
        packed, count, newest_ms, is_retimed = reduced
        return rewrite.rebuild(header, packed, count, newest_ms, self._horizon_ms if is_retimed else None)

    async def _sync(self, copy: CleanedCopy) -> None:
        await self._log._disk.sync(copy.written())
        self._reader.check()

    def _empty_batch(self, header: BatchHeader) -> bytearray | None:
        """What stays of a batch whose records are all removed."""
        if not header.attributes & CONTROL and self._last_batches.has(header):
            return rewrite.emptied(header)
        if self._epochs.span_at(header.base_offset - 1)[1] == header.base_offset:
            return self._placeholder(header)
        return None

    def _placeholder(self, header: BatchHeader) -> bytearray:
        """An empty batch that stays only for its offsets and its leader epoch.

        In the end it has no producer, so that it keeps no marker alive. The first cleaning leaves the producer, by which
        the links of earlier releases recognize their last batch.
        """
        is_first = header.records_count and not header.attributes & CONTROL
        if is_first and self._last_batches.entry(header.producer_id) is not None:
            return rewrite.emptied(header)
        return rewrite.placeholder(header)

    def _marker(self, header: BatchHeader, batch: Buffer) -> Buffer | None:
        """Return the control batch, with a delete horizon once it is obsolete. Return None after the horizon."""
        if not header.records_count:
            return None  # Kafka and earlier releases leave these. They end no transaction.
        if self._transactions.is_needed(header) or header.base_offset >= self._end or read_marker(batch) is None:
            return batch
        horizon = rewrite.delete_horizon_ms(header)
        if horizon is None:
            reduced = self._sifter.with_horizon(header, rewrite.section_of(batch, header), self._horizon_ms)
            # Cleaning may have been stopped while the records were read.
            self._reader.check()
            return self._rebuilt(header, _compressed(header, reduced)) if isinstance(reduced, tuple) else batch
        if self._now_ms < horizon or header.base_offset >= self._needed_from or self._last_batches.has(header):
            return batch
        self._expired_until = max(self._expired_until, header.next_offset)
        self._useless_markers.append(header.base_offset)
        return None


def _packed(plain: list[Plain], results: list[Sifted]) -> dict[int, Sifted]:
    return {
        header.base_offset: _compressed(header, result) if isinstance(result, tuple) else result
        for (header, _), result in sliced(zip(plain, results, strict=True))
    }


def _compressed(header: BatchHeader, reduced: Reduced) -> Reduced:
    return (bytes(compress(header.compression, reduced[0])), *reduced[1:])
