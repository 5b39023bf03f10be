"""Shares the event loop: long work runs in slices, and all slices of one loop iteration share one budget (ADR 37).

Layer 3. Work is an ordinary function with the marks of `model.slices`. It runs in a greenlet, so it can pause at any
depth, and on the loop's thread, so it needs no locks. Timers and sockets, and with them Raft and the broker's
heartbeats, are served between two turns. New work goes before work that has already had a slice, which keeps half of
each turn.
"""

from __future__ import annotations

import asyncio
import contextvars
import time
from collections import deque
from collections.abc import Callable
from functools import cached_property, partial
from typing import Any, Final, Generic, ParamSpec, TypeVar
from weakref import WeakKeyDictionary

from greenlet import getcurrent, greenlet

from raftkafka.model.slices import PAUSE

TURN_S: Final = 0.004
"""The time that all slices of one loop iteration may take together."""
FIRST_SLICE_S: Final = 0.0005
"""Enough for an ordinary request. A burst of large ones thus delays a small one only a little."""

_T = TypeVar("_T")
_P = ParamSpec("_P")


class _Work(greenlet, Generic[_T]):
    """Cancelling `result` raises CancelledError at the mark where the work has paused."""

    def __init__(self, function: Callable[[], _T], now: Callable[[], float]) -> None:
        super().__init__()
        self.gr_context = contextvars.copy_context()
        self.result: asyncio.Future[_T] = asyncio.get_running_loop().create_future()
        self._function = function
        self._now = now
        self._until = 0.0

    def advance(self, until: float) -> None:
        self._until = until
        self.parent = getcurrent()
        self.switch()

    def run(self) -> None:
        PAUSE.set(self._pause_if_due)
        result = self.result
        try:
            if not result.done():
                value = self._function()
                if not result.done():
                    result.set_result(value)
        except asyncio.CancelledError:
            result.cancel()
        except Exception as error:
            if result.done():
                raise
            result.set_exception(error)
        finally:
            # The context refers to this greenlet, and tasks that the work has started keep a copy of it.
            PAUSE.set(None)
            del self._function, self.result

    def _pause_if_due(self) -> None:
        # Tasks and callbacks inherit the context of the work that made them, but they do not run in its greenlet.
        if self._now() >= self._until and getcurrent() is self:
            assert self.parent is not None
            self.parent.switch()
            if self.result.cancelled():
                raise asyncio.CancelledError


class Turns:
    """One per event loop; see `turns`. `now` is a clock in seconds that also advances while the loop is busy."""

    def __init__(self, *, now: Callable[[], float] = time.perf_counter) -> None:
        self._now = now
        self._new: deque[_Work[Any]] = deque()
        self._begun: deque[_Work[Any]] = deque()
        self._left_s = TURN_S
        self._is_scheduled = False
        self._is_running = False

    @cached_property
    def reserved(self) -> Turns:
        """A second scheduler with a budget of its own."""
        return Turns(now=self._now)

    def start(self, function: Callable[[], _T]) -> asyncio.Future[_T]:
        """Run `function`, beginning at once if the turn has time left. The future of short work is then already done."""
        work = _Work(function, self._now)
        result = work.result
        if self._new or self._left_s <= 0 or self._is_running:
            self._new.append(work)
        else:
            self._advance(work, FIRST_SLICE_S)
        self._schedule()
        return result

    def _advance(self, work: _Work[Any], slice_s: float) -> None:
        began = self._now()
        self._is_running = True
        try:
            work.advance(began + slice_s)
        finally:
            self._is_running = False
            self._left_s -= self._now() - began
        if not work.dead:
            self._begun.append(work)

    def _schedule(self) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            asyncio.get_running_loop().call_soon(self._turn)

    def _turn(self) -> None:
        self._is_scheduled = False
        self._left_s = TURN_S
        try:
            while self._new and self._left_s > (TURN_S / 2 if self._begun else 0):
                self._advance(self._new.popleft(), FIRST_SLICE_S)
            if self._begun:
                self._advance(self._begun.popleft(), TURN_S / 2)
            while self._begun and self._left_s > FIRST_SLICE_S:
                self._advance(self._begun.popleft(), self._left_s - FIRST_SLICE_S)
        finally:
            if self._left_s < TURN_S or self._new or self._begun:
                self._schedule()


OF_LOOPS: Final[WeakKeyDictionary[asyncio.AbstractEventLoop, Turns]] = WeakKeyDictionary()
OF_PROCESS: Final[contextvars.ContextVar[Turns | None]] = contextvars.ContextVar("turns", default=None)
"""The simulator runs many processes on one loop. It gives each a scheduler with a deterministic clock."""


def turns() -> Turns:
    """The scheduler of the running loop. Nodes that share a loop share its budget."""
    loop = asyncio.get_running_loop()
    found = OF_PROCESS.get() or OF_LOOPS.get(loop)
    if found is None:
        found = OF_LOOPS[loop] = Turns()
    return found


def in_slices(function: Callable[_P, _T], /, *arguments: _P.args, **named: _P.kwargs) -> asyncio.Future[_T]:
    """`await in_slices(function, ...)` calls the function, and lets others run at its marks."""
    return turns().start(partial(function, *arguments, **named))


def in_reserved_slices(function: Callable[_P, _T], /, *arguments: _P.args, **named: _P.kwargs) -> asyncio.Future[_T]:
    """As `in_slices`, for deciding and applying metadata: a failover must not queue behind the requests of clients."""
    return turns().reserved.start(partial(function, *arguments, **named))
