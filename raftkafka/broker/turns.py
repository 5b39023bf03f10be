"""Shares the event loop: long work runs in slices, and all slices of one loop iteration share one budget.

Work is an ordinary function with the yield points of `model.slices`. It runs in a greenlet, so it can pause at
any depth, and on the loop's thread, so it needs no locks. Timers and sockets, and with them Raft and the broker's
heartbeats, are served between two turns. One greenlet runs new jobs one after the other until one of them pauses, so
short jobs share the cost of the switch. See docs/design/event-loop.md.

Work that has had the least time goes first: it sinks one level whenever it has used the share of its level, and each
level has a larger share. Invariant: the lower levels get a quarter of the time, in rotation, so no work starves.
"""

from __future__ import annotations

import asyncio
import contextvars
import time
from collections import deque
from collections.abc import Callable
from functools import cached_property, partial
from typing import Any, Final
from weakref import WeakKeyDictionary

from greenlet import GreenletExit, getcurrent, greenlet
from greenlet import __version__ as greenlet_version

from raftkafka.model.slices import PAUSE

TURN_S: Final = 0.004
"""The time that all slices of one loop iteration may take together."""
FIRST_SLICE_S: Final = 0.0002
"""The time for new work while long work waits. A burst of large requests thus delays a small one little."""
SHARES_S: Final = (*[FIRST_SLICE_S * 4**level for level in range(7)], 1.0)
"""The time that work gets at each level. In the last level it goes to the back of the queue instead of sinking."""
WHOLE_SLICE_S: Final = SHARES_S[1]
"""The least time for new work while no long work waits: enough for a small request, even with cold caches."""
_RENEW_BELOW_S: Final = TURN_S * 0.75
GAP_TURNS: Final = 2
"""After a turn with paused work, so many short turns serve only new work. A write passes several callbacks on its way to
the disk and back, and would otherwise wait for a slice before each.
"""
BURST: Final = 32
"""With more new jobs than this, they no longer begin in order. Work from `start` always does."""
IDLE_MAX: Final = 4
"""Greenlets are reused, because creating one costs more than a small request."""


class Job:
    """The context of some work, and its place in a scheduler. It runs one function at a time, and may be reused."""

    __slots__ = ("context", "function", "is_woken", "level", "loop", "result", "share_s", "worker")

    def __init__(self, if_due: Callable[[], None]) -> None:
        self.loop = asyncio.get_running_loop()
        self.context = contextvars.copy_context()
        self.context.run(PAUSE.set, if_due)
        self.function: Callable[[], object] | None = None
        """None unless the work is queued, running or paused."""
        self.is_woken = False
        """True if the job was woken since its function began, so that it runs again."""
        self.worker: greenlet | None = None
        """None unless the function has paused and not yet returned."""
        self.result: asyncio.Future[Any] | None = None
        self.level = 0
        self.share_s = 0.0


class _OldGreenlet(greenlet):
    """Avoids a fault of greenlet before 3.4, which applications still pin.

    A greenlet that another thread has dropped is freed later, by its own thread. If that happens while a second one is
    being freed, the second loses its GreenletExit, and Python prints "Exception ignored".
    """

    __del__ = staticmethod(getcurrent)  # this call frees the dropped greenlets first


_WORKER_TYPE: Final = _OldGreenlet if greenlet_version.startswith(("3.1.", "3.2.", "3.3.")) else greenlet


def _idle_worker() -> greenlet:
    """The arguments of a greenlet's first switch live as long as it does, so they must not be work."""
    worker = _WORKER_TYPE(_work)
    worker.switch(getcurrent())
    return worker


def _work(caller: greenlet) -> None:
    """Call each function that arrives, and switch to the greenlet that it returns.

    An idle worker refers to no work, because the collector cannot free a greenlet.
    """
    while True:
        caller = caller.switch()()


class Turns:
    """One per event loop; see `turns`. `now` is a clock in seconds that also advances while the loop is busy.

    `lone_slice_s` is the first slice of work that finds no other work waiting.
    """

    def __init__(self, *, now: Callable[[], float] = time.perf_counter, lone_slice_s: float = TURN_S / 8) -> None:
        self._now = now
        self._lone_slice_s = lone_slice_s
        self._whole_slice_s = min(WHOLE_SLICE_S, lone_slice_s)
        self.new: deque[Job] = deque()
        """The jobs that have not begun. It is read-only."""
        self._levels: list[deque[Job]] = [self.new, *[deque() for _ in SHARES_S[1:]]]
        self._paused = 0
        self._rotation = deque(self._levels[1:])
        self._idle: list[greenlet] = []
        self._left_s = TURN_S
        self._gap_turns, self._gap_until = 0, 0.0
        self._takes_newest = False
        self._is_scheduled = False
        # The current switch to a worker
        self._caller = self._worker = getcurrent()
        self._running: Job | None = None
        self._slice_s = self._grace_s = self._until = self._begins_until = 0.0
        self._raised: BaseException | None = None

    @cached_property
    def reserved(self) -> Turns:
        """A second scheduler with a budget of its own, for metadata and the requests of nodes."""
        return Turns(now=self._now, lone_slice_s=self._lone_slice_s)

    def job(self) -> Job:
        return Job(self._pause_if_due)

    def start[T](self, function: Callable[[], T]) -> asyncio.Future[T]:
        """Run `function`, beginning at once if the turn has time left. The future of short work is then already done.

        Work that other work starts begins when that slice has ended. Cancelling the future raises CancelledError at the
        yield point where the work has paused.
        """
        job, new = self.job(), self.new
        result = job.result = job.loop.create_future()
        job.function = partial(_settle, result, function)
        new.append(job)
        try:
            if len(new) == 1 and self._running is None:
                # Woken jobs wait for the turn: the caller may be in the middle of changing what they use.
                while 0 < len(new) <= BURST and new[0].result is not None and self._left_s > 0:
                    self._begin(0.0)
        finally:
            # Short work shares a budget across iterations, which saves a callback.
            if not self._is_scheduled and (new or self._paused or self._left_s < _RENEW_BELOW_S):
                self._is_scheduled = True
                job.loop.call_soon(self._turn)
        return result

    def wake(self, job: Job, function: Callable[[], object]) -> None:
        """Run `function` in the next turn. If the job has begun already, its function runs once more afterwards."""
        if job.function is not None:
            job.is_woken = True
            return
        job.function = function
        self.new.append(job)
        if not self._is_scheduled:
            self._is_scheduled = True
            job.loop.call_soon(self._turn)

    def run_if_time_left(self, step: Callable[[], object]) -> bool:
        """Run a short step without yield points in the caller's callback, which saves a job. False if the turn is used up."""
        if self._left_s <= 0:
            return False
        began = self._now()
        step()
        self._left_s -= self._now() - began
        if self._left_s < _RENEW_BELOW_S and not self._is_scheduled:
            self._is_scheduled = True
            asyncio.get_running_loop().call_soon(self._turn)
        return True

    def is_due(self) -> bool:
        """Whether the running job has had its part of the turn. Work that can simply end asks this instead of pausing."""
        return self._now() + self._grace_s >= self._until or self._running.worker is not None  # type: ignore[union-attr]

    def _pause_if_due(self) -> None:
        if self._now() < self._until:
            return
        job = self._running
        # Tasks and callbacks inherit the context of the work that made them, but they do not run in its greenlet.
        if job is not None and self._worker is getcurrent():
            self._caller.switch()
            if job.result is not None and job.result.cancelled():
                raise asyncio.CancelledError

    def _turn(self) -> None:
        new = self.new
        self._left_s = TURN_S
        resumes = not self._gap_turns or self._now() >= self._gap_until
        try:
            if self._paused and resumes:
                if new:
                    self._begin(0.0)  # even if one step of the other work takes a whole turn
                while self._left_s > TURN_S * 0.75 and any(self._rotation):
                    self._rotation.rotate(-1)
                    if self._rotation[-1]:
                        self._resume(self._rotation[-1])
            while True:
                if new and self._left_s > 0:
                    self._begin(self._left_s)
                elif self._paused and resumes and self._left_s > TURN_S * 0.75:
                    self._resume(next(filter(None, self._levels)))
                else:
                    break
        finally:
            if resumes and self._paused and not new:
                self._gap_turns, self._gap_until = GAP_TURNS, self._now() + TURN_S / 4
            elif self._gap_turns:
                self._gap_turns -= 1
            if new or self._paused or self._left_s < _RENEW_BELOW_S:
                asyncio.get_running_loop().call_soon(self._turn)
            else:
                self._is_scheduled = False

    def _begin(self, within_s: float) -> None:
        """Begin one new job, and further ones during `within_s`. A few of them share the time that is left."""
        slice_s = FIRST_SLICE_S if self._paused else self._left_s / len(self.new)
        if slice_s > self._lone_slice_s:
            slice_s = self._lone_slice_s
        elif slice_s < FIRST_SLICE_S:
            slice_s = FIRST_SLICE_S
        # Level 1 does not count as long work. Otherwise small requests would keep making each other pause.
        is_calm = self._paused == len(self._levels[1])
        self._slice_s = self._whole_slice_s if is_calm and slice_s < self._whole_slice_s else slice_s
        self._grace_s = self._slice_s - slice_s
        self._switch(self._idle.pop() if self._idle else _idle_worker(), self._slice_s, within_s)

    def _resume(self, level: deque[Job]) -> None:
        job = self._running = level.popleft()
        self._paused -= 1
        assert job.worker is not None
        self._switch(job.worker, min(job.share_s, TURN_S / 4), 0.0)

    def _switch(self, worker: greenlet, slice_s: float, within_s: float) -> None:
        self._caller, self._worker = getcurrent(), worker
        began = self._now()
        self._until = began + slice_s
        self._begins_until = began + within_s
        try:
            worker.switch(self._run_new)  # a paused worker ignores the argument
        finally:
            paused, self._running = self._running, None
        spent_s = self._now() - began
        self._left_s -= spent_s
        if paused is not None:
            paused.worker = worker
            self._put_back(paused, spent_s)
            return
        worker.gr_context = None
        if len(self._idle) < IDLE_MAX:
            self._idle.append(worker)
        if self._raised is not None:
            error, self._raised = self._raised, None
            raise error

    def _run_new(self) -> greenlet:
        """Runs in a worker. It ends with the first job that pauses or raises."""
        new, worker = self.new, self._worker
        while True:
            job = self._running = new.popleft() if len(new) <= BURST else self._next_of_burst()
            job.is_woken = False
            worker.gr_context = job.context
            try:
                job.function()  # type: ignore[misc]
            except GreenletExit:
                raise
            except BaseException as error:  # noqa: BLE001 - raised again in the caller's greenlet
                self._raised, self._begins_until = error, float("-inf")
            if job.is_woken:
                new.append(job)
            else:
                job.function = None
            if job.level:
                job.level, job.worker = 0, None
                break
            if not new or (now := self._now()) >= self._begins_until:
                break
            self._until = now + self._slice_s
        self._running = None
        return self._caller

    def _next_of_burst(self) -> Job:
        """Every other slice goes to the newest request, which would otherwise wait for the whole burst."""
        self._takes_newest = not self._takes_newest
        return self.new.pop() if self._takes_newest and self.new[-1].result is None else self.new.popleft()

    def _put_back(self, job: Job, spent_s: float) -> None:
        """Work keeps its place until its share is used, so that few large responses are half built at a time."""
        self._paused += 1
        job.share_s -= spent_s
        if job.level and job.share_s > 0:
            self._levels[job.level].appendleft(job)
        else:
            # New work that has used a whole slice is long: it has had the share of level 1.
            is_long = not job.level and self._slice_s >= self._whole_slice_s
            job.level = 2 if is_long else min(job.level + 1, len(SHARES_S) - 1)
            job.share_s = SHARES_S[job.level]
            self._levels[job.level].append(job)


def _settle[T](result: asyncio.Future[T], function: Callable[[], T]) -> None:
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


def in_slices[**P, T](function: Callable[P, T], /, *arguments: P.args, **named: P.kwargs) -> asyncio.Future[T]:
    """`await in_slices(function, ...)` calls the function, and lets others run at its yield points."""
    return turns().start(partial(function, *arguments, **named))


def in_reserved_slices[**P, T](function: Callable[P, T], /, *arguments: P.args, **named: P.kwargs) -> asyncio.Future[T]:
    """As `in_slices`, for deciding and applying metadata: a failover must not queue behind the requests of clients."""
    return turns().reserved.start(partial(function, *arguments, **named))
