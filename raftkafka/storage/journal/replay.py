"""Writes the live entries of a journal back into their segments, after a node has stopped uncleanly.

It runs before a log is recovered, and leaves the log as if its segments had been synced. Invariants: a replay
creates no file, so a deleted segment stays deleted. Repeating it changes nothing.

A missing commit is damage if a later one, or the state of the directory, says that it was durable. Otherwise it is torn,
and neither it nor any later commit was acknowledged.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, field
from itertools import count
from typing import Any, NamedTuple

from raftkafka.model.errors import CorruptionError, FileError, UnreadableError
from raftkafka.model.ids import Offset, TopicIdPartition
from raftkafka.ports.disk import Disk, File
from raftkafka.storage.batches import walk
from raftkafka.storage.directory.folders import log_name
from raftkafka.storage.directory.state import ExpectedJournal, LogName, LogState
from raftkafka.storage.directory.state_file import StateFile
from raftkafka.storage.directory.state_format import StoredState, read_state
from raftkafka.storage.journal.layout import (
    EXPECTED_FILE,
    JOURNAL_FILE,
    PAGE_BYTES,
    Head,
    decode_expected,
    decode_head,
    entries_of,
    live_commits,
    topics_of_damaged,
)
from raftkafka.storage.journal.voids import Void, load_voids, valid_bytes
from raftkafka.storage.segment.segment import base_offsets, file_name


class Piece(NamedTuple):
    """Consecutive bytes of one segment."""

    base_offset: int
    position: int
    content: bytearray


@dataclass(slots=True, kw_only=True)
class Journaled:
    """What a journal holds for the logs of its directory."""

    head: Head | None = None
    next_sequence: int = 1
    pieces: dict[TopicIdPartition, list[Piece]] = field(default_factory=dict)
    """For every log that has entries. The list is empty if the log is gone."""
    ends: dict[TopicIdPartition, Offset] = field(default_factory=dict)
    """The offset after the last piece of each log."""
    damage: str | None = None
    """Why acknowledged bytes may be missing."""
    damaged_topics: set[bytes] | None = None
    """The topics that the damaged commits name. None if they may concern any log."""
    continued: set[TopicIdPartition] = field(default_factory=set)
    """The logs with an entry after all damage. If they lack bytes, their recovery finds the hole."""
    is_torn: bool = False
    """Whether the file ends with commits that are not known to have been durable, and are left out."""

    def in_doubt(self, logs: Mapping[LogName, LogState]) -> list[LogName]:
        """The logs whose last records the damage may have taken without a trace."""
        topics = self.damaged_topics
        if topics is not None and not topics <= {log.topic_id for log in logs.values()}:
            topics = None  # the damage may lie in an id
        return [
            name
            for name, log in logs.items()
            if (topics is None or log.topic_id in topics) and (log.topic_id, name[1]) not in self.continued
        ]


def read_journal(
    disk: Disk, directory: str, paths: Mapping[TopicIdPartition, str], state: StateFile | StoredState | None = None
) -> Journaled | None:
    """Read the journal of a log directory, if it has one. `paths` has the directories of its logs.

    The state of the directory is read too, unless the caller has it.

    Raises:
        StartupError: as `decode_head`.
        CorruptionError, StorageError: a read failed.
    """
    path, state = f"{directory}/{JOURNAL_FILE}", state or read_state(disk, directory)
    expected = _expected_by_file(disk, directory) if state is None else state.directory.journal
    if not disk.exists(path):
        return None if expected is None else Journaled(damage=f"{path} is missing")
    if state is not None and expected is None:
        return Journaled()  # it is still empty, or already applied
    content, is_readable = _readable_content(disk, path)
    head = decode_head(content, path)
    if head is None:
        return Journaled(damage=f"the head of {path} is damaged")
    expected = expected or ExpectedJournal(b"")
    if state is not None and head.journal_id != expected.journal_id:
        return Journaled(damage=f"{path} is not the journal that the logs relied on")
    head = Head(head.journal_id, max(head.first_live, expected.first_live))
    commits, durable_below = live_commits(content, head)
    end = next(each for each in count(max(durable_below, expected.durable_below)) if each not in commits)
    found = Journaled(head=head, next_sequence=max([end, *commits]) + 1)
    # Skip the head, which has the same two fields as the start of its first live commit.
    is_begun = content.find(head.journal_id + end.to_bytes(8), PAGE_BYTES) >= 0
    found.is_torn = is_begun or max(commits, default=0) > end
    last_missing = 0
    if len(content) < expected.size_bytes:
        found.damage, last_missing = f"{path} has {len(content)} bytes, and had at least {expected.size_bytes}", end
    elif not is_readable:
        found.damage, last_missing = f"parts of {path} cannot be read", end
    elif missing := [each for each in range(head.first_live, end) if each not in commits]:
        found.damage, last_missing = f"{path} is damaged, {len(missing)} of its commits cannot be read", missing[-1]
        found.damaged_topics = _topics_of(content, head, missing)
    whole = {sequence: commits[sequence] for sequence in sorted(commits) if sequence < end}
    _collect(found, whole, last_missing, lambda log: _voids(disk, paths.get(log), log, state, found))
    return found


def _expected_by_file(disk: Disk, directory: str) -> ExpectedJournal | None:
    path, content = f"{directory}/{EXPECTED_FILE}", b""
    if not disk.exists(path):
        return None
    with suppress(FileError):
        content = disk.read_file(path)
    return ExpectedJournal(b"", size_bytes=decode_expected(content))


def _readable_content(disk: Disk, path: str) -> tuple[bytes, bool]:
    """The file, with zeros for the pages that the device cannot read, and whether it could read all."""
    with suppress(UnreadableError):
        return disk.read_file(path), True
    pages, is_readable = [], True
    with closing(disk.open(path)) as file:
        for position in range(0, file.size, PAGE_BYTES):
            try:
                pages.append(file.read(position, PAGE_BYTES))
            except UnreadableError:
                pages.append(bytes(PAGE_BYTES))
                is_readable = False
    return b"".join(pages), is_readable


def _topics_of(content: bytes, head: Head, damaged: list[int]) -> set[bytes] | None:
    topics: set[bytes] = set()
    for sequence in damaged:
        if (named := topics_of_damaged(content, head, sequence)) is None:
            return None
        topics |= named
    return topics


def _collect(
    found: Journaled,
    commits: Mapping[int, memoryview],
    last_missing: int,
    voids_of: Callable[[TopicIdPartition], Sequence[Void] | None],
) -> None:
    """Sort the entries by log, and leave out the bytes that are void."""
    logs: dict[Any, tuple[TopicIdPartition, list[Piece], Sequence[Void] | None]] = {}
    last_entries: dict[TopicIdPartition, tuple[int, memoryview]] = {}
    for sequence, commit in commits.items():
        for key, base_offset, position, entry in entries_of(commit):
            if key not in logs:
                log = TopicIdPartition(*key)  # type: ignore[arg-type]
                logs[key] = log, found.pieces.setdefault(log, []), voids_of(log)
            log, pieces, voids = logs[key]
            valid = entry[: valid_bytes(voids, sequence, base_offset, position, len(entry))] if voids else entry
            if voids is None or not valid:
                continue
            last_entries[log] = sequence, valid
            last = pieces[-1] if pieces else None
            if last is not None and last.base_offset == base_offset and last.position + len(last.content) == position:
                last.content.extend(valid)
            else:
                pieces.append(Piece(base_offset, position, bytearray(valid)))
    for log, (sequence, entry) in last_entries.items():
        found.ends[log] = Offset(max((batch.last_offset + 1 for batch in walk(entry)), default=0))
        if sequence > last_missing:
            found.continued.add(log)


def _voids(
    disk: Disk, path: str | None, key: TopicIdPartition, state: StateFile | StoredState | None, found: Journaled
) -> Sequence[Void] | None:
    """None if nothing may be replayed into the log."""
    assert found.head is not None
    if path is None:
        return None
    name = log_name(path)
    log = None if state is None or name is None else state.logs.get(name)
    if log is not None and log.topic_id == key.topic_id and log.durable_end is not None:
        return log.voids if log.voided_journal == found.head.journal_id else ()
    try:
        return load_voids(disk, disk.real_path(path), found.head)
    except (CorruptionError, FileError) as error:
        found.damage, found.damaged_topics = str(error), None
        return None


async def replay(disk: Disk, directory: str, pieces: list[Piece]) -> int:
    """Make the pieces durable in the log in `directory`, and return the size of those that had to be written.

    Raises:
        CorruptionError: a segment is missing, or ended before one of its pieces. Zeros then fill the gap, so that the
            records after it are kept. The other pieces are durable.
        StorageError: a disk operation failed.
    """
    written, damage = 0, None
    for base_offset in dict.fromkeys(piece.base_offset for piece in pieces):
        path = f"{directory}/{file_name(base_offset)}"
        if not disk.exists(path):
            damage = _why_missing(disk, directory, base_offset) or damage
            # A power loss must not bring it back without the bytes of the journal.
            await disk.sync_names(directory)
            continue
        # After a failed sync, the page cache may hold bytes that are not on the disk.
        disk.drop_cached(path)
        with closing(disk.open(path, in_place=True)) as file:
            for _, position, content in (piece for piece in pieces if piece.base_offset == base_offset):
                damage = _fill_gap(file, position) or damage
                if not await _holds(disk, file, position, content):
                    file.write_at(position, content)
                    written += len(content)
            await disk.sync([file])
    if damage is not None:
        raise CorruptionError(damage)
    return written


def replay_now(disk: Disk, directory: str, pieces: list[Piece]) -> None:
    """Like `replay`, for a start that serves nothing yet. The caller has synced the names in `directory`."""
    damage = None
    for base_offset in dict.fromkeys(piece.base_offset for piece in pieces):
        path = f"{directory}/{file_name(base_offset)}"
        if not disk.exists(path):
            damage = _why_missing(disk, directory, base_offset) or damage
            continue
        with closing(disk.open(path, in_place=True)) as file:
            for _, position, content in (piece for piece in pieces if piece.base_offset == base_offset):
                damage = _fill_gap(file, position) or damage
                file.write_at(position, content)
            disk.sync_now([file])
    if damage is not None:
        raise CorruptionError(damage)


def _why_missing(disk: Disk, directory: str, base_offset: int) -> str | None:
    """None if retention has deleted the segment."""
    if min(base_offsets(disk.list_dir(directory)), default=0) > base_offset:
        return None
    return f"{directory}/{file_name(base_offset)} is missing, and the journal has records of it"


def _fill_gap(file: File, position: int) -> str | None:
    """Extend a file that ends before `position` with zeros, and describe that damage."""
    if (size := file.size) >= position:
        return None
    file.truncate(position)
    return f"{file.path} has {size} bytes, and the journal continues it at {position}"


async def _holds(disk: Disk, file: File, position: int, content: bytearray) -> bool:
    try:
        return await disk.read_cold(file, position, len(content)) == content
    except UnreadableError:
        return False


def note_replayed(state: StateFile | None, name: LogName, end: Offset, *, is_damaged: bool) -> None:
    """Let the state of a log know what the journal knew, which is about to go. A damaged log must be read completely."""
    if state is not None and (log := state.logs.get(name)) and log.durable_end is not None:
        segments = () if is_damaged else log.segments
        state.set(name, log._replace(durable_end=max(log.durable_end, end), segments=segments))
