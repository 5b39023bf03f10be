"""Syncs the logs of one log directory, each by itself. One sync, off the loop, serves every append that waits for it.

A few syncs run at once, each for a group of partitions. The next one starts as soon as one ends, with the appends
that arrived meanwhile. Invariants: a partition is in at most one sync. A failed sync is never retried: the data may be
gone although a second try succeeds, so the whole directory goes offline (I1, I15). An error of one file is no
failed sync, and costs only its partition.
"""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Collection
from functools import partial
from itertools import islice
from typing import Final, Protocol

from raftkafka.model.errors import FileError, NoDescriptorError, StorageError
from raftkafka.model.ids import Offset
from raftkafka.ports.disk import Disk, File
from raftkafka.ports.probe import Probe

_log = logging.getLogger("raftkafka.log")

SHARE: Final = 32
"""Maximum partitions per sync. This also bounds the descriptors needed."""
SHARE_MIN: Final = 4
"""Fewer waiting partitions are not divided among the threads."""
SYNCS_AT_ONCE: Final = 4
RETRY_S: Final = 0.05
"""Retry delay when the process is out of file descriptors."""


class Flushable(Protocol):
    """What the flusher needs of a partition."""

    def files_to_sync(self) -> tuple[list[File], Offset]: ...

    def on_flushed(self, end: Offset, files: list[File]) -> None: ...

    def device_failed(self, error: StorageError) -> None: ...


_Parts = list[tuple[Flushable, list[File], Offset]]


class _Waiter:
    """A caller of `next_sync`: the partitions whose sync has yet to begin, and those whose sync has yet to end."""

    __slots__ = ("done", "on_progress", "syncing", "waiting")

    def __init__(
        self,
        done: asyncio.Future[None],
        waiting: set[Flushable],
        syncing: set[Flushable],
        on_progress: Callable[[], None] | None,
    ) -> None:
        self.done = done
        self.on_progress = on_progress
        self.waiting = waiting
        self.syncing = syncing


class Flusher:
    """Syncs the partitions of one log directory. `on_failure` is called once, with the error."""

    def __init__(self, *, disk: Disk, probe: Probe, on_failure: Callable[[StorageError], None]) -> None:
        self._disk = disk
        self._probe = probe
        self._on_failure = on_failure
        self._loop = asyncio.get_running_loop()
        self._ready: dict[Flushable, None] = {}
        """Partitions that wait for a sync and are in none, oldest first."""
        self._syncing: dict[Flushable, bool] = {}
        """Partitions in a sync, and whether each needs another one."""
        self._suspects: set[Flushable] = set()
        """Ready partitions that are synced alone, because a file of their last group had an error."""
        self._waiters: list[_Waiter] = []
        self._share = SHARE
        self._under_way = 0
        self._is_scheduled = False
        self._failed: StorageError | None = None

    def request(self, partition: Flushable) -> None:
        """Sync `partition` soon, then call its `on_flushed`. Appends of this loop turn share one sync."""
        if partition in self._syncing:
            self._syncing[partition] = True
        elif self._failed is None:
            self._ready[partition] = None
            if not self._is_scheduled and self._under_way < SYNCS_AT_ONCE:
                self._is_scheduled = True
                self._loop.call_soon(self._on_schedule)

    def forget(self, partition: Flushable) -> None:
        """The partition's files are about to be closed."""
        self._ready.pop(partition, None)
        self._suspects.discard(partition)
        if partition in self._syncing:
            self._syncing[partition] = False
        for waiter in self._waiters:
            waiter.waiting.discard(partition)
        if self._waiters:
            self._release()

    async def next_sync(
        self, among: Collection[Flushable] | None = None, *, on_progress: Callable[[], None] | None = None
    ) -> None:
        """Wait until everything requested so far has been synced (or has failed: then the partitions are offline).

        `among` limits the wait to some partitions. `on_progress` is called when a sync ends but the wait goes on.
        """
        if among is None:
            among = [*self._ready, *self._syncing]
        waiting = {each for each in among if each in self._ready or self._syncing.get(each)}
        syncing = {each for each in among if each in self._syncing}
        if waiting or syncing:
            self._waiters.append(_Waiter(done := self._loop.create_future(), waiting, syncing, on_progress))
            await done

    # Use callbacks: a task and its extra loop iterations would cost as much as the sync.

    def _on_schedule(self) -> None:
        self._is_scheduled = False
        self._go_on()

    def _go_on(self) -> None:
        ready, budget = self._ready, SYNCS_AT_ONCE
        try:
            while ready and self._under_way < SYNCS_AT_ONCE and not self._is_scheduled:
                if not budget:
                    # Partitions without unsynced files take no thread, and there may be thousands of them.
                    self._is_scheduled = True
                    self._loop.call_soon(self._on_schedule)
                    break
                budget -= 1
                even_share = -(-len(ready) // (SYNCS_AT_ONCE - self._under_way))
                some = list(islice(ready, min(self._share, max(SHARE_MIN, even_share))))
                self._sync(some if self._suspects.isdisjoint(some) else some[:1])
        except BaseException as error:  # noqa: BLE001 - `_stop` raises what is no failure of the disk
            self._stop(error)
        if not ready:
            self._share = SHARE
        if self._waiters:
            self._release()

    def _sync(self, some: list[Flushable]) -> None:
        try:
            parts = [(partition, *partition.files_to_sync()) for partition in some]
            files = [file for _, some_files, _ in parts for file in some_files]
            if files:
                self._disk.sync_then(files, partial(self._synced, parts, len(files), self._loop.time()))
        except NoDescriptorError:
            # No sync started. Retry with fewer partitions, which need fewer descriptors; those with open files go
            # first.
            for partition in some:
                self._ready[partition] = self._ready.pop(partition)
            self._share = max(1, len(some) // 2)
            self._is_scheduled = True
            self._loop.call_later(RETRY_S, self._on_schedule)
            return
        except FileError as error:
            self._file_failed(some, error)
            return
        self._suspects.discard(some[0])
        for partition in some:
            del self._ready[partition]
            self._syncing[partition] = False
        for waiter in self._waiters:
            waiter.syncing |= waiter.waiting.intersection(some)
            waiter.waiting.difference_update(some)
        if files:
            self._under_way += 1
        else:
            self._tell(parts)

    def _synced(self, parts: _Parts, files: int, began: float, failure: BaseException | None) -> None:
        self._under_way -= 1
        if self._failed is not None:
            return
        try:
            if failure is None:
                self._probe.log_sync(self._loop.time() - began, files)
                self._tell(parts)
            elif isinstance(failure, FileError):
                self._file_failed([partition for partition, _, _ in parts], failure)
            else:
                raise failure
        except asyncio.CancelledError:
            self._end()  # the loop is closing
        except BaseException as error:  # noqa: BLE001 - as in `_go_on`
            self._stop(error)
        else:
            self._go_on()

    def _tell(self, parts: _Parts) -> None:
        for partition, some, end in parts:
            try:
                partition.on_flushed(end, some)
            except FileError as error:
                self._file_failed([partition], error)
            if self._syncing.pop(partition, False):
                self._ready[partition] = None
            for waiter in self._waiters:
                waiter.syncing.discard(partition)

    def _file_failed(self, some: list[Flushable], error: FileError) -> None:
        """Sync each of these partitions alone, to find the one that has the file. That one goes offline."""
        for partition in some:
            self._syncing.pop(partition, None)
            self._ready[partition] = None
        self._suspects.update(some)
        for waiter in self._waiters:
            waiter.waiting |= waiter.syncing.intersection(some)
            waiter.syncing.difference_update(some)
        if len(some) == 1:
            some[0].device_failed(error)
            self.forget(some[0])

    def _release(self) -> None:
        waiters, self._waiters = self._waiters, []
        for waiter in waiters:
            if waiter.waiting or waiter.syncing:
                self._waiters.append(waiter)
                if waiter.on_progress is not None:
                    waiter.on_progress()
            elif not waiter.done.done():
                waiter.done.set_result(None)

    def _stop(self, error: BaseException) -> None:
        if not isinstance(error, StorageError):
            self._end()
            raise error
        self._failed = error
        _log.error("an fsync failed, the log directory goes offline: %s", error)
        self._on_failure(error)
        self._end()

    def _end(self) -> None:
        self._ready.clear()
        self._syncing.clear()
        self._suspects.clear()
        for waiter in self._waiters:
            waiter.waiting.clear()
            waiter.syncing.clear()
        self._release()
