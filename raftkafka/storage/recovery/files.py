"""Lists the segments of a log at a start, and removes the files that nothing needs any more."""

from __future__ import annotations

from collections.abc import Sequence
from contextlib import closing, suppress
from typing import Final

from raftkafka.model.errors import DiskFullError
from raftkafka.model.slices import sliced
from raftkafka.ports.disk import Disk
from raftkafka.storage.cleanup.expiry import EXPIRED_SUFFIX
from raftkafka.storage.config import LogConfig
from raftkafka.storage.epoch_file import EPOCHS_FILE, NEXT_SUFFIX
from raftkafka.storage.journal.voids import VOIDS_FILE
from raftkafka.storage.producers.state import SNAPSHOT_SUFFIX
from raftkafka.storage.recovery.scan import CHUNK_BYTES
from raftkafka.storage.saved_log import START_SUFFIX
from raftkafka.storage.segment.segment import (
    ABORT_INDEX_SUFFIX,
    ASIDE_SUFFIX,
    DELETED_SUFFIX,
    INDEX_SUFFIX,
    LOG_SUFFIX,
    TIME_INDEX_SUFFIX,
    Segment,
    base_offsets,
    file_name,
)

REPLACED_BY_STATE: Final = (EPOCHS_FILE, EPOCHS_FILE + NEXT_SUFFIX, VOIDS_FILE)
REPLAYED_FILE: Final = "journal-replayed.tmp"
"""Left by `rk log replay`: no journal has records of this log. Every release removes a `.tmp` file when it opens the log."""


def find_segments(disk: Disk, directory: str, names: Sequence[str], config: LogConfig, *, clean: bool) -> list[Segment]:
    """List the segments by base offset, and remove half-deleted files and orphaned indexes. May pause.

    After a clean shutdown, also remove the files that the previous recovery set aside.
    """
    bases = base_offsets(names)
    stems = {file_name(base, "") for base in sliced(bases)}
    for name in sliced(names):
        stem, dot, suffix = name.partition(".")
        orphan = dot + suffix in (INDEX_SUFFIX, TIME_INDEX_SUFFIX, ABORT_INDEX_SUFFIX) and stem not in stems
        is_unfinished = name.endswith((DELETED_SUFFIX, ".tmp")) and not name.endswith(EXPIRED_SUFFIX)
        if is_unfinished or orphan or (clean and name.endswith(ASIDE_SUFFIX)):
            disk.remove(f"{directory}/{name}")
    segments: list[Segment] = []
    for base in sliced(bases):
        path = f"{directory}/{file_name(base)}"
        if not clean:
            # If the node stopped because a sync failed, the page cache may hold records that are not on disk (I1).
            disk.drop_cached(path)
        size = disk.file_size(path)
        segment = Segment(disk, directory, base, index_interval_bytes=config.index_interval_bytes, size=size)
        segment.last_append_ms = disk.modified_ms(path)
        if segments:
            segments[-1].next_offset = base
        segments.append(segment)
    return segments


def announce_deletion(disk: Disk, directory: str, names: Sequence[str]) -> list[str]:
    """Return `names`, with the file that announces the log start if a crash has kept only the rename of an old segment.

    That rename shows the node's intent just as well, but `find_segments` removes it.
    """
    renamed = base_offsets(names, LOG_SUFFIX + DELETED_SUFFIX)
    if not renamed or renamed[0] >= (start := min(base_offsets(names), default=0)):
        return list(names)
    name = file_name(start, START_SUFFIX)
    with suppress(DiskFullError):
        disk.open(f"{directory}/{name}", create=True).close()
        disk.sync_dir(directory)
    return sorted({*names, name})


def drop_snapshots(disk: Disk, directory: str, offsets: Sequence[int], *, above: int) -> list[int]:
    """Durably remove the producer snapshots above an offset. Return the offsets of the remaining ones."""
    outdated = [offset for offset in offsets if offset > above]
    for offset in outdated:
        disk.remove(f"{directory}/{file_name(offset, SNAPSHOT_SUFFIX)}")
    if outdated:
        disk.sync_dir(directory)
    return [offset for offset in offsets if offset <= above]


def write_indexes(segment: Segment) -> None:
    """Write the indexes of a closed segment if the disk has space. Otherwise they are rebuilt on demand."""
    with suppress(DiskFullError):
        segment.write_indexes()
    segment.unload()


async def keep_tail(disk: Disk, segment: Segment, position: int) -> None:
    """Copy what a truncation at `position` would remove to a file beside the segment, if the disk has space."""
    source, path = segment.opened(), f"{segment.path}.{position}{ASIDE_SUFFIX}"
    try:
        with closing(disk.open(path, create=True)) as copy:
            copy.truncate(0)
            for start in range(position, source.size, CHUNK_BYTES):
                copy.append((await disk.read_cold(source, start, min(CHUNK_BYTES, source.size - start)),))
            await disk.sync([copy])
    except DiskFullError:
        disk.remove(path)
