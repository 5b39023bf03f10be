"""Keeps logging handlers out of the thread of a `BlockingProducer`, because a handler may use that producer.

Such a handler holds its lock while it waits for the producer's thread. So that thread must never wait for a handler: its
lines, also those of a token provider or a callback, reach the handlers through a second thread.

Invariant: a record that carries such a line causes no further record.
"""

from __future__ import annotations

import logging
import threading
import traceback
from collections.abc import Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from enum import Enum, auto
from functools import cache
from queue import Queue
from typing import Any, Final, NamedTuple

from raftkafka.client.types import NotRunningError

LINES_MAX: Final = 10_000
"""Further lines are dropped while the handlers are blocked."""
DRAIN_WITHIN_S: Final = 2.0


class Subject(Enum):
    """What a producer was doing when a line was logged. This decides which producers send the line."""

    RECORD = auto()
    """It resolved a record of the program. Any producer sends the line."""
    ITSELF = auto()
    """It connected, retried or ended. Only other producers send the line."""
    ECHO = auto()
    """It resolved a record that carries a producer's line. No producer sends the line."""


class Line(NamedTuple):
    """`source` stands for the producer that has logged the line."""

    source: object
    subject: Subject


HANDLED_LINE: Final[ContextVar[Line | None]] = ContextVar("raftkafka.client.line", default=None)
"""It is set while the logging handlers work on a line of a producer."""


@contextmanager
def handling(line: Line) -> Iterator[None]:
    token = HANDLED_LINE.set(line)
    try:
        yield
    finally:
        HANDLED_LINE.reset(token)


class LogRelay:
    """Passes the lines of the threads that call `claim_thread` to the handlers, from `start` until `close`."""

    def __init__(self, source: object) -> None:
        self.subject = Subject.ITSELF
        self._source = source
        self._queue: Queue[tuple[logging.LogRecord, Subject] | threading.Event | None] = Queue()
        self._is_open = False
        self._thread = threading.Thread(target=self._run, name="raftkafka-producer-log", daemon=True)
        _watch_loggers()

    def start(self) -> None:
        self._is_open = True
        self._thread.start()

    def claim_thread(self) -> None:
        _local().relay = self

    @contextmanager
    def dropping(self) -> Iterator[None]:
        """Before `start`, drop the lines of the calling thread."""
        before = getattr(_local(), "relay", None)
        self.claim_thread()
        try:
            yield
        finally:
            _local().relay = before

    def add(self, record: logging.LogRecord) -> None:
        if self._is_open and self._queue.qsize() < LINES_MAX:
            self._queue.put((record, self.subject))

    def close(self) -> None:
        self._is_open = False
        self._queue.put(None)

    def drain(self) -> None:
        """Wait for the lines so far. The wait is limited, because the caller may hold the lock of a handler."""
        if threading.current_thread() is self._thread:
            return
        if self._is_open:
            self._queue.put(is_reached := threading.Event())
            is_reached.wait(DRAIN_WITHIN_S)
        else:
            self._thread.join(DRAIN_WITHIN_S)

    def _run(self) -> None:
        while (item := self._queue.get()) is not None:
            if isinstance(item, threading.Event):
                item.set()
            else:
                self._handle(*item)

    def _handle(self, record: logging.LogRecord, subject: Subject) -> None:
        try:
            with handling(Line(self._source, subject)):
                logging.getLogger(record.name).handle(record)
        except NotRunningError:
            pass  # the handler's producer was stopped meanwhile
        except Exception:  # noqa: BLE001 - of a handler; logging it would call that handler again
            if logging.raiseExceptions:
                traceback.print_exc()


def _local() -> threading.local:
    return _instance_of(threading.local)  # gevent may replace the class after this module's import


@cache
def _instance_of(kind: type[threading.local]) -> threading.local:
    return kind()


def _divert(record: logging.LogRecord) -> bool:
    """A filter of loggers. It runs before any handler takes its lock."""
    relay: LogRelay | None = getattr(_local(), "relay", None)
    if relay is not None:
        relay.add(record)
    return relay is None


def _add_filter(name: str) -> None:
    if _divert not in (filters := logging.getLogger(name).filters):
        filters.insert(0, _divert)  # the other filters must see a line only once


@cache
def _watch_loggers() -> None:
    """A filter applies to one logger. The record factory is the only hook that learns of every logger in time."""
    make_record = logging.getLogRecordFactory()

    def make_watched_record(*arguments: Any, **named: Any) -> logging.LogRecord:
        record = make_record(*arguments, **named)
        if getattr(_local(), "relay", None) is not None and record.name:
            _add_filter(record.name)
        return record

    logging.setLogRecordFactory(make_watched_record)
    for name in ("raftkafka.client", "asyncio"):  # the program may replace the factory
        _add_filter(name)
