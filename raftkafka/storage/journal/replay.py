"""Writes the live entries of a journal back into their segments, after a node has stopped uncleanly.

Layer 2. It runs before a log is recovered, and leaves the log as if its segments had been synced. Invariants: a replay
creates no file and leaves no hole, so a deleted segment stays deleted. Repeating it changes nothing.

A missing commit is damage if a later one says that it was durable. Otherwise it is torn, and neither it nor any later
commit was acknowledged.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from itertools import count
from typing import Any, NamedTuple

from raftkafka.model.errors import CorruptionError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.settings.values import INT64_MAX
from raftkafka.ports.disk import Disk
from raftkafka.storage.journal.layout import (
    EXPECTED_FILE,
    JOURNAL_FILE,
    Head,
    decode_expected,
    decode_head,
    entries_of,
    live_commits,
)
from raftkafka.storage.journal.voids import Void, load_voids, valid_bytes
from raftkafka.storage.segment.segment import file_name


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
    damage: str | None = None
    """Why acknowledged bytes may be missing."""


def read_journal(disk: Disk, directory: str, paths: Mapping[TopicIdPartition, str]) -> Journaled | None:
    """Read the journal of a log directory, if it has one. `paths` has the directories of its logs.

    Raises:
        StartupError: as `decode_head`.
        StorageError: a read failed.
    """
    path, expected = f"{directory}/{JOURNAL_FILE}", f"{directory}/{EXPECTED_FILE}"
    if not disk.exists(path):
        return Journaled(damage=f"{path} is missing") if disk.exists(expected) else None
    content = disk.read_file(path)
    head = decode_head(content, path)
    if head is None:
        return Journaled(damage=f"the head of {path} is damaged")
    commits, durable_below = live_commits(content, head)
    found = Journaled(head=head, next_sequence=max(commits, default=head.first_live) + 1)
    end = next(each for each in count(durable_below) if each not in commits)
    whole = sorted(each for each in commits if each < end)
    if missing := end - head.first_live - len(whole):
        found.damage = f"{path} is damaged, {missing} of its commits cannot be read"
    if disk.exists(expected) and len(content) < (size := decode_expected(disk.read_file(expected))):
        found.damage = f"{path} has {len(content)} bytes, and had at least {size}"
    logs: dict[Any, tuple[list[Piece], list[Void] | None]] = {}
    for sequence in whole:
        for key, base_offset, position, entry in entries_of(commits[sequence]):
            if key not in logs:
                log = TopicIdPartition(*key)  # type: ignore[arg-type]
                logs[key] = found.pieces.setdefault(log, []), _voids(disk, paths.get(log), head, found)
            pieces, voids = logs[key]
            if voids is None:
                continue
            valid = entry[: valid_bytes(voids, sequence, base_offset, position, len(entry))] if voids else entry
            last = pieces[-1] if pieces else None
            if last is not None and last.base_offset == base_offset and last.position + len(last.content) == position:
                last.content.extend(valid)
            elif valid:
                pieces.append(Piece(base_offset, position, bytearray(valid)))
    for log, pieces in found.pieces.items():
        found.damage = found.damage or (_gap(disk, disk.real_path(paths[log]), pieces) if pieces else None)
    return found


def _gap(disk: Disk, directory: str, pieces: list[Piece]) -> str | None:
    """Describe a segment that ends before one of its pieces."""
    sizes: dict[int, int] = {}
    for base_offset, position, content in pieces:
        path = f"{directory}/{file_name(base_offset)}"
        if base_offset not in sizes:
            sizes[base_offset] = disk.file_size(path) if disk.exists(path) else INT64_MAX
        if position > sizes[base_offset]:
            return _too_short(path, sizes[base_offset], position)
        sizes[base_offset] = max(sizes[base_offset], position + len(content))
    return None


def _too_short(path: str, size: int, position: int) -> str:
    return f"{path} has {size} bytes, and the journal continues it at {position}"


def _voids(disk: Disk, path: str | None, head: Head, found: Journaled) -> list[Void] | None:
    """None if nothing may be replayed into the log."""
    try:
        return None if path is None else load_voids(disk, disk.real_path(path), head)
    except CorruptionError as error:
        found.damage = str(error)
        return None


async def replay(disk: Disk, directory: str, pieces: list[Piece]) -> int:
    """Make the pieces durable in the log in `directory`, and return the size of those that had to be written.

    Raises:
        CorruptionError: a segment ends before one of its pieces. The other pieces are durable.
        StorageError: a disk operation failed.
    """
    written, short = 0, None
    for base_offset in dict.fromkeys(piece.base_offset for piece in pieces):
        path = f"{directory}/{file_name(base_offset)}"
        if not disk.exists(path):
            # Retention has deleted it. A power loss must not bring it back without the bytes of the journal.
            await disk.sync_names(directory)
            continue
        # After a failed sync, the page cache may hold bytes that are not on the disk.
        disk.drop_cached(path)
        file = disk.open(path, in_place=True)
        try:
            for _, position, content in (piece for piece in pieces if piece.base_offset == base_offset):
                if position > file.size:
                    short = _too_short(path, file.size, position)
                elif await disk.read_cold(file, position, len(content)) != content:
                    file.write_at(position, content)
                    written += len(content)
            await disk.sync([file])
        finally:
            file.close()
    if short is not None:
        raise CorruptionError(short)
    return written
