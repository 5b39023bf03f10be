"""The entries of an index, kept in the format of its file so that neither a load nor a roll converts them.

A large file is read in pages on demand: a search touches about ten of them, whatever the size of the index.
"""

from __future__ import annotations

from bisect import bisect_left
from struct import Struct
from typing import Final

from raftkafka.ports.disk import Bytes, Disk

PAGE_BYTES: Final = 24 << 10
"""A multiple of both entry sizes."""

Entry = tuple[int, int]


class PagedFile:
    """A file that does not change, sliced like bytes. It holds no descriptor.

    Bytes that have vanished read as zeros. That is damage like any other in an index, and leads to a rebuild.
    """

    __slots__ = ("_disk", "_pages", "_path", "_size")

    def __init__(self, disk: Disk, path: str, size: int) -> None:
        self._disk = disk
        self._path = path
        self._size = size
        self._pages: dict[int, bytes] = {}

    def __len__(self) -> int:
        return self._size

    def __getitem__(self, part: slice) -> bytes:
        start, stop, _ = part.indices(self._size)
        within = start % PAGE_BYTES
        if within + stop - start > PAGE_BYTES:
            return self._read(start, stop - start)
        if (page := self._pages.get(start - within)) is None:
            page = self._pages[start - within] = self._read(start - within, PAGE_BYTES)
        return page[within : within + stop - start]

    def _read(self, position: int, count: int) -> bytes:
        if not self._disk.exists(self._path):
            return bytes(count)
        file = self._disk.open(self._path)
        try:
            return file.read(position, count).ljust(count, b"\0")
        finally:
            file.close()


Stored = bytes | PagedFile


def stored_in(disk: Disk, path: str) -> Stored:
    size = disk.file_size(path)
    if not size:
        return b""
    return disk.read_file(path) if size <= PAGE_BYTES else PagedFile(disk, path, size)


class Entries:
    """Pairs of numbers: those that were stored, then those that were added."""

    __slots__ = ("_format", "_stored", "_stored_count", "_stored_last", "added")

    def __init__(self, entry: Struct, stored: Stored) -> None:
        self._format = entry
        self._stored = stored
        self._stored_count = len(stored) // entry.size
        self.added = bytearray()
        self._stored_last = self[self._stored_count - 1] if self._stored_count else None

    @property
    def last(self) -> Entry | None:
        return self._format.unpack_from(self.added, -self._format.size) if self.added else self._stored_last

    def __len__(self) -> int:
        return self._stored_count + len(self.added) // self._format.size

    def __getitem__(self, at: int) -> Entry:
        size = self._format.size
        if at >= self._stored_count:
            return self._format.unpack_from(self.added, (at - self._stored_count) * size)
        return self._format.unpack(self._stored[at * size : (at + 1) * size])

    @property
    def size_bytes(self) -> int:
        return len(self) * self._format.size

    def add(self, first: int, second: int, /) -> None:
        self.added += self._format.pack(first, second)

    def _count_below(self, column: int, value: int) -> int:
        """The entry before the result has been compared, so it is below `value` even if a damaged index is unsorted."""
        if (last := self.last) is None or last[column] < value:
            return len(self)
        if self._stored_count:
            return bisect_left(range(len(self)), value, key=lambda at: self[at][column])
        unpack, added = self._format.unpack_from, self.added
        return bisect_left(range(0, len(added), self._format.size), value, key=lambda at: unpack(added, at)[column])

    def _keep(self, count: int) -> None:
        self._stored_count = min(count, self._stored_count)
        del self.added[(count - self._stored_count) * self._format.size :]
        self.detach()
        self._stored_last = self[self._stored_count - 1] if self._stored_count else None

    def detach(self) -> None:
        """Read the stored entries into memory, because their file will be replaced."""
        self._stored = self._stored[: self._stored_count * self._format.size]

    def parts(self) -> list[Bytes]:
        """The content of the file, without a copy. It is valid until the next change."""
        self.detach()
        return [each for each in (self._stored[:], self.added) if each]

    def encode(self) -> bytes:
        return b"".join(self.parts())
