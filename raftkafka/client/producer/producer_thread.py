"""Runs a `Producer` in a thread of its own, and passes it the records of other threads.

Callers check their records and reserve memory themselves, so a send never waits for the thread. Invariant: the future
of each accepted record is resolved before the thread ends.
"""

from __future__ import annotations

import asyncio
import concurrent.futures
import logging
import os
import selectors
import threading
import time
from collections import deque
from collections.abc import Callable, Coroutine, Mapping
from concurrent.futures import Future, InvalidStateError
from contextlib import AbstractContextManager, nullcontext, suppress
from contextvars import Context
from datetime import datetime
from functools import partial
from typing import Any, Final, NamedTuple

from raftkafka.client.outputs import AT_WORK, WATCHING, Outputs, outputs_here
from raftkafka.client.producer.appending import checked_record
from raftkafka.client.producer.due_times import Delay
from raftkafka.client.producer.log_relay import HANDLED_LINE, LogRelay, Subject
from raftkafka.client.producer.producer import Producer
from raftkafka.client.producer.receipt import Receipt
from raftkafka.client.producer.thread_losses import SendingThread, ThreadLosses
from raftkafka.client.types import BufferFullError, Headers, NotRunningError, RecordMetadata, WrongThreadError
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.limited_log import LimitedLog
from raftkafka.record.build import estimated_size
from raftkafka.record.layout import RecordFields

_log = logging.getLogger("raftkafka.client")


ROOM_POLL_S: Final = 0.002
PAUSE_WITHIN_S: Final = 2.0
_ITSELF: Final = Subject.ITSELF
_NO_OUTPUTS: Final[Mapping[Outputs, int]] = {}

Given = tuple[bytes | None, bytes | None, int | None, Headers, Delay | None, datetime | None]
"""The key, value, timestamp, headers, `delay` and `at` of a record, not yet checked."""

_Selector: Final = getattr(selectors, "PollSelector", selectors.SelectSelector)
"""It does not use epoll, whose instance a forked child shares: the child could take the parent's sockets out of it."""


class _Record(NamedTuple):
    """It is its own `Waiter`: a future of the loop would report the outcome one iteration later."""

    topic: str
    partition: int | None
    fields: RecordFields
    size_bytes: int
    receipt: Receipt
    outputs: Mapping[Outputs, int]
    """Each with its time at the send."""
    has_reader: bool
    """Whether the context of the send has named the `outputs`."""
    sender: SendingThread
    subject: Subject
    """The subject of the lines that are logged while the record is resolved."""
    thread: ProducerThread

    def done(self) -> bool:
        return False

    def set_result(self, result: RecordMetadata, /) -> None:
        self.thread._settle(self, result)

    def set_exception(self, exception: Exception, /) -> None:
        self.thread._settle(self, exception)


class ProducerThread:
    """It runs from its creation until `stop` or `stop_soon`, and then calls `on_end`."""

    def __init__(
        self,
        new_producer: Callable[[], Producer],
        losses: ThreadLosses,
        *,
        on_end: Callable[[ProducerThread], None],
    ) -> None:
        self.losses = losses
        self.log_relay = relay = LogRelay(source=losses)
        with relay.dropping():  # a handler would come back for a thread that does not exist yet
            self._producer = producer = new_producer()
            self._loop = asyncio.SelectorEventLoop(_Selector())
        # During Python's exit, the executor's module refuses to load. A thread that has waited for it gets ImportError.
        with suppress(RuntimeError, ImportError):
            self._loop.set_default_executor(concurrent.futures.ThreadPoolExecutor(initializer=relay.claim_thread))
        self._on_end = on_end
        self._memory_max_bytes = producer._buffer_memory
        self._sending = threading.RLock()
        """It orders the callers. The producer's thread must not wait for it: a signal handler may flush while it is held."""
        self._accepted_bytes = self._settled_bytes = self._resolved_bytes = 0
        """A record is settled before its future is resolved, so that a callback finds room in the buffer."""
        self._records: deque[_Record] = deque()
        self._waiters: set[Future[None]] = set()
        self._is_accepting = True
        self._has_ended = False
        self._last_flush: tuple[int, Future[None]] | None = None
        self._warnings = LimitedLog(_log)
        self._pid = os.getpid()
        self._creator = threading.get_native_id()
        self._stopping = asyncio.Event()
        self._main = self._loop.create_task(self._serve(), context=Context())
        self._thread = threading.Thread(target=self._run, name="raftkafka-producer", daemon=True)
        relay.start()
        self._thread.start()

    # In the callers' threads

    def send(
        self,
        topic: str,
        partition: int | None,
        given: Given,
        *,
        subject: Subject,
        timeout_s: float | None,
    ) -> Future[RecordMetadata]:
        """`timeout_s` shortens the wait for room in the buffer."""
        key, value, timestamp_ms, headers, delay, at = given
        producer = self._producer
        if delay is not None or at is not None:
            topic, headers = producer._for_later(topic, headers, delay, at)
        fields = checked_record(key, value, producer._clock.now_ms() if timestamp_ms is None else timestamp_ms, headers)
        size_bytes = estimated_size(fields[0], fields[1], fields[3])
        producer._check_record(topic, partition, size_bytes)
        outputs, has_reader = _NO_OUTPUTS, False
        # A record that carries a producer's log line is no output: its failure would cause further ones.
        if ((watching := WATCHING.get()) or AT_WORK) and subject is Subject.RECORD:
            owners = outputs_here()
            outputs, has_reader = {each: each.now for each in owners}, owners is watching
        receipt = Receipt()
        sender = self.losses.sender()
        # The constructor of a named tuple is a Python function.
        record = tuple.__new__(
            _Record, (topic, partition, fields, size_bytes, receipt, outputs, has_reader, sender, subject, self)
        )
        if not self._accept(record):
            self._wait_to_accept(record, timeout_s)
        for each in outputs:
            each.add(self)
        return receipt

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

    def _wait_to_accept(self, record: _Record, timeout_s: float | None) -> None:
        setting, limit_s = "timeout_ms", self._producer._max_block_s
        if timeout_s is None or timeout_s > limit_s:
            setting, timeout_s = "max_block_ms", 0 if threading.current_thread() is self._thread else limit_s
        deadline = time.monotonic() + timeout_s
        while time.monotonic() < deadline:
            time.sleep(ROOM_POLL_S)
            if self._accept(record):
                return
        raise BufferFullError(
            f"no room for {record.size_bytes} bytes within {timeout_s * 1000:.0f} ms ({setting}): "
            f"{self._accepted_bytes - self._settled_bytes} of {self._memory_max_bytes} bytes wait to be acknowledged"
        )

    def flush(self, *, is_orderly: bool) -> None:
        self.check_caller()
        self._submit(partial(self._flush, is_orderly=is_orderly)).result()

    def flush_within(self, timeout_s: float) -> bool:
        """Return whether the records so far are resolved. The others are still sent."""
        self.check_caller()
        with self._sending:  # another thread may have counted a record that it has not yet passed on
            accepted_bytes = self._accepted_bytes
        if accepted_bytes == self._resolved_bytes:
            return True
        # A flush goes on after its timeout. Callers that ask again share it, so that flushes do not pile up.
        last = self._last_flush
        if last is None or last[0] != accepted_bytes:
            last = self._last_flush = accepted_bytes, self._submit(partial(self._flush, is_orderly=True))
        return bool(concurrent.futures.wait([last[1]], timeout_s).done)

    def stop(self, *, is_orderly: bool) -> None:
        with self._sending:
            self._is_accepting = False
        self._submit(partial(self._stop, is_orderly=is_orderly))
        self._thread.join()

    def stop_soon(self) -> None:
        """Flush and stop in the background. The garbage collector may call this in any thread, also of a forked child."""
        if self._pid == os.getpid():
            self._submit(self._stop_and_log)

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

    def wait_for(self, receipt: Future[RecordMetadata]) -> None:
        """Raise the record's failure. A callback cannot wait, and neither can a handler of a producer's line."""
        if threading.current_thread() is not self._thread and HANDLED_LINE.get() is None:
            self._submit(partial(self._flush, is_orderly=True))  # the record must not linger
            receipt.result()

    def run(self, work: Callable[[], Coroutine[Any, Any, None]]) -> Future[None]:
        """The future has the outcome of `work`, and cannot be cancelled."""
        outcome: Future[None] = Future()
        outcome.set_running_or_notify_cancel()

        async def reported() -> None:
            try:
                await work()
                outcome.set_result(None)
            except Exception as error:  # noqa: BLE001 - the future passes it on
                outcome.set_exception(error)

        def ended(_: object) -> None:
            if not outcome.done():
                outcome.set_exception(NotRunningError("the producer was stopped"))

        self._submit(reported).add_done_callback(ended)
        return outcome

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

    @property
    def _is_transactional(self) -> bool:
        return False

    async def _flush_outputs(self, outputs: Outputs) -> None:
        await asyncio.wrap_future(self._submit(partial(self._flush, is_orderly=True)))

    # In the producer's thread

    def _run(self) -> None:
        self.log_relay.claim_thread()
        self.losses.share_this_thread()
        loop = self._loop
        try:
            with self._own_running_loop():
                loop.run_until_complete(self._main)
                if submitted := asyncio.all_tasks(loop):
                    loop.run_until_complete(asyncio.wait(submitted))
        finally:
            loop.close()
            self._has_ended = True
            for done in list(self._waiters):
                self._resolve(done)
            self.log_relay.close()
            self.log_relay.drain()
            self._on_end(self)

    def _own_running_loop(self) -> AbstractContextManager[None]:
        """Under gevent, this thread is a greenlet in the thread of its creator."""
        if threading.get_native_id() != self._creator:
            return nullcontext()
        from raftkafka.client.producer.greenlet_loops import own_running_loop

        return own_running_loop()

    async def _serve(self) -> None:
        await self._producer.start()
        await self._stopping.wait()
        await self._producer.stop(flush=False)

    def _pass_on(self) -> None:
        self._producer._sender.gather(self._take_records)

    def _take_records(self) -> None:
        records, take = self._records, self._producer._take
        for _ in range(len(records)):
            record = records.popleft()
            try:
                take(record.topic, record.partition, record.fields, record.size_bytes, record)
            except Exception as error:  # noqa: BLE001 - of a custom partitioner; the receipt passes it on
                self._settle(record, error)
        if self._records:
            self._loop.call_soon(self._pass_on)

    def _settle(self, record: _Record, outcome: RecordMetadata | Exception) -> None:
        self._settled_bytes += record.size_bytes
        relay = self.log_relay
        relay.subject = record.subject
        try:
            if isinstance(outcome, Exception):
                self._fail(record, outcome)
            else:
                record.receipt.succeed(outcome)
        except BaseException as error:  # noqa: BLE001 - of a callback
            # A future catches only an Exception. `sys.exit` would end this thread, and leave other records unresolved.
            _log.exception("a callback of a record has raised %s, which is ignored", type(error).__name__)
        relay.subject = _ITSELF
        self._resolved_bytes += record.size_bytes

    def _fail(self, record: _Record, error: Exception) -> None:
        loss = self.losses.loss_for(error, record.sender, record.outputs, is_owed=not record.has_reader)
        if record.receipt.fail(loss) and loss.count == 1:
            # The limit also ends a cycle through a QueueHandler, behind which a line is not recognized as ours.
            text = f"records for topic {record.topic!r} were not acknowledged: {error}"
            key = record.topic, error.code.name if isinstance(error, ApiError) else type(error).__name__
            self._warnings.write(logging.WARNING, text, now=self._loop.time(), key=key)

    async def _flush(self, *, is_orderly: bool) -> None:
        self._pass_on()
        await self._producer._flush_to_end(is_orderly=is_orderly)
        if not is_orderly:
            error = ApiError(
                ErrorCode.REQUEST_TIMED_OUT, "the producer has ended before the answer; the outcome is unknown"
            )
            self._producer._drop_records(error)

    async def _stop(self, *, is_orderly: bool) -> None:
        await self._flush(is_orderly=is_orderly)
        self._stopping.set()

    async def _stop_and_log(self) -> None:
        await self._stop(is_orderly=True)
        if (error := self.losses.take_for_end().report()) is not None:
            _log.error("a producer was not stopped, and %s", error.message)
