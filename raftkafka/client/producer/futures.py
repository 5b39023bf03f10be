"""Lazily initialized futures of records.

Most applications use few of the futures that `send` returns. The outcome is therefore stored once per batch, and a
record's future is initialized on first use. Until then it only knows its place in the batch.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Generator, Mapping, Sequence
from contextvars import Context
from typing import Any, Final, Protocol, Self, TypeVar

from raftkafka.client.losses import Loss, Losses
from raftkafka.client.outputs import Outputs
from raftkafka.client.types import UNKNOWN_OFFSET, BatchMetadata, RecordMetadata, TopicPartition
from raftkafka.model.compiled import objects
from raftkafka.record.layout import RecordFields, timestamps_of

Metadata = TypeVar("Metadata")

_NOWHERE: Final = TopicPartition("", -1)
_NO_OUTPUTS: Final[Mapping[Outputs, int]] = {}
_new_tuple: Final = tuple.__new__
_initialize: Final = asyncio.Future.__init__


class Waiter(Protocol):
    """What takes the outcome of a record: its future, or the record itself if another thread has sent it."""

    def done(self) -> bool: ...

    def set_result(self, result: Any, /) -> None: ...

    def set_exception(self, exception: Exception, /) -> None: ...


class Pending:
    """What the future of a record refers to: a batch, or one record that is not in a batch yet.

    `outputs` are those that its records belong to, each with its time at the first of them. `watching` is the value of
    `WATCHING` for which they were last noted.
    """

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        self.loop = loop
        self.outputs = _NO_OUTPUTS
        self.watching: tuple[Outputs, ...] | None = None

    def join(self, index: int, future: asyncio.Future[Any]) -> None:
        """Called when the future is initialized."""

    def use(self, index: int) -> None:
        """Called when the program first asks the future for its outcome."""

    def belongs_to(self, outputs: Mapping[Outputs, int]) -> None:
        self.outputs = {**outputs, **self.outputs}


class Outcome(Pending):
    """The result of one batch. `futures` holds the initialized futures by record index. `claim_batch` sets `is_claimed`."""

    def __init__(self, loop: asyncio.AbstractEventLoop) -> None:
        Pending.__init__(self, loop)
        self.is_claimed = False
        self.futures: dict[int, Waiter] = {}
        self._topic_partition = _NOWHERE
        self._done = False
        self._base_offset = UNKNOWN_OFFSET
        self._log_append_time_ms = -1
        self._times: Sequence[int] = ()
        self._error: Exception | None = None
        self._loss: Loss | None = None
        self._unseen: asyncio.Future[None] | None = None

    def adopt(self, index: int, future: Waiter) -> None:
        """Make `future` that of the record at `index`."""
        if isinstance(future, Delivery):
            if outputs := future.outcome.outputs:
                self.belongs_to(outputs)
            future.outcome, future.index = self, index
            if isinstance(future, LazyDelivery):
                return
        self.futures[index] = future

    def join(self, index: int, future: asyncio.Future[Any]) -> None:
        """Register the future of the record at `index`. It resolves immediately if the batch is complete."""
        if not self._done:
            self.futures[index] = future
        elif self._error is None:
            future.set_result(self.metadata(index))
        else:
            if self._unseen is not None:
                self._unseen.exception()  # mark the exception as retrieved
            future.set_exception(self._error)

    def use(self, index: int) -> None:
        if self._loss is not None:
            self._loss.handled.add(index)

    def succeed(
        self,
        topic_partition: TopicPartition,
        base_offset: int,
        log_append_time_ms: int,
        records: Sequence[RecordFields],
    ) -> None:
        """The records start at `base_offset`. `log_append_time_ms` is -1 unless the topic uses the broker's time."""
        self._done = True
        self._topic_partition = topic_partition
        self._base_offset = base_offset
        self._log_append_time_ms = log_append_time_ms
        futures, self.futures = self.futures, {}
        if log_append_time_ms < 0:
            # Keep only the timestamps, so that a future does not keep the records' bytes alive.
            self._times = timestamps_of(records)
        # Resolve in send order, regardless of the order of first use.
        for index in sorted(futures) if len(futures) > 1 else futures:
            future = futures[index]
            if not future.done():
                future.set_result(self.metadata(index))

    def fail(self, error: Exception, count: int, losses: Losses | None) -> None:
        """Fail `count` records, and add them to `losses` unless a future passes the error to the program.

        Without `losses`, the program gets the error another way, so asyncio need not warn about unretrieved exceptions.
        """
        self._done = True
        self._error = error
        futures, self.futures = self.futures, {}
        told = []
        for index in sorted(futures):
            if not (future := futures[index]).done():
                future.set_exception(error)
                if type(future) is Delivery:
                    told.append(index)
                if losses is None and isinstance(future, asyncio.Future):
                    future.exception()
        if losses is None or self.is_claimed:
            return
        if self._has_unused_futures(len(futures), count):
            # Make asyncio log an unretrieved error once per batch.
            self._unseen = self.loop.create_future()
            self._unseen.set_exception(error)
        # The caller of `send_and_wait` gets either the error or its own cancellation.
        awaited = sum([not isinstance(each, Delivery) for each in futures.values()])
        loss = self._loss = Loss(error, count - awaited)
        for index in told:
            self.use(index)
        if loss.count:
            losses.add(loss)
        for outputs, sent_at in self.outputs.items():
            outputs.fail(loss, sent_at=sent_at)

    def _has_unused_futures(self, used: int, count: int) -> bool:
        return used < count

    def metadata(self, index: int) -> RecordMetadata | BatchMetadata:
        base = self._base_offset
        time_ms = self._log_append_time_ms
        topic, partition = self._topic_partition
        offset = UNKNOWN_OFFSET if base == UNKNOWN_OFFSET else base + index
        fields = topic, partition, offset, self._times[index] if time_ms < 0 else time_ms
        # The constructor of a named tuple is a Python function.
        return objects.untracked(_new_tuple(RecordMetadata, fields))


class Delivery(asyncio.Future[Metadata]):
    """The future of a `send` or a `send_batch`. It begins as a `LazyDelivery`, and changes its class as it is used.

    Each change sheds methods, which would slow every later call.
    """

    __slots__ = ("index", "outcome")

    index: int
    outcome: Pending


class UnusedDelivery(Delivery[Metadata]):
    """The program has not asked for the outcome yet."""

    __slots__ = ()

    def __await__(self) -> Generator[Any, None, Metadata]:
        _use(self)
        return self.__await__()

    __iter__ = __await__

    def result(self) -> Metadata:
        _use(self)
        return self.result()

    def exception(self) -> BaseException | None:
        _use(self)
        return self.exception()

    def add_done_callback(self, fn: Callable[[Any], object], /, *, context: Context | None = None) -> None:
        _use(self)
        self.add_done_callback(fn, context=context)


class LazyDelivery(UnusedDelivery[Metadata]):
    """Made without `__init__`, by `of` or by an `Appender`."""

    __slots__ = ()

    @classmethod
    def of(cls, outcome: Pending) -> Self:
        made = cls.__new__(cls)
        made.outcome, made.index = outcome, 0
        return made

    def get_loop(self) -> asyncio.AbstractEventLoop:
        return self.outcome.loop

    def __repr__(self) -> str:
        _set_up(self)
        return repr(self)

    def done(self) -> bool:
        _set_up(self)
        return self.done()

    def cancel(self, msg: Any | None = None) -> bool:
        _set_up(self)
        return self.cancel(msg)

    def cancelled(self) -> bool:
        _set_up(self)
        return self.cancelled()

    def remove_done_callback(self, fn: Callable[[Any], object], /) -> int:
        _set_up(self)
        return self.remove_done_callback(fn)

    def set_result(self, result: Metadata, /) -> None:
        _set_up(self)
        self.set_result(result)

    def set_exception(self, exception: type[BaseException] | BaseException, /) -> None:
        _set_up(self)
        self.set_exception(exception)


def observe(future: asyncio.Future[Metadata], on_done: Callable[[Metadata | BaseException], None]) -> None:  # noqa: UP047 - Cython
    """Pass the result or the error to `on_done`. Unlike a callback, this does not count as the program's use of the future."""

    def pass_on(_: object) -> None:
        try:
            result = asyncio.Future.result(future)
        except (Exception, asyncio.CancelledError) as error:  # noqa: BLE001 - `on_done` gets it
            on_done(error)
        else:
            on_done(result)

    _set_up(future)
    asyncio.Future.add_done_callback(future, pass_on)


def claim_batch(future: asyncio.Future[RecordMetadata]) -> Outcome | None:
    """The batch of a record, or None if the record waits for metadata, and may later join any batch.

    The caller must be the producer's only sender, and use a future of each batch. The others never count as lost.
    """
    assert isinstance(future, Delivery)
    outcome = future.outcome
    if not isinstance(outcome, Outcome):
        return None
    outcome.is_claimed = True
    return outcome


def _set_up(future: asyncio.Future[Any]) -> None:
    if isinstance(future, LazyDelivery):  # the program may have kept a method of the lazy future
        future.__class__ = UnusedDelivery  # type: ignore[assignment]
        outcome = future.outcome
        _initialize(future, loop=outcome.loop)
        outcome.join(future.index, future)


def _use(future: Delivery[Any]) -> None:
    is_lazy, outcome = future.__class__ is LazyDelivery, future.outcome
    future.__class__ = Delivery
    if is_lazy:
        _initialize(future, loop=outcome.loop)
        outcome.join(future.index, future)
    if is_lazy or not future.cancelled():
        outcome.use(future.index)
