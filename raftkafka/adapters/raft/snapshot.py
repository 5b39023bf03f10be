"""The snapshot of the state machine on this node's disk.

A new snapshot is written to a separate file, synced and renamed over the old one, so the file is always
complete. Invariants: a snapshot replaces only an older one; a damaged one is neither loaded nor served (I15).
"""

from __future__ import annotations

import struct
from typing import Final

from crc32c import crc32c

from raftkafka.adapters.raft.library import Entry
from raftkafka.model.errors import CorruptionError, StartupError
from raftkafka.model.frozen import frozen
from raftkafka.ports.disk import Disk

FILE_NAME: Final = "snapshot"
SNAPSHOT_MAX_BYTES: Final = 512 << 20

_MAGIC: Final = b"RkSnap2\n"
_HEADER: Final = struct.Struct("<8sIQQQIIIQ")
# magic, CRC of the rest, index, term, previous term, then the sizes of both commands, the voters and the state
_CRC_FROM: Final = 12


@frozen
class Snapshot:
    """The state after the entry `last`. It includes the preceding entry, because the library's log needs both.

    `voters` is the voter set after `last` (`voters.encode`), or None for the bootstrap set.
    """

    previous: Entry
    last: Entry
    state: bytes
    voters: bytes | None = None

    @property
    def index(self) -> int:
        return self.last[1]


def encode(snapshot: Snapshot) -> bytes:
    command, index, term = snapshot.last
    previous_command, previous_index, previous_term = snapshot.previous
    assert previous_index == index - 1, "a snapshot names two consecutive entries"
    voters = snapshot.voters or b""
    sizes = len(previous_command), len(command), len(voters), len(snapshot.state)
    header = _HEADER.pack(_MAGIC, 0, index, term, previous_term, *sizes)
    rest = b"".join((header[_CRC_FROM:], previous_command, command, voters, snapshot.state))
    return b"".join((_MAGIC, struct.pack("<I", crc32c(rest)), rest))


def decode(content: bytes) -> Snapshot:
    """Raises CorruptionError unless `content` is a complete snapshot."""
    if len(content) < _HEADER.size or content[: len(_MAGIC)] != _MAGIC:
        raise CorruptionError("this is not a snapshot of the cluster's metadata")
    _, crc, index, term, previous_term, previous_size, size, voters_size, state_size = _HEADER.unpack_from(content)
    if len(content) != _HEADER.size + previous_size + size + voters_size + state_size or index < 2:
        raise CorruptionError("the snapshot is incomplete")
    if crc32c(memoryview(content)[_CRC_FROM:]) != crc:
        raise CorruptionError("the snapshot's checksum does not match its content")
    last_at = _HEADER.size + previous_size
    voters_at = last_at + size
    state_at = voters_at + voters_size
    return Snapshot(
        previous=(content[_HEADER.size : last_at], index - 1, previous_term),
        last=(content[last_at:voters_at], index, term),
        voters=content[voters_at:state_at] or None,
        state=content[state_at:],
    )


class SnapshotStore:
    """The file of the Raft snapshot. `index` is the index of the snapshot on the disk, or 0 if there is none."""

    def __init__(self, disk: Disk, directory: str) -> None:
        self._disk = disk
        self._directory = directory
        self._path = f"{directory}/{FILE_NAME}"
        self._content = b""
        self.index = 0

    def load(self) -> Snapshot | None:
        """Load the snapshot at startup.

        Raises:
            StartupError: the snapshot is damaged. The journal alone cannot restore the state.
        """
        if not self._disk.exists(self._path):
            return None
        # The previous process may have crashed between the rename and the directory sync.
        self._disk.sync_dir(self._directory)
        try:
            content = self._disk.read_file(self._path)
            snapshot = decode(content)
        except CorruptionError as error:
            raise StartupError(f"{self._path} cannot be used: {error}") from error
        self.index, self._content = snapshot.index, content
        return snapshot

    def read(self) -> bytes:
        """The bytes to send to a follower. They come from memory, so that damage to the file does not stop a leader."""
        return self._content

    def install(self, content: bytes, snapshot: Snapshot) -> None:
        """Durably store the leader's snapshot before anything depends on it. `snapshot` is the decoded `content`."""
        self._disk.write_atomic(self._path, content)
        self.index, self._content = snapshot.index, content

    async def write(self, snapshot: Snapshot) -> None:
        """Store a local snapshot, off the event loop. `install` must not be called meanwhile.

        Raises:
            StorageError: a disk operation failed.
        """
        content = encode(snapshot)
        await self._disk.replace(self._path, content)
        self.index, self._content = snapshot.index, content
