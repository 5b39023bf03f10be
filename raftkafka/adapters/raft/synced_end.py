"""The file `synced-end`, which says how far the Raft journal has been synced.

A journal that was cut short, or is an older copy, looks whole by itself. Its node would then vote as if it had never
confirmed the missing entries. The file is overwritten after each sync and is not synced itself, so it never says too much.

It holds a segment's number and a position, as u64, and a CRC32C of `directory.id` and these. New Raft files therefore void
it. Earlier releases ignore it, and only let the journal grow past it.
"""

from __future__ import annotations

from contextlib import suppress
from struct import Struct
from typing import Final

from crc32c import crc32c

from raftkafka.adapters.raft import directory as raft_directory
from raftkafka.model.errors import StorageError
from raftkafka.ports.disk import Disk, File

FILE_NAME: Final = "synced-end"
_PLACE: Final = Struct(">QQ")


class SyncedEnd:
    """An error of this file costs only its evidence, so none is raised. The journal reports a disk that fails."""

    def __init__(self, disk: Disk, directory: str) -> None:
        self._disk = disk
        self._path = f"{directory}/{FILE_NAME}"
        self._file: File | None = None
        self._directory_id = b""
        with suppress(StorageError):
            self._directory_id = disk.read_file(f"{directory}/{raft_directory.FILE_NAME}")

    def read(self) -> tuple[int, int]:
        """The segment and the position. Both are 0 if they are unknown."""
        with suppress(StorageError):
            content = self._disk.read_file(self._path)
            if len(content) > _PLACE.size and content == self._framed(content[: _PLACE.size]):
                segment, position = _PLACE.unpack_from(content)
                return segment, position
        return 0, 0

    def note(self, segment: int, position: int) -> None:
        if not self._directory_id:
            return
        with suppress(StorageError):
            self._file = self._file or self._disk.open(self._path, create=True, in_place=True)
            self._file.write_at(0, self._framed(_PLACE.pack(segment, position)))

    def close(self) -> None:
        if self._file is not None:
            self._file.close()
            self._file = None

    def _framed(self, place: bytes) -> bytes:
        return place + crc32c(self._directory_id + place).to_bytes(4)
