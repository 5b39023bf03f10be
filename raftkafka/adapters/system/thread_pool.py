"""An executor whose threads end when they are idle, so that a burst leaves no threads and no stacks behind.

The thread that finished last gets the next job. A periodic job therefore keeps only one thread alive.
Invariant: a job waits only while every thread is busy. A forked child starts without threads and without jobs.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from concurrent.futures import Executor, Future
from contextlib import suppress
from functools import partial
from queue import Empty, SimpleQueue
from threading import RLock, Thread, current_thread
from typing import Final

from raftkafka.adapters.system.forks import forget_in_child

IDLE_S: Final = 10.0

_Job = Callable[[], None]


class ThreadPool(Executor):
    """Up to `threads` threads, started on demand. With `keeps_one`, work goes on even if the system refuses new ones."""

    def __init__(self, threads: int, name: str, *, keeps_one: bool = False, idle_s: float = IDLE_S) -> None:
        self._threads_max = threads
        self._threads_min = int(keeps_one)
        self._name = name
        self._idle_s = idle_s
        self._is_shut_down = False
        self.forget()
        forget_in_child(self)

    def forget(self) -> None:
        self._lock = RLock()  # the finalizer of a file may submit work at any time
        self._threads: set[Thread] = set()
        self._waiting: deque[_Job] = deque()
        self._idle: list[SimpleQueue[_Job | None]] = []

    def submit[**P, T](self, call: Callable[P, T], /, *args: P.args, **kwargs: P.kwargs) -> Future[T]:
        future: Future[T] = Future()
        self.start(partial(_complete, future, partial(call, *args, **kwargs)))
        return future

    def start(self, job: _Job) -> None:
        """As `submit`, without the cost of a future. `job` must not raise.

        Raises:
            RuntimeError: the pool is shut down, or the system refuses its first thread. The job will not run.
        """
        with self._lock:
            if self._is_shut_down:
                raise RuntimeError(f"the {self._name} threads have been stopped")
            if self._idle:
                self._idle.pop().put(job)
                return
            if len(self._threads) < self._threads_max:
                self._add_thread()
            self._waiting.append(job)

    def shutdown(self, wait: bool = True, *, cancel_futures: bool = False) -> None:
        """Stop the threads after they finish all submitted work, whatever `cancel_futures` is."""
        with self._lock:
            self._is_shut_down, threads = True, list(self._threads)
            while self._idle:
                self._idle.pop().put(None)
        for thread in threads if wait else ():
            thread.join()

    def _add_thread(self) -> None:
        # A daemon thread does not delay the exit. In a clean shutdown, it is joined.
        thread = Thread(target=self._work, name=f"{self._name}_{len(self._threads)}", daemon=True)
        try:
            thread.start()
        except RuntimeError:
            if not self._threads:
                raise
        else:
            self._threads.add(thread)

    def _work(self) -> None:
        inbox: SimpleQueue[_Job | None] = SimpleQueue()
        while (job := self._next_job(inbox)) is not None:
            job()
            del job  # an idle thread must not keep files and errors alive

    def _next_job(self, inbox: SimpleQueue[_Job | None]) -> _Job | None:
        with self._lock:
            if self._waiting:
                return self._waiting.popleft()
            if self._is_shut_down:
                return None
            self._idle.append(inbox)
        with suppress(Empty):
            return inbox.get(timeout=self._idle_s)
        with self._lock:
            if inbox.empty() and len(self._threads) > self._threads_min:
                self._idle.remove(inbox)
                self._threads.remove(current_thread())
                return None
        return inbox.get()


def _complete[T](future: Future[T], call: Callable[[], T]) -> None:
    if future.set_running_or_notify_cancel():
        try:
            result = call()
        except BaseException as error:  # noqa: BLE001 - every exception is passed to the caller
            future.set_exception(error)
            del future  # the traceback refers to this frame
        else:
            future.set_result(result)
