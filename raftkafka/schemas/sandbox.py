"""Runs the formats' libraries in child processes, under the limits of `schemas.limits`. Layer 4.

Each child has a thread that starts it, talks to it and reaps it. So no event loop waits for a child, and a cancelled
caller cannot interrupt an exchange. While tasks wait, slow tasks occupy only one child: a second one is ended and runs later.
"""

from __future__ import annotations

import asyncio
import os
import select
import signal
import subprocess
import sys
import threading
from collections import deque
from collections.abc import Callable
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from importlib.util import find_spec
from typing import Any, Final, NamedTuple

from raftkafka.adapters.system.forks import forget_in_child
from raftkafka.model.errors import StartupError
from raftkafka.schemas.errors import Code, InvalidSchemaError, LimitError, RegistryError
from raftkafka.schemas.frames import HEADER, framed, unframed
from raftkafka.schemas.limits import CPU_MAX_S, MEMORY_MAX_BYTES, RESULT_MAX_BYTES

CHILDREN_MAX: Final = 2
IDLE_MAX_S: Final = 300.0
SILENCE_MAX_S: Final = 120.0
"""For a child that gets no processor time. Counted in ticks, so that a suspended machine loses only one."""
_TICK_MS: Final = 50
_LIBRARIES: Final = ("avro", "jsonschema", "referencing", "google.protobuf", "google.type", "grpc_tools")
_CRASHES: Final = (signal.SIGSEGV, signal.SIGBUS, signal.SIGABRT, signal.SIGILL, signal.SIGTRAP)
_PROGRAM: Final = "import sys; sys.path[:] = sys.argv[2:]; import raftkafka.schemas.worker as w; w.main(float(sys.argv[1]))"


class _Task(NamedTuple):
    request: object
    answer: Future[Any]


class _PostponedError(Exception):
    """A slow task must make way for those that wait."""


class Sandbox:
    """Starts at the first task. Call `stop` after the last one."""

    def __init__(self) -> None:
        self.forget()
        forget_in_child(self)

    def forget(self) -> None:
        """A forked process has none of the threads, and starts children of its own."""
        self._changed = threading.Condition()
        self._waiting: deque[_Task] = deque()
        self._postponed: deque[_Task] = deque()
        self._threads: dict[_Child, threading.Thread] = {}
        self._busy: set[_Child] = set()
        self._slow: _Child | None = None
        """The child whose task may take its full time."""

    async def run(self, task: str, *arguments: object) -> Any:
        """Call `MODULE:FUNCTION` of `schemas.formats`. Arguments and results are plain values, and tuples become lists.

        Raises:
            RegistryError: the task's own; LimitError if it needed too much time or memory; FAILED if the machine is at fault.
        """
        answer: Future[Any] = Future()
        with self._changed:
            if len(self._waiting) >= len(self._threads) - len(self._busy) and len(self._threads) < CHILDREN_MAX:
                self._add_thread()
            self._waiting.append(_Task((task, arguments), answer))
            self._changed.notify_all()
        return await asyncio.wrap_future(answer)

    async def stop(self) -> None:
        """End the child processes. Unfinished tasks fail."""
        with self._changed:
            threads, self._threads = self._threads, {}
            for queue in (self._waiting, self._postponed):
                while queue:
                    _settle(queue.pop(), _failed("it was stopped"))
            self._changed.notify_all()
        for thread in threads.values():
            await asyncio.to_thread(thread.join)

    def _add_thread(self) -> None:
        child = _Child()
        thread = threading.Thread(target=self._serve, args=(child,), name="raftkafka-sandbox", daemon=True)
        try:
            thread.start()
            self._threads[child] = thread
        except RuntimeError as error:
            if not self._threads:
                raise _failed(error) from None

    def _serve(self, child: _Child) -> None:
        while task := self._next(child):
            try:
                outcome = child.ask(task.request, lambda is_slow: self._check(child, is_slow=is_slow))
            except Exception as error:  # noqa: BLE001 - the caller must get an answer
                child.end()
                outcome = error if isinstance(error, RegistryError | _PostponedError) else _failed(error)
            with self._changed:
                self._busy.discard(child)
                self._slow = None if self._slow is child else self._slow
                if not isinstance(outcome, _PostponedError):
                    _settle(task, outcome)
                elif child in self._threads:
                    self._postponed.append(task)
                else:
                    _settle(task, _failed("it was stopped"))
            del task, outcome
        child.end()

    def _next(self, child: _Child) -> _Task | None:
        """None once the child is no longer needed."""
        with self._changed:
            while child in self._threads:
                # The first idle child takes the task: its cache is warm, and the other one can end.
                is_first = child is next(each for each in self._threads if each not in self._busy)
                queue = self._postponed if self._postponed and self._slow is None else self._waiting
                if is_first and queue:
                    if (task := queue.popleft()).answer.cancelled():
                        continue
                    self._slow = child if queue is self._postponed else self._slow
                    self._busy.add(child)
                    self._changed.notify_all()
                    return task
                if queue:
                    self._changed.notify_all()
                if not self._changed.wait(IDLE_MAX_S) and not self._waiting and not self._postponed:
                    self._threads.pop(child, None)
        return None

    def _check(self, child: _Child, *, is_slow: bool) -> None:
        """Raises an exception if the child's task must not go on."""
        with self._changed:
            if child not in self._threads:
                raise _failed("it was stopped")
            if is_slow and self._slow is None:
                self._slow = child
            if is_slow and self._slow is not child and self._waiting:
                raise _PostponedError


class _Child:
    """One process at a time. Only its thread uses it: on Linux the process dies with the thread that started it."""

    def __init__(self) -> None:
        self._process: subprocess.Popen[bytes] | None = None

    def ask(self, request: object, check: Callable[[bool], None]) -> Any:
        """The result or the task's error. `check` learns at each tick if the task is slow. Call `end` after an exception."""
        if self._process is None or self._process.poll() is not None:
            self.end()
            self._process = subprocess.Popen(  # noqa: S603 - fixed arguments
                [sys.executable, "-P", "-Wignore", "-c", _PROGRAM, str(CPU_MAX_S), *map(str, sys.path)],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
                stderr=subprocess.DEVNULL,
                bufsize=0,
                start_new_session=True,  # Ctrl-C is for the parent
            )
        code, value = unframed(_exchange(self._process, framed(request), check))
        if code == 0:
            return value
        reason = value.removeprefix(str(InvalidSchemaError("")))
        if code is None:
            raise LimitError(reason)
        return RegistryError(Code(code), value) if reason == value else InvalidSchemaError(reason)

    def end(self) -> None:
        if self._process is not None:
            with self._process as process:
                process.kill()
            self._process = None


def _exchange(process: subprocess.Popen[bytes], request: bytes, check: Callable[[bool], None]) -> bytes:
    assert process.stdin is not None
    assert process.stdout is not None
    requests, answers = process.stdin.fileno(), process.stdout.fileno()
    os.set_blocking(requests, False)
    poll = select.poll()
    poll.register(requests, select.POLLOUT)
    poll.register(answers, select.POLLIN)
    unsent, received, is_slow, silence_ms = memoryview(request), bytearray(), False, 0
    while len(received) < HEADER.size or len(received) < HEADER.size + HEADER.unpack_from(received)[0]:
        check(is_slow and not received)
        if not (ready := dict(poll.poll(_TICK_MS))):
            silence_ms += _TICK_MS
        if silence_ms > SILENCE_MAX_S * 1000 or len(received) > RESULT_MAX_BYTES:
            raise _failed("its process does not answer")
        if answers in ready:
            if not (chunk := os.read(answers, 1 << 16)):
                raise _cause_of_death(process.wait())
            if not received and chunk[0]:
                is_slow, chunk = True, chunk[1:]
            received += chunk
        elif ready and not (unsent := unsent[os.write(requests, unsent) :]):
            poll.unregister(requests)
    return bytes(received[HEADER.size :])


def _cause_of_death(status: int) -> RegistryError:
    if -status == signal.SIGPROF:
        return LimitError(f"it needs more than {CPU_MAX_S:g} s of processor time")
    if -status in _CRASHES:
        return LimitError(f"it is nested too deeply, or needs more than {MEMORY_MAX_BYTES >> 20} MiB of memory")
    return _failed(f"its process ended with status {status}")


def _failed(reason: object) -> RegistryError:
    return RegistryError(Code.FAILED, f"The schema parser failed: {reason}")


def _settle(task: _Task, outcome: object) -> None:
    with suppress(InvalidStateError):  # the caller was cancelled
        if isinstance(outcome, Exception):
            task.answer.set_exception(outcome)
        else:
            task.answer.set_result(outcome)


def require_libraries() -> None:
    """Raises StartupError if a format's library is not installed. Imports none of them."""
    for name in _LIBRARIES:
        with suppress(ModuleNotFoundError):  # the namespace package is missing too
            if find_spec(name) is not None:
                continue
        raise StartupError(f"the schema registry needs the module {name}: pip install 'raftkafka[registry]'")
