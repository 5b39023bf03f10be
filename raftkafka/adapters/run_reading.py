"""Reads and verifies runs of batches in a thread (ADR 5).

Layer 4. With `storage/_runs.c`, the thread releases the GIL once for all runs, and a run that may stay in its file only
passes through a small buffer. The thread may wait for the device. Invariant: it uses only descriptors that are held.
"""

from __future__ import annotations

import time
from collections.abc import Sequence
from typing import cast

from raftkafka.adapters.sync_threads import SyncThreads
from raftkafka.model.errors import StorageError
from raftkafka.model.file_region import FileRegion, RegionFile
from raftkafka.ports.disk import Run, RunRead, Stretch
from raftkafka.storage import runs

_Outcome = tuple[Run, bytes | None] | Exception


async def read_runs(threads: SyncThreads, stretches: Sequence[Stretch]) -> list[RunRead]:
    """As `Disk.read_runs`, for files of the real disk."""
    reads: dict[int, RunRead] = {}
    held: list[tuple[int, Stretch, RegionFile, int]] = []
    for index, stretch in enumerate(stretches):
        file = cast("RegionFile", stretch.file)
        try:
            held.append((index, stretch, file, file.hold()))
        except StorageError as error:
            reads[index] = error
    outcomes: list[_Outcome] = []

    def read() -> None:
        if runs.IS_COMPILED:
            outcomes.extend(runs.read_runs(tuple([(fd, *each[1:4], not each.may_stay) for _, each, _, fd in held])))
        else:
            outcomes.extend([_read_in_python(each) for _, each, _, _ in held])

    def done(failure: BaseException | None) -> None:
        try:
            now = time.monotonic()
            for (index, stretch, file, _), outcome in zip(held, outcomes, strict=False):
                reads[index] = _run_read(stretch, file, outcome, now)
        finally:
            for _, _, file, _ in held:
                file.let_go()

    await threads.run(read, done)
    return [reads[index] for index in range(len(stretches))]


def _read_in_python(stretch: Stretch) -> _Outcome:
    try:
        chunk = stretch.file.read(stretch.position, stretch.size)
    except StorageError as error:
        return error
    return runs.sound_run_in_python(chunk, stretch.rules), chunk


def _run_read(stretch: Stretch, file: RegionFile, outcome: _Outcome, now: float) -> RunRead:
    if isinstance(outcome, StorageError):
        return outcome
    if isinstance(outcome, Exception):
        return StorageError(f"cannot read {file.path}: {getattr(outcome, 'strerror', outcome)}")
    run, kept = outcome
    if kept is not None or not run[0]:
        return run, kept or b""
    return run, FileRegion(file, stretch.position, run[0], now, stretch.rules)
