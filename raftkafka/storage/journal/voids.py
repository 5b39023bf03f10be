"""The file `journal-voids` of a log: the ranges of its segments into which old journal entries must not be replayed.

Invariant: a void is durable before its range is truncated or compacted. A replay therefore never brings back
what was removed, and never overwrites what took its place. A log gets a void only if live entries may lie in such a
range, or may belong to an earlier log of its partition. From feature level 14 on, the state has the voids of every log
whose end it knows.

    0
    <journal id in hexadecimal> <sequence> <base offset> <position> <end>

A line voids the entries of all commits below the sequence, from that position of that segment up to the segment whose
base offset is `end`.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, NamedTuple

from raftkafka.model.errors import CorruptionError
from raftkafka.ports.disk import Disk
from raftkafka.settings.values import INT64_MAX
from raftkafka.storage.journal.layout import Head

VOIDS_FILE: Final = "journal-voids"
_VERSION: Final = "0"


class Void(NamedTuple):
    before_sequence: int
    base_offset: int
    position: int
    end: int


def load_voids(disk: Disk, directory: str, head: Head) -> list[Void]:
    """The voids of a log that concern live commits.

    Raises:
        CorruptionError: the file is damaged.
    """
    path = f"{directory}/{VOIDS_FILE}"
    if not disk.exists(path):
        return []
    try:
        version, *lines = disk.read_file(path).decode("ascii").splitlines()
        rows = [(bytes.fromhex(key), Void(*map(int, numbers))) for key, *numbers in map(str.split, lines)]
    except ValueError, TypeError:
        version = ""
    if version != _VERSION:
        raise CorruptionError(f"{path} is damaged")
    return [void for key, void in rows if key == head.journal_id and void.before_sequence > head.first_live]


def add_void(disk: Disk, directory: str, head: Head, void: Void) -> None:
    """Durably add a void, and drop the outdated ones. Raises StorageError, or as `load_voids`."""
    disk.write_atomic(f"{directory}/{VOIDS_FILE}", _encode(head, [*load_voids(disk, directory, head), void]))


async def void_all(disk: Disk, directory: str, head: Head, before_sequence: int) -> Void:
    """Durably void all entries of the commits below a sequence. Raises StorageError."""
    void = Void(before_sequence, 0, 0, INT64_MAX)
    await disk.replace(f"{directory}/{VOIDS_FILE}", _encode(head, [void]))
    return void


def _encode(head: Head, voids: Iterable[Void]) -> bytes:
    lines = [_VERSION, *(" ".join([head.journal_id.hex(), *map(str, each)]) for each in voids), ""]
    return "\n".join(lines).encode("ascii")


def valid_bytes(voids: Iterable[Void], sequence: int, base_offset: int, position: int, size: int) -> int:
    """How many leading bytes of an entry no void covers."""
    for void in voids:
        if sequence < void.before_sequence and void.base_offset <= base_offset < void.end:
            size = min(size, max(0, void.position - position)) if base_offset == void.base_offset else 0
    return size
