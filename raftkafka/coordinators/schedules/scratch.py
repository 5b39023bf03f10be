"""Temporary room on the disk for decompressed records.

The file has no name and is never synced, so it ends with the process. Invariant: the logs come first. The file takes
at most half of the disk's room, and is closed when the logs need the rest. A reader must expect to lose any extent.
"""

from __future__ import annotations

import logging
from bisect import bisect_left
from contextlib import suppress
from typing import Final, NamedTuple

from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.errors import DiskFullError, StorageError
from raftkafka.model.limited_log import LimitedLog
from raftkafka.model.slices import sliced
from raftkafka.ports.clock import Clock
from raftkafka.ports.disk import Disk, File

FILE_NAME: Final = "schedule.scratch"
_WRITE_BYTES: Final = 256 << 10

_log = logging.getLogger("raftkafka.broker.schedules.scratch")


class Extent(NamedTuple):
    file: File
    position: int
    size: int


class Scratch:
    """The file of one log directory. It is open only while an extent is in use."""

    def __init__(self, disk: Disk, clock: Clock, directory: str) -> None:
        self._disk = disk
        self._clock = clock
        self._directory = directory
        self._log = LimitedLog(_log, again_s=600.0)
        self._file: File | None = None
        self._holes: list[tuple[int, int]] = []
        """The start and the end of each unused range, in order. No two of them touch."""
        self.used_bytes = 0

    def put(self, content: bytearray, folder: str) -> Extent | None:
        """None if the disk cannot take it. A new file begins in `folder`, which is a log's. May pause."""
        extent = None
        try:
            extent = self._reserve(len(content), folder)
            for at in sliced(range(0, len(content), _WRITE_BYTES)):
                if extent.file is not self._file:
                    return None
                extent.file.write_at(extent.position + at, memoryview(content)[at : at + _WRITE_BYTES])
        except BaseException as error:
            self.release(extent)
            if not isinstance(error, StorageError):
                raise
            text = f"compressed delayed records are delivered slowly, because they cannot be unpacked to disk: {error}"
            self._log.write(logging.WARNING, text, now=self._clock.now_ms() / 1000, key=FILE_NAME)
            return None
        return extent

    def read_cached(self, extent: Extent, position: int, size: int) -> bytes | memoryview | None:
        """Bytes from this position of the extent. None on a page cache miss. Raises StorageError."""
        return self._file_of(extent).read_cached(extent.position + position, size)

    async def read_cold(self, extent: Extent, position: int, size: int) -> bytes:
        """As `read_cached`, but wait for the device."""
        return await self._disk.read_cold(self._file_of(extent), extent.position + position, size)

    def release(self, extent: Extent | None) -> None:
        if extent is not None and extent.file is self._file:
            self.used_bytes -= extent.size
            self._add_hole(extent.position, extent.position + extent.size)
        if not self.used_bytes:
            self._close()

    def yield_to_logs(self) -> None:
        """Give up all extents if the disk has no room left."""
        with suppress(StorageError):  # the logs report a failed disk
            if self._file is not None and self._room_bytes() < 0:
                self._close()

    def _file_of(self, extent: Extent) -> File:
        if extent.file is not self._file:
            raise StorageError(f"{extent.file.path} is closed")
        return extent.file

    def _reserve(self, size: int, folder: str) -> Extent:
        file = self._file
        fitting = next((at for at, (start, end) in enumerate(self._holes) if end - start >= size), None)
        if file is not None and fitting is not None:
            position, end = self._holes.pop(fitting)
            if position + size < end:
                self._holes.insert(fitting, (position + size, end))
        else:
            position = 0 if file is None else file.size
            if position + size > self._room_bytes() - size:
                raise DiskFullError(f"{self._directory} has too little free space")
            file = file or self._open(folder)
            file.truncate(position + size)
        self.used_bytes += size
        return Extent(file, position, size)

    def _add_hole(self, start: int, end: int) -> None:
        holes = self._holes
        at = bisect_left(holes, (start, end))
        if at < len(holes) and holes[at][0] == end:
            end = holes.pop(at)[1]
        if at and holes[at - 1][1] == start:
            at -= 1
            start = holes.pop(at)[0]
        holes.insert(at, (start, end))

    def _room_bytes(self) -> int:
        return DiskRoom(self._disk.total_bytes(self._directory), self._disk.free_bytes(self._directory), 0).room_bytes

    def _open(self, folder: str) -> File:
        """A crash between the two calls leaves an empty file, which goes with the log or is used again."""
        file = self._file = self._disk.open(f"{folder}/{FILE_NAME}", create=True, in_place=True)
        self._disk.remove(file.path)
        return file

    def _close(self) -> None:
        if self._file is not None:
            self._file.close()
        self._file, self._holes, self.used_bytes = None, [], 0


class Scratches:
    """One file for each log directory of a node, so that a thousand partitions need no thousand descriptors."""

    def __init__(self, disk: Disk, clock: Clock) -> None:
        self._disk = disk
        self._clock = clock
        self._by_directory: dict[str, Scratch] = {}

    def beside(self, folder: str) -> Scratch:
        """The file on the disk of the log in `folder`."""
        directory = folder.rpartition("/")[0]
        if directory not in self._by_directory:
            self._by_directory[directory] = Scratch(self._disk, self._clock, directory)
        return self._by_directory[directory]
