"""The ways to read from a consumer, and what each read does first.

Invariant: before a read takes records, those of the previous read are done or rewound, the event loop has had its turn,
and the group has no pending work.
"""

from __future__ import annotations

import asyncio
import inspect
from asyncio.tasks import current_task, sleep
from collections.abc import AsyncIterator, Callable, Coroutine
from concurrent.futures import Future
from contextlib import AbstractAsyncContextManager, asynccontextmanager, suppress
from contextvars import ContextVar
from functools import partial
from itertools import repeat
from operator import add, index
from typing import TYPE_CHECKING, Any, Final

from raftkafka.client.consumer.call_site import CallSite, notes_reader
from raftkafka.client.consumer.current import Current, LastPoll, OpenBatch
from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.fetched import new_record
from raftkafka.client.consumer.iteration import Iteration
from raftkafka.client.consumer.positions import Positions
from raftkafka.client.consumer.slices import Slices
from raftkafka.client.outputs import Outputs
from raftkafka.client.types import (
    Batch,
    ConsumerRecord,
    NothingToReadError,
    NotRunningError,
    TopicPartition,
    Values,
)
from raftkafka.record.iterate import Record

if TYPE_CHECKING:
    # Group support is imported only with a `group_id`: most consumers that commands start have none.
    from raftkafka.client.consumer.dispatch import Dispatch, RecordHandler
    from raftkafka.client.consumer.group.assignment import Participation

_NOTHING_TO_READ_S: Final = 1.0
"""How long a read waits for another task to subscribe or assign partitions."""


class Reading(Positions):
    """The `Consumer` methods that return records or pass them to a handler."""

    _loop: asyncio.AbstractEventLoop
    _slices: Slices
    _outputs: Outputs

    def __init__(self, *, max_poll_records: int, max_poll_interval_ms: int) -> None:
        self._max_poll_records = max_poll_records
        self._overdue_s = max_poll_interval_ms / 1000
        self._group: Participation | None = None
        self._call_site: CallSite | None = None
        self._record_mark: ContextVar[int] = ContextVar("raftkafka.client.record")
        self._current: Current | None = None
        """The records of the last read, unless that was a `run`."""
        self._dispatch: Dispatch | None = None
        self._is_batch_open = False
        self._has_failed = False
        """The last read has left records undone."""
        self._handler_threads: dict[TopicPartition, Future[object]] = {}
        self._is_drain_asked = self._was_drained = False
        self._running = self._is_stopping = False
        self._has_choice = False
        """The application has subscribed or assigned, even if to nothing."""
        self._without_choice_since: float | None = None

    async def run(self, handler: RecordHandler, *, concurrency: int = 1) -> None:
        """Call `handler` with each record, until `drain`, `stop`, a cancellation or an exception of the handler.

        Up to `concurrency` partitions are handled at once, each in its order. A record is done when its handler
        returns, and only done records are committed. A handler that is not a coroutine function runs in a thread.
        Each call has its own context variables.

        A handler that forwards records keeps their order if it sends them with the same key, from an idempotent
        producer.

        If the handlers have filled half of a producer's buffer, the next one waits for the acknowledgements. `send` cannot
        wait, so each running handler may overdraw the buffer by 64 MiB. Beyond that it raises BufferFullError.

        A rebalance waits for the handlers of the partitions that move, for up to `max_poll_interval_ms`. After that,
        another member may run the same record. `stop`, `sys.exit` and a cancellation interrupt the handlers, and their
        records are read again. At the exit, Python waits for a thread that a handler has started, but not for a handler.

        Raises what a handler or `poll` raises, once the running handlers have finished. The next read begins with the
        record that has failed. After a RecordsLostError, the next read begins at the last commit.
        """
        from raftkafka.client.consumer.dispatch import Dispatch
        from raftkafka.client.handlers import check_handler, clean_forks

        self._check_readable()
        check_handler(handler)
        if index(concurrency) < 1:
            raise ValueError(f"concurrency is {concurrency}, but it must be at least 1")
        outputs = self._outputs
        outputs.watch_this_context()
        self._begin_read(None, reads_on=False)
        self._dispatch = dispatch = Dispatch(
            self._fetcher,
            handler,
            concurrency=concurrency,
            overdue_s=self._overdue_s,
            threads=self._handler_threads,
            outputs=outputs,
        )
        self._was_drained = False
        dispatch.is_draining = self._is_drain_asked
        if self._group is not None:
            self._group.release = dispatch.release
        try:
            if self._group is not None:
                await self._unless_drained(dispatch, self._repeat_lost())
            self._fetcher.wake()
            outputs.handlers = concurrency
            with clean_forks():
                await self._dispatch_until_drained(dispatch)
            if dispatch.error is None:
                await self._commit_postponed()
        except BaseException:
            self._has_failed = True
            raise
        finally:
            try:
                await dispatch.close()
            finally:
                # A run that ends with an error may be repeated, and the next one must then drain.
                self._was_drained = self._is_drain_asked and dispatch.error is None
                self._is_drain_asked = self._is_drain_asked and not self._was_drained
                self._dispatch, outputs.handlers = None, 0
                if self._group is not None:
                    self._group.release = None
        if dispatch.error is not None:
            self._has_failed = True
            raise dispatch.error

    async def _unless_drained(self, dispatch: Dispatch, work: Coroutine[Any, Any, None]) -> None:
        """The work may wait for a cluster that is down."""
        task = self._loop.create_task(work)
        task.add_done_callback(lambda _: self._fetcher.arrived.set())
        try:
            while not task.done() and not dispatch.is_draining:
                self._fetcher.arrived.clear()
                await self._fetcher.arrived.wait()
        finally:
            task.cancel()
        if task.done():
            task.result()

    async def _dispatch_until_drained(self, dispatch: Dispatch) -> None:
        while not dispatch.is_over:
            try:
                if not dispatch.is_draining:
                    await self._attend()
                    dispatch.start_turns()
                    self._fetcher.raise_error(dispatch.busy)
                if not dispatch.is_over:
                    await self._wait()
            except Exception as error:  # noqa: BLE001 - `run` raises it when the handlers have finished
                dispatch.fail(error)
                await dispatch.release(list(self._fetcher.states))

    def drain(self) -> None:
        """Make `run` take no more records, and return when its handlers have finished. Any thread may call this.

        Without a running `run`, it counts for the next one, because a signal may arrive at any time. After a run that
        was drained, it has no effect.
        """
        self._is_drain_asked = not self._was_drained
        if (dispatch := self._dispatch) is not None:
            dispatch.is_draining = True
            self._loop.call_soon_threadsafe(dispatch.drain)

    def batch(
        self, timeout_ms: int = 1_000, max_records: int | None = None
    ) -> AbstractAsyncContextManager[list[ConsumerRecord]]:
        """`async with consumer.batch() as records` reads up to `max_records`. The list is empty if nothing arrives in time.

        Leaving the block normally makes the records done, and only done records are committed. After an exception or a
        cancellation, they are read again. A read first waits for room in the producers that earlier blocks have used.
        A block may overdraw a producer's buffer as a handler of `run` may. If that is not enough, lower `max_records`.

        Raises like `poll`. After a RecordsLostError, the next read begins at the last commit.
        """
        return self._open_batch(timeout_ms, max_records)

    @asynccontextmanager
    async def _open_batch(self, timeout_ms: int, max_records: int | None) -> AsyncIterator[list[ConsumerRecord]]:
        self._check_readable()
        outputs = self._outputs
        outputs.watch_this_context()
        batch = OpenBatch(CallSite.here(), outputs, commits=self._group is not None)
        self._begin_read(batch, reads_on=False)
        self._is_batch_open = True
        try:
            if self._has_failed or not self._outputs.losses.is_empty:
                await self._repeat_lost()
            if outputs.is_crowded:
                await outputs.flush()
            taken = await self._take_within(partial(self._take_records, max_records), timeout_ms)
            records: list[ConsumerRecord] = []
            for partition, found in taken.items():
                records += map(new_record, map(add, repeat(partition), found))
            outputs.handlers = 1
            batch.enter()
            try:
                yield records
            except BaseException:
                self._has_failed = True
                raise
            finally:
                batch.leave()
            batch.finish()
            await self._commit_postponed()
        finally:
            batch.rewind()
            self._is_batch_open, outputs.handlers = False, 0

    async def _commit_postponed(self) -> None:
        if self._group is not None and not self._is_stopping:
            await self._group.committer.commit_postponed()

    def _begin_read(self, current: Current | None, *, reads_on: bool) -> None:
        """The records of the previous read become done, or are read again."""
        previous, self._current = self._current, current
        if previous is not None and previous.give_way(reads_on=reads_on):
            self._has_failed = True

    async def _repeat_lost(self) -> None:
        """Only needed if the last read or an output has failed."""
        if self._group is not None and self._group.committer.may_have_to_repeat(after_failure=self._has_failed):
            await self._group.committer.repeat_lost(after_failure=self._has_failed)
        self._has_failed = False

    def _watch_caller(self) -> None:
        if self._group is not None:
            self._outputs.watch_this_context()

    def _take_call_site(self) -> CallSite:
        """Within a method that `notes_call_site`. The consumer must not keep the caller's exception alive."""
        site, self._call_site = self._call_site, None
        assert site is not None
        return site

    @notes_reader
    async def poll(self, timeout_ms: int = 0, max_records: int | None = None) -> dict[TopicPartition, list[Record]]:
        """Return up to `max_records` records (default `max_poll_records`), waiting up to `timeout_ms` for the first.

        This is Kafka's low-level call: the next read makes the records done, whether they were processed or not.
        A poll also makes the last record of a loop done. Any task's `commit` covers the polled records. So does the
        consumer's end, unless an exception causes it, or `stop` runs in another task before the polling task has returned.

        Raises:
            ApiError: OFFSET_OUT_OF_RANGE with auto_offset_reset "none", CORRUPT_MESSAGE, or another broker error. All
                earlier records have been returned, and the next poll retries.
            RecordsLostError: an automatic commit was held back, because records that the reader has sent have failed.
        """
        return await self._poll(partial(self._take_records, max_records), timeout_ms)

    def _take_records(self, max_records: int | None) -> dict[TopicPartition, list[Record]]:
        taken: dict[TopicPartition, list[Record]] = {}
        room = self._max_poll_records if max_records is None else max_records
        for state in self._readable():
            records = self._read(state, partial(state.buffered.take_records, room))
            if records:
                taken[state.topic_partition] = records
                room -= len(records)
                self._fetcher.last_in_turn(state)
            if room <= 0:
                break
        return taken

    @notes_reader
    async def poll_values(self, timeout_ms: int = 0) -> list[Values]:
        """Like `poll`, but several times faster: it returns all buffered values, without keys or headers."""

        def take() -> list[Values]:
            taken = [self._read(state, state.buffered.take_values) for state in self._readable()]
            return [values for values in taken if values is not None]

        return await self._poll(take, timeout_ms)

    @notes_reader
    async def poll_batches(self, timeout_ms: int = 0) -> list[Batch]:
        """Return all buffered record batches undecoded, waiting up to `timeout_ms` for the first. Raises like `poll`."""

        def take() -> list[Batch]:
            taken = [self._read(state, state.buffered.take_batches) for state in self._readable()]
            return [batch for batches in taken for batch in batches or ()]

        return await self._poll(take, timeout_ms)

    def __aiter__(self) -> AsyncIterator[ConsumerRecord]:
        """`async for record in consumer` waits indefinitely for each record, and ends when the consumer stops.

        A record is done when the same loop asks for the next one. After `break` or an exception, the next `run`,
        `batch` or `async for` begins with the undone record, but a poll or `anext(consumer)` makes it done. The loop
        raises like `poll`, or ValueError if another `async for`, `batch` or `run` has taken over its record.
        """
        if not self._running:
            return self  # `__anext__` ends the loop
        self._watch_caller()
        return Iteration(self, self._group, self._loop.time)

    @inspect.markcoroutinefunction
    def __anext__(self) -> Coroutine[Any, Any, ConsumerRecord]:
        """`await anext(consumer)` reads on: the previous record is done, even if a loop has left it undone."""
        iteration = self._current
        if (
            type(iteration) is Iteration
            and iteration.has_begun
            and iteration.receiver.runner is current_task(self._loop)
        ):
            return iteration.__anext__()
        self._watch_caller()
        return self._read_on_for(CallSite.here())

    async def _read_on_for(self, receiver: CallSite) -> ConsumerRecord:
        if not self._running:
            raise StopAsyncIteration
        self._check_readable()
        iteration = self._current
        if type(iteration) is not Iteration:
            iteration = Iteration(self, self._group, self._loop.time)
        iteration.receiver, iteration.has_begun = receiver, True
        return await self._read_on(iteration)

    async def _read_on(self, iteration: Iteration) -> ConsumerRecord:
        if not self._running:
            raise StopAsyncIteration
        self._check_readable()
        iteration.check_not_replaced()
        self._watch_caller()
        self._begin_read(iteration, reads_on=iteration.has_begun)
        iteration.has_begun, iteration.is_replaced = True, False
        if self._has_failed or not self._outputs.losses.is_empty:
            await self._repeat_lost()
        if self._loop.time() >= self._slices.ends_at:
            await self._slices.rest()
        while self._running:
            iteration.check_not_replaced()
            await self._attend()
            iteration.check_not_replaced()
            while not self._is_stopping and (state := self._fetcher.next_readable()) is not None:
                if (record := self._next_of(state)) is not None:
                    iteration.go_on_in(state)
                    return record
            self._fetcher.raise_error()
            self._fetcher.wake()  # the buffers may have been full of markers
            if self._running:
                await self._wait()
        raise StopAsyncIteration

    def _next_of(self, state: PartitionFetch) -> ConsumerRecord | None:
        buffered = state.buffered
        before_bytes = buffered.bytes
        record = self._read(state, buffered.take_record)
        if buffered.bytes != before_bytes:  # the records of one response are read
            self._fetcher.last_in_turn(state)
            self._fetcher.wake()
        return None if record is None else new_record(state.topic_partition + record)

    async def _poll[Taken](self, take: Callable[[], Taken], timeout_ms: int) -> Taken:
        site = self._take_call_site()
        self._check_readable()
        poll = LastPoll(site, self._outputs, commits=self._group is not None)
        self._begin_read(poll, reads_on=True)
        if self._has_failed or not self._outputs.losses.is_empty:
            await self._repeat_lost()
        if taken := await self._take_within(take, timeout_ms):
            poll.hand_out()
        return taken

    async def _take_within[Taken](self, take: Callable[[], Taken], timeout_ms: int) -> Taken:
        deadline = self._loop.time() + timeout_ms / 1000
        if self._loop.time() >= self._slices.ends_at:
            await self._slices.rest()
        while True:
            await self._attend()
            taken = take()
            self._fetcher.wake()  # fetch the next while the application works on these
            if taken:
                return taken
            self._fetcher.raise_error()
            if not self._has_choice:
                self._expect_choice()
            if not self._running:
                return taken
            if self._loop.time() >= deadline:
                await sleep(0)  # the application may poll in a loop, and nothing arrives unless the event loop runs
                return taken
            try:
                async with asyncio.timeout_at(deadline):
                    await self._wait()
            except TimeoutError:
                return take()

    async def _attend(self) -> None:
        if self._current is not None:
            self._current.finish()  # a read that has found only markers has nothing to process
        elif self._dispatch is not None and not self._dispatch.busy:
            self._outputs.advance()
        if (group := self._group) is not None:
            group.last_poll = self._loop.time()
            if group.attention and not self._is_stopping:
                await group.attend()

    async def _wait(self) -> None:
        if not self._running:
            raise NotRunningError("the consumer was stopped")
        self._fetcher.arrived.clear()
        if not self._has_choice:
            with suppress(TimeoutError):
                async with asyncio.timeout_at(self._expect_choice()):
                    await self._fetcher.arrived.wait()
            return
        group = self._group
        if group is None:
            await self._fetcher.arrived.wait()
            return
        group.waiting = True
        try:
            await self._fetcher.arrived.wait()
        finally:
            group.waiting = False
            group.last_poll = self._loop.time()

    def _expect_choice(self) -> float:
        """Return the deadline for the application to subscribe or assign. Raises NothingToReadError."""
        now = self._loop.time()
        if self._without_choice_since is None:
            self._without_choice_since = now
        until = self._without_choice_since + _NOTHING_TO_READ_S
        if now >= until:
            raise NothingToReadError(
                "this consumer has nothing to read: subscribe() to topics (with a group_id), or assign() partitions"
            )
        return until

    def _readable(self) -> list[PartitionFetch]:
        """While another task stops the consumer, a read must not move the positions that are being committed."""
        return [] if self._is_stopping else self._fetcher.readable()

    def _read[Taken](self, state: PartitionFetch, take: Callable[[], Taken]) -> Taken | None:
        assert self._current is not None
        self._current.add(state)
        return state.take(take)

    def _check_readable(self) -> None:
        self._check_running()
        if self._dispatch is not None:
            raise ValueError("another task is in run() of this consumer")
        if self._is_batch_open:
            raise ValueError("a batch() of this consumer is open: leave its block before the next read")

    def _check_running(self) -> None:
        if not self._running:
            raise NotRunningError("the consumer is not running: use `async with`, or start() it")
        self._router.thread.check()
