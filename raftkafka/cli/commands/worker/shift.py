"""The life of a worker's process: its signals, its end and its exit code.

Invariant: the exit code is 0 only after a drain. The process ends even if the user's code ignores a cancellation, or
leaves a thread behind.
"""

from __future__ import annotations

import asyncio
import os
import signal
import sys
import threading
import time
from collections.abc import Awaitable, Callable, Coroutine, Sequence
from contextlib import AbstractAsyncContextManager, suppress
from typing import Final

import uvloop

from raftkafka.cli.commands.worker.log_setup import set_up_logging
from raftkafka.client.share.consumer import ShareConsumer
from raftkafka.operations.terminal.ending import FAILED, INTERRUPTED
from raftkafka.operations.terminal.output import say

EXIT_WITHIN_S: Final = 10.0
"""How long the process may live on after its work has ended, or after the second signal."""
_ECHO_S: Final = 0.1
"""Programs such as `timeout` signal their child and then its process group. That counts as one signal."""
_SIGNALS: Final = (signal.SIGTERM, signal.SIGINT)

_Prepared = AbstractAsyncContextManager[Callable[[], Awaitable[None]]]
"""Its start prepares the worker, and gives the work."""


class Shift:
    """`ready` is printed when the worker begins to take jobs."""

    def __init__(self, consumer: ShareConsumer, topics: Sequence[str], *, ready: str) -> None:
        self._consumer = consumer
        self._topics = topics
        self._ready = ready
        self._pid = os.getpid()
        self._signals = 0
        self._last_signal = (0, 0.0)
        self._is_working = False
        self._code = FAILED
        self._job_code = 0
        """It is not 0 once a job has called `sys.exit`."""

    def run(self, prepared: _Prepared) -> int:
        """Returns the exit code."""
        set_up_logging()
        before = {each: signal.getsignal(each) for each in _SIGNALS}
        try:
            with asyncio.Runner(loop_factory=uvloop.new_event_loop) as runner:
                self._run_to_end(runner.get_loop(), self._main(prepared))
        finally:
            if not self._is_working:  # otherwise a late signal must not change the exit code of a drained worker
                for each, handler in before.items():
                    signal.signal(each, handler)
        return self._code

    def _run_to_end(self, loop: asyncio.AbstractEventLoop, main: Coroutine[None, None, None]) -> None:
        """`sys.exit` in a task that a job has started stops the loop. Cancelling all tasks would then charge each running
        job an attempt. So the loop goes on, and the exception reaches the job that awaits that task.
        """
        task = loop.create_task(main)
        while not task.done():
            try:
                loop.run_until_complete(task)
            except SystemExit as end:
                self._exited(end)
                self._consumer.drain()  # no job may await that task
        task.result()

    def _exited(self, end: SystemExit) -> None:
        if not self._job_code:
            say(f"a job has called sys.exit({end.code!r})")
            self._job_code = end.code if isinstance(end.code, int) and 0 < end.code < 256 else FAILED

    async def _main(self, prepared: _Prepared) -> None:
        self._loop, self._task = asyncio.get_running_loop(), asyncio.current_task()
        for each in _SIGNALS:
            # Not the loop's handlers: a job that blocks the loop would keep the second signal from having an effect.
            signal.signal(each, self._signalled)
        try:
            async with prepared as work:
                self._is_working = True
                async with self._consumer:
                    self._consumer.subscribe(self._topics)
                    say(self._ready)
                    await work()
            self._code = self._job_code
        except asyncio.CancelledError:
            self._code = INTERRUPTED if self._is_working else 0
        except KeyboardInterrupt:
            self._code = INTERRUPTED
        except SystemExit as end:
            self._exited(end)
            self._code = self._job_code
        finally:
            if self._is_working:
                self._exit_soon()

    def _signalled(self, number: int, _: object) -> None:
        if os.getpid() != self._pid:
            return  # Ctrl-C also reaches the processes that a job has forked
        last, self._last_signal = self._last_signal, (number, time.monotonic())
        if number == last[0] and self._last_signal[1] - last[1] < _ECHO_S:
            return
        self._signals += 1
        self._consumer.drain()
        if self._signals == 2 and self._code:
            self._code = INTERRUPTED
            self._exit_soon()
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(self._react, self._signals)

    def _react(self, signals: int) -> None:
        assert self._task is not None
        if signals == 1 and self._is_working:
            say("finishing the running jobs; a second signal cancels them")
        elif signals <= 2:
            self._task.cancel()

    def _exit_soon(self) -> None:
        timer = threading.Timer(EXIT_WITHIN_S, self._exit)
        timer.daemon = True
        timer.start()

    def _exit(self) -> None:
        try:
            say(f"exiting, although some work has not ended within {EXIT_WITHIN_S:g} s")
            sys.stdout.flush()
        finally:
            os._exit(self._code)
