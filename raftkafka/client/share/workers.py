"""Runs a handler for each record, in a fixed number of tasks. Layer 3.

Slow handlers get a record only when one of them is free, so that other members can take the rest. Quick handlers get
what they can finish within `PREFETCH_S`. Invariant: each record that a handler was given is acknowledged, once.
"""

from __future__ import annotations

import asyncio
import logging
from asyncio.tasks import sleep
from collections import deque
from collections.abc import Awaitable, Callable
from concurrent.futures import ThreadPoolExecutor
from contextvars import copy_context
from inspect import isasyncgen, isawaitable, iscoroutinefunction, isgenerator
from time import perf_counter
from typing import Final, cast

from raftkafka.client.share.errors import RejectRecord
from raftkafka.client.share.fetcher import ShareFetcher
from raftkafka.client.share.lots import Lot
from raftkafka.client.types import ShareRecord
from raftkafka.model.api.share_fetch import AcknowledgeType
from raftkafka.model.errors import ApiError

_log = logging.getLogger("raftkafka.client")

PREFETCH_S: Final = 0.1
SLICE_S: Final = 0.002
"""Handlers that never wait give the loop a turn this often."""
_WEIGHT: Final = 0.1
"""Of the last record in the mean duration of a handler."""
_ACCEPT, _RELEASE, _REJECT = int(AcknowledgeType.ACCEPT), int(AcknowledgeType.RELEASE), int(AcknowledgeType.REJECT)

Handler = Callable[[ShareRecord], object]
_AsyncHandler = Callable[[ShareRecord], Awaitable[object]]


class Workers:
    """Implements `fetcher.Demand`. It is used for one `run`, which ends early with an `error` of the fetcher."""

    def __init__(self, fetcher: ShareFetcher, handler: Handler, *, concurrency: int, prefetch_max: int) -> None:
        self.error: ApiError | None = None
        self._fetcher = fetcher
        self._handler = handler
        self._concurrency = concurrency
        self._prefetch_max = prefetch_max
        self._loop = asyncio.get_running_loop()
        is_async = iscoroutinefunction(handler) or iscoroutinefunction(type(handler).__call__)
        self._threads = None if is_async else ThreadPoolExecutor(concurrency, "raftkafka-handler")
        self._tasks: set[asyncio.Task[None]] = set()
        self._idle: deque[asyncio.Future[None]] = deque()
        self._busy = self._handled = 0
        self._mean_s = self._last_began_s = 0.0
        self._slice_ends_s = 0.0
        self._is_resting = self._is_draining = self._is_cancelled = False

    # For the fetcher

    def wanted(self, buffered: int) -> int:
        # Handlers that hang are not in the mean yet.
        duration_s = max(self._mean_s, perf_counter() - self._last_began_s if self._busy else 0.0, 1e-9)
        quick = int(self._concurrency * PREFETCH_S / duration_s)
        # A few quick records prove little, so the prefetch grows with the number of records that were handled.
        prefetch = min(quick, self._handled // 2, self._prefetch_max)
        if self._is_draining or buffered > prefetch // 2 + self._concurrency - self._busy:
            return 0
        return self._concurrency + prefetch - self._busy - buffered

    def keeps(self, lot: Lot) -> bool:
        """Handlers have become slow after a large prefetch. A release costs a delivery, so retried records stay."""
        return len(lot.records) <= self._concurrency or any(
            each.delivery_count > 1 for each in lot.records[lot.taken :]
        )

    def arrived(self) -> None:
        if self._fetcher.error is not None:
            self.error = self.error or self._fetcher.error
            self.drain()
        else:
            self._rouse(self._fetcher.buffered)

    def _rouse(self, count: int) -> None:
        while count > 0 and self._idle:
            if not (idle := self._idle.popleft()).done():
                idle.set_result(None)
                count -= 1

    # For the consumer

    async def run(self) -> None:
        """Returns when all handlers have ended, after `drain` or `cancel`, or after an error of the fetcher."""
        self._tasks = {self._loop.create_task(self._work()) for _ in range(self._concurrency)}
        self.arrived()
        try:
            while self._tasks:
                done, self._tasks = await asyncio.wait(self._tasks, return_when=asyncio.FIRST_COMPLETED)
                for task in done:
                    if not task.cancelled():
                        task.result()
                    elif not self._is_draining:  # the application has cancelled one handler, and not the run
                        self._tasks.add(self._loop.create_task(self._work()))
        finally:
            await self.cancel()

    def drain(self) -> None:
        self._is_draining = True
        self._rouse(len(self._idle))

    async def cancel(self) -> None:
        if not self._is_cancelled:
            self._is_cancelled = self._is_draining = True
            for task in self._tasks:
                task.cancel()
            if self._threads is not None:
                self._threads.shutdown(wait=False, cancel_futures=True)
        if self._tasks:
            await asyncio.wait(self._tasks)

    # One task

    async def _work(self) -> None:
        fetcher = self._fetcher
        handle = cast(_AsyncHandler, self._handler) if self._threads is None else self._in_thread
        while not self._is_draining:
            if (lot := fetcher.next_lot()) is None:
                self._idle.append(idle := self._loop.create_future())
                fetcher.wake()
                await idle
                continue
            record = lot.records[lot.taken]
            lot.taken += 1
            self._busy += 1
            verdict = _RELEASE
            began_s = self._last_began_s = perf_counter()
            try:
                if (result := await handle(record)) is not None:
                    await _finish(result)
                verdict = _ACCEPT
            except RejectRecord as reason:
                verdict = _REJECT
                _log.info("%s: the handler rejects offset %d: %s", lot.topic_partition, record.offset, reason)
            except (Exception, asyncio.CancelledError) as error:
                # A handler also gets CancelledError from awaiting something else that was cancelled.
                if (
                    isinstance(error, asyncio.CancelledError)
                    and cast(asyncio.Task[None], asyncio.current_task()).cancelling()
                ):
                    raise
                text = "%s: the handler failed on delivery %d of offset %d, which is released"
                _log.warning(text, lot.topic_partition, record.delivery_count, record.offset, exc_info=True)
            finally:
                self._busy -= 1
                lot.acknowledge(record.offset, verdict)
                fetcher.wake()
            ended_s = perf_counter()
            self._handled += 1
            self._mean_s += (ended_s - began_s - self._mean_s) * (_WEIGHT if self._handled > 1 else 1)
            if ended_s > self._slice_ends_s:
                await self._rest()

    async def _in_thread(self, record: ShareRecord) -> object:
        return await self._loop.run_in_executor(self._threads, copy_context().run, self._call, record)

    def _call(self, record: ShareRecord) -> object:
        try:
            return self._handler(record)
        except StopIteration as error:  # a future of Python 3.11 refuses it, and would never end
            raise RuntimeError("the handler raised StopIteration") from error

    async def _rest(self) -> None:
        """All tasks share one slice, so that the turn is short at any concurrency."""
        if not self._is_resting:
            self._is_resting = True
            self._loop.call_soon(self._begin_slice)
        await sleep(0)

    def _begin_slice(self) -> None:
        self._is_resting, self._slice_ends_s = False, perf_counter() + SLICE_S


async def _finish(result: object) -> None:
    """A handler may return work that has not run yet, as a lambda that calls a coroutine function does."""
    while isawaitable(result):
        result = await result
    if isgenerator(result) or isasyncgen(result):
        raise TypeError("the handler returned a generator, which nothing runs")
