"""Runs a `Producer` in a thread of its own, and passes it the records of other threads. Layer 3.

Callers check their records and reserve memory themselves, so a send never waits for the thread. Invariant: the future
of each accepted record is resolved before the thread ends.
"""

from __future__ import annotations

import asyncio
import logging
import selectors
import threading
import time
from asyncio.tasks import sleep
from collections import deque
from collections.abc import Callable, Coroutine
from concurrent.futures import Future, InvalidStateError
from contextlib import suppress
from contextvars import Context
from functools import partial
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from raftkafka.client.losses import Loss, Losses, Outputs
from raftkafka.client.producer.producer import Producer
from raftkafka.client.producer.receipt import Receipt
from raftkafka.client.types import BufferFullError, Headers, NotRunningError, RecordMetadata, WrongThreadError
from raftkafka.client.validation import checked_record
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.build import estimated_size
from raftkafka.record.layout import RecordFields

_log = logging.getLogger("raftkafka.client")


ROOM_POLL_S: Final = 0.002
PAUSE_WITHIN_S: Final = 2.0

if TYPE_CHECKING:
    _Base = selectors.PollSelector
else:
    _Base = getattr(selectors, "PollSelector", selectors.SelectSelector)


class _Selector(_Base):
    """It does not use epoll, whose instance a forked child shares: the child could take the parent's sockets out of it."""

    _others: asyncio.AbstractEventLoop | None = None

    def select(self, timeout: float | None = None) -> list[tuple[selectors.SelectorKey, int]]:
        """Under gevent, the thread is a greenlet. The greenlets that run meanwhile must not take its loop for theirs."""
        ours = asyncio._get_running_loop()
        asyncio._set_running_loop(self._others)
        try:
            return super().select(timeout)
        finally:
            self._others = asyncio._get_running_loop()
            asyncio._set_running_loop(ours)


class _Record(NamedTuple):
    topic: str
    partition: int | None
    fields: RecordFields
    size_bytes: int
    receipt: Receipt
    outputs: tuple[Outputs, ...]


class ProducerThread:
    """It runs from its creation until `stop` or `stop_soon`, and then calls `on_end`."""

    def __init__(self, producer: Producer, *, on_end: Callable[[ProducerThread], None]) -> None:
        self._producer = producer
        self._on_end = on_end
        self._memory_max_bytes = producer._buffer_memory
        producer._buffer_memory *= 1_000  # the limit applies here, where a caller can wait
        self._sending = threading.RLock()
        """It orders the callers. The producer's thread must not wait for it: a signal handler may flush while it is held."""
        self._accepted_bytes = self._settled_bytes = 0
        self._records: deque[_Record] = deque()
        self._waiters: set[Future[None]] = set()
        self._is_accepting = True
        self._has_ended = False
        self._losses = Losses()
        self._last_loss: tuple[Loss, tuple[Outputs, ...]] | None = None
        self._is_inherited = False
        self._stopping = asyncio.Event()
        self._loop = asyncio.SelectorEventLoop(_Selector())
        self._main = self._loop.create_task(self._serve(), context=Context())
        self._thread = threading.Thread(target=self._run, name="raftkafka-producer", daemon=True)
        self._thread.start()

    # In the callers' threads

    def send(
        self,
        topic: str,
        partition: int | None,
        given: tuple[bytes | None, bytes | None, int | None, Headers],
        outputs: tuple[Outputs, ...],
    ) -> Future[RecordMetadata]:
        key, value, timestamp_ms, headers = given
        producer = self._producer
        fields = checked_record(key, value, producer._clock.now_ms() if timestamp_ms is None else timestamp_ms, headers)
        size_bytes = estimated_size(fields[0], fields[1], fields[3])
        producer._check_record(topic, partition, size_bytes)
        record = _Record(topic, partition, fields, size_bytes, Receipt(), outputs)
        if not self._accept(record):
            self._wait_to_accept(record)
        for each in outputs:
            each.add(self)
        return record.receipt

    def _accept(self, record: _Record) -> bool:
        with self._sending:
            if not self._is_accepting:
                raise NotRunningError("the producer was stopped")
            used_bytes = self._accepted_bytes - self._settled_bytes
            if used_bytes and used_bytes + record.size_bytes > self._memory_max_bytes:
                return False
            self._accepted_bytes += record.size_bytes
            try:
                self._records.append(record)
            finally:
                if len(self._records) == 1:
                    self._loop.call_soon_threadsafe(self._pass_on, context=Context())
        return True

    def _wait_to_accept(self, record: _Record) -> None:
        timeout_s = 0 if threading.current_thread() is self._thread else self._producer._max_block_s
        deadline = time.monotonic() + timeout_s
        while time.monotonic() < deadline:
            time.sleep(ROOM_POLL_S)
            if self._accept(record):
                return
        raise BufferFullError(
            f"no room for {record.size_bytes} bytes within {timeout_s * 1000:.0f} ms (max_block_ms): "
            f"{self._accepted_bytes - self._settled_bytes} of {self._memory_max_bytes} bytes wait to be acknowledged"
        )

    def flush(self, *, is_orderly: bool) -> None:
        """Raises RecordsLostError."""
        self.check_caller()
        self._submit(partial(self._flush, is_orderly=is_orderly)).result()
        self._losses.raise_at_end(None)

    def stop(self, ending: BaseException | None, *, is_orderly: bool) -> None:
        """Raises as `Losses.raise_at_end`."""
        with self._sending:
            self._is_accepting = False
        self._submit(partial(self._stop, is_orderly=is_orderly))
        self._thread.join()
        self._losses.raise_at_end(ending)

    def stop_soon(self) -> None:
        """Flush and stop in the background. The garbage collector may call this in any thread."""
        if not self._is_inherited:
            self._submit(partial(self._stop, is_orderly=True))

    def pause(self, until: threading.Event) -> None:
        """Hold the thread between two callbacks. A forked child would inherit its locks, such as that of an import."""
        is_paused = threading.Event()

        def wait() -> None:
            is_paused.set()
            until.wait(2 * PAUSE_WITHIN_S)

        if threading.current_thread() is not self._thread:
            with suppress(RuntimeError):  # the loop is closed
                self._loop.call_soon_threadsafe(wait)
                is_paused.wait(PAUSE_WITHIN_S)

    def disown(self) -> None:
        """Called in a forked child, which has this object but not its thread."""
        self._is_inherited = True

    def check_caller(self) -> None:
        if threading.current_thread() is self._thread:
            raise WrongThreadError("a callback of a record runs in the producer's thread, so it cannot wait for it")

    def _submit(self, work: Callable[[], Coroutine[Any, Any, None]]) -> Future[None]:
        """The future is also resolved if the thread ends first, since no record is left then."""
        done: Future[None] = Future()
        done.set_running_or_notify_cancel()

        def begin() -> None:
            if not self._main.done():
                self._loop.create_task(work()).add_done_callback(lambda _: self._resolve(done))

        self._waiters.add(done)
        with suppress(RuntimeError):  # the loop is closed
            self._loop.call_soon_threadsafe(begin, context=Context())
        if self._has_ended:
            self._resolve(done)
        return done

    def _resolve(self, done: Future[None]) -> None:
        self._waiters.discard(done)
        with suppress(InvalidStateError):  # another thread was quicker
            done.set_result(None)

    # For the consumers whose readers have sent records

    @property
    def _is_running(self) -> bool:
        return self._thread.is_alive()

    async def _flush_outputs(self, outputs: Outputs) -> None:
        await asyncio.wrap_future(self._submit(partial(self._flush, is_orderly=True)))

    # In the producer's thread

    def _run(self) -> None:
        loop = self._loop
        try:
            loop.run_until_complete(self._main)
            if submitted := asyncio.all_tasks(loop):
                loop.run_until_complete(asyncio.wait(submitted))
        finally:
            loop.close()
            self._has_ended = True
            for done in list(self._waiters):
                self._resolve(done)
            self._on_end(self)

    async def _serve(self) -> None:
        await self._producer.start()
        await self._stopping.wait()
        await self._producer.stop(flush=False)
        await sleep(0)  # the callbacks of the last records

    def _pass_on(self) -> None:
        for _ in range(len(self._records)):
            record = self._records.popleft()
            key, value, timestamp_ms, headers = record.fields
            try:
                sent = self._producer.send(
                    record.topic, value, key=key, partition=record.partition, timestamp_ms=timestamp_ms, headers=headers
                )
            except Exception as error:  # noqa: BLE001 - of a custom partitioner; the receipt passes it on
                self._settle(record, error)
            else:
                sent.add_done_callback(partial(self._sent, record))
        if self._records:
            self._loop.call_soon(self._pass_on)

    def _sent(self, record: _Record, sent: asyncio.Future[RecordMetadata]) -> None:
        error = sent.exception()
        self._settle(record, error if isinstance(error, Exception) else sent.result())

    def _settle(self, record: _Record, outcome: RecordMetadata | Exception) -> None:
        self._settled_bytes += record.size_bytes
        if not isinstance(outcome, Exception):
            record.receipt.set_result(outcome)
            return
        # The records of a batch share their error.
        last = self._last_loss
        if last is None or last[0].error is not outcome or last[1] is not record.outputs:
            last = self._last_loss = Loss(outcome, 0), record.outputs
            for losses in (self._losses, *[each.losses for each in record.outputs]):
                losses.add(last[0])
        if record.receipt.fail(last[0]) and last[0].count == 1:
            _log.warning("records for topic %r were not acknowledged: %s", record.topic, outcome)

    async def _flush(self, *, is_orderly: bool) -> None:
        self._pass_on()
        await self._producer._flush_to_end(is_orderly=is_orderly)
        if not is_orderly:
            error = ApiError(
                ErrorCode.REQUEST_TIMED_OUT, "the program has ended before the answer; the outcome is unknown"
            )
            self._producer._drop_records(error)
        await sleep(0)  # the callbacks of the last records

    async def _stop(self, *, is_orderly: bool) -> None:
        await self._flush(is_orderly=is_orderly)
        self._stopping.set()
