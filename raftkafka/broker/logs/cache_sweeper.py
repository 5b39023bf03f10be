"""Empties the write cache of a log directory every second, and limits it by the room on the disk.

So segments lag only briefly, idle logs hold no memory, and the next append finds out whether its file still has a name.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from itertools import islice
from typing import Final

from raftkafka.model.errors import StorageError
from raftkafka.ports.disk import Disk
from raftkafka.storage.segment.segment import room_at
from raftkafka.storage.segment.write_cache import WriteCache

_log = logging.getLogger("raftkafka.log")

CACHE_MAX_BYTES: Final = 64 << 20
"""For all log directories of a node. A small journal, as under a memory limit, lowers it."""
ROOM_SHARE: Final = 64
"""The cache takes at most 1 / ROOM_SHARE of the disk's room, because other logs cannot use the space that it reserves."""
SWEEP_EVERY_S: Final = 1.0
TAILS_AT_ONCE: Final = 32
STEP_S: Final = 0.005
"""The pause between two portions of a sweep."""


class CacheSweeper:
    """`on_failure` is called if cached bytes cannot be written."""

    def __init__(self, disk: Disk, path: str, *, max_bytes: int, on_failure: Callable[[StorageError], None]) -> None:
        self._disk = disk
        self._path = path
        self._max_bytes = max_bytes
        self._on_failure = on_failure
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._is_stopped = False
        self.cache = WriteCache(self._schedule)

    def stop(self) -> None:
        self._is_stopped, self.cache.limit_bytes = True, 0
        if self._timer is not None:
            self._timer.cancel()

    def _schedule(self) -> None:
        if self._timer is None and not self._is_stopped:
            self.cache.limit_bytes = min(self._max_bytes, room_at(self._disk, self._path) // ROOM_SHARE)
            self._timer = self._loop.call_later(SWEEP_EVERY_S, lambda: self._sweep(len(self.cache.tails)))

    def _sweep(self, count: int) -> None:
        """Close the `count` oldest tails."""
        try:
            for tail in list(islice(self.cache.tails, min(count, TAILS_AT_ONCE))):
                tail.close()
        except StorageError as error:
            _log.error("a write failed, the log directory goes offline: %s", error)
            self.stop()
            self._on_failure(error)
            return
        self._timer = None
        if count > TAILS_AT_ONCE:
            self._timer = self._loop.call_later(STEP_S, self._sweep, count - TAILS_AT_ONCE)
        elif self.cache.tails:
            self._schedule()
