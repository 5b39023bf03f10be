"""The real disk without its syncs: what a test writes is gone with the test, so nothing waits for the device.

Layer 6. A node in this process dies without the kernel: what it has written stays in the page cache, and the next life of
the node finds it, as after SIGKILL.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Sequence

from raftkafka.adapters.disk import OsDisk, OsFile
from raftkafka.ports.disk import Bytes, File


class UnsyncedDisk(OsDisk):
    """`moved_ms` is how far the clock of the nodes is ahead of the system's, by which files get their times."""

    def __init__(self, *, moved_ms: Callable[[], int] = lambda: 0) -> None:
        super().__init__(threads=1)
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

    def sync(self, files: Sequence[File]) -> Awaitable[None]:
        # Only synced files give up their descriptors.
        for file in files:
            if isinstance(file, OsFile):
                file.note_synced(file.state())
                file.entry_is_durable()
        self.open_files.synced()
        done = asyncio.get_running_loop().create_future()
        done.set_result(None)
        return done
