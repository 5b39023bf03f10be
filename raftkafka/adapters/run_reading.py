"""Reads and verifies runs of batches in a thread, or on the loop if they are cached (ADR 5).

Layer 4. With `storage/_runs.c`, a thread releases the GIL once for all runs, and a run that may stay in its file only
passes through a small buffer. Invariants: threads use only descriptors that are held, and reads from the page cache
never queue behind reads from the device.
"""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Sequence
from functools import partial
from typing import Any, Final

from raftkafka._cores import usable_cores
from raftkafka.adapters.sync_threads import SyncThreads
from raftkafka.model.errors import StorageError
from raftkafka.model.file_region import FileRegion
from raftkafka.ports.disk import Run, RunRead, Stretch
from raftkafka.storage import runs

_Outcome = tuple[Run, bytes | None] | Exception

CACHED_THREADS_MAX: Final = 8
_MAY_WAIT, _IF_CACHED, _IF_SURELY_CACHED = range(3)
"""As in `_runs.h`."""


class RunReader:
    """`threads` limits the reads that wait for the device. Those from the page cache get one thread for each core."""

    def __init__(self, threads: int) -> None:
        self._cached = SyncThreads(min(usable_cores(), CACHED_THREADS_MAX), compiled=False)
        self._cold = SyncThreads(threads, compiled=False)

    def read(self, stretches: Sequence[Stretch]) -> asyncio.Future[list[RunRead]]:
        """As `Disk.read_runs`, for files of the real disk. After a cancellation, the thread finishes on its own."""
        result: asyncio.Future[list[RunRead]] = asyncio.get_running_loop().create_future()
        self._start(_Reading(stretches), _IF_CACHED if runs.IS_COMPILED else _MAY_WAIT, result)
        return result

    def _start(self, reading: _Reading, only_cached: int, result: asyncio.Future[Any]) -> None:
        def finish(failure: BaseException | None) -> None:
            if result.done():
                pass
            elif failure is not None:
                result.set_exception(failure)
            elif not reading.settle(only_cached):
                self._start(reading, _MAY_WAIT, result)
                return
            else:
                result.set_result(reading.reads)
            reading.clear()

        threads = self._cached if only_cached else self._cold
        threads.run(partial(reading.run, only_cached), lambda _: None, finish)

    def read_cached(self, stretches: Sequence[Stretch]) -> list[RunRead | None]:
        """As `Disk.read_cached_runs`."""
        if not runs.IS_COMPILED:
            return [None] * len(stretches)
        reading = _Reading(stretches)
        reading.run(_IF_SURELY_CACHED)
        reading.settle(_IF_SURELY_CACHED)
        return reading.reads

    def close(self) -> None:
        self._cached.close()
        self._cold.close()


class _Reading:
    """The stretches of one call. Each has a region that holds its file. Only `run` may be called in a thread."""

    __slots__ = ("_left", "_outcomes", "reads")

    def __init__(self, stretches: Sequence[Stretch]) -> None:
        self.reads: list[RunRead | None] = [None] * len(stretches)
        self._left: list[tuple[int, FileRegion, bool]] = []
        self._outcomes: Sequence[_Outcome] = ()
        file: Any
        for index, (file, position, size, rules, keeps) in enumerate(stretches):
            try:
                self._left.append((index, FileRegion(file, position, size, -math.inf, rules), keeps))
            except StorageError as error:
                self.reads[index] = error

    def run(self, only_cached: int) -> None:
        if runs.IS_COMPILED:
            wanted = [(each.descriptor, each.position, each.size, each.rules, keeps) for _, each, keeps in self._left]
            self._outcomes = runs.read_runs(tuple(wanted), only_cached)
        else:
            self._outcomes = [_read_in_python(region) for _, region, _ in self._left]

    def settle(self, only_cached: int) -> bool:
        """Put the outcomes of `run` into `reads`. False if some stretches need the device, and are left for it."""
        reads, now, left = self.reads, time.monotonic(), []
        for (index, region, keeps), outcome in zip(self._left, self._outcomes, strict=True):
            if isinstance(outcome, tuple):
                run, kept = outcome
                if kept is None and run[0]:
                    region.size, region.verified_at = run[0], now
                    reads[index] = run, region
                else:
                    reads[index] = run, kept or b""
            elif only_cached and isinstance(outcome, BlockingIOError):
                left.append((index, region, keeps))
            elif isinstance(outcome, StorageError):
                reads[index] = outcome
            else:
                reads[index] = StorageError(f"cannot read {region.path}: {getattr(outcome, 'strerror', outcome)}")
        self._left, self._outcomes = left, ()
        return not left

    def clear(self) -> None:
        """Release the files on the loop. The thread may be the last to refer to this object."""
        self.reads, self._left, self._outcomes = [], [], ()


def _read_in_python(region: FileRegion) -> _Outcome:
    try:
        chunk = region.file.read(region.position, region.size)
    except StorageError as error:
        return StorageError(*error.args)  # the traceback would keep the regions, and with them their files
    return runs.sound_run_in_python(chunk, region.rules), chunk
