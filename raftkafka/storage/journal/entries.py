"""Copies the newest bytes of many logs into one commit of the journal, and marks them durable after its sync.

Layer 2. The bytes are read back from the page cache, so an append knows nothing of the journal, and the appends of a log
since its last commit share one entry. The twins of these functions are in `compiled/append/_commits.h`.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from operator import attrgetter

from raftkafka.compiled import COMPILED
from raftkafka.model.errors import FileError
from raftkafka.ports.disk import File
from raftkafka.replica.append_rules import advance_watermark
from raftkafka.replica.append_state import IS_COMPILED
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.journal.layout import ENTRY, ENTRY_PLACE

if IS_COMPILED:
    from raftkafka.compiled.append import _append

type Rows[T] = list[tuple[T, Appender]]
"""Partitions with their append states."""


def gather[T](  # noqa: PLR0917 - as its twin
    rows: Rows[T], unsaved: dict[T, int], logs_max: int, sequence: int, size_max: int, room: memoryview
) -> tuple[int, Rows[T], list[T]]:
    """Write an entry for each of the leading rows into `room`, while the largest one would fit.

    Return the size of the entries, their rows, and the partitions whose files must be synced instead. `unsaved` gets
    the sequence for each partition with an entry, and holds at most `logs_max`.
    """
    at, taken, declined = 0, [], []
    for partition, state in rows:
        if at + ENTRY.size + size_max > len(room):
            break
        has_place = partition in unsaved or len(unsaved) < logs_max
        if has_place and (size := add_entry(state, room[at:], sequence, size_max)):
            at += size
            unsaved[partition] = sequence
            taken.append((partition, state))
        else:
            declined.append(partition)
    return at, taken, declined


def add_entry(state: Appender, room: memoryview, sequence: int, size_max: int) -> int:
    """Return the size of the entry. It is 0 if a replay could not restore the bytes, or if there are too many."""
    segment = state.segment
    start = max(segment.journaled_size, segment.flushed_size)
    size = segment.size - start
    if not segment.takes_journal or segment.file is None or not 0 < size <= size_max:
        return 0
    content = _read_back(segment.file, start, size)
    if len(content) != size:
        return 0
    room[: ENTRY.size + size] = state.journal_key + ENTRY_PLACE.pack(segment.base_offset, start, size) + content
    segment.journaled_size, segment.journal_sequence = segment.size, sequence
    state.journaling.append(state.log_end_offset)
    return ENTRY.size + size


def _read_back(file: File, position: int, size: int) -> bytes:
    """A replay cannot continue a file that another process has removed or shortened."""
    try:
        return b"" if file.is_removed else file.read(position, size)
    except FileError:
        return b""  # the log is synced by itself, and fails alone


def abandon(state: Appender) -> None:
    """The commit with this log's entry could not be written."""
    state.segment.journaled_size = 0
    state.journaling.pop()


def end_commit[T](rows: Rows[T]) -> list[T]:
    """The oldest running commit, with these rows, is durable. Return the partitions that must announce a new high watermark."""
    moved = []
    for partition, state in rows:
        state.flushed_offset = max(state.flushed_offset, state.journaling.pop(0))
        if state.leader is not None and advance_watermark(state):
            moved.append(partition)
    return moved


def steps[T]() -> tuple[Callable[..., tuple[int, Rows[T], list[T]]], Callable[[Rows[T]], list[T]]]:
    """`gather` and `end_commit`, compiled if possible."""
    if not (IS_COMPILED and COMPILED.get()):
        return gather, end_commit
    return partial(_append.gather, attrgetter("descriptor"), _read_back), _append.end_commit
