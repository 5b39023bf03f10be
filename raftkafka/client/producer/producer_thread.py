"""Runs a `Producer` in a thread of its own, and passes it the records of other threads. Layer 3.

Callers check their records and reserve memory themselves, so a send never waits for the thread. Invariant: the future
of each accepted record is resolved before the thread ends.
"""

from __future__ import annotations

import asyncio
import logging
import selectors
import threading
from asyncio.tasks import sleep
from collections import deque
from collections.abc import Callable, Coroutine
from concurrent.futures import Future
from contextvars import Context
from functools import partial
from typing import Any, NamedTuple

from raftkafka.client.losses import Loss, Losses, Outputs
from raftkafka.client.producer.producer import Producer
from raftkafka.client.types import BufferFullError, Headers, NotRunningError, RecordMetadata, WrongThreadError
from raftkafka.client.validation import checked_record
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.build import estimated_size
from raftkafka.record.layout import RecordFields

_log = logging.getLogger("raftkafka.client")


class _Receipt(Future[RecordMetadata]):
    """A future that knows whether the program has asked for its outcome."""

    def __init__(self, lock: threading.Condition) -> None:
        """`lock` guards the counts of all losses of one producer."""
        super().__init__()
        self._lock = lock
        self._watchers = 0
        self._loss: Loss | None = None

    def fail(self, loss: Loss) -> bool:
        """Count the record in `loss` for as long as the program does not watch. Returns whether it counts."""
        with self._lock:
            self._loss = loss
            is_lost = not self._watchers
            loss.count += is_lost
        self.set_exception(loss.error)
        return is_lost

    def _watch(self, step: int) -> None:
        with self._lock:
            was_watched = self._watchers > 0
            self._watchers += step
            if self._loss is not None:
                self._loss.count += was_watched - (self._watchers > 0)

    def exception(self, timeout: float | None = None) -> BaseException | None:
        self._watch(1)
        try:
            return super().exception(timeout)
        except BaseException:  # a timeout or a signal: the program has not got the outcome
            self._watch(-1)
            raise

    def result(self, timeout: float | None = None) -> RecordMetadata:
        self.exception(timeout)
        return super().result()

    def add_done_callback(self, fn: Callable[[Future[RecordMetadata]], object]) -> None:
        self._watch(1)
        super().add_done_callback(fn)

    def cancel(self) -> bool:
        """An accepted record is sent in any case."""
        return False


class _Record(NamedTuple):
    topic: str
    partition: int | None
    fields: RecordFields
    size_bytes: int
    receipt: _Receipt
    outputs: tuple[Outputs, ...]


class ProducerThread:
    """It runs from its creation until `stop` or `stop_soon`, and then calls `on_end`."""

    def __init__(self, producer: Producer, *, on_end: Callable[[ProducerThread], None]) -> None:
        self._producer = producer
        self._on_end = on_end
        self._memory_max_bytes = producer._buffer_memory
        producer._buffer_memory *= 1_000  # the limit applies here, where a caller can wait
        self._room = threading.Condition()
        """Guards `_used_bytes`, `_records` and `_is_accepting`."""
        self._used_bytes = 0
        self._records: deque[_Record] = deque()
        self._is_accepting = True
        self._losses = Losses()
        self._last_loss: tuple[Loss, tuple[Outputs, ...]] | None = None
        self._is_inherited = False
        self._stopping = asyncio.Event()
        # A forked child shares an epoll instance with its parent, and could take the parent's sockets out of it.
        self._loop = asyncio.SelectorEventLoop(getattr(selectors, "PollSelector", selectors.SelectSelector)())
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
        record = _Record(topic, partition, fields, size_bytes, _Receipt(self._room), outputs)
        with self._room:
            if not self._fits(size_bytes):
                self._wait_for_room(size_bytes)
            if not self._is_accepting:
                raise NotRunningError("the producer was stopped")
            self._used_bytes += size_bytes
            if not self._records:
                self._loop.call_soon_threadsafe(self._pass_on, context=Context())
            self._records.append(record)
        for each in outputs:
            each.add(self)
        return record.receipt

    def _fits(self, size_bytes: int) -> bool:
        return self._used_bytes + size_bytes <= self._memory_max_bytes or not self._used_bytes

    def _wait_for_room(self, size_bytes: int) -> None:
        timeout_s = 0 if threading.current_thread() is self._thread else self._producer._max_block_s
        if not self._room.wait_for(partial(self._fits, size_bytes), timeout_s):
            raise BufferFullError(
                f"no room for {size_bytes} bytes within {timeout_s * 1000:.0f} ms (max_block_ms): "
                f"{self._used_bytes} of {self._memory_max_bytes} bytes wait to be acknowledged"
            )

    def flush(self, *, is_orderly: bool) -> None:
        """Raises RecordsLostError."""
        self.check_caller()
        self._submit(self._flush(is_orderly=is_orderly)).result()
        self._raise_losses()

    def stop(self, *, is_orderly: bool) -> None:
        """Raises RecordsLostError."""
        self._submit(self._stop(is_orderly=is_orderly))
        self._thread.join()
        self._raise_losses()

    def stop_soon(self) -> None:
        """Flush and stop in the background. The garbage collector may call this in any thread."""
        if not self._is_inherited:
            self._submit(self._stop(is_orderly=True))

    def disown(self) -> None:
        """Called in a forked child, which has this object but not its thread."""
        self._is_inherited = True

    def check_caller(self) -> None:
        if threading.current_thread() is self._thread:
            raise WrongThreadError("a callback of a record runs in the producer's thread, so it cannot wait for it")

    def _submit(self, work: Coroutine[Any, Any, None]) -> Future[None]:
        """The future is also resolved if the thread ends first, since no record is left then."""
        done: Future[None] = Future()
        done.set_running_or_notify_cancel()

        def begin() -> None:
            self._loop.create_task(work).add_done_callback(lambda _: done.set_result(None))

        with self._room:
            if self._main.done():
                work.close()
                done.set_result(None)
            else:
                self._loop.call_soon_threadsafe(begin, context=Context())
        return done

    def _raise_losses(self) -> None:
        if (error := self._losses.report()) is not None:
            raise error

    # For the consumers whose readers have sent records

    @property
    def _is_running(self) -> bool:
        return self._thread.is_alive()

    async def _flush_outputs(self, outputs: Outputs) -> None:
        await asyncio.wrap_future(self._submit(self._flush(is_orderly=True)))

    # In the producer's thread

    def _run(self) -> None:
        loop = self._loop
        try:
            loop.run_until_complete(self._main)
            with self._room:
                pass  # a caller that has seen the producer run has now submitted its work
            loop.run_until_complete(sleep(0))
            if submitted := asyncio.all_tasks(loop):
                loop.run_until_complete(asyncio.wait(submitted))
        finally:
            loop.close()
            self._on_end(self)

    async def _serve(self) -> None:
        await self._producer.start()
        await self._stopping.wait()
        await self._producer.stop(flush=False)
        await sleep(0)  # the callbacks of the last records

    def _pass_on(self) -> None:
        with self._room:
            records, self._records = self._records, deque()
        for record in records:
            key, value, timestamp_ms, headers = record.fields
            try:
                sent = self._producer.send(
                    record.topic, value, key=key, partition=record.partition, timestamp_ms=timestamp_ms, headers=headers
                )
            except Exception as error:  # noqa: BLE001 - of a custom partitioner; the receipt passes it on
                self._settle(record, error)
            else:
                sent.add_done_callback(partial(self._sent, record))

    def _sent(self, record: _Record, sent: asyncio.Future[RecordMetadata]) -> None:
        error = sent.exception()
        self._settle(record, error if isinstance(error, Exception) else sent.result())

    def _settle(self, record: _Record, outcome: RecordMetadata | Exception) -> None:
        with self._room:
            self._used_bytes -= record.size_bytes
            self._room.notify_all()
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
        await self._producer._flush_to_end(is_orderly=is_orderly)
        if not is_orderly:
            error = ApiError(
                ErrorCode.REQUEST_TIMED_OUT, "the program has ended before the answer; the outcome is unknown"
            )
            self._producer._drop_records(error)
        await sleep(0)  # the callbacks of the last records

    async def _stop(self, *, is_orderly: bool) -> None:
        with self._room:
            self._is_accepting = False
        self._pass_on()
        await self._flush(is_orderly=is_orderly)
        self._stopping.set()
