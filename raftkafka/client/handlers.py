"""What a handler of records may be, and how one call of it runs.

Invariant: each call has its own copy of the context, so that no call sees the context variables of another.
"""

from __future__ import annotations

import os
import signal
import threading
from annotationlib import Format
from collections.abc import Awaitable, Callable, Generator, Iterator
from concurrent.futures import Future
from contextlib import contextmanager, suppress
from contextvars import copy_context
from functools import partial
from inspect import (
    Signature,
    isasyncgen,
    isasyncgenfunction,
    isawaitable,
    iscoroutinefunction,
    isgenerator,
    isgeneratorfunction,
    signature,
)
from queue import SimpleQueue
from types import coroutine
from typing import Any


def signature_of(function: Callable[..., object]) -> Signature:
    """The parameters that a caller must supply. Their annotations may name types that do not exist at run time.

    It is the signature of the outermost decorator, which may supply some arguments of the wrapped function itself.
    """
    return signature(function, follow_wrapped=False, annotation_format=Format.FORWARDREF)


def check_handler[Record](handler: Callable[[Record], object]) -> None:
    """Raises TypeError."""
    if not callable(handler):
        raise TypeError(f"the handler must be a function, not {type(handler).__name__}")
    if isgeneratorfunction(handler) or isasyncgenfunction(handler):
        raise TypeError("the handler must not yield: calling a generator function does not run its body")
    with suppress(ValueError):  # some built-in functions have no signature
        try:
            signature_of(handler).bind(None)
        except TypeError as error:  # every record would fail
            raise TypeError(f"the handler must take one argument, the record: {error}") from None


def is_async[Record](handler: Callable[[Record], object]) -> bool:
    """Whether the handler runs on the event loop. Any other runs in a thread, and may block."""
    return iscoroutinefunction(handler) or iscoroutinefunction(type(handler).__call__)


async def complete(result: object) -> None:
    """A handler may return work that has not run yet, as a lambda that calls a coroutine function does."""
    while isawaitable(result):
        if (result := await result) is None:
            return  # the checks would take as long as an instant job
    if isgenerator(result) or isasyncgen(result):
        raise TypeError("the handler returned a generator, which nothing runs")


@coroutine
def in_own_context(work: Awaitable[object]) -> Generator[Any, Any]:
    """Await `work` in a copy of the current context. A task would do the same, but costs two turns of the loop."""
    context, steps = copy_context(), work.__await__()
    resume: Callable[[Any], Any] = steps.send
    given: object = None
    while True:
        try:
            awaited = context.run(resume, given)
        except StopIteration:
            return
        try:
            resume, given = steps.send, (yield awaited)
        except BaseException as error:  # noqa: BLE001 - it is raised within `work`
            resume, given = steps.throw, error


class HandlerThread(threading.Thread):
    """A daemon that does not pass this status on, so Python waits at the exit for the threads that a handler starts.

    A new thread copies `daemon` from the thread that creates it. Within `run`, this one reports its own creator's value.
    Python has decided by then that it will not wait for this thread.
    """

    def __init__(self, target: Callable[[], None], name: str) -> None:
        super().__init__(target=target, name=name, daemon=True)
        self._is_creator_daemon = threading.current_thread().daemon
        self._has_begun = False

    def run(self) -> None:
        self._has_begun = True
        super().run()

    @property
    def daemon(self) -> bool:  # type: ignore[override]
        is_asked_by_handler = self._has_begun and threading.current_thread() is self
        return self._is_creator_daemon if is_asked_by_handler else True


class HandlerThreads:
    """Runs plain handlers. Unlike those of an executor, the threads do not keep the process alive if a handler hangs.

    A thread starts whenever all others are busy, so the caller limits the number of calls.
    """

    def __init__(self) -> None:
        self._calls: SimpleQueue[tuple[Future[object], Callable[[], object]] | None] = SimpleQueue()
        self._idle = threading.Semaphore(0)
        self._count = 0

    def submit[Record](self, handler: Callable[[Record], object], record: Record) -> Future[object]:
        if not self._idle.acquire(blocking=False):
            HandlerThread(self._serve, f"raftkafka-handler_{self._count}").start()
            self._count += 1
        future: Future[object] = Future()
        self._calls.put((future, partial(copy_context().run, handler, record)))
        return future

    def close(self) -> None:
        """Returns at once. Each thread ends when the calls so far are done."""
        for _ in range(self._count):
            self._calls.put(None)

    def _serve(self) -> None:
        while (call := self._calls.get()) is not None:
            self._run(*call)
            del call  # an idle thread must not keep its last record

    def _run(self, future: Future[object], call: Callable[[], object]) -> None:
        report: Callable[[], None] | None = None
        if future.set_running_or_notify_cancel():
            try:
                report = partial(future.set_result, without_stop_iteration(call))
            except BaseException as error:  # noqa: BLE001 - the future passes it on
                report = partial(future.set_exception, error)
        self._idle.release()  # before the report, which may lead to the next call
        if report is not None:
            report()


def without_stop_iteration(call: Callable[[], object]) -> object:
    try:
        return call()
    except StopIteration as error:  # a future cannot carry it
        raise RuntimeError("the handler raised StopIteration") from error


class _Forks(threading.local):
    """`mask` is the signal mask of a thread before its fork."""

    mask: set[int | signal.Signals] | None = None


_forks = _Forks()
_runs: set[object] = set()


@contextmanager
def clean_forks() -> Iterator[None]:
    """Within the block, SIGTERM ends a forked child, and no signal of a child reaches the parent's event loop.

    A `multiprocessing.Pool` ends its processes with SIGTERM. With the inherited handler they would ignore it, and report
    it to the parent through the inherited wakeup descriptor.
    """
    _runs.add(run := object())
    try:
        yield
    finally:
        _runs.discard(run)


def _before_fork() -> None:
    # A signal may reach the child before `_in_child` has run.
    _forks.mask = signal.pthread_sigmask(signal.SIG_BLOCK, (signal.SIGTERM, signal.SIGINT)) if _runs else None


def _unblock() -> None:
    if _forks.mask is not None:
        signal.pthread_sigmask(signal.SIG_SETMASK, _forks.mask)


def _in_child() -> None:
    _runs.clear()
    if _forks.mask is not None:
        signal.set_wakeup_fd(-1)
        if callable(signal.getsignal(signal.SIGTERM)):
            signal.signal(signal.SIGTERM, signal.SIG_DFL)
    _unblock()


os.register_at_fork(before=_before_fork, after_in_parent=_unblock, after_in_child=_in_child)
