"""Indexes of aborted transactions: `<20-digit offset>.txnindex` beside the segments, in Kafka's format.

A segment with aborted transactions gets this file when it is closed. The index of the active segment is kept
in memory and rebuilt from its batches after an unclean shutdown. Invariant: the file is durable before the next segment
exists, so every segment that recovery skips has its index on disk. The state of the log has its checksum, and a
start derives a missing or damaged index from the batches.

Each transaction takes 34 bytes, big-endian:
`version i16 = 0 | producer id i64 | first offset i64 | last offset i64 | last stable offset i64`.
"""

from __future__ import annotations

from collections.abc import Container, Iterator
from contextlib import suppress
from struct import Struct
from typing import Final

from raftkafka.model.errors import CorruptionError, FileError
from raftkafka.ports.disk import Disk
from raftkafka.storage.replica.aborted import Aborted, AbortedTransactions
from raftkafka.storage.segment.segment import ABORT_INDEX_SUFFIX, Segment, file_name

ROWS_MAX: Final = 100_000
"""A segment with this many aborted transactions is full, because its index is written in one turn of the event loop."""

_ROW: Final = Struct(">hqqqq")


def is_full(aborted: AbortedTransactions, segment: Segment) -> bool:
    return len(aborted) >= ROWS_MAX and aborted.count(segment.base_offset, segment.next_offset) >= ROWS_MAX


def save(disk: Disk, directory: str, aborted: AbortedTransactions, *, base_offset: int, next_offset: int) -> None:
    """Write the index of the segment with these offsets. If it has no aborted transactions, remove any old file."""
    if content := aborted.encode(base_offset, next_offset):
        disk.write_atomic(_path(directory, base_offset), content)
    else:
        disk.remove(_path(directory, base_offset))


def correct(disk: Disk, directory: str, aborted: AbortedTransactions, closed: Segment) -> None:
    """Like `save`, for a segment that recovery has rescanned.

    A power loss can undo a truncation and keep the index of the records that replaced the truncated ones.
    """
    path = _path(directory, closed.base_offset)
    with suppress(FileError):
        stored = disk.read_file(path) if disk.exists(path) else b""
        if stored == aborted.encode(closed.base_offset, closed.next_offset):
            return
    save(disk, directory, aborted, base_offset=closed.base_offset, next_offset=closed.next_offset)
    disk.sync_dir(directory)


def read(disk: Disk, directory: str, names: Container[str], base_offset: int) -> bytes:
    """The content of a segment's index, which `decode` accepts. It is empty if `names` has no such file.

    Raises:
        CorruptionError: the file is malformed.
    """
    if file_name(base_offset, ABORT_INDEX_SUFFIX) not in names:
        return b""
    path = _path(directory, base_offset)
    content = disk.read_file(path)
    versions = content[:: _ROW.size] + content[1 :: _ROW.size]
    if len(content) % _ROW.size or any(versions):
        raise CorruptionError(f"{path} is damaged")
    return content


def decode(path: str, content: bytes) -> Iterator[Aborted]:
    """Decode the rows of the file `path` from its `content`.

    Raises:
        CorruptionError: the file is damaged.
    """
    if len(content) % _ROW.size:
        raise CorruptionError(f"{path} has {len(content)} bytes, which is not a whole number of rows")
    for version, *row in _ROW.iter_unpack(content):
        if version != 0:
            raise CorruptionError(f"{path} has a row of version {version}")
        yield Aborted(*row)


def _path(directory: str, base_offset: int) -> str:
    return f"{directory}/{file_name(base_offset, ABORT_INDEX_SUFFIX)}"
