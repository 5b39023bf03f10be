"""Group commit of one log directory: one sync, off the loop, serves every append that waits for it.

Layer 3. The next sync starts as soon as the last one ends, with the appends that arrived meanwhile. A failed sync is
never retried: the data may be gone although a second try succeeds, so the whole directory goes offline (I1, I15).
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable
from functools import partial
from itertools import islice
from typing import Final, Protocol

from raftkafka.model.errors import NoDescriptorError, StorageError
from raftkafka.model.ids import Offset
from raftkafka.ports.disk import Disk, File
from raftkafka.ports.probe import Probe

_log = logging.getLogger("raftkafka.log")

SHARE: Final = 32
"""Maximum partitions per sync. Larger groups use parallel syncs; this also bounds the descriptors needed."""
SYNCS_AT_ONCE: Final = 4
RETRY_S: Final = 0.05
"""Retry delay when the process is out of file descriptors."""


class Flushable(Protocol):
    """What the flusher needs of a partition."""

    def files_to_sync(self) -> tuple[list[File], Offset]: ...

    def on_flushed(self, end: Offset, files: list[File]) -> None: ...


_Parts = list[tuple[Flushable, list[File], Offset]]


class Flusher:
    """Syncs the partitions of one log directory. `on_failure` is called once, with the error."""

    def __init__(self, *, disk: Disk, probe: Probe, on_failure: Callable[[StorageError], None]) -> None:
        self._disk = disk
        self._probe = probe
        self._on_failure = on_failure
        self._loop = asyncio.get_running_loop()
        self._dirty: dict[Flushable, None] = {}
        self._next_sync: asyncio.Future[None] | None = None
        self._waiter: asyncio.Future[None] | None = None
        self._group: dict[Flushable, None] = {}
        """Partitions of the current group whose sync has not started. `_waiter` waits for the whole group."""
        self._share = SHARE
        self._under_way = 0
        self._retry: asyncio.TimerHandle | None = None
        self._busy = False
        self._failed: StorageError | None = None

    def request(self, partition: Flushable) -> None:
        """Sync `partition` with the next group, then call its `on_flushed`. Appends of this loop turn share one sync."""
        if self._failed is not None:
            return
        self._dirty[partition] = None
        if not self._busy:
            self._busy = True
            self._loop.call_soon(self._begin)

    def forget(self, partition: Flushable) -> None:
        """The partition's files are about to be closed."""
        self._dirty.pop(partition, None)
        self._group.pop(partition, None)

    async def next_sync(self) -> None:
        """Wait until everything requested so far has been synced (or has failed: then the partitions are offline)."""
        if not self._busy:
            return
        if self._next_sync is None:
            self._next_sync = self._loop.create_future()
        await asyncio.shield(self._next_sync)

    # Use callbacks: a task and its extra loop iterations would cost as much as the sync.

    def _begin(self) -> None:
        self._group, self._dirty = self._dirty, {}
        self._waiter, self._next_sync = self._next_sync, None
        self._share = SHARE
        self._sync_group()

    def _sync_group(self) -> None:
        """Sync the rest of the group: usually at once, in steps if it is very large."""
        self._retry = None
        while self._group and self._under_way < SYNCS_AT_ONCE and self._retry is None:
            some = list(islice(self._group, self._share))
            for partition in some:
                del self._group[partition]
            self._sync(some)
        if not self._group and not self._under_way and self._busy:
            self._go_on()

    def _sync(self, some: list[Flushable]) -> None:
        try:
            parts = [(partition, *partition.files_to_sync()) for partition in some]
            files = [file for _, some_files, _ in parts for file in some_files]
            if files:
                self._disk.sync_then(files, partial(self._synced, parts, len(files), self._loop.time()))
                self._under_way += 1
            else:
                _tell(parts)
        except NoDescriptorError:
            # No sync started. Retry with fewer partitions, which need fewer descriptors; those with open files go
            # first.
            self._group.update(dict.fromkeys(some))
            self._share = max(1, len(some) // 2)
            self._retry = self._loop.call_later(RETRY_S, self._sync_group)
        except StorageError as error:
            self._fail(error)
        except BaseException:
            self._end()
            raise

    def _synced(self, parts: _Parts, files: int, began: float, failure: BaseException | None) -> None:
        self._under_way -= 1
        if isinstance(failure, asyncio.CancelledError) or self._failed is not None:
            self._end()  # the loop is closing, or another sync of the group has failed
            return
        try:
            if failure is not None:
                raise failure
            self._probe.log_sync(self._loop.time() - began, files)
            _tell(parts)
        except StorageError as error:
            self._fail(error)
        except BaseException:
            self._end()
            raise
        else:
            if self._retry is None:
                self._sync_group()

    def _go_on(self) -> None:
        _release(self._waiter)
        if self._dirty or self._next_sync is not None:
            self._begin()
        else:
            self._busy = False

    def _fail(self, error: StorageError) -> None:
        self._failed = error
        _log.error("a sync failed, the log directory goes offline: %s", error)
        self._on_failure(error)
        self._end()

    def _end(self) -> None:
        self._busy = False
        self._group = {}
        _release(self._waiter)
        _release(self._next_sync)
        self._next_sync = None


def _tell(parts: _Parts) -> None:
    for partition, some, end in parts:
        partition.on_flushed(end, some)


def _release(waiter: asyncio.Future[None] | None) -> None:
    if waiter is not None and not waiter.done():
        waiter.set_result(None)
