"""An event loop with virtual time, and the process incarnations that run on it.

Every callback carries its process's incarnation in its context. Killing an incarnation drops its pending callbacks,
like SIGKILL; pausing it holds them back, like SIGSTOP. Invariant: the order of all callbacks depends on the seed alone.
"""

from __future__ import annotations

import asyncio
import contextvars
import gc
import heapq
import itertools
import warnings
from collections import deque
from collections.abc import AsyncGenerator, Callable, Coroutine
from random import Random
from typing import Any, Protocol

from raftkafka.broker.turns import FIRST_SLICE_S, OF_PROCESS, Turns

LOOK_S = FIRST_SLICE_S / 3
"""What each look at a scheduler's clock costs, so that small work pauses here as large work does in a real node."""
CANCELLED_MAX = 2_000
"""Cancelled timers are purged from the heap when there are this many and they are the majority."""


class WorldStandsStillError(AssertionError):
    """Nothing is scheduled any more, and the scenario has not ended."""


class Incarnation:
    """One run of a process on `host`, from start to exit."""

    def __init__(self, host: str) -> None:
        self.host = host
        self.alive = True
        self.paused = False
        self.backlog: deque[asyncio.Handle] = deque()
        self.tasks: list[asyncio.Task[Any]] = []
        self.tasks_kept = 256
        self.open_files = 0
        self.context = contextvars.copy_context()
        self.context.run(OWNER.set, self)
        self.context.run(OF_PROCESS.set, Turns(now=itertools.count(step=LOOK_S).__next__))

    def keep(self, task: asyncio.Task[Any]) -> None:
        """Keep a reference to the task, so that a killed process does not run its finally blocks."""
        self.tasks.append(task)
        if len(self.tasks) > self.tasks_kept:
            self.tasks = [each for each in self.tasks if not each.done()]
            self.tasks_kept = max(256, 2 * len(self.tasks))


OWNER: contextvars.ContextVar[Incarnation | None] = contextvars.ContextVar("owner", default=None)


class Soon(asyncio.Handle):
    """A handle that is cheap to create: the cluster needs two thousand per simulated second."""

    __slots__ = ()

    def __init__(self, callback: Any, args: Any, loop: SimLoop, context: contextvars.Context | None) -> None:
        self._context = contextvars.copy_context() if context is None else context
        self._loop = loop
        self._callback = callback
        self._args = args
        self._cancelled = False
        self._repr = None
        self._source_traceback = None


class Timer(asyncio.TimerHandle):
    __slots__ = ()

    def __init__(
        self, when: float, callback: Any, args: Any, loop: SimLoop, context: contextvars.Context | None
    ) -> None:
        self._context = contextvars.copy_context() if context is None else context
        self._loop = loop
        self._callback = callback
        self._args = args
        self._cancelled = False
        self._repr = None
        self._source_traceback = None
        self._when = when
        self._scheduled = True

    def when(self) -> float:
        raise AttributeError("on uvloop, the handle of a timer that is already due has no when()")


class Arrival(Timer):
    """An external event: a paused process handles it before its timers when it resumes."""

    __slots__ = ()


class Network(Protocol):
    """What the loop asks of the simulator's network."""

    def listen(self, factory: Any, host: str, port: int) -> Any: ...

    async def connect(self, factory: Any, host: str, port: int) -> Any: ...


class SimLoop(asyncio.BaseEventLoop):
    """`network` must be set before anything connects. Uncaught errors are collected in `errors`."""

    def __init__(self, random: Random) -> None:
        super().__init__()
        self.now = 1_000.0
        self.random = random
        self.network: Network
        self.errors: list[tuple[str, str, BaseException | None]] = []
        self._heap: list[tuple[float, int, Timer]] = []
        self._number = 0
        self._cancelled = 0
        self._all_tasks: list[Incarnation] = []
        self.set_task_factory(self._make_task)
        self.set_exception_handler(self._on_error)

    # Time and order

    def time(self) -> float:
        return self.now

    def call_soon(self, callback: Any, *args: Any, context: contextvars.Context | None = None) -> asyncio.Handle:
        handle = Soon(callback, args, self, context)
        self._ready.append(handle)
        return handle

    def call_at(
        self, when: float, callback: Any, *args: Any, context: contextvars.Context | None = None
    ) -> asyncio.TimerHandle:
        return self._push(Timer(when, callback, args, self, context))

    def call_later(
        self, delay: float, callback: Any, *args: Any, context: contextvars.Context | None = None
    ) -> asyncio.TimerHandle:
        return self._push(Timer(self.now + delay, callback, args, self, context))

    def arrive(self, when: float, callback: Any, *args: Any, context: contextvars.Context) -> asyncio.TimerHandle:
        """Like `call_at`, for an external event that reaches the process with the given context."""
        return self._push(Arrival(when, callback, args, self, context))

    def _push(self, handle: Timer) -> asyncio.TimerHandle:
        self._number += 1
        heapq.heappush(self._heap, (handle._when, self._number, handle))
        return handle

    def _timer_handle_cancelled(self, handle: asyncio.TimerHandle) -> None:
        self._cancelled += 1
        if self._cancelled > CANCELLED_MAX and 2 * self._cancelled > len(self._heap):
            self._heap = [entry for entry in self._heap if not entry[2]._cancelled]
            heapq.heapify(self._heap)
            self._cancelled = 0

    def _run_once(self) -> None:
        """One iteration: run the callbacks that are due; the seed chooses the order of the processes."""
        ready, heap = self._ready, self._heap
        if not ready:
            while heap and heap[0][2]._cancelled:
                heapq.heappop(heap)
                self._cancelled -= 1
            if not heap:
                raise WorldStandsStillError("nothing is scheduled any more")
            if heap[0][0] > self.now:
                self.now = heap[0][0]
        now = self.now
        due = 0
        while heap and heap[0][0] <= now:
            handle = heapq.heappop(heap)[2]
            if handle._cancelled:
                self._cancelled -= 1
            else:
                handle._scheduled = False
                ready.append(handle)
                due += 1
        count = len(ready)
        if due > 1 and count > 1:
            self._shuffle_owners()
        for _ in range(count):
            handle = ready.popleft()
            if handle._cancelled:
                continue
            context = handle._context
            owner = context.get(OWNER)
            if owner is not None:
                if not owner.alive:
                    continue
                if owner.paused:
                    owner.backlog.append(handle)
                    continue
            try:
                context.run(handle._callback, *handle._args)
            except SystemExit, KeyboardInterrupt:
                raise
            except BaseException as error:  # noqa: BLE001 - as in asyncio: one callback does not stop the others
                self.call_exception_handler(
                    {"message": f"Exception in {handle._callback!r}", "exception": error, "handle": handle}
                )

    def run_in(self, context: contextvars.Context, callback: Callable[[], object]) -> None:
        """Run `callback` now, inside another callback, as if it had its own handle."""
        try:
            context.run(callback)
        except SystemExit, KeyboardInterrupt:
            raise
        except BaseException as error:  # noqa: BLE001 - as above
            handle = Soon(callback, (), self, context)
            self.call_exception_handler({"message": f"Exception in {callback!r}", "exception": error, "handle": handle})

    def _shuffle_owners(self) -> None:
        """Processes run concurrently: shuffle their order, but keep the order of each process's callbacks."""
        lots: dict[Incarnation | None, list[asyncio.Handle]] = {}
        for handle in self._ready:
            lots.setdefault(handle._context.get(OWNER), []).append(handle)
        if len(lots) > 1:
            order = list(lots.values())
            self.random.shuffle(order)
            self._ready.clear()
            for lot in order:
                self._ready.extend(lot)

    # Processes

    def resume(self, incarnation: Incarnation, *, timers_first: bool = False) -> None:
        """SIGCONT: first what was ready or arrived, then the timers that are due. A real loop runs its timers first if
        the signal interrupts its wait for events.
        """
        incarnation.paused = False
        backlog, incarnation.backlog = incarnation.backlog, deque()
        timers = [each for each in backlog if type(each) is Timer]
        arrived = [each for each in backlog if type(each) is not Timer]
        self._ready.extend(timers + arrived if timers_first else arrived + timers)

    def _make_task(self, loop: Any, coroutine: Any, **kwargs: Any) -> asyncio.Task[Any]:
        task = asyncio.Task(coroutine, loop=loop, **kwargs)
        context = kwargs.get("context")
        owner = OWNER.get() if context is None else context.get(OWNER)
        if owner is not None:
            if not owner.tasks:
                self._all_tasks.append(owner)
            owner.keep(task)
        return task

    def _asyncgen_finalizer_hook(self, generator: AsyncGenerator[Any, Any]) -> None:
        """A killed process never closes what it has abandoned. asyncio calls `aclose` at once, which would then warn."""
        self._asyncgens.discard(generator)
        if not self.is_closed():
            self.call_soon(lambda: self.create_task(generator.aclose()))

    def _on_error(self, loop: Any, context: dict[str, Any]) -> None:
        handle = context.get("handle")
        owner = handle._context.get(OWNER) if handle is not None else OWNER.get()
        if owner is not None and not owner.alive:
            return  # the process died during a step
        where = owner.host if owner is not None else "world"
        self.errors.append((where, f"{self.now:.6f} {context.get('message')}", context.get("exception")))

    # What asyncio expects of a loop

    async def create_server(self, protocol_factory: Any, host: Any = None, port: Any = None, **_: Any) -> Any:
        return self.network.listen(protocol_factory, host, port)

    async def create_connection(self, protocol_factory: Any, host: Any = None, port: Any = None, **_: Any) -> Any:
        return await self.network.connect(protocol_factory, host, port)

    def run_in_executor(self, executor: Any, func: Callable[..., Any], *args: Any) -> asyncio.Future[Any]:
        """Run `func` on the loop itself, after a short simulated delay."""
        future = self.create_future()

        def settle() -> None:
            if future.cancelled():
                return
            try:
                result = func(*args)
            except Exception as error:  # noqa: BLE001 - as a thread would carry it over
                future.set_exception(error)
            else:
                future.set_result(result)

        self.call_later(self.random.uniform(0.0001, 0.002), settle)
        return future

    def _process_events(self, event_list: list[Any]) -> None: ...

    def _write_to_self(self) -> None: ...

    def run(self, scenario: Coroutine[Any, Any, Any]) -> Any:
        """Run `scenario` to completion, with garbage collection disabled for speed."""
        collecting = gc.isenabled()
        gc.disable()
        try:
            return self.run_until_complete(scenario)
        finally:
            self._bury()
            if collecting:
                gc.enable()

    def _bury(self) -> None:
        """Close the coroutines of all processes, dead or alive, to avoid warnings later."""
        self.set_exception_handler(lambda loop, context: None)
        with warnings.catch_warnings():
            # Ignore warnings about coroutines that had not started when the run ended.
            warnings.simplefilter("ignore", RuntimeWarning)
            # Finally blocks need this loop to be running, or `asyncio.gather` creates another that is never closed.
            asyncio._set_running_loop(self)
            try:
                self._close_coroutines()
            finally:
                asyncio._set_running_loop(None)
        self.close()

    def _close_coroutines(self) -> None:
        for incarnation in self._all_tasks:
            incarnation.alive = False
            for task in incarnation.tasks:
                task._log_destroy_pending = False  # type: ignore[attr-defined]
                if task.done():
                    task.cancelled() or task.exception()
                    continue
                try:
                    task.get_coro().close()  # type: ignore[union-attr]
                except BaseException:  # noqa: BLE001 - a finally-block in a world that has ended
                    continue
