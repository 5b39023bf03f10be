"""Reads and verifies runs of batches in a thread (ADR 5).

Layer 4. With `storage/_runs.c`, a thread releases the GIL once for all runs, and a run that may stay in its file only
passes through a small buffer. Invariants: threads use only descriptors that are held, and reads from the page cache
never queue behind reads from the device.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Sequence
from itertools import repeat
from typing import Any, Final

from raftkafka._cores import usable_cores
from raftkafka.adapters.sync_threads import SyncThreads
from raftkafka.model.errors import StorageError
from raftkafka.model.file_region import FileRegion
from raftkafka.ports.disk import Run, RunRead, Stretch
from raftkafka.storage import runs

_Wanted = tuple[int, int, int, bytes, bool]
"""A stretch with a descriptor in place of its file."""
_Outcome = tuple[Run, bytes | None] | Exception


CACHED_THREADS_MAX: Final = 8


class RunReader:
    """`threads` limits the reads that wait for the device. Those from the page cache get one thread for each core."""

    def __init__(self, threads: int) -> None:
        self._cached = SyncThreads(min(usable_cores(), CACHED_THREADS_MAX), compiled=False)
        self._cold = SyncThreads(threads, compiled=False)

    def read(self, stretches: Sequence[Stretch]) -> asyncio.Future[list[RunRead]]:
        """As `Disk.read_runs`, for files of the real disk. After a cancellation, the thread finishes on its own."""
        reading = _Reading(stretches, self._cold)
        reading.start(self._cached if runs.IS_COMPILED else self._cold)
        return reading.result

    def close(self) -> None:
        self._cached.close()
        self._cold.close()


class _Reading:
    """The stretches of one call, with their files held."""

    __slots__ = ("_cold", "_files", "_only_cached", "_outcomes", "_refusals", "_wanted", "result")

    def __init__(self, stretches: Sequence[Stretch], cold: SyncThreads) -> None:
        self.result: asyncio.Future[list[RunRead]] = asyncio.get_running_loop().create_future()
        self._cold = cold
        self._files: list[Any] = []
        self._wanted: list[_Wanted] = []
        self._refusals: list[tuple[int, StorageError]] = []
        self._outcomes: list[_Outcome] = []
        file: Any
        for file, position, size, rules, keeps in stretches:
            try:
                self._wanted.append((file.hold(), position, size, rules, keeps))
                self._files.append(file)
            except StorageError as error:
                self._refusals.append((len(self._files) + len(self._refusals), error))

    def start(self, threads: SyncThreads) -> None:
        self._only_cached = threads is not self._cold
        threads.run(self._in_thread, lambda _: None, self._finish)

    def _in_thread(self) -> None:
        if runs.IS_COMPILED:
            self._outcomes = [*runs.read_runs(tuple(self._wanted), self._only_cached)]
        else:
            self._outcomes = [*map(_read_in_python, self._files, self._wanted)]

    def _finish(self, failure: BaseException | None) -> None:
        outcomes, self._outcomes, result = self._outcomes, [], self.result
        if result.done():
            pass
        elif failure is not None:
            result.set_exception(failure)
        elif self._only_cached and BlockingIOError in map(type, outcomes):
            self.start(self._cold)
            return
        else:
            reads = [*map(_run_read, self._files, self._wanted, outcomes, repeat(time.monotonic()))]
            for index, error in self._refusals:
                reads.insert(index, error)
            result.set_result(reads)
        for file in self._files:
            file.let_go()
        self._files = []


def _read_in_python(file: Any, wanted: _Wanted) -> _Outcome:
    _, position, size, rules, _ = wanted
    try:
        chunk = file.read(position, size)
    except StorageError as error:
        return error
    return runs.sound_run_in_python(chunk, rules), chunk


def _run_read(file: Any, wanted: _Wanted, outcome: _Outcome, now: float) -> RunRead:
    if isinstance(outcome, tuple):
        run, kept = outcome
        if kept is None and run[0]:
            return run, FileRegion(file, wanted[1], run[0], now, wanted[3])
        return run, kept or b""
    if isinstance(outcome, StorageError):
        return outcome
    return StorageError(f"cannot read {file.path}: {getattr(outcome, 'strerror', outcome)}")
