"""Tells a coroutine method which code has called it.

`asyncio.wait_for`, `shield` and `gather` run a coroutine in a task of their own, which does not see the exception that
the caller is handling. So the caller is noted at the call, before the coroutine runs.
"""

from __future__ import annotations

import inspect
import sys
from asyncio import Task, current_task
from collections.abc import Callable, Coroutine
from functools import partial, wraps
from threading import Thread, current_thread
from typing import Any, NamedTuple, Protocol, cast


class CallSite(NamedTuple):
    """The task that calls, or the thread if it runs no task, and the exception that this code is handling."""

    runner: Task[Any] | Thread
    exception: BaseException | None

    @classmethod
    def here(cls) -> CallSite:
        try:
            task = current_task()
        except RuntimeError:  # no event loop runs in this thread
            task = None
        return tuple.__new__(cls, (task or current_thread(), sys.exception()))  # the constructor is a Python function

    def is_failing(self, earlier: BaseException | None) -> bool:
        """Whether the code handles an exception, other than the one that it was handling `earlier`."""
        return self.exception is not None and self.exception is not earlier


class _Called(Protocol):
    _call_site: CallSite | None

    def _watch_caller(self) -> None: ...


def notes_call_site[Method: Callable[..., Coroutine[Any, Any, Any]]](method: Method) -> Method:
    """For a coroutine method, which must take `self._call_site` before it first waits."""

    def call(self: _Called, /, *arguments: Any, **options: Any) -> Coroutine[Any, Any, Any]:
        return _called_from(CallSite.here(), self, partial(method, self, *arguments, **options))

    return cast(Method, wraps(method)(inspect.markcoroutinefunction(call)))  # frameworks and mocks ask


def notes_reader[Method: Callable[..., Coroutine[Any, Any, Any]]](method: Method) -> Method:
    """Like `notes_call_site`, for a method that returns records. What the caller sends are their outputs."""

    def call(self: _Called, /, *arguments: Any, **options: Any) -> Coroutine[Any, Any, Any]:
        self._watch_caller()
        return _called_from(CallSite.here(), self, partial(method, self, *arguments, **options))

    return cast(Method, wraps(method)(inspect.markcoroutinefunction(call)))  # frameworks and mocks ask


async def _called_from(site: CallSite, called: _Called, work: Callable[[], Coroutine[Any, Any, Any]]) -> Any:
    called._call_site = site
    return await work()
