"""A producer for code without asyncio.

Each process that sends has its own `ProducerThread`. Invariant: a forked child neither sends nor reports the records of
its parent.
"""

from __future__ import annotations

import codecs
import sys
import threading
import time
from collections.abc import Callable, Coroutine, Sequence
from concurrent.futures import Future
from datetime import datetime
from functools import partial
from types import TracebackType
from typing import Any, Final, Self
from weakref import finalize

from raftkafka.client.connection.address import parse_bootstrap
from raftkafka.client.producer.due_times import Delay
from raftkafka.client.producer.forks import PROCESS, is_daemon_process, is_uwsgi_master, report_at_end
from raftkafka.client.producer.log_relay import HANDLED_LINE, Line, Subject
from raftkafka.client.producer.producer import Producer
from raftkafka.client.producer.producer_thread import Given, ProducerThread
from raftkafka.client.producer.thread_losses import ThreadLosses
from raftkafka.client.types import UNKNOWN_OFFSET, Headers, NotRunningError, RecordMetadata
from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode

_RECORD: Final = Subject.RECORD


class BlockingProducer:
    """A producer for code without asyncio. Any thread may call it, also after a fork.

    It takes the settings of `Producer`, except `transactional_id`, and `busy_poll_us` is 0 by default. It needs up to
    about three times the processor time of a `Producer`, and more with a callback for each record. Callbacks run in the
    producer's thread, and must not block.

    It connects at the first `send` of each process, and flushes when the process exits, where it can only print a loss.
    To learn of failures before that, call `flush` or `result()` of the futures, or use `with`.

    - A logging handler may call it. The producer's lines about its own connections are then not sent, since each could
      cause another one. To keep handlers out of its thread, it wraps the record factory of `logging`.
    - A fork after the first `send` causes Python's `DeprecationWarning` about threads. The producer's thread pauses for
      the fork, and the child starts its own.
    - In the master process of uWSGI, each `send` waits for its record, for up to 10 s, and then disconnects, because a
      thread could block the forked workers.
    - In a daemonic process, such as one of a `multiprocessing.Pool` or of Celery's prefork pool, each `send` waits for its record
      and raises its failure, because the parent kills such a process. To send many records at once there, use a `Producer`.
    - `os._exit(0)`, with which RQ ends a job, flushes too. After a loss, it prints the error and exits with 1. For this,
      importing the class wraps `os._exit`.
    """

    def __init__(self, bootstrap_servers: str | Sequence[str] = "localhost:9092", **settings: Any) -> None:
        if settings.get("transactional_id") is not None:
            raise ConfigurationError("a BlockingProducer has no transactions: use a Producer with the transactional_id")
        # Polling would keep the GIL from the program's own threads.
        self._new_producer = partial(Producer, bootstrap_servers, **{"busy_poll_us": 0, **settings})
        self._new_producer()  # wrong settings fail here, and not at the first send
        self._bootstrap = parse_bootstrap(bootstrap_servers)
        codecs.lookup("idna")  # a fork must not find the thread of a name lookup in the middle of this import
        self._lock = threading.RLock()
        self._thread: ProducerThread | None = None
        self._losses: ThreadLosses | None = None
        """They outlive the producer's thread: after another thread's `stop`, a flush must still raise."""
        self._is_stopped = False
        self._earlier_exception = sys.exception()
        """What the program was handling before it had this producer. It has nothing to do with the producer's end."""
        PROCESS.notice_fork()
        PROCESS.producers.add(self)

    def send(
        self,
        topic: str,
        value: bytes | None,
        *,
        key: bytes | None = None,
        partition: int | None = None,
        timestamp_ms: int | None = None,
        headers: Headers = (),
        delay: Delay | None = None,
        at: datetime | None = None,
    ) -> Future[RecordMetadata]:
        """Buffer one record, as `Producer.send` does. The future's `result()` waits for the acknowledgement.

        Raises:
            BufferFullError: `buffer_memory` has stayed full for `max_block_ms`; the record was not accepted.
            ApiError: MESSAGE_TOO_LARGE if the record exceeds `max_request_size`. In a process of a pool, any failure.
            NotRunningError: after `stop`.
            TypeError: the topic, partition, key, value or a header has the wrong type.
            ValueError: both `delay` and `at` are given, or `at` has no time zone.
        """
        future = self._send(topic, partition, (key, value, timestamp_ms, headers, delay, at), None)
        if (thread := self._thread) is not None and is_daemon_process():
            thread.wait_for(future)
        return future

    def send_and_wait(
        self,
        topic: str,
        value: bytes | None,
        *,
        key: bytes | None = None,
        partition: int | None = None,
        timestamp_ms: int | None = None,
        headers: Headers = (),
        delay: Delay | None = None,
        at: datetime | None = None,
        timeout_ms: int | None = None,
    ) -> RecordMetadata:
        """`send`, and wait for the acknowledgement. `timeout_ms` limits the whole call, also its wait for the buffer.

        Raises:
            ApiError: the record has failed, or REQUEST_TIMED_OUT after `timeout_ms`. In that case the outcome is
                unknown: the producer keeps sending the record, and reports it like an unused future if it fails.
        """
        timeout_s, began = _seconds(timeout_ms), time.monotonic()
        PROCESS.notice_fork()
        if self._thread is not None:
            self._thread.check_caller()
        future = self._send(topic, partition, (key, value, timestamp_ms, headers, delay, at), timeout_s)
        if timeout_s is not None:
            try:
                future.exception(began + timeout_s - time.monotonic())
            except TimeoutError:
                raise _timed_out(f"the record for topic {topic!r} is", timeout_ms) from None
        return future.result()

    def flush(self, *, timeout_ms: int | None = None) -> None:
        """Wait until each record so far is acknowledged or has failed.

        Raises:
            RecordsLostError: records of the calling thread, or of threads that have ended, have failed, and no future
                has passed that on. A thread that has never sent also gets the losses of all other threads.
            ApiError: REQUEST_TIMED_OUT after `timeout_ms`. The outcome is unknown: the producer keeps sending the
                records, and the next flush reports all losses.
        """
        timeout_s = _seconds(timeout_ms)
        PROCESS.notice_fork()
        if HANDLED_LINE.get() is not None:
            return  # a loss that is raised here would not reach the program
        if (thread := self._thread) is not None:
            if timeout_s is None:
                thread.flush(is_orderly=True)
            elif not thread.flush_within(timeout_s):
                raise _timed_out("some records are", timeout_ms)
        self._raise_losses()

    def stop(self) -> None:
        """Flush, and close the connections of this process.

        Raises:
            RecordsLostError: records of any thread have failed, and the program has not used their futures. While an
                exception is being handled, the error is logged and added to it as a note instead.
        """
        handled = sys.exception()
        self._stop(None if handled is self._earlier_exception else handled, is_orderly=True)

    def __enter__(self) -> Self:
        self._is_stopped = False
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """Leaving `with` calls `stop`. After an exception, the flush ends once it has made no progress for 10 s."""
        self._stop(error, is_orderly=error is None)

    def _send(
        self,
        topic: str,
        partition: int | None,
        given: Given,
        timeout_s: float | None,
    ) -> Future[RecordMetadata]:
        PROCESS.notice_fork()
        subject = _RECORD
        if (line := HANDLED_LINE.get()) is not None:
            if not self._sends(line):
                return _not_sent(topic)
            subject = Subject.ECHO
        if self._thread is None and is_uwsgi_master():
            return self._send_and_disconnect(topic, partition, given)
        thread = self._thread or self._start()
        future = thread.send(topic, partition, given, subject=subject, timeout_s=timeout_s)
        if PROCESS.is_exiting and line is None:
            thread.flush(is_orderly=False)  # no other flush follows
            self._raise_losses()
        return future

    def _send_and_disconnect(self, topic: str, partition: int | None, given: Given) -> Future[RecordMetadata]:
        """Leave no thread behind."""
        with self._lock:
            thread = self._new_thread()
            try:
                return thread.send(topic, partition, given, subject=_RECORD, timeout_s=None)
            finally:
                thread.stop(is_orderly=False)

    def _run_beside(self, work: Callable[[], Coroutine[Any, Any, None]]) -> Future[None]:
        """Run a coroutine on the producer's event loop, which works wherever a send does. It must end by itself."""
        PROCESS.notice_fork()
        if self._thread is not None or not is_uwsgi_master():
            return (self._thread or self._start()).run(work)
        with self._lock:
            thread = self._new_thread()
            try:
                (done := thread.run(work)).exception()
                return done
            finally:
                thread.stop(is_orderly=False)

    def _topic_id(self, topic: str) -> bytes | None:
        """None unless this process has the topic's metadata."""
        view = None if (thread := self._thread) is None else thread._producer._router.view.topic(topic)
        return None if view is None else view.topic_id

    def _sends(self, line: Line) -> bool:
        """Whether to accept a record from a handler that works on a line of a producer."""
        if self._is_stopped or PROCESS.is_exiting or is_uwsgi_master() or line.subject is Subject.ECHO:
            return False
        return line.subject is Subject.RECORD or line.source is not self._losses

    def _raise_losses(self) -> None:
        if self._losses is not None and (error := self._losses.take_for_flush().report()) is not None:
            raise error

    def _start(self) -> ProducerThread:
        with self._lock:
            if self._thread is None:
                self._thread = thread = self._new_thread()
                PROCESS.add(thread)
                finalize(self, thread.stop_soon).atexit = False
            return self._thread

    def _new_thread(self) -> ProducerThread:
        if self._is_stopped:
            raise NotRunningError("the producer was stopped")
        self._losses = self._losses or ThreadLosses()
        return ProducerThread(self._new_producer, self._losses, on_end=PROCESS.threads.discard)

    def _stop(self, ending: BaseException | None, *, is_orderly: bool) -> None:
        PROCESS.notice_fork()
        with self._lock:
            if (thread := self._thread) is not None:
                thread.check_caller()
            self._is_stopped, self._earlier_exception = True, None
        if thread is not None:
            try:
                thread.stop(is_orderly=is_orderly)
            finally:
                self._thread = None
        if self._losses is not None:
            report_at_end(self._losses, ending)

    def _forget_parent(self) -> None:
        self._lock, self._thread, self._losses = threading.RLock(), None, None


def _seconds(timeout_ms: int | None) -> float | None:
    if timeout_ms is None:
        return None
    if not timeout_ms >= 0:
        raise ValueError(f"timeout_ms must be at least 0, or None for no limit, not {timeout_ms}")
    return min(timeout_ms / 1000, threading.TIMEOUT_MAX / 2)


def _timed_out(subject: str, timeout_ms: int | None) -> ApiError:
    text = f"{subject} not acknowledged after timeout_ms, {timeout_ms}; the outcome is unknown, and sending continues"
    return ApiError(ErrorCode.REQUEST_TIMED_OUT, text)


def _not_sent(topic: str) -> Future[RecordMetadata]:
    future: Future[RecordMetadata] = Future()
    future.set_result(RecordMetadata(topic, -1, UNKNOWN_OFFSET, -1))
    return future
