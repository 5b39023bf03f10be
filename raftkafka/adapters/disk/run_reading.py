"""Reads and verifies runs of batches, on the event loop or in threads (ADR 5).

Layer 4. Compiled code does the reads that succeed, and Python repeats the others. Invariants: threads use only
descriptors that are held, and a read that needs the device never occupies a worker.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from contextlib import suppress
from typing import Any

from raftkafka.adapters.disk.sync_threads import SyncThreads
from raftkafka.adapters.workers import threads as workers
from raftkafka.model.errors import StorageError
from raftkafka.model.file_region import FileRegion
from raftkafka.ports.disk import Disk, RunRead, Stretch
from raftkafka.storage.read import runs

if runs.IS_COMPILED:
    from raftkafka.compiled.io import _runs


def read_cached_run(disk: Disk, stretch: Stretch, *, as_region: bool) -> RunRead | None:
    """As `Disk.read_cached_run`."""
    file: Any
    file, position, size, rules = stretch
    if runs.IS_COMPILED and (read := _runs.read_cached((file.descriptor, position, size, rules), not as_region)):
        return _with_region(disk, stretch, read, time.monotonic()) if as_region else read
    chunk = file.read_cached(position, size)
    return None if chunk is None else runs.verified(chunk, rules)


def _with_region(disk: Disk, stretch: Stretch, read: RunRead, verified_at: float) -> RunRead:
    """Put a region in the place of records that were verified and not kept."""
    file: Any
    (file, position, _, rules), (run, records) = stretch, read
    if records or not run[0]:
        return read
    return run, FileRegion(disk, file, position, run[0], rules, verified_at=verified_at)


class RunReading:
    """One call of `Disk.read_runs`. A worker reads what is cached, and one of `device_threads` the rest."""

    __slots__ = ("_began_at", "_device_threads", "_disk", "_held", "_job", "_reads", "_result", "_stretches")

    def __init__(self, disk: Disk, stretches: Sequence[Stretch], device_threads: SyncThreads) -> None:
        self._disk = disk
        self._began_at = time.monotonic()  # a cached stretch may be verified long before a cold one
        self._stretches = stretches
        self._device_threads = device_threads
        self._held: list[Any] = []
        self._job: object = None
        self._reads: list[Any] = [None] * len(stretches)
        self._result: asyncio.Future[list[RunRead | StorageError]] = asyncio.get_running_loop().create_future()

    def start(self, *, as_regions: bool) -> asyncio.Future[list[RunRead | StorageError]]:
        """If the future is cancelled, the thread finishes on its own."""
        result = self._result
        try:
            self._submit(as_regions)
        except Exception as error:  # noqa: BLE001 - the caller gets it
            self._finish(error)
        return result

    def _submit(self, as_regions: bool) -> None:
        wanted = []
        file: Any
        for index, (file, position, size, rules) in enumerate(self._stretches):
            try:
                wanted.append((file.hold(), position, size, rules))
                self._held.append(file)
            except StorageError as error:
                wanted.append((-1, 0, 0, rules))
                self._reads[index] = error.with_traceback(None)
        if runs.IS_COMPILED:
            self._job = _runs.prepare(tuple(wanted), not as_regions)
            if workers.IS_COMPILED:
                with suppress(OSError):  # no descriptor or thread for the workers
                    workers.workers().submit(self._job, self._after_worker)
                    return
        self._device_threads.run(self._read_from_device, lambda _: None, self._finish)

    def _after_worker(self) -> None:
        try:
            self._collect(may_wait=False)
            if None in self._reads and not self._result.done():
                self._device_threads.run(self._read_from_device, lambda _: None, self._finish)
            else:
                self._finish(None)
        except Exception as error:  # noqa: BLE001 - the caller must not wait for ever
            self._finish(error)

    def _collect(self, *, may_wait: bool) -> None:
        self._reads = [old or new for old, new in zip(self._reads, _runs.results(self._job, may_wait), strict=True)]

    def _read_from_device(self) -> None:
        """Only this method runs in a thread."""
        if self._job is not None:
            self._collect(may_wait=True)
        for index, (file, position, size, rules) in enumerate(self._stretches):
            if self._reads[index] is None:
                try:
                    self._reads[index] = runs.verified(file.read(position, size), rules)
                except StorageError as error:
                    self._reads[index] = StorageError(*error.args)  # its traceback would keep all the buffers

    def _finish(self, failure: BaseException | None) -> None:
        if self._result.done():
            pass
        elif failure is None:
            pairs = zip(self._stretches, self._reads, strict=True)
            self._result.set_result(
                [
                    _with_region(self._disk, stretch, read, self._began_at) if type(read) is tuple else read
                    for stretch, read in pairs
                ]
            )
        else:
            self._result.set_exception(failure)
        self._let_go()
        del self._result  # regions must be released on the loop, and a thread may be the last to refer to this object

    def _let_go(self) -> None:
        while self._held:
            self._held.pop().let_go()

    def __del__(self) -> None:
        self._let_go()  # a loop that closes abandons its jobs
