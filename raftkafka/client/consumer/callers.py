"""Tells a consumer which code has called it. Layer 3.

`asyncio.wait_for`, `shield` and `gather` run a coroutine in a task of their own. That task shows neither the exception
nor the cancellation of the task that waits for it. So the caller is noted at the call, before the coroutine runs.
"""

from __future__ import annotations

import inspect
import sys
from asyncio import Task, _get_running_loop, current_task, get_running_loop
from collections.abc import Callable, Coroutine
from functools import partial, wraps
from types import CodeType
from typing import Any, Final, NamedTuple, Protocol, TypeVar, cast

from raftkafka.client.losses import Outputs

_Method = TypeVar("_Method", bound=Callable[..., Coroutine[Any, Any, Any]])
_ASYNC_CODE: Final = inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR


class Caller(NamedTuple):
    """A task, the exception that it is handling, and how often it is being cancelled. Code outside a loop has no task."""

    task: Task[Any] | None
    exception: BaseException | None
    cancellations: int

    @property
    def has_failed(self) -> bool:
        """Whether the task has since been cancelled, even if it has caught that, or has ended with an exception."""
        task = self.task
        if task is None:
            return False
        if task.cancelling() > self.cancellations or task.cancelled():
            return True
        return task.done() and task.exception() is not None


class Callers:
    """`reader` has made the last read. `latest` has called the method that is beginning, which must look at once."""

    __slots__ = ("_outputs", "latest", "loop", "reader")

    def __init__(self, outputs: Outputs) -> None:
        self._outputs = outputs
        self.loop = get_running_loop()
        self.reader = self.latest = Caller(None, None, 0)

    def now(self) -> Caller:
        loop = _get_running_loop()
        task = None if loop is None else current_task(loop)
        self._outputs.watch_this_context()
        return Caller(task, sys.exception(), 0 if task is None else task.cancelling())


class _HasCallers(Protocol):
    _callers: Callers | None


def notes_caller(method: _Method) -> _Method:
    """For a coroutine method, which finds its caller in `self._callers.latest` until it first waits."""

    def call(self: _HasCallers, /, *arguments: Any, **options: Any) -> Coroutine[Any, Any, Any]:
        callers = self._callers
        if callers is None:
            return method(self, *arguments, **options)
        work = partial(method, self, *arguments, **options)
        return _on_behalf_of(callers.now(), callers, work, can_wait=_can_wait(sys._getframe(1).f_code))

    return _in_place_of(method, call)


def notes_reader(method: _Method) -> _Method:
    """Like `notes_caller`, for `__anext__`. As long as the same task reads, it costs a third."""

    def call(self: _HasCallers) -> Coroutine[Any, Any, Any]:
        callers = self._callers
        if callers is not None:
            if (task := current_task(callers.loop)) is not callers.reader[0] or task is None:
                return _on_behalf_of(callers.now(), callers, partial(method, self))
            callers.latest = callers.reader
        return method(self)

    return _in_place_of(method, call)


def _can_wait(code: CodeType) -> bool:
    return bool(code.co_flags & _ASYNC_CODE) or code.co_name in ("<listcomp>", "<genexpr>")


async def _on_behalf_of(
    caller: Caller, callers: Callers, work: Callable[[], Coroutine[Any, Any, Any]], *, can_wait: bool = True
) -> Any:
    """A plain function that starts a task does not wait for it. It may be a signal handler, which interrupts any task."""
    callers.latest = caller if can_wait or caller.task is None else caller._replace(task=current_task())
    return await work()


def _in_place_of(method: _Method, call: Callable[..., Coroutine[Any, Any, Any]]) -> _Method:
    """Make `call` pass for a coroutine function, because frameworks and mocks ask whether to await the result."""
    if sys.version_info >= (3, 12):
        inspect.markcoroutinefunction(call)
    else:
        call.__code__ = call.__code__.replace(co_flags=call.__code__.co_flags | inspect.CO_COROUTINE)
    return cast(_Method, wraps(method)(call))
