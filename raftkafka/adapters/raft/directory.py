"""The id of the Raft directory (KIP-853), generated at the first start on an empty directory.

A voter's votes and acknowledgements depend on its disk. A new disk under the same node id has none of that
state, and the directory id tells the two apart.
"""

from __future__ import annotations

from random import Random
from typing import Final

from raftkafka.model.errors import StartupError
from raftkafka.ports.disk import Disk

FILE_NAME: Final = "directory.id"
ID_BYTES: Final = 16
WITHOUT_VOTE_FILE: Final = "without-vote"
"""Created by `rk rebuild follow` and by a repair. It marks that the node lost its earlier Raft files, including its votes."""
_REPAIRED: Final = b"mend"
"""Begins the id of files that have replaced damaged ones. To releases before 0.5.0, it is an id like any other."""
_GARBLED_BYTES_MAX: Final = 4


def repaired_id(random: Random) -> bytes:
    """A new id that asks the controller to return the node's vote."""
    return _REPAIRED + random.randbytes(ID_BYTES - len(_REPAIRED))


def is_repaired(directory_id: bytes) -> bool:
    return directory_id.startswith(_REPAIRED)


def is_garbled(found: bytes, recorded: bytes) -> bool:
    """Whether `found` is a damaged copy of `recorded`. Two random ids never have so many bytes in common."""
    if len(found) != len(recorded):
        return False
    return 0 < sum(one != other for one, other in zip(found, recorded, strict=True)) <= _GARBLED_BYTES_MAX


def write_directory_id(disk: Disk, directory: str, directory_id: bytes) -> None:
    disk.write_atomic(f"{directory}/{FILE_NAME}", directory_id.hex().encode("ascii") + b"\n")


def load_directory_id(disk: Disk, directory: str, new_id: bytes) -> bytes:
    """Return the directory's 16-byte id. If it has none yet, store and return `new_id`.

    Raises:
        StartupError: the file is damaged.
        StorageError: a disk operation failed.
    """
    path = f"{directory}/{FILE_NAME}"
    if not disk.exists(path):
        write_directory_id(disk, directory, new_id)
        return new_id
    return read_directory_id(disk, directory)


def read_directory_id(disk: Disk, directory: str) -> bytes:
    """Return the directory's 16-byte id, or empty bytes if the file is missing.

    Raises:
        StartupError: the file is damaged.
        StorageError: a disk operation failed.
    """
    path = f"{directory}/{FILE_NAME}"
    if not disk.exists(path):
        return b""
    text = disk.read_file(path).decode("ascii", "replace").strip()
    try:
        found = bytes.fromhex(text)
    except ValueError:
        found = b""
    if len(found) != ID_BYTES:
        raise StartupError(f"{path} is damaged: it must contain the Raft directory id as {2 * ID_BYTES} hex digits")
    return found
