"""Passes syncs to threads that wait for them in a pipe, and collects them from another.

A thread that takes the GIL to start a sync and again to report its end makes a produce wait for four thread switches.
These threads share only numbers with the loop, so their compiled loop never takes it. A byte in a pipe names a row of
a `SyncTable`. Invariant: each thread has a row, so neither pipe can fill up. Further jobs wait on the loop.

A sync of a new file, which includes its directory, or of more than 64 files runs in an ordinary thread.
"""

from __future__ import annotations

import asyncio
import os
from collections import deque
from collections.abc import Callable, Sequence
from threading import Thread
from typing import Final, Protocol

from raftkafka.adapters.disk.device_sync import SyncTable
from raftkafka.adapters.system.forks import forget_in_child
from raftkafka.adapters.system.thread_pool import IDLE_S

FILES_MAX: Final = 64
"""The files of one job."""
THREADS_MAX: Final = 64
_STOP: Final = b"\xff"
"""No row has this number, so the thread that takes it ends."""


class Job(Protocol):
    @property
    def descriptors(self) -> Sequence[int]: ...

    @property
    def end(self) -> Callable[[int, int, list[int]], None]:
        """Called on the loop with the result of `SyncTable.outcome`."""


class _PipeEnd(int):
    """A descriptor that is closed with its last reference. A thread refers to those that it uses."""

    def __del__(self, close: Callable[[int], None] = os.close) -> None:  # at the exit, the module may be gone
        close(self)


class SyncQueue[J: Job]:
    """Up to `threads` threads, started on demand. All but one end when idle. Call all methods on the loop's thread."""

    def __init__(self, threads: int, *, idle_s: float = IDLE_S) -> None:
        if not 1 <= threads <= THREADS_MAX:
            raise ValueError(f"threads is between 1 and {THREADS_MAX}")
        self._threads_max = threads
        self._idle_s = idle_s
        self.forget()
        forget_in_child(self)

    def forget(self) -> None:
        """Start anew. After a fork, the reader stays registered with the loop, because the parent shares its epoll."""
        self._take_job, self._give_job = map(_PipeEnd, os.pipe())
        self._take_ended, self._give_ended = map(_PipeEnd, os.pipe())
        os.set_blocking(self._take_ended, False)
        self._table = SyncTable(self._threads_max, FILES_MAX)
        self._free_rows = list(range(self._threads_max))
        self._running: dict[int, J] = {}
        self._waiting: deque[J] = deque()
        self._threads: list[Thread] = []
        self._serving = 0  # the threads for which no `_STOP` has been written
        self._running_max = 0  # since the last `_shrink`
        self._shrinking: asyncio.TimerHandle | None = None
        self._loop: asyncio.AbstractEventLoop | None = None

    def submit(self, job: J) -> None:
        """Raises RuntimeError if the system refuses the first thread. The job will not run."""
        loop = asyncio.get_running_loop()
        if self._loop is not loop:
            self._listen(loop)
        if not self._free_rows:
            self._waiting.append(job)
            return
        if len(self._running) >= self._serving:
            self._add_thread()
        self._start(job)

    def current_calls(self) -> list[tuple[J, int]]:
        """The jobs that are in a system call, each with its `SyncTable.current_call`."""
        return [(job, call) for row, job in self._running.items() if (call := self._table.current_call(row))]

    def close(self) -> None:
        """Finish all jobs, and stop the threads. The jobs' ends are reported unless the loop has closed."""
        has_listener = self._loop is not None and not self._loop.is_closed()
        self._listen(None)
        os.set_blocking(self._take_ended, True)
        ended = []
        while self._running:
            ended += self._take_outcomes()
        os.write(self._give_job, _STOP * self._serving)
        self._serving = 0
        for thread in self._threads:
            thread.join()
        for job, outcome in ended if has_listener else ():
            job.end(*outcome)

    def _start(self, job: J) -> None:
        self._table.put(self._free_rows[-1], job.descriptors)
        row = self._free_rows.pop()
        self._running[row] = job
        self._running_max = max(self._running_max, len(self._running))
        os.write(self._give_job, row.to_bytes())

    def _listen(self, loop: asyncio.AbstractEventLoop | None) -> None:
        if self._loop is not None and not self._loop.is_closed():
            self._loop.remove_reader(self._take_ended)
            if self._shrinking is not None:
                self._shrinking.cancel()
        self._loop, self._shrinking = loop, None
        if loop is not None:
            loop.add_reader(self._take_ended, self._collect, loop)
            self._plan_shrinking()

    def _collect(self, loop: asyncio.AbstractEventLoop) -> None:
        ended = self._take_outcomes()
        # Use separate callbacks, so that an exception in one does not prevent the others.
        for job, outcome in ended[1:]:
            loop.call_soon(job.end, *outcome)
        if ended:
            job, outcome = ended[0]
            job.end(*outcome)

    def _take_outcomes(self) -> list[tuple[J, tuple[int, int, list[int]]]]:
        """Free the rows of the jobs that have ended, and start waiting jobs in them."""
        try:
            rows = os.read(self._take_ended, THREADS_MAX)
        except BlockingIOError:
            return []
        ended = [(self._running.pop(row), self._table.outcome(row)) for row in rows]
        self._free_rows += rows
        while self._waiting and self._free_rows:
            self._start(self._waiting.popleft())
        return ended

    def _add_thread(self) -> None:
        # A daemon thread does not delay the exit. It does not refer to this object, so it also ends when that is dropped.
        arguments = self._table, self._take_job, self._give_ended
        thread = Thread(target=_serve, args=arguments, name=f"sync_{self._serving}", daemon=True)
        try:
            thread.start()
        except RuntimeError:
            if not self._serving:
                raise
        else:
            self._threads = [*filter(Thread.is_alive, self._threads), thread]
            self._serving += 1
            self._plan_shrinking()

    def _plan_shrinking(self) -> None:
        if self._serving > 1 and self._shrinking is None and self._loop is not None:
            self._shrinking = self._loop.call_later(self._idle_s, self._shrink)

    def _shrink(self) -> None:
        """End the threads that the last interval has not needed. One stays, because a new one may be refused."""
        spare = max(0, self._serving - max(1, self._running_max))
        os.write(self._give_job, _STOP * spare)
        self._serving -= spare
        self._running_max, self._shrinking = len(self._running), None
        self._plan_shrinking()


def _serve(table: SyncTable, jobs: _PipeEnd, ended: _PipeEnd) -> None:
    """This frame keeps the descriptors open, because compiled code takes only their numbers."""
    table.serve(jobs, ended)
