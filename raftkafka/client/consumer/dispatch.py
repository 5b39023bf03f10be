"""Calls a handler for each record of a consumer, for several partitions at once.

Invariants: a partition has at most one running handler, so its order holds. The handler's record is done when
the handler returns, or commits it itself. The member gives up no partition while its handler
runs. No handler starts while the handlers' producers lack room.
"""

from __future__ import annotations

import asyncio
import logging
import sys
from collections.abc import Callable, Collection
from concurrent.futures import Future
from contextvars import ContextVar
from functools import partial
from typing import Final

from raftkafka.client.consumer.call_site import CallSite
from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.fetched import new_record
from raftkafka.client.consumer.fetcher import Fetcher
from raftkafka.client.consumer.slices import Slices
from raftkafka.client.handlers import HandlerThread, HandlerThreads, complete, in_own_context, is_async
from raftkafka.client.outputs import Outputs
from raftkafka.client.types import ConsumerRecord, TopicPartition

_log = logging.getLogger("raftkafka.client")

TURN_S: Final = 0.02
"""After this time, a partition gives its place among the `concurrency` handlers to the next one."""

RecordHandler = Callable[[ConsumerRecord], object]


class Dispatch:
    """It is used for one `run`. Call `start_turns` whenever the fetcher's `arrived` is set, and `close` at the end.

    `threads` has the last call in a thread for each partition. Such a call cannot be cancelled, so it may outlive a run.
    """

    def __init__(
        self,
        fetcher: Fetcher,
        handler: RecordHandler,
        *,
        concurrency: int,
        overdue_s: float,
        threads: dict[TopicPartition, Future[object]],
        outputs: Outputs,
    ) -> None:
        self.is_draining = False
        self.error: BaseException | None = None
        """The first exception of a handler. It drains the run."""
        self.earlier_exception: BaseException | None = None
        """What the program is handling around its event loop, which every handler sees."""
        self._outputs = outputs
        self._making_room: asyncio.Task[None] | None = None
        self._handled: ContextVar[ConsumerRecord] = ContextVar("raftkafka.client.handled")
        self._fetcher = fetcher
        self._handler = handler
        self._concurrency = concurrency
        self._overdue_s = overdue_s
        self._calls = threads
        self._threads = None if is_async(handler) else HandlerThreads()
        self._loop = asyncio.get_running_loop()
        self._slices = Slices()
        self._owner = asyncio.current_task()
        self._cancellations_before = self._cancellations()
        self._is_closed = False
        self._turns: dict[PartitionFetch, asyncio.Task[None]] = {}
        self._leaving: Collection[TopicPartition] = ()
        self._witnesses: set[PartitionFetch] = set()
        self._has_doubt = False
        """The exception of a handler may be the failure of an earlier record's output."""

    @property
    def busy(self) -> Collection[PartitionFetch]:
        return self._turns

    @property
    def is_over(self) -> bool:
        """An exit or a KeyboardInterrupt does not wait for the other handlers."""
        return self.is_draining and (not self._turns or not isinstance(self.error, Exception | None))

    def of_caller(self) -> Collection[PartitionFetch]:
        """The partition of the running handler that calls this, itself or through a task or thread that it starts."""
        record = self._handled.get(None)
        return [state for state in list(self._turns) if record is not None and state.handled is record]

    def is_receiver(self, site: CallSite) -> bool:
        """Whether the handler itself makes the call. A task or thread that it has started does not see its exception."""
        return isinstance(site.runner, HandlerThread) or site.runner in self._turns.values()

    def start_turns(self) -> None:
        if self._outputs.is_crowded:
            if self._making_room is None and not self.is_draining:
                self._making_room = self._loop.create_task(self._make_room())
            return
        for state in self._fetcher.readable():
            if self.is_draining or len(self._turns) >= self._concurrency:
                return
            if state not in self._turns and state.topic_partition not in self._leaving:
                self._fetcher.last_in_turn(state)
                self._turns[state] = task = self._loop.create_task(self._take_turn(state))
                task.add_done_callback(partial(self._end_turn, state))
                self._outputs.begin_work()

    async def _make_room(self) -> None:
        """It is no part of a turn, so that neither a drain nor a rebalance waits for it."""
        try:
            await self._outputs.flush()
        finally:
            self._making_room = None
            self._fetcher.arrived.set()

    def drain(self) -> None:
        self.is_draining = True
        self._fetcher.arrived.set()

    async def release(self, partitions: Collection[TopicPartition]) -> None:
        """Wait until no handler works on these partitions. The others go on meanwhile."""
        self._leaving = set(partitions)
        try:
            while any(state.topic_partition in self._leaving for state in self._turns):
                self.start_turns()
                self._fetcher.arrived.clear()
                await self._fetcher.arrived.wait()
        finally:
            self._leaving = ()

    async def close(self) -> None:
        """Cancel the running handlers. One that stops the consumer itself goes on, but its record is repeated."""
        self.drain()
        was_closed, self._is_closed = self._is_closed, True
        others = []
        if self._making_room is not None:
            self._making_room.cancel()
            others.append(self._making_room)
        for state, task in list(self._turns.items()):
            state.rewind()
            if task is asyncio.current_task():
                self._end_turn(state)
            else:
                others.append(task)
                if not was_closed:
                    task.cancel()
        if self._threads is not None:
            self._threads.close()
        if others:
            await asyncio.wait(others)

    async def _take_turn(self, state: PartitionFetch) -> None:
        time, task = self._loop.time, self._turns[state]
        self.earlier_exception, outputs = sys.exception(), self._outputs
        outputs.watch_afresh()  # a transaction must learn of each partition that sends in it
        ends_at, began_at = time() + TURN_S, outputs.now
        watchdog = self._loop.call_later(TURN_S + self._overdue_s, self._report_overdue, state)
        try:
            if (call := self._calls.get(state.topic_partition)) is not None and not call.done():
                await asyncio.wait([asyncio.wrap_future(call)])
            take_record = state.buffered.take_record
            while not (self.is_draining or state.paused or state.topic_partition in self._leaving):
                state.current_from = state.buffered.position
                if (record := state.take(take_record)) is not None:
                    await in_own_context(complete(self._call(state, new_record(state.topic_partition + record))))
                # A task group can leave the task marked as cancelled, so that mark alone proves nothing.
                if self._is_closed or (task.cancelling() and self._cancellations() > self._cancellations_before):
                    break  # the handler has swallowed the cancellation, and may not have finished
                state.handled = None
                state.finish()
                if outputs.failed_at is None:
                    outputs.now = began_at = outputs.now + 1
                else:
                    self._come_back(state)
                    began_at = outputs.now
                if (now := time()) >= self._slices.ends_at:
                    await self._slices.rest()
                if record is None or now >= ends_at or outputs.is_crowded or task.cancelling():
                    break
        except asyncio.CancelledError as error:
            if not self.is_draining:  # the handler has awaited something that was cancelled
                self.fail(RuntimeError(f"the handler of {state.topic_partition} was cancelled"), error)
        except BaseException as error:  # noqa: BLE001 - `run` raises it, also SystemExit
            self.fail(error)
            if outputs.failed_at is not None and outputs.failed_at >= began_at:
                self._come_back(state)  # no output of an earlier record has failed
            elif outputs.failed_at is not None:
                self._has_doubt = True
        finally:
            watchdog.cancel()
            state.handled = None
            state.rewind()

    def _come_back(self, state: PartitionFetch) -> None:
        """An output has failed. Each handler that was running may have seen that, and must come back before it is accepted."""
        if not self._witnesses:
            self._witnesses = {each for each in self._turns if each.handled is not None}
        self._witnesses.discard(state)
        if self._witnesses or self._has_doubt:
            self._outputs.now += 1
        else:
            self._outputs.advance()

    def _cancellations(self) -> int:
        """How often the task in `run` is being cancelled."""
        return 0 if self._owner is None else self._owner.cancelling()

    def _call(self, state: PartitionFetch, record: ConsumerRecord) -> object:
        """Returns what must be awaited."""
        self._handled.set(record)
        state.handled = record
        if self._threads is None:
            return self._handler(record)
        call = self._calls[state.topic_partition] = self._threads.submit(self._handler, record)
        return asyncio.wrap_future(call)

    def fail(self, error: BaseException, cause: BaseException | None = None) -> None:
        if cause is not None:
            error.__cause__ = cause
        if self.error is None:
            self.error = error
        else:
            _log.warning("a further error has followed the one that ends the run", exc_info=error)
        self.drain()

    def _end_turn(self, state: PartitionFetch, _: object = None) -> None:
        self._turns.pop(state, None)
        if not self._turns:
            self._outputs.end_work()
        self._fetcher.found()

    def _report_overdue(self, state: PartitionFetch) -> None:
        text = (
            "%s: the handler of offset %d has run for more than %g s (max_poll_interval_ms), and blocks its partition"
        )
        _log.warning(text, state.topic_partition, state.current_from, self._overdue_s)
