"""Recovers a log from its directory and its saved state, after a clean or unclean shutdown (docs/design/storage.md).

Invariants: a synced record is never truncated (I1), and nothing is appended after damage (I15).

The files must hold every batch from the saved start to the durable end. A bad or missing batch in that range is damage.
It is kept, the log is marked corrupt from there, and the caller, which knows the other replicas, decides what to do. Bad
bytes after that range are a torn tail, and are truncated.

A segment below the recovery point is not read if its files match their saved description. Whatever lacks a description,
or differs from it, is derived from the batches again.
"""

from __future__ import annotations

import logging
from collections.abc import Sequence
from dataclasses import dataclass, field
from functools import partial
from typing import Final

from crc32c import crc32c

from raftkafka.model.errors import CorruptionError, FileError
from raftkafka.model.ids import LeaderEpoch, Offset
from raftkafka.model.slices import sliced
from raftkafka.ports.disk import Disk
from raftkafka.record.header import HEADER_BYTES
from raftkafka.storage.batches import shape_at
from raftkafka.storage.cleanup import swap
from raftkafka.storage.config import LogConfig
from raftkafka.storage.directory.state import LogState
from raftkafka.storage.epoch_file import load_epochs
from raftkafka.storage.producers import abort_index
from raftkafka.storage.producers.state import load, snapshot_offsets
from raftkafka.storage.recovery import files
from raftkafka.storage.recovery.scan import Walk, read_little, walk_segment
from raftkafka.storage.recovery.unknown_end import looks_torn, valid_after
from raftkafka.storage.replica.aborted import AbortedTransactions
from raftkafka.storage.replica.epochs import EpochHistory
from raftkafka.storage.replica.producers import ProducerTable
from raftkafka.storage.saved_log import RECOVERY_LIMIT_FILE, START_SUFFIX, load_recovery_limit
from raftkafka.storage.segment.segment import Segment, base_offsets
from raftkafka.storage.steps import RunsSteps

_log = logging.getLogger("raftkafka.log")

SPARSE_FILE: Final = "sparse-offsets"
"""Exists if compaction, here or on a leader, has removed batches. Offset gaps are then valid under any policy."""

_NOWHERE: Final = 1 << 63


@dataclass(slots=True, kw_only=True)
class Recovered:
    """The recovered state of a log. `segments` is never empty, and its last item is the active segment."""

    segments: list[Segment]
    epochs: EpochHistory
    log_start_offset: Offset
    flushed_offset: Offset
    names: Sequence[str] = ()
    """The listing of the directory before the recovery."""
    producers: ProducerTable = field(default_factory=lambda: ProducerTable(0))
    aborted: AbortedTransactions = field(default_factory=AbortedTransactions)
    snapshots: list[int] = field(default_factory=list)
    """The offsets of the producer snapshots that can be trusted."""
    corruption: CorruptionError | None = None
    corrupt_from: int = _NOWHERE
    epochs_unsaved_from: int | None = None
    """The first offset at which the epoch file is outdated. The log's next sync updates the file."""
    sparse: bool = False
    cleaned_until: Offset = Offset(0)


async def recover(
    disk: Disk,
    directory: str,
    *,
    config: LogConfig,
    saved: LogState,
    clean: bool,
    acknowledges_unsynced: bool,
    now_ms: int,
    run: RunsSteps,
) -> Recovered:
    """See `Log.open`."""
    if not saved.durable_end:
        disk.make_dir(directory)
    recovery = _Recovery(disk, directory, config, saved, clean=clean, run=run)
    try:
        await recovery.recover(knows_end=saved.durable_end is not None and not acknowledges_unsynced, now_ms=now_ms)
    except BaseException:
        for segment in recovery.found.segments:
            segment.close()
        raise
    return recovery.found


def save_sparse_mark(disk: Disk, directory: str) -> None:
    """Record that this log may have gaps, even if it is later opened under another cleanup policy."""
    disk.write_atomic(f"{directory}/{SPARSE_FILE}", b"0\n")


class _Recovery:
    """One recovery, which fills `found`."""

    def __init__(
        self, disk: Disk, directory: str, config: LogConfig, saved: LogState, *, clean: bool, run: RunsSteps
    ) -> None:
        self._disk = disk
        self._directory = directory
        self._config = config
        self._clean = clean
        self._run = run
        names = disk.list_dir(directory)
        self._has_state = saved.durable_end is not None
        """Whether a state file describes the log. Otherwise its side files are trusted if they are well-formed."""
        if not self._has_state and RECOVERY_LIMIT_FILE in names:
            # The log was truncated after the checkpoints were written.
            limit = load_recovery_limit(disk, directory) or Offset(0)
            saved = saved._replace(
                recovery_point=min(saved.recovery_point, limit), cleaned_until=min(saved.cleaned_until, limit)
            )
        self._saved = saved
        self._durable_end = saved.recovery_point if saved.durable_end is None else saved.durable_end
        self._described = {each.base_offset: each for each in saved.segments}
        self._names = frozenset(names)
        self.found = Recovered(
            segments=[],
            epochs=EpochHistory(),
            log_start_offset=saved.start,
            flushed_offset=saved.start,
            names=names,
            snapshots=snapshot_offsets(names),
            sparse=config.compacts or saved.is_sparse or SPARSE_FILE in names,
        )

    async def recover(self, *, knows_end: bool, now_ms: int) -> None:
        found, segments = self.found, self.found.segments
        swaps_are_sound = await self._finish_swaps()
        await self._run(partial(self._load_listing, now_ms))
        if files.REPLAYED_FILE in self._names:
            await self._disk.sync_names(
                self._directory
            )  # a power loss must not bring it back once a journal has records
        if not segments:
            self._begin_empty()
            self._check_end()
            return
        if self._has_state and not self._clean and not (len(segments) == 1 and self._is_last_synced_once):
            await self._disk.sync_names(self._directory)  # a killed process may have left them only in the page cache
        epochs = await self._saved_epochs()
        self._check_start(epochs)
        # If a swap cannot be completed, segments below the recovery point may be missing.
        first = self._first_to_scan() if self._has_state or (epochs is not None and swaps_are_sound) else 0
        await self._load_closed(first)
        began = Walk(next_offset=segments[first].base_offset, may_be_cached=self._clean)
        is_trusted = self._clean and first == len(segments) - 1 and epochs is not None and await self._resume(began)
        if not is_trusted:
            # A removal costs a sync. The state vouches for the records below an earlier snapshot, so that one may stay.
            vouched = min(self._saved.recovery_point, self._durable_end - 1) if self._has_state else 0
            self._drop_snapshots(above=max(began.next_offset, vouched))
        usable = [each for each in found.snapshots if is_trusted or each <= began.next_offset]
        found.producers = await self._producers(usable, upto=began.next_offset)
        if epochs is not None:
            found.epochs = epochs.copy()
            found.epochs.truncate_from_end(Offset(self._saved.recovery_point if self._has_state else began.next_offset))
        await self._scan_from(first, began, knows_end=knows_end)
        self._check_end()
        if found.log_start_offset > segments[-1].next_offset and found.corruption is None:
            self._begin_empty()  # the log start is durable, and all records are below it
        else:
            await self._finish(first, epochs or EpochHistory())

    @property
    def _is_last_synced_once(self) -> bool:
        """Whether the last segment has been synced since it was created or truncated."""
        return self._has_state and self._saved.recovery_point > self.found.segments[-1].base_offset

    # The files

    async def _finish_swaps(self) -> bool:
        names = list(self.found.names)
        if not any(name.endswith((swap.CLEANED_SUFFIX, swap.SWAP_SUFFIX)) for name in names):
            return True
        for base in base_offsets(names, ".log" + swap.SWAP_SUFFIX):
            self._described.pop(base, None)
        are_sound = await swap.finish_swaps(self._disk, self._directory, names)
        self.found.names = self._disk.list_dir(self._directory)
        return are_sound

    def _load_listing(self, now_ms: int) -> None:
        found = self.found
        if self._has_state:
            if not self._clean:
                found.names = files.announce_deletion(self._disk, self._directory, found.names)
            for name in sorted(self._names.intersection(files.REPLACED_BY_STATE)):
                self._disk.remove(f"{self._directory}/{name}")
        found.segments += files.find_segments(self._disk, self._directory, found.names, self._config, clean=self._clean)
        for segment in found.segments:
            segment.created_ms = now_ms
        found.epochs = EpochHistory(sliced(self._saved.epochs))

    def _begin_empty(self) -> None:
        found, start = self.found, self.found.log_start_offset
        while found.segments:
            found.segments.pop(0).delete()
        interval = self._config.index_interval_bytes
        found.segments.append(Segment.create(self._disk, self._directory, start, index_interval_bytes=interval))
        self._drop_snapshots(above=-1)
        found.producers, found.epochs, found.flushed_offset = ProducerTable(start), EpochHistory(), start

    def _drop_snapshots(self, *, above: int) -> None:
        self.found.snapshots = files.drop_snapshots(self._disk, self._directory, self.found.snapshots, above=above)

    async def _producers(self, snapshots: list[int], *, upto: int) -> ProducerTable:
        return await load(self._disk, self._directory, snapshots, self.found.segments, upto=upto, run=self._run)

    async def _saved_epochs(self) -> EpochHistory | None:
        """None if they must be derived from all batches."""
        if self._has_state:
            return self.found.epochs
        epochs = await self._run(partial(load_epochs, self._disk, self._directory, self.found.names))
        first = self.found.segments[0]
        start = None if epochs is None else epochs.span_at(-1)[1]
        if start is None or start <= max(self._saved.start, first.base_offset):
            return epochs
        # A crash can keep a trimmed epoch file and lose the log start that trimmed it.
        header = await self._disk.read_cold(first.opened(), 0, HEADER_BYTES)
        first.unload()
        batch = shape_at(header, 0) if len(header) == HEADER_BYTES else None
        return None if batch is None or batch.base_offset < start else epochs  # a compacted log may begin with a gap

    # The two ends

    def _check_start(self, epochs: EpochHistory | None) -> None:
        """Find the log start, and notice if the first segments are missing."""
        first, start = self.found.segments[0], self._saved.start
        self.found.log_start_offset = Offset(max(start, first.base_offset))
        if start >= first.base_offset:
            return
        if self._has_state:
            deleted_below = max([start, *base_offsets(self.found.names, START_SUFFIX)])
            if deleted_below < min(first.base_offset, self._durable_end):
                self._mark(first, deleted_below)
        elif self._clean and epochs is not None:
            # A cleanly closed log begins with its first epoch.
            _, began = epochs.span_at(-1)
            if began is not None and began < first.base_offset:
                self._mark(first, max(began, start))

    def _check_end(self) -> None:
        last = self.found.segments[-1]
        if self._was_durable(last.next_offset):
            self._mark(last, last.next_offset)

    def _was_durable(self, offset: int) -> bool:
        """Whether a log that ends at `offset` lacks synced records that were not deleted."""
        return max(offset, self.found.log_start_offset) < self._durable_end

    def _mark(self, segment: Segment, offset: int) -> None:
        if self.found.corruption is None:
            self.found.corrupt_from = offset
            self.found.corruption = CorruptionError(
                f"{segment.path} is damaged: the batch at offset {offset} is incomplete or missing"
            )

    # Segments below the recovery point

    def _first_to_scan(self) -> int:
        """The index of the first segment that extends past the recovery point, or else of the last segment."""
        segments = self.found.segments
        point = _NOWHERE if self._clean and not self._has_state else self._saved.recovery_point
        return next((at for at, each in enumerate(segments) if each.next_offset > point), len(segments) - 1)

    async def _load_closed(self, count: int) -> None:
        """Take the indexes of the first `count` segments from their files, or else from their batches."""
        found, at, producers = self.found, 0, None
        while at < count and (at := await self._run(partial(self._load_trusted, at, count))) < count:
            segment = found.segments[at]
            if producers is None or producers.end != segment.base_offset:
                # A snapshot may have an open transaction whose marker compaction has removed since.
                usable = [] if found.sparse else [each for each in found.snapshots if each <= segment.base_offset]
                producers = await self._producers(usable, upto=segment.base_offset)
            await self._derive(segment, producers)
            at += 1

    def _load_trusted(self, start: int, end: int) -> int:
        """Load segments from index `start` on. Return the index of the first that cannot be trusted. May pause."""
        for at in sliced(range(start, end)):
            segment = self.found.segments[at]
            if not self._load_indexes(segment):
                return at
            segment.unload()
        return end

    def _load_indexes(self, segment: Segment) -> bool:
        """Load the indexes and the aborted transactions of a segment, if their files can be trusted. May pause."""
        described = self._described.get(segment.base_offset)
        is_last = segment is self.found.segments[-1]
        if self._has_state:
            if described is None or described.size != segment.size:
                return False
            if described.next_offset != segment.next_offset and not is_last:
                return False
        try:
            if not segment.load_indexes():
                return False
            rows = abort_index.read(self._disk, self._directory, self._names, segment.base_offset)
        except CorruptionError, FileError:
            return False
        if described and (described.max_timestamp, described.aborted_crc) != (segment.max_timestamp, crc32c(rows)):
            return False
        for row in sliced(abort_index.decode(segment.path, rows)) if rows else ():
            self.found.aborted.add(row)
        return True

    async def _derive(self, segment: Segment, producers: ProducerTable) -> None:
        size, end = segment.size, segment.next_offset
        walk = Walk(next_offset=segment.base_offset, producers=producers, aborted=self.found.aborted)
        await walk_segment(self._disk, segment, walk, sparse=self.found.sparse, run=self._run)
        segment.size, segment.next_offset = size, end
        described = self._described.get(segment.base_offset)
        if end <= self.found.log_start_offset:
            pass  # its records are deleted
        elif walk.is_stopped or walk.next_offset != end:
            self._mark(segment, walk.next_offset)
        elif described is not None and described.next_offset == end and described.size != size:
            self._mark(segment, segment.base_offset)  # an old copy, from before a compaction or a truncation
        await self._run(partial(self._save_indexes, segment))

    def _save_indexes(self, closed: Segment) -> None:
        if self.found.corruption is None:
            abort_index.correct(self._disk, self._directory, self.found.aborted, closed)
            files.write_indexes(closed)
        closed.unload()

    # The tail

    async def _resume(self, walk: Walk) -> bool:
        """Let `walk` begin at the last indexed batch of a cleanly closed log. False if its files cannot be trusted."""
        segment = self.found.segments[-1]
        if not await self._run(partial(self._load_indexes, segment)):
            return False
        if segment.index is not None and segment.index.last is not None:
            segment.note_first(await read_little(self._disk, segment.opened(), 0, HEADER_BYTES))
            relative, position = segment.index.last
            header = await read_little(self._disk, segment.opened(), position, HEADER_BYTES)
            batch = shape_at(header, 0) if len(header) == HEADER_BYTES else None
            if batch is not None and batch.last_offset == segment.base_offset + relative:
                walk.valid_end, walk.next_offset = position, batch.base_offset
        return True

    async def _scan_from(self, first: int, began: Walk, *, knows_end: bool) -> None:
        """Scan the segments from index `first` on, truncate a torn tail or mark damage, and collect epochs."""
        found, segments, at = self.found, self.found.segments, first
        # No checksum covers the epoch of a batch, so one that contradicts the state is damaged.
        new_epochs_from = self._saved.recovery_point if self._has_state and len(found.epochs) else 0
        while at < len(segments):
            segment, later = segments[at], segments[at + 1 :]
            walk = began if at == first else Walk(next_offset=segment.base_offset)
            walk.producers, walk.aborted = found.producers, found.aborted
            if self._has_state and self._was_durable(walk.next_offset):
                walk.durable_end = self._durable_end
            if self._has_state:
                walk.epochs_rise_after = found.log_start_offset
                walk.epoch = found.epochs.epoch_at(Offset(walk.next_offset - 1))
            await walk_segment(self._disk, segment, walk, sparse=found.sparse, run=self._run)
            for epoch, offset in walk.epochs:
                if offset >= new_epochs_from:
                    found.epochs.assign(LeaderEpoch(epoch), Offset(offset))
                elif offset >= found.log_start_offset and found.epochs.span_at(offset)[0] != epoch:
                    self._mark(segment, offset)
            ends_early = bool(later) and walk.next_offset != later[0].base_offset
            if found.corruption is None and (walk.is_stopped or ends_early):
                if await self._is_torn(segment, walk, later, knows_end=knows_end):
                    await self._cut(segment, walk)
                else:
                    self._mark(segment, walk.next_offset)
            if found.corruption is None:
                segment.size, segment.next_offset = walk.valid_end, walk.next_offset
            elif not later:
                segment.next_offset = max(walk.next_offset, found.corrupt_from)
            if segment is not segments[-1]:
                await self._run(partial(self._save_indexes, segment))
            at += 1

    async def _is_torn(self, segment: Segment, walk: Walk, later: list[Segment], *, knows_end: bool) -> bool:
        if self._clean or self._was_durable(walk.next_offset):
            return False
        return knows_end or await looks_torn(self._disk, segment, walk, later, sparse=self.found.sparse)

    async def _cut(self, segment: Segment, walk: Walk) -> None:
        """Remove the torn tail. The durable end is synced a moment after its records, so whole batches are kept aside."""
        disk, segments = self._disk, self.found.segments
        _log.warning("%s: removing what a crash has left incomplete, from offset %d on", segment.path, walk.next_offset)
        while segments[-1] is not segment:
            if await valid_after(disk, segments[-1], -1, walk.next_offset - 1):
                segments.pop().set_aside()
            else:
                segments.pop().delete()
        if await valid_after(disk, segment, walk.valid_end, walk.next_offset):
            await files.keep_tail(disk, segment, walk.valid_end)
        disk.sync_dir(self._directory)
        segment.truncate(walk.valid_end, walk.next_offset)
        # Sync now. Another crash must not restore the tail once a new segment covers its offsets.
        await disk.sync(segment.begin_sync())
        segment.end_sync()

    async def _finish(self, first: int, saved_epochs: EpochHistory) -> None:
        """Note what the log must still sync, from the segment at index `first` on."""
        found, point = self.found, self._saved.recovery_point
        active, start = found.segments[-1], found.log_start_offset
        end = active.next_offset
        if self._is_last_synced_once and end == self._durable_end:
            point = Offset(end)  # the replay of the journal has synced the rest
        if found.producers.end > end:
            # A clean shutdown left a snapshot above the current log end, or the segments of a damaged log overlap.
            self._drop_snapshots(above=end)
            found.producers = await self._producers(found.snapshots, upto=end)
        found.flushed_offset = Offset(end if self._clean else max(min(point, end), start))
        found.cleaned_until = Offset(max(0, min(self._saved.cleaned_until, end)))
        found.epochs.truncate_from_start(start)
        for segment in found.segments[first:]:
            segment.flushed_size = segment.size if self._clean else 0
        may_be_cut = active.size == 0 if self._has_state else RECOVERY_LIMIT_FILE in self._names
        if not self._clean and found.flushed_offset == end and (may_be_cut or point < end):
            # No record asks for a sync, but a truncation or deleted records may have reached only the page cache.
            active.cut_is_synced = False
        if not self._has_state and found.corruption is None:
            saved_epochs.truncate_from_end(Offset(end))
            saved_epochs.truncate_from_start(start)
            if saved_epochs != found.epochs:
                found.epochs_unsaved_from = start
