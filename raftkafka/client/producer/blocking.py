"""A producer for code without asyncio. Layer 3.

Each process that sends has its own `ProducerThread`. Invariant: a forked child neither sends nor reports the records of
its parent.
"""

from __future__ import annotations

import atexit
import codecs
import os
import sys
import threading
from collections.abc import Sequence
from concurrent.futures import Future
from functools import partial
from types import TracebackType
from typing import Any, Self
from weakref import WeakSet, finalize

from raftkafka.client.losses import WATCHING
from raftkafka.client.producer.producer import Producer
from raftkafka.client.producer.producer_thread import ProducerThread
from raftkafka.client.types import Headers, NotRunningError, RecordMetadata, RecordsLostError
from raftkafka.model.errors import ConfigurationError


class BlockingProducer:
    """Takes the arguments of `Producer`, except `transactional_id`. Any thread may call it, also after a fork.

    It connects at the first `send` of each process, and flushes when the process exits. To learn of failures before
    that, call `result()` of the futures, or use `with`.
    """

    def __init__(self, bootstrap_servers: str | Sequence[str] = "localhost:9092", **settings: Any) -> None:
        if settings.get("transactional_id") is not None:
            raise ConfigurationError("a BlockingProducer has no transactions: use a Producer with the transactional_id")
        # Polling would keep the GIL from the program's own threads.
        self._new_producer = partial(Producer, bootstrap_servers, **{"busy_poll_us": 0, **settings})
        self._new_producer()  # wrong settings fail here, and not at the first send
        codecs.lookup("idna")  # a fork must not find the thread of a name lookup in the middle of this import
        self._lock = threading.RLock()
        self._thread: ProducerThread | None = None
        self._is_stopped = False
        _PROCESS.producers.add(self)

    def send(
        self,
        topic: str,
        value: bytes | None,
        *,
        key: bytes | None = None,
        partition: int | None = None,
        timestamp_ms: int | None = None,
        headers: Headers = (),
    ) -> Future[RecordMetadata]:
        """Buffer one record, as `Producer.send` does. The future's `result()` waits for the acknowledgement.

        Raises:
            BufferFullError: `buffer_memory` has stayed full for `max_block_ms`; the record was not accepted.
            ApiError: MESSAGE_TOO_LARGE if the record exceeds `max_request_size`.
            NotRunningError: after `stop`.
            TypeError: the topic, key, value or a header has the wrong type.
        """
        thread = self._thread or self._start()
        future = thread.send(topic, partition, (key, value, timestamp_ms, headers), WATCHING.get())
        if _PROCESS.is_exiting:
            thread.flush(is_orderly=False)  # no other flush follows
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
    ) -> RecordMetadata:
        """`send`, and wait for the acknowledgement. Raises ApiError if the record fails."""
        return self.send(
            topic, value, key=key, partition=partition, timestamp_ms=timestamp_ms, headers=headers
        ).result()

    def flush(self) -> None:
        """Wait until each record so far is acknowledged or has failed.

        Raises:
            RecordsLostError: records have failed, and no future has passed that on. Each is reported once.
        """
        if (thread := self._thread) is not None:
            thread.flush(is_orderly=True)

    def stop(self) -> None:
        """Flush, and close the connections of this process. Raises like `flush`."""
        self._stop(sys.exception(), is_orderly=True)

    def __enter__(self) -> Self:
        self._is_stopped = False
        return self

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None
    ) -> None:
        """After an exception, the flush ends once it has made no progress for 10 s. Raises like `flush`."""
        self._stop(error, is_orderly=error is None)

    def _start(self) -> ProducerThread:
        with self._lock:
            if self._is_stopped:
                raise NotRunningError("the producer was stopped")
            if self._thread is None:
                self._thread = thread = ProducerThread(self._new_producer(), on_end=_PROCESS.threads.discard)
                _PROCESS.add(thread)
                finalize(self, thread.stop_soon).atexit = False
            return self._thread

    def _stop(self, ending: BaseException | None, *, is_orderly: bool) -> None:
        with self._lock:
            if (thread := self._thread) is not None:
                thread.check_caller()
            self._is_stopped = True
        if thread is not None:
            try:
                thread.stop(ending, is_orderly=is_orderly)
            finally:
                self._thread = None

    def _forget_parent(self) -> None:
        self._lock, self._thread = threading.RLock(), None


class _Process:
    """The producers of this process, for its forks and its exit."""

    def __init__(self) -> None:
        self.producers: WeakSet[BlockingProducer] = WeakSet()
        self.threads: set[ProducerThread] = set()
        self.is_exiting = False
        self._forks: dict[int, threading.Event] = {}
        self._inherited: list[ProducerThread] = []
        """They are kept, because their destructors would complain of the parent's tasks and connections."""

    def add(self, thread: ProducerThread) -> None:
        self.threads.add(thread)
        if "multiprocessing.util" in sys.modules:
            from multiprocessing import parent_process, util

            if parent_process() is not None:  # it ends without `atexit`
                util.Finalize(thread, self.exit, exitpriority=0)

    def exit(self) -> None:
        """Flush all producers. Python prints the first loss."""
        self.is_exiting = True
        errors = []
        for thread in list(self.threads):
            try:
                thread.flush(is_orderly=not hasattr(sys, "last_value"))  # it is set after an uncaught exception
            except RecordsLostError as error:
                errors.append(error)
        if errors:
            raise errors[0]

    def before_fork(self) -> None:
        if threads := list(self.threads):
            self._forks[threading.get_ident()] = is_done = threading.Event()
            for thread in threads:
                thread.pause(until=is_done)

    def after_fork(self) -> None:
        if (is_done := self._forks.pop(threading.get_ident(), None)) is not None:
            is_done.set()

    def forked(self) -> None:
        self._forks.clear()
        for thread in self.threads:
            thread.disown()
        self._inherited += self.threads
        self.threads.clear()
        self.is_exiting = False
        for producer in list(self.producers):
            producer._forget_parent()


_PROCESS = _Process()
atexit.register(_PROCESS.exit)
os.register_at_fork(before=_PROCESS.before_fork, after_in_parent=_PROCESS.after_fork, after_in_child=_PROCESS.forked)
