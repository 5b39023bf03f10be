"""Copies the newest bytes of many logs into one commit of the journal, and marks them durable after its sync.

The bytes come from the write cache, or else from the page cache. So an append knows nothing of the journal, and the
appends of a log since its last commit share one entry.
"""

from typing import Any, Final

from raftkafka.model.compiled import system
from raftkafka.model.errors import FileError
from raftkafka.ports.disk import File
from raftkafka.storage.append.appender import Appender
from raftkafka.storage.journal.layout import ENTRY, ENTRY_PLACE
from raftkafka.storage.replica import append_rules

try:
    import cython  # type: ignore[import-untyped]
except ModuleNotFoundError:
    from raftkafka.model.compiled import cython

Rows = list[tuple[Any, Appender]]
"""Partitions with their append states."""

_ENTRY_BYTES: Final = ENTRY.size
_pack_place: Final = ENTRY_PLACE.pack


def gather(  # noqa: PLR0917 - compiled calls are positional
    rows: Rows, unsaved: dict[Any, int], logs_max: int, sequence: int, size_max: int, room: memoryview
) -> tuple[int, Rows, list[Any]]:
    """Write an entry for each of the leading rows into `room`, while the largest one would fit.

    Return the size of the entries, their rows, and the partitions whose files must be synced instead. `unsaved` gets
    the sequence for each partition with an entry, and holds at most `logs_max`.
    """
    at, taken, declined = 0, [], []
    for row in rows:
        partition, state = row
        if at + _ENTRY_BYTES + size_max > len(room):
            break
        has_place = len(unsaved) < logs_max or partition in unsaved
        if has_place and (size := add_entry(state, room, at, sequence, size_max)):
            at += size
            unsaved[partition] = sequence
            taken.append(row)
        else:
            declined.append(partition)
    return at, taken, declined


def add_entry(state: Appender, room: memoryview, at: int, sequence: int, size_max: int) -> int:
    """Return the size of the entry. It is 0 if a replay could not restore the bytes, or if there are too many."""
    segment = state.segment
    start = max(segment.journaled_size, segment.flushed_size)
    size = segment.size - start
    if not segment.takes_journal or segment.file is None or not 0 < size <= size_max:
        return 0
    if start >= segment.tail.start:
        segment.tail.copy(start, size, room, at + _ENTRY_BYTES)
    else:
        segment.tail.write_out()
        if not _read_back(segment.file, room, at + _ENTRY_BYTES, size, start):
            return 0  # the log is synced by itself, and fails alone
    head = state.journal_key + _pack_place(segment.base_offset, start, size)
    for index in range(_ENTRY_BYTES):
        room[at + index] = head[index]
    segment.journaled_size, segment.journal_sequence = segment.size, sequence
    state.journaling.append(state.log_end_offset)
    return _ENTRY_BYTES + size


def _read_back(file: File, room: memoryview, at: int, size: int, position: int) -> bool:
    """A replay cannot continue a file that another process has removed or shortened."""
    descriptor = file.descriptor
    if descriptor >= 0:
        with cython.nogil:  # if a call blocks, the disk's watchdog needs the GIL to report it
            has_name = system.count_names(descriptor) > 0
            read_bytes = system.read_into(descriptor, room, at, size, position)
        return has_name and read_bytes == size
    try:
        content = b"" if file.is_removed else file.read(position, size)
    except FileError:
        return False
    return len(content) == size and system.copy(room, at, content, 0, size) == size


def abandon(state: Appender) -> None:
    """The commit with this log's entry could not be written."""
    state.segment.journaled_size = 0
    state.journaling.pop()


def end_commit(rows: Rows) -> list[Any]:
    """The oldest running commit, with these rows, is durable. Return the partitions that must announce a new high watermark."""
    moved = []
    for partition, state in rows:
        state.flushed_offset = max(state.flushed_offset, state.journaling.pop(0))
        if state.leader is not None and append_rules.advance_watermark(state):
            moved.append(partition)
    return moved
