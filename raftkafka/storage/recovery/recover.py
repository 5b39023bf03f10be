"""Recovers a log from its directory after a clean or unclean shutdown.

Layer 2. Invariants: a synced record is never truncated (I1), and nothing is appended after damage (I15). Batches below
the recovery point are trusted. All later batches are checked, and bad bytes among them are of two kinds.

A torn tail was never synced and is truncated. Its file is too short or lacks pages, and no valid batch follows in that
file. In addition, either later files hold nothing, or the file is too short, which a synced file cannot be (syncs cover
older segments first).

Any other damage may have been synced, even in the very last batch. It is kept, the log is marked corrupt from there,
and the caller, which knows the other replicas, decides what to do.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass, field
from functools import partial
from itertools import pairwise
from typing import Final

from raftkafka.model.errors import CorruptionError, DiskFullError
from raftkafka.model.ids import LeaderEpoch, Offset
from raftkafka.model.slices import sliced
from raftkafka.ports.disk import Disk
from raftkafka.record.header import HEADER_BYTES
from raftkafka.replica.aborted import AbortedTransactions
from raftkafka.replica.epochs import EpochHistory
from raftkafka.replica.producers import ProducerTable
from raftkafka.storage.batches import shape_at
from raftkafka.storage.cleanup import swap
from raftkafka.storage.config import LogConfig
from raftkafka.storage.epoch_file import load_epochs
from raftkafka.storage.producers import abort_index
from raftkafka.storage.producers.state import SNAPSHOT_SUFFIX, load, snapshot_offsets
from raftkafka.storage.read.lookup import load_indexes
from raftkafka.storage.recovery.scan import Walk, valid_after, walk_segment
from raftkafka.storage.segment.segment import (
    ABORT_INDEX_SUFFIX,
    ASIDE_SUFFIX,
    DELETED_SUFFIX,
    INDEX_SUFFIX,
    TIME_INDEX_SUFFIX,
    Segment,
    base_offsets,
    file_name,
)
from raftkafka.storage.steps import RunsSteps

RECOVERY_LIMIT_FILE: Final = "recovery-point-limit"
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
    producers: ProducerTable = field(default_factory=lambda: ProducerTable(0))
    aborted: AbortedTransactions = field(default_factory=AbortedTransactions)
    snapshots: list[int] = field(default_factory=list)
    """The offsets of the producer snapshots that can be trusted."""
    corruption: CorruptionError | None = None
    corrupt_from: int = _NOWHERE
    epochs_unsaved_from: int | None = None
    """The first offset at which the epoch file is outdated. The log's next sync updates the file."""
    has_recovery_limit: bool = False
    sparse: bool = False
    has_sparse_mark: bool = False
    cleaned_until: Offset = Offset(0)


async def recover(
    disk: Disk,
    directory: str,
    *,
    config: LogConfig,
    clean: bool,
    recovery_point: Offset,
    log_start_offset: Offset,
    now_ms: int,
    run: RunsSteps,
) -> Recovered:
    """See `Log.open`."""
    disk.make_dir(directory)
    names = disk.list_dir(directory)
    limit = load_recovery_limit(disk, directory) if RECOVERY_LIMIT_FILE in names else None
    if limit is not None:
        recovery_point = min(recovery_point, limit)
    has_sparse_mark = SPARSE_FILE in names
    sparse = config.compacts or has_sparse_mark
    swapped = True
    if any(name.endswith((swap.CLEANED_SUFFIX, swap.SWAP_SUFFIX)) for name in names):
        swapped = await swap.finish_swaps(disk, directory, names)
        names = disk.list_dir(directory)
    segments: list[Segment] = []
    await run(lambda: segments.extend(_find_segments(disk, directory, names, config, clean=clean)))
    epochs = await run(partial(load_epochs, disk, directory, names))
    if not segments:
        segments.append(_create(disk, directory, log_start_offset, config))
        _drop_snapshots(disk, directory, names, above=-1)
        found = Recovered(
            segments=segments,
            epochs=EpochHistory(),
            log_start_offset=log_start_offset,
            flushed_offset=log_start_offset,
            producers=ProducerTable(log_start_offset),
            has_recovery_limit=limit is not None,
            sparse=sparse,
            has_sparse_mark=has_sparse_mark,
        )
        if recovery_point > log_start_offset:
            _mark(found, segments[0].path, log_start_offset)
        return found
    if epochs is not None and await _begins_too_late(disk, epochs, segments[0], log_start_offset):
        epochs = None
    trusted_from = _NOWHERE if clean else recovery_point
    # If a swap cannot be completed, segments below the recovery point may be missing.
    first = _first_to_walk(segments, trusted_from, everything=epochs is None or not swapped)
    for at, segment in enumerate(segments):
        segment.next_offset = segments[at + 1].base_offset if at + 1 < len(segments) else segment.base_offset
        segment.created_ms = now_ms
    unindexed: list[Segment] = []
    await run(lambda: unindexed.extend(_without_indexes(segments[:first])))
    for segment in unindexed:
        await load_indexes(disk, segment, rebuild=True, run=run)
        _write_indexes(segment)
        segment.unload()
    history = epochs if epochs is not None else EpochHistory()
    saved_epochs = history.copy()
    began = Walk(next_offset=segments[first].base_offset)
    if clean and epochs is not None:
        await _resume_at_last_index_entry(disk, segments[-1], began)
    history.truncate_from_end(Offset(began.next_offset))
    snapshots = snapshot_offsets(names)
    if not clean:
        snapshots = _drop_snapshots(disk, directory, names, above=segments[first].base_offset)
    producers = await load(disk, directory, snapshots, segments, upto=began.next_offset, run=run)
    found = Recovered(
        segments=segments,
        epochs=history,
        log_start_offset=log_start_offset,
        flushed_offset=recovery_point,
        producers=producers,
        snapshots=snapshots,
        has_recovery_limit=limit is not None,
        sparse=sparse,
        has_sparse_mark=has_sparse_mark,
    )
    # The other segments are rescanned, which rebuilds their aborted transactions.
    await run(partial(_load_aborted, disk, directory, names, found, segments if clean else segments[:first]))
    await _walk_from(disk, found, first, began, recovery_point=trusted_from, run=run)
    if not clean and found.corruption is None:
        await run(partial(_correct_aborted, disk, directory, found.aborted, segments[first:]))
    active = segments[-1]
    end = active.next_offset
    if clean:
        _check_ends(found, saved_epochs, recovery_point)
    found.log_start_offset = Offset(max(log_start_offset, segments[0].base_offset))
    if found.log_start_offset > end and found.corruption is None:
        # The log start is durable and all records below it may be deleted, so start an empty log there.
        for segment in segments:
            segment.delete()
        segments[:] = [_create(disk, directory, found.log_start_offset, config)]
        found.snapshots = _drop_snapshots(disk, directory, names, above=-1)
        found.producers = ProducerTable(found.log_start_offset)
        found.epochs.clear()
        found.flushed_offset = found.log_start_offset
        return found
    if found.producers.end > end:
        # A clean shutdown left a snapshot above the current log end, or the segments of a damaged log overlap.
        found.snapshots = _drop_snapshots(disk, directory, disk.list_dir(directory), above=end)
        found.producers = await load(disk, directory, found.snapshots, segments, upto=end, run=run)
    found.flushed_offset = Offset(end if clean else max(min(recovery_point, end), found.log_start_offset))
    found.epochs.truncate_from_start(found.log_start_offset)
    for segment in segments[first:]:
        segment.flushed_size = segment.size if clean else 0
    if not clean and found.flushed_offset == end and (limit is not None or recovery_point < end):
        # No record asks for a sync, but a truncation or deleted records may have reached only the page cache.
        active.cut_is_synced = False
    saved_epochs.truncate_from_end(Offset(end))
    saved_epochs.truncate_from_start(found.log_start_offset)
    if found.corruption is None and saved_epochs != history:
        found.epochs_unsaved_from = found.log_start_offset
    return found


def restore_cleaned_until(disk: Disk, directory: str, found: Recovered, checkpointed: Offset) -> None:
    """Take the cleaner's checkpoint, as far as it still applies to the recovered log."""
    offset = min(checkpointed, found.segments[-1].next_offset)
    if found.has_recovery_limit:
        # The log was truncated after the checkpoint was written, so batches after the limit are unverified.
        offset = min(offset, load_recovery_limit(disk, directory) or 0)
    found.cleaned_until = Offset(max(0, offset))


def save_recovery_limit(disk: Disk, directory: str, offset: Offset) -> None:
    """Cap the recovery point of this log at `offset`, before the log is truncated there."""
    standing = load_recovery_limit(disk, directory)
    if standing is None or offset < standing:
        disk.write_atomic(f"{directory}/{RECOVERY_LIMIT_FILE}", f"0\n{offset}\n".encode("ascii"))


def load_recovery_limit(disk: Disk, directory: str) -> Offset | None:
    """The current limit, or 0 if its file is unreadable, because no offset is then known to be safe."""
    path = f"{directory}/{RECOVERY_LIMIT_FILE}"
    if not disk.exists(path):
        return None
    lines = disk.read_file(path).split(b"\n")
    if len(lines) == 3 and lines[0] == b"0" and lines[1].isdigit():
        return Offset(int(lines[1]))
    return Offset(0)


def save_sparse_mark(disk: Disk, directory: str) -> None:
    """Record that this log may have gaps, even if it is later opened under another cleanup policy."""
    disk.write_atomic(f"{directory}/{SPARSE_FILE}", b"0\n")


def drop_recovery_limit(disk: Disk, directory: str) -> None:
    """Remove the limit once the checkpoint durably holds a recovery point from after the truncation."""
    disk.remove(f"{directory}/{RECOVERY_LIMIT_FILE}")


def _create(disk: Disk, directory: str, base_offset: int, config: LogConfig) -> Segment:
    return Segment.create(disk, directory, base_offset, index_interval_bytes=config.index_interval_bytes)


def _write_indexes(segment: Segment) -> None:
    """Write the indexes if the disk has space. Otherwise they are rebuilt on demand."""
    with suppress(DiskFullError):
        segment.write_indexes()


def _find_segments(disk: Disk, directory: str, names: list[str], config: LogConfig, *, clean: bool) -> list[Segment]:
    """List the segments by base offset, and remove half-deleted files and orphaned indexes.

    After a clean shutdown, also remove the files that the previous recovery set aside.
    """
    bases = base_offsets(names)
    stems = {file_name(base, "") for base in sliced(bases)}
    for name in sliced(names):
        stem, dot, suffix = name.partition(".")
        orphan = dot + suffix in (INDEX_SUFFIX, TIME_INDEX_SUFFIX, ABORT_INDEX_SUFFIX) and stem not in stems
        if name.endswith((DELETED_SUFFIX, ".tmp")) or orphan or (clean and name.endswith(ASIDE_SUFFIX)):
            disk.remove(f"{directory}/{name}")
    segments = []
    for base in sliced(bases):
        path = f"{directory}/{file_name(base)}"
        if not clean:
            # If the node stopped because a sync failed, the page cache may hold records that are not on disk (I1).
            disk.drop_cached(path)
        size = disk.file_size(path)
        segment = Segment(disk, directory, base, index_interval_bytes=config.index_interval_bytes, size=size)
        segment.last_append_ms = disk.modified_ms(path)
        segments.append(segment)
    return segments


def _without_indexes(closed: list[Segment]) -> Iterator[Segment]:
    """Read the largest timestamp of each segment from its index. Yield the segments whose indexes are unusable."""
    for segment in sliced(closed):
        if segment.load_indexes():
            segment.unload()
        else:
            yield segment


def _load_aborted(disk: Disk, directory: str, names: list[str], found: Recovered, segments: list[Segment]) -> None:
    present = frozenset(names)
    for segment in sliced(segments):
        try:
            abort_index.load(disk, directory, present, segment.base_offset, found.aborted)
        except CorruptionError as error:
            found.corruption, found.corrupt_from = error, segment.base_offset


def _correct_aborted(disk: Disk, directory: str, aborted: AbortedTransactions, rescanned: list[Segment]) -> None:
    for segment, following in sliced(pairwise(rescanned)):
        abort_index.correct(
            disk, directory, aborted, base_offset=segment.base_offset, next_offset=following.base_offset
        )


def _drop_snapshots(disk: Disk, directory: str, names: list[str], *, above: int) -> list[int]:
    """Durably remove the producer snapshots above an offset. Return the offsets of the remaining ones."""
    offsets = snapshot_offsets(names)
    outdated = [offset for offset in offsets if offset > above]
    for offset in outdated:
        disk.remove(f"{directory}/{file_name(offset, SNAPSHOT_SUFFIX)}")
    if outdated:
        disk.sync_dir(directory)
    return [offset for offset in offsets if offset <= above]


async def _begins_too_late(disk: Disk, epochs: EpochHistory, first: Segment, log_start_offset: int) -> bool:
    """Whether records lack their epochs. A crash can keep a trimmed epoch file and lose the log start that trimmed it."""
    _, start = epochs.span_at(-1)
    if start is None or start <= max(log_start_offset, first.base_offset):
        return False
    header = await disk.read_cold(first.opened(), 0, HEADER_BYTES)
    first.unload()
    batch = shape_at(header, 0) if len(header) == HEADER_BYTES else None
    return batch is None or batch.base_offset < start  # a compacted log may begin with a gap


def _first_to_walk(segments: list[Segment], trusted_from: int, *, everything: bool) -> int:
    """The index of the first segment that extends past the recovery point, or else of the last segment."""
    if everything:
        return 0
    for at in range(len(segments) - 1):
        if segments[at + 1].base_offset > trusted_from:
            return at
    return len(segments) - 1


async def _resume_at_last_index_entry(disk: Disk, segment: Segment, walk: Walk) -> None:
    """Start `walk` at the last indexed batch of a cleanly closed segment, if the index entry is valid."""
    if not segment.load_indexes() or segment.index is None or segment.index.last is None:
        return
    segment.note_first(await disk.read_cold(segment.opened(), 0, HEADER_BYTES))
    relative, position = segment.index.last
    header = await disk.read_cold(segment.opened(), position, HEADER_BYTES)
    batch = shape_at(header, 0) if len(header) == HEADER_BYTES else None
    if batch is not None and batch.last_offset == segment.base_offset + relative:
        walk.valid_end, walk.next_offset = position, batch.base_offset


async def _walk_from(
    disk: Disk, found: Recovered, first: int, began: Walk, *, recovery_point: int, run: RunsSteps
) -> None:
    """Scan the segments from index `first` on, truncate a torn tail or mark damage, and collect epochs."""
    segments = found.segments
    at = first
    while at < len(segments):
        segment = segments[at]
        walk = began if at == first else Walk(next_offset=segment.base_offset)
        walk.producers, walk.aborted = found.producers, found.aborted
        await walk_segment(disk, segment, walk, sparse=found.sparse, run=run)
        for epoch, offset in walk.epochs:
            found.epochs.assign(LeaderEpoch(epoch), Offset(offset))
        later = segments[at + 1 :]
        ends_early = bool(later) and walk.next_offset != later[0].base_offset
        if found.corruption is None and (walk.damaged_at is not None or ends_early):
            later_valid = [other for other in later if await valid_after(disk, other, -1, walk.next_offset - 1)]
            is_short = walk.is_short or walk.damaged_at is None
            is_torn = is_short or walk.lacks_pages
            if walk.next_offset < recovery_point or walk.valid_follows or not is_torn or (later_valid and not is_short):
                _mark(found, segment.path, walk.next_offset)
            else:
                for other in reversed(later):
                    if other in later_valid:
                        other.set_aside()
                    else:
                        other.delete()
                del segments[at + 1 :]
                disk.sync_dir(segment.path.rpartition("/")[0])
                segment.truncate(walk.valid_end, walk.next_offset)
                # Sync now. Another crash must not restore the tail once a new segment covers its offsets.
                await disk.sync(segment.begin_sync())
                segment.end_sync()
        if found.corruption is None:
            segment.size, segment.next_offset = walk.valid_end, walk.next_offset
        elif at + 1 == len(segments):
            segment.next_offset = max(walk.next_offset, found.corrupt_from)
        if at + 1 < len(segments):
            _write_indexes(segment)
            segment.unload()
        at += 1
    end = segments[-1].next_offset
    if end < recovery_point < _NOWHERE and found.corruption is None:
        _mark(found, segments[-1].path, end)


def _check_ends(found: Recovered, saved_epochs: EpochHistory, recovery_point: int) -> None:
    """Detect missing segments: a cleanly closed log starts with its first epoch and ends at its recovery point.

    If all records were deleted, the epoch file may be older than the log start.
    """
    first, last = found.segments[0], found.segments[-1]
    _, start = saved_epochs.span_at(-1)
    if start is not None and (start := max(start, found.log_start_offset)) < first.base_offset:
        _mark(found, first.path, start)
    elif last.next_offset < recovery_point:
        _mark(found, last.path, last.next_offset)


def _mark(found: Recovered, path: str, offset: int) -> None:
    if found.corruption is None:
        found.corrupt_from = offset
        found.corruption = CorruptionError(f"{path} is damaged: the batch at offset {offset} is incomplete or missing")
