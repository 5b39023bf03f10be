"""Reads and verifies runs of batches: cached ones in the workers or on the loop, and others in threads (ADR 5).

Layer 4. Invariants: threads use only descriptors that are held, and a read that needs the device never occupies a worker.
"""

from __future__ import annotations

import asyncio
import math
import time
from collections.abc import Sequence
from contextlib import suppress
from functools import partial
from typing import Any, Final

from raftkafka.adapters.disk.sync_threads import SyncThreads
from raftkafka.adapters.workers import threads as workers
from raftkafka.compiled import load
from raftkafka.model.errors import StorageError
from raftkafka.model.file_region import FileRegion
from raftkafka.ports.disk import Run, RunRead, Stretch
from raftkafka.storage.read import runs

_HAS_VERIFIER: Final = workers.IS_COMPILED and load("io._verifier")
if _HAS_VERIFIER:
    from raftkafka.compiled.io import _verifier

_Outcome = tuple[Run, bytes | None] | Exception
_NEVER: Final = -math.inf


class RunReader:
    """`threads` limits the reads that may wait for the device. Without `_verifier.c`, these threads do all reads."""

    def __init__(self, threads: int) -> None:
        self._cold = SyncThreads(threads, compiled=False)

    def read(self, stretches: Sequence[Stretch]) -> asyncio.Future[list[RunRead]]:
        """As `Disk.read_runs`, for files of the real disk. After a cancellation, the thread finishes on its own."""
        result: asyncio.Future[list[RunRead]] = asyncio.get_running_loop().create_future()
        reading = _Reading(stretches)
        if _HAS_VERIFIER and runs.IS_COMPILED:
            job = _verifier.prepare(reading.wanted())
            with suppress(OSError):  # no descriptor or thread for the workers
                workers.workers().submit(job, partial(self._after_job, job, reading, result))
                return result
        self._read_cold(reading, result)
        return result

    def _after_job(self, job: object, reading: _Reading, result: asyncio.Future[Any]) -> None:
        if result.done():
            return
        try:
            if reading.settle(_verifier.outcomes(job), was_cached=True):
                result.set_result(reading.reads)
            else:
                self._read_cold(reading, result)
        except Exception as error:  # noqa: BLE001 - the caller must not wait for ever
            result.set_exception(error)

    def _read_cold(self, reading: _Reading, result: asyncio.Future[Any]) -> None:
        outcomes: list[_Outcome] = []

        def finish(failure: BaseException | None) -> None:
            if result.done():
                pass
            elif failure is not None:
                result.set_exception(failure)
            else:
                reading.settle(outcomes, was_cached=False)
                result.set_result(reading.reads)
            reading.clear()

        self._cold.run(lambda: outcomes.extend(reading.run()), lambda _: None, finish)

    def read_cached(self, stretches: Sequence[Stretch]) -> list[RunRead | None]:
        """As `Disk.read_cached_runs`."""
        if not (_HAS_VERIFIER and runs.IS_COMPILED):
            return [None] * len(stretches)
        reading = _Reading(stretches)
        reading.settle(_verifier.read_cached(reading.wanted()), was_cached=True)
        return reading.reads

    def close(self) -> None:
        self._cold.close()


class _Reading:
    """The stretches of one call. Each has a region that holds its file. Only `run` may be called in a thread."""

    __slots__ = ("_left", "reads")

    def __init__(self, stretches: Sequence[Stretch]) -> None:
        self.reads: list[RunRead | None] = [None] * len(stretches)
        self._left: list[tuple[int, FileRegion, bool]] = []
        file: Any
        for index, (file, position, size, rules, keeps) in enumerate(stretches):
            try:
                self._left.append((index, FileRegion(file, position, size, _NEVER, rules), keeps))
            except StorageError as error:
                self.reads[index] = error

    def wanted(self) -> tuple[tuple[int, int, int, bytes, bool], ...]:
        return tuple([(each.descriptor, each.position, each.size, each.rules, keeps) for _, each, keeps in self._left])

    def run(self) -> Sequence[_Outcome]:
        """It may wait for the device."""
        if runs.IS_COMPILED:
            return runs.read_runs(self.wanted())
        return [_read_in_python(region) for _, region, _ in self._left]

    def settle(self, outcomes: Sequence[_Outcome], *, was_cached: bool) -> bool:
        """Put the outcomes into `reads`. False if some stretches need the device, and are left for it."""
        reads, now, left = self.reads, time.monotonic(), []
        for (index, region, keeps), outcome in zip(self._left, outcomes, strict=True):
            if isinstance(outcome, tuple):
                run, kept = outcome
                if kept is None and run[0]:
                    region.size, region.verified_at = run[0], now
                    reads[index] = run, region
                else:
                    reads[index] = run, kept or b""
            elif was_cached and isinstance(outcome, BlockingIOError):
                left.append((index, region, keeps))
            elif isinstance(outcome, StorageError):
                reads[index] = outcome
            else:
                reads[index] = StorageError(f"cannot read {region.path}: {getattr(outcome, 'strerror', outcome)}")
        self._left = left
        return not left

    def clear(self) -> None:
        """Release the files on the loop. The thread may be the last to refer to this object."""
        self.reads, self._left = [], []


def _read_in_python(region: FileRegion) -> _Outcome:
    try:
        chunk = region.file.read(region.position, region.size)
    except StorageError as error:
        return StorageError(*error.args)  # the traceback would keep the regions, and with them their files
    return runs.sound_run_in_python(chunk, region.rules), chunk
