"""Keeps a number of worker processes running, replaces those that end, and writes what they report into a ledger.

All processes, including the replacements, are loaded before the run. So the start of an interpreter does not count for
either broker, and connecting and joining count for both.
"""

from __future__ import annotations

import asyncio
import signal
import time
from asyncio.subprocess import PIPE, Process
from collections.abc import AsyncIterator, Sequence
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Final

from benchmarks.jobs.ledger import Ledger
from benchmarks.jobs.queues import Queue

LEAVE_TIMEOUT_S: Final = 60
_KILLED: Final = (-signal.SIGKILL, 128 + signal.SIGKILL)
"""Java cannot send itself a signal, so it halts with the code that a shell would report."""


class Supervisor:
    def __init__(self, command: Sequence[str], queue: Queue, ledger: Ledger, log: Path) -> None:
        """`log` gets the standard error of all workers."""
        self._command, self._queue, self._ledger, self._log = command, queue, ledger, log
        self._all: list[Process] = []
        self._spares: list[Process] = []
        self._running: dict[int, Process] = {}
        self._busy_until_s: dict[Process, float] = {}
        self._slots: list[asyncio.Task[None]] = []
        self._is_stopping = False

    @asynccontextmanager
    async def loaded(self, count: int) -> AsyncIterator[None]:
        """Load this many processes. On exit, kill those that are left."""
        try:
            for _ in range(count):
                self._spares.append(await self._load())
            yield
        finally:
            for task in self._slots:
                task.cancel()
            await asyncio.gather(*self._slots, return_exceptions=True)
            for process in self._all:
                _kill(process)
            await asyncio.gather(*[each.communicate() for each in self._all])

    async def _load(self) -> Process:
        addresses, first = self._queue.addresses, len(self._all) % len(self._queue.addresses)
        arguments = ",".join([*addresses[first:], *addresses[:first]]), self._queue.name
        with self._log.open("ab") as log:
            process = await asyncio.create_subprocess_exec(
                *self._command, *arguments, stdin=PIPE, stdout=PIPE, stderr=log
            )
        self._all.append(process)
        assert process.stdout is not None
        if await process.stdout.readline() != b"ready\n":
            raise RuntimeError(f"a worker has not started: {self._last_words()}")
        return process

    def start(self) -> None:
        self._slots = [asyncio.create_task(self._fill(slot)) for slot in range(len(self._ledger.finished_by_slot))]

    async def _fill(self, slot: int) -> None:
        while not self._is_stopping:
            process = self._running[slot] = self._spares.pop(0) if self._spares else await self._load()
            assert process.stdin is not None
            process.stdin.write(b"\n")
            if self._is_stopping:
                process.stdin.close()
            await self._follow(slot, process)
            if (code := await process.wait()) not in (0, *_KILLED):
                self._ledger.faults.append(f"a worker has exited with code {code}: {self._last_words()}")
                return

    async def _follow(self, slot: int, process: Process) -> None:
        assert process.stdout is not None
        async for line in process.stdout:
            event, number = line.split()
            job = self._ledger.jobs[int(number)]
            if event == b"started":
                self._ledger.start(job.number)
                self._busy_until_s[process] = time.monotonic() + job.duration_ms / 1000
            else:
                self._ledger.finish(job.number, slot, time.monotonic())
        self._busy_until_s.pop(process, None)

    def deploy(self) -> None:
        """Ask all workers to leave. Each is replaced when it has exited."""
        for process in self._running.values():
            assert process.stdin is not None
            process.stdin.close()

    def kill_a_busy_worker(self) -> bool:
        """Kill the worker whose job has the most time left. Returns false if no worker is in a job."""
        process = max(self._busy_until_s, key=self._busy_until_s.__getitem__, default=None)
        if process is None or self._busy_until_s[process] <= time.monotonic():
            return False
        del self._busy_until_s[process]
        _kill(process)
        return True

    async def stop(self) -> None:
        self._is_stopping = True
        self.deploy()
        ended, staying = await asyncio.wait(self._slots, timeout=LEAVE_TIMEOUT_S)
        for task in ended:
            task.result()
        if staying:
            self._ledger.faults.append(f"{len(staying)} workers have not left within {LEAVE_TIMEOUT_S} s")

    def _last_words(self) -> str:
        return self._log.read_text(errors="replace")[-1_000:]


def _kill(process: Process) -> None:
    with suppress(ProcessLookupError):
        process.kill()
