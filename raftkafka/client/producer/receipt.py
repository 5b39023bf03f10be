"""The future of a record that a `BlockingProducer` has accepted.

The lock and the lists of a future cost more than sending its record, and most programs never wait for most records. So a
receipt gets them on first use. Invariant: either the result or the first use comes first, as one atomic step decides.
"""

from __future__ import annotations

from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from raftkafka.client.losses import Loss
from raftkafka.client.types import RecordMetadata


class Receipt(Future[RecordMetadata]):
    """It knows whether the program has asked for its outcome. Each thread sets its own field before it reads the other's."""

    _is_watched = False
    _loss: Loss | None = None
    _number = 0
    _metadata: RecordMetadata | None = None
    """The result, which can be read without the future's lock."""

    def __init__(self) -> None:
        """It leaves the future's fields to `__getattr__`."""

    def __getattr__(self, name: str) -> Any:
        """Take over the fields of an ordinary future. Threads that do so at the same time agree on each field."""
        fields = self.__dict__
        future: Future[RecordMetadata] = Future()
        if isinstance(first := fields.setdefault("_first", future), RecordMetadata):
            future.set_result(first)
        for each in vars(future).items():
            fields.setdefault(*each)
        return object.__getattribute__(self, name)

    def succeed(self, metadata: RecordMetadata) -> None:
        if self.__dict__.setdefault("_first", metadata) is not metadata:
            self.set_result(metadata)
        self._metadata = metadata  # last: a future that has given its result must be done

    def fail(self, loss: Loss) -> bool:
        """Add the record to `loss`. Returns whether the program is not watching."""
        self._number = loss.total
        loss.total += 1
        self._loss = loss
        if is_watched := self._is_watched:
            loss.handled.add(self._number)
        self.set_exception(loss.error)
        return not is_watched

    def exception(self, timeout: float | None = None) -> BaseException | None:
        was_watched = self._is_watched
        self._watch()
        try:
            return super().exception(timeout)
        except BaseException as error:  # a timeout or a signal: the program has not got the outcome
            self._is_watched = was_watched
            if self._loss is not None and isinstance(error, TimeoutError):
                # The record is failing at this moment, and `fail` may yet count it as handled.
                self._watch()
                return super().exception()
            if self._loss is not None and not was_watched:
                self._loss.handled.discard(self._number)
            raise

    def result(self, timeout: float | None = None) -> RecordMetadata:
        if self._metadata is None:
            self.exception(timeout)
        return self._metadata or super().result()

    def add_done_callback(self, fn: Callable[[Future[RecordMetadata]], object]) -> None:
        self._watch()
        super().add_done_callback(fn)

    def cancel(self) -> bool:
        """An accepted record is sent in any case."""
        return False

    def _watch(self) -> None:
        self._is_watched = True
        if self._loss is not None:
            self._loss.handled.add(self._number)
