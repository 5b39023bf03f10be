"""The real disk without syncs, because a test's files need not survive a power cut.

The writes of a killed node stay in the page cache, so it finds them after a restart, as after SIGKILL.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.adapters.disk.os_file import OsFile
from raftkafka.ports.disk import Bytes, File


class UnsyncedDisk(OsDisk):
    """`moved_ms` is the offset of the nodes' clock from system time. It is added to the modification times of files."""

    def __init__(self, *, moved_ms: Callable[[], int] = lambda: 0) -> None:
        super().__init__()
        self._moved_ms = moved_ms

    def modified_ms(self, path: str) -> int:
        return super().modified_ms(path) + self._moved_ms()

    def write_atomic(self, path: str, data: Bytes) -> None:
        new = f"{path}.tmp"
        self.remove(new)
        file = self.open(new, create=True)
        try:
            file.append((data,))
        finally:
            file.close()
        self.rename(new, path)

    async def replace(self, path: str, data: Bytes) -> None:
        self.write_atomic(path, data)

    def sync_dir(self, path: str) -> None: ...

    async def sync_names(self, path: str) -> None: ...

    def sync_now(self, files: Sequence[File]) -> None:
        # Only synced files give up their descriptors.
        for file in files:
            if isinstance(file, OsFile):
                file.note_synced(file.state())
                file.entry_is_durable()
        self.open_files.synced()

    def sync_then(self, files: Sequence[File], then: Callable[[BaseException | None], None]) -> None:
        self.sync(files)
        asyncio.get_running_loop().call_soon(then, None)

    def sync(self, files: Sequence[File]) -> Awaitable[None]:
        self.sync_now(files)
        done = asyncio.get_running_loop().create_future()
        done.set_result(None)
        return done
