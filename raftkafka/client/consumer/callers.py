"""Tells a consumer which code has called `poll` or `async for`, and how that code has ended. Layer 3.

This is the only module that inspects frames and bytecode. It guesses, and stays only because programs of release 0.5.0
would lose records without it. Do not extend it, and promise nothing of it. It rests while `run` or `batch` reads.

`asyncio.wait_for`, `shield` and `gather` run a coroutine in a task of their own. That task shows neither the exception
nor the cancellation of the task that waits for it. So the caller is noted at the call, before the coroutine runs.
"""

from __future__ import annotations

import inspect
import sys
from asyncio import Task, _get_running_loop, current_task
from collections.abc import Callable, Coroutine
from dis import opname
from functools import partial, wraps
from types import CodeType, FrameType
from typing import Any, Final, NamedTuple, Protocol, TypeVar, cast

from raftkafka.client.losses import Outputs

_Method = TypeVar("_Method", bound=Callable[..., Coroutine[Any, Any, Any]])
_ASYNC_CODE: Final = inspect.CO_COROUTINE | inspect.CO_ASYNC_GENERATOR


class Caller(NamedTuple):
    """A task, the exception that it is handling, how often it is being cancelled, and the coroutine that has called.

    Code outside a loop has no task, and only a coroutine has a `frame`. `outer` waits for the task in `asyncio.wait_for`.
    """

    task: Task[Any] | None = None
    exception: BaseException | None = None
    cancellations: int = 0
    frame: FrameType | None = None
    outer: Caller | None = None

    @property
    def outermost(self) -> Caller:
        return self if self.outer is None else self.outer.outermost

    @property
    def was_cancelled(self) -> bool:
        """Whether the task has since been cancelled, even if it has caught that."""
        if self.outer is not None and self.outer.was_cancelled:
            return True
        return self.task is not None and (self.task.cancelling() > self.cancellations or self.task.cancelled())

    def has_raised_before(self, frame: FrameType | None) -> bool:
        """Whether the coroutine has ended with an exception, which other code has caught. `frame` is a later one of the
        same task, or None if the task is done.

        Nothing else remains of such an exception, or of a cancellation that `asyncio.timeout` has absorbed.
        """
        while frame is not None and frame is not self.frame:
            frame = frame.f_back
        if frame is not None or self.frame is None:
            return False
        return not opname[self.frame.f_code.co_code[self.frame.f_lasti]].startswith("RETURN_")


class Callers:
    """`reader` has made the last read. `latest` has called the method that is beginning, which must look at once."""

    __slots__ = ("_outputs", "is_in_use", "latest", "reader", "reader_has_raised")

    def __init__(self, outputs: Outputs) -> None:
        self._outputs = outputs
        self.reader = self.latest = Caller()
        self.reader_has_raised = False
        """As far as the latest caller could see."""
        self.is_in_use = False
        """The last read was a `poll` or an `async for`."""

    def rest(self) -> None:
        self.reader = self.latest = Caller()  # a frame keeps the program's variables alive
        self.reader_has_raised = self.is_in_use = False

    def here(self) -> Caller:
        return self.now(sys._getframe())

    def now(self, frame: FrameType | None) -> Caller:
        self.is_in_use = True
        loop = _get_running_loop()
        task = None if loop is None else current_task(loop)
        self._outputs.watch_this_context()
        reader = self.reader
        if reader.task is not None and (reader.task is task or reader.task.done()):
            self.reader_has_raised = reader.has_raised_before(frame if reader.task is task else None)
        if frame is not None and not frame.f_code.co_flags & inspect.CO_COROUTINE:
            frame = None
        if task is None:
            return Caller(exception=sys.exception())
        return Caller(task, sys.exception(), task.cancelling(), frame, self._outer(task))

    def _outer(self, task: Any) -> Caller | None:
        """Only Python 3.11 gives the coroutine of a `wait_for` its own task, so these private names cannot change."""
        if sys.version_info < (3, 12):
            for callback, _ in task._callbacks or ():
                if isinstance(callback, partial) and getattr(callback.func, "__name__", "") == "_release_waiter":
                    for wakeup, context in callback.args[0]._callbacks or ():
                        if isinstance(outer := getattr(wakeup, "__self__", None), Task):
                            context.run(self._outputs.watch_this_context)
                            return Caller(outer, cancellations=outer.cancelling(), outer=self._outer(outer))
        return None


class _HasCallers(Protocol):
    _callers: Callers | None


def notes_caller(method: _Method) -> _Method:
    """For a coroutine method, which finds its caller in `self._callers.latest` until it first waits.

    Unless the consumer polls, that has only the exception that is being handled.
    """
    return _noting(method, polls=False)


def notes_poller(method: _Method) -> _Method:
    """Like `notes_caller`, for a method that polls."""
    return _noting(method, polls=True)


def _noting(method: _Method, *, polls: bool) -> _Method:
    def call(self: _HasCallers, /, *arguments: Any, **options: Any) -> Coroutine[Any, Any, Any]:
        callers = self._callers
        if callers is None:
            return method(self, *arguments, **options)
        work = partial(method, self, *arguments, **options)
        if not (polls or callers.is_in_use):
            return _on_behalf_of(Caller(exception=sys.exception()), callers, work)
        frame = sys._getframe(1)
        return _on_behalf_of(callers.now(frame), callers, work, can_wait=_can_wait(frame.f_code))

    return _in_place_of(method, call)


def notes_reader(method: _Method) -> _Method:
    """Like `notes_poller`, for `__anext__`. As long as the same coroutine reads, it costs a third."""

    def call(self: _HasCallers) -> Coroutine[Any, Any, Any]:
        callers = self._callers
        if callers is not None:
            task, _, cancellations, frame, _ = reader = callers.reader
            # An async generator has no `frame` here, because it is also off the stack while it is suspended.
            if (
                task is None
                or task.cancelling() != cancellations
                or (current_task(task.get_loop()) is not task if frame is None else sys._getframe(1) is not frame)
            ):
                return _on_behalf_of(callers.now(sys._getframe(1)), callers, partial(method, self))
            callers.latest = reader
        return method(self)

    return _in_place_of(method, call)


def _can_wait(code: CodeType) -> bool:
    return bool(code.co_flags & _ASYNC_CODE) or code.co_name in ("<listcomp>", "<genexpr>")


async def _on_behalf_of(
    caller: Caller, callers: Callers, work: Callable[[], Coroutine[Any, Any, Any]], *, can_wait: bool = True
) -> Any:
    """A plain function that starts a task does not wait for it. It may be a signal handler, which interrupts any task."""
    callers.latest = caller if can_wait or caller.task is None else caller._replace(task=current_task(), outer=None)
    return await work()


def _in_place_of(method: _Method, call: Callable[..., Coroutine[Any, Any, Any]]) -> _Method:
    """Make `call` pass for a coroutine function, because frameworks and mocks ask whether to await the result."""
    if sys.version_info >= (3, 12):
        inspect.markcoroutinefunction(call)
    else:
        call.__code__ = call.__code__.replace(co_flags=call.__code__.co_flags | inspect.CO_COROUTINE)
    return cast(_Method, wraps(method)(call))
