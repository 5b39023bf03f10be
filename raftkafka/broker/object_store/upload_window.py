"""Limits the bytes that one node sends to the store at once, by how long its writes take.

Layer 3. Concurrent writes share the line. If too many run on a slow one, all time out and none arrives. So the *window* begins
with one object, grows while writes are quick, and shrinks when one is slow.
"""

from __future__ import annotations

import asyncio
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Final

SMALL_BYTES: Final = 256 << 10
"""A write up to this size needs no room, so that manifests and restore points do not wait behind records."""
WINDOW_BYTES_MIN: Final = 8 << 20
QUICK_S: Final = 8.0
"""A write that succeeds within this time shows that the line can carry more."""
SLOW_S: Final = 16.0
"""A write that takes longer than this halves the window."""


class UploadWindow:
    """The running writes of one node. All partitions and the backup share it."""

    def __init__(self) -> None:
        self._window_bytes = WINDOW_BYTES_MIN
        self._running_bytes = 0
        self._first_in_line = asyncio.Lock()
        """Writes begin in the order of their arrival, so that smaller ones cannot starve a large one."""
        self._write_has_ended = asyncio.Event()

    async def wait_for_room(self, size: int) -> None:
        """Return once a write of `size` bytes may begin. The caller must enter `sending` before it awaits anything."""
        async with self._first_in_line:
            while self._running_bytes and self._running_bytes + size > self._window_bytes:
                self._write_has_ended.clear()
                await self._write_has_ended.wait()

    @contextmanager
    def sending(self, size: int) -> Iterator[None]:
        """Count the block as a running write, and adapt the window to its duration."""
        now = asyncio.get_running_loop().time
        began_at = now()
        self._running_bytes += size
        try:
            yield
            if now() - began_at < QUICK_S:
                # Only the load that the line has really carried counts, so a quiet node's window stays small.
                self._window_bytes = max(self._window_bytes, self._running_bytes + size)
        finally:
            if now() - began_at > SLOW_S:
                self._window_bytes = max(WINDOW_BYTES_MIN, self._window_bytes // 2)
            self._running_bytes -= size
            self._write_has_ended.set()
