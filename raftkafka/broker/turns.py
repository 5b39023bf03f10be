"""Shares the event loop: long work runs in slices, and all slices of one loop iteration share one budget (ADR 37).

Layer 3. Work is an ordinary function with the marks of `model.slices`. It runs in a greenlet, so it can pause at any
depth, and on the loop's thread, so it needs no locks. Timers and sockets, and with them Raft and the broker's
heartbeats, are served between two turns.

Work that has had the least time goes first: it sinks one level whenever it has used the share of its level, and each
level has a larger share. Invariant: a quarter of each turn goes to the lower levels in rotation, so no work starves.
"""

from __future__ import annotations

import asyncio
import contextvars
import time
from collections import deque
from collections.abc import Callable
from functools import cached_property, partial
from typing import Any, Final, ParamSpec, TypeVar
from weakref import WeakKeyDictionary

from greenlet import GreenletExit, getcurrent, greenlet

from raftkafka.model.slices import PAUSE

TURN_S: Final = 0.004
"""The time that all slices of one loop iteration may take together."""
FIRST_SLICE_S: Final = 0.0002
"""Enough for a small request. A burst of large ones thus delays a small one only a little."""
SHARES_S: Final = (*[FIRST_SLICE_S * 4**level for level in range(7)], 1.0)
"""The time that work gets at each level. In the last level it goes to the back of the queue instead of sinking."""
_RENEW_BELOW_S: Final = TURN_S * 0.75
BURST: Final = 32
"""With more new jobs than this, they no longer begin in order. Work from `start` always does."""
IDLE_MAX: Final = 4
"""Greenlets are reused, because creating one costs more than a small request."""

_T = TypeVar("_T")
_P = ParamSpec("_P")


class Job:
    """The context of some work, and its place in a scheduler. It runs one function at a time, and may be reused."""

    __slots__ = ("caller", "context", "function", "level", "raised", "result", "share_s", "worker")

    def __init__(self, if_due: Callable[[], None]) -> None:
        self.context = contextvars.copy_context()
        self.context.run(PAUSE.set, if_due)
        self.function: Callable[[], object] | None = None
        """None unless the work is queued, running or paused."""
        self.worker: greenlet | None = None
        self.caller = getcurrent()
        self.raised: BaseException | None = None
        self.result: asyncio.Future[Any] | None = None
        self.level = 0
        self.share_s = 0.0


def _idle_worker() -> greenlet:
    """The arguments of a greenlet's first switch live as long as it does, so they must not be a job."""
    worker = greenlet(_work)
    worker.switch(getcurrent())
    return worker


def _work(caller: greenlet) -> None:
    """A worker runs one job after another. While idle it keeps none, because the collector cannot free a greenlet."""
    while True:
        job: Job = caller.switch()
        try:
            job.function()  # type: ignore[misc]
        except GreenletExit:
            return
        except BaseException as error:  # noqa: BLE001 - raised again in the caller's greenlet
            job.raised = error
        caller = job.caller
        job.function = None
        del job


class Turns:
    """One per event loop; see `turns`. `now` is a clock in seconds that also advances while the loop is busy.

    `lone_slice_s` is the first slice of work that finds no other work waiting.
    """

    def __init__(self, *, now: Callable[[], float] = time.perf_counter, lone_slice_s: float = TURN_S / 8) -> None:
        self._now = now
        self._lone_slice_s = lone_slice_s
        self._levels: list[deque[Job]] = [deque() for _ in SHARES_S]
        self._new = self._levels[0]
        self._waiting = 0
        self._rotation = deque(self._levels[1:])
        self._idle: list[greenlet] = []
        self._running: Job | None = None
        self._until = 0.0
        self._left_s = TURN_S
        self._takes_newest = False
        self._is_scheduled = False

    @cached_property
    def reserved(self) -> Turns:
        """A second scheduler with a budget of its own, for metadata and the requests of nodes."""
        return Turns(now=self._now, lone_slice_s=self._lone_slice_s)

    def job(self) -> Job:
        return Job(self._pause_if_due)

    def start(self, function: Callable[[], _T]) -> asyncio.Future[_T]:
        """Run `function`, beginning at once if the turn has time left. The future of short work is then already done.

        Cancelling the future raises CancelledError at the mark where the work has paused.
        """
        job = self.job()
        result = job.result = asyncio.get_running_loop().create_future()
        self.run(job, partial(_settle, result, function))
        return result

    def run(self, job: Job, function: Callable[[], object]) -> bool:
        """As `start`, without the cost of a future. True if the function has already returned.

        Work that other work starts begins when that slice has ended.
        """
        job.function = function
        job.level = 0
        new = self._new
        left_s = self._left_s
        if new or left_s <= 0 or self._running is not None:
            new.append(job)
            self._waiting += 1
            self._schedule()
            return False
        try:
            self._advance(job, FIRST_SLICE_S if self._waiting or left_s < self._lone_slice_s else self._lone_slice_s)
            while new and self._left_s > 0:
                self._advance_first(new)
        finally:
            # Small requests share a budget across iterations, which saves each of them a callback.
            if self._waiting or self._left_s < _RENEW_BELOW_S:
                self._schedule()
        return job.function is None

    def is_due(self) -> bool:
        """Whether the running slice is used up. Work that can simply end asks this instead of pausing."""
        return self._now() >= self._until

    def _pause_if_due(self) -> None:
        if self._now() < self._until:
            return
        job = self._running
        # Tasks and callbacks inherit the context of the work that made them, but they do not run in its greenlet.
        if job is not None and job.worker is getcurrent():
            job.caller.switch()
            if job.result is not None and job.result.cancelled():
                raise asyncio.CancelledError

    def _advance_first(self, level: deque[Job]) -> None:
        # In a burst, every other slice goes to the newest request, which would otherwise wait for the whole burst.
        self._takes_newest = len(level) > BURST and not self._takes_newest and level is self._new
        job = level.pop() if self._takes_newest and level[-1].result is None else level.popleft()
        self._waiting -= 1
        self._advance(job, min(job.share_s, TURN_S / 4) if job.level else FIRST_SLICE_S)

    def _advance(self, job: Job, slice_s: float) -> None:
        worker, idle = job.worker, self._idle
        if worker is None:
            worker = job.worker = idle.pop() if idle else _idle_worker()
            worker.gr_context = job.context
        job.caller = getcurrent()
        now = self._now
        began = now()
        self._running = job
        self._until = began + slice_s
        try:
            worker.switch(job)
        finally:
            self._running = None
        spent_s = now() - began
        self._left_s -= spent_s
        if job.function is not None:
            self._put_back(job, spent_s)
            return
        job.worker = job.result = worker.gr_context = None
        if len(idle) < IDLE_MAX:
            idle.append(worker)
        if job.raised is not None:
            error, job.raised = job.raised, None
            raise error

    def _put_back(self, job: Job, spent_s: float) -> None:
        """Work keeps its place until its share is used, so that few large responses are half built at a time."""
        self._waiting += 1
        job.share_s -= spent_s
        if job.level and job.share_s > 0:
            self._levels[job.level].appendleft(job)
        else:
            job.level = min(job.level + 1, len(SHARES_S) - 1)
            job.share_s = SHARES_S[job.level]
            self._levels[job.level].append(job)

    def _schedule(self) -> None:
        if not self._is_scheduled:
            self._is_scheduled = True
            asyncio.get_running_loop().call_soon(self._turn)

    def _turn(self) -> None:
        self._is_scheduled = False
        self._left_s = TURN_S
        try:
            if self._new:
                self._advance_first(self._new)  # even if one step of the other work takes a whole turn
            while self._left_s > TURN_S * 0.75 and any(self._rotation):
                self._rotation.rotate(-1)
                if self._rotation[-1]:
                    self._advance_first(self._rotation[-1])
            # Begun work leaves some time for the requests that arrive in this iteration.
            while self._waiting and self._left_s > (0 if self._new else TURN_S / 4):
                self._advance_first(next(filter(None, self._levels)))
        finally:
            if self._waiting or self._left_s < _RENEW_BELOW_S:
                self._schedule()


def _settle(result: asyncio.Future[_T], function: Callable[[], _T]) -> None:
    try:
        if not result.done():
            value = function()
            if not result.done():
                result.set_result(value)
    except asyncio.CancelledError:
        result.cancel()
    except Exception as error:
        if result.done():
            raise
        result.set_exception(error)


OF_LOOPS: Final[WeakKeyDictionary[asyncio.AbstractEventLoop, Turns]] = WeakKeyDictionary()
OF_PROCESS: Final[contextvars.ContextVar[Turns | None]] = contextvars.ContextVar("turns", default=None)
"""The simulator runs many processes on one loop. It gives each a scheduler with a deterministic clock."""


def turns() -> Turns:
    """The scheduler of the running loop. Nodes that share a loop share its budget."""
    loop = asyncio.get_running_loop()
    found = OF_PROCESS.get() or OF_LOOPS.get(loop)
    if found is None:
        found = OF_LOOPS[loop] = Turns(lone_slice_s=TURN_S / 2)
    return found


def in_slices(function: Callable[_P, _T], /, *arguments: _P.args, **named: _P.kwargs) -> asyncio.Future[_T]:
    """`await in_slices(function, ...)` calls the function, and lets others run at its marks."""
    return turns().start(partial(function, *arguments, **named))


def in_reserved_slices(function: Callable[_P, _T], /, *arguments: _P.args, **named: _P.kwargs) -> asyncio.Future[_T]:
    """As `in_slices`, for deciding and applying metadata: a failover must not queue behind the requests of clients."""
    return turns().reserved.start(partial(function, *arguments, **named))
