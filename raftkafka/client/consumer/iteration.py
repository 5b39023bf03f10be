"""One `async for` over a consumer.

Invariant: a record is done only when the loop that received it asks for the next one. Python does not tell an iterator
whether `break` or an exception has left its loop, so both leave the last record undone.
"""

from __future__ import annotations

from asyncio import Task
from collections.abc import Awaitable, Callable, Collection, Iterator
from contextvars import ContextVar
from typing import Final, Protocol, Self

from raftkafka.client.consumer.call_site import CallSite
from raftkafka.client.consumer.current import Current
from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.slices import Slices
from raftkafka.client.outputs import Outputs
from raftkafka.client.types import ConsumerRecord

_NO_RECORDS: Final[Iterator[ConsumerRecord]] = iter(())


class Attended(Protocol):
    attention: bool
    """The next read has work to do before it takes a record."""


class Source(Protocol):
    """The consumer, as its loops see it."""

    _outputs: Outputs
    _slices: Slices
    _record_mark: ContextVar[int]
    """It tells the tasks that a loop has started for its current record from those of earlier ones."""

    def _watch_caller(self) -> None: ...

    def _read_on(self, iteration: Iteration) -> Awaitable[ConsumerRecord]: ...


class Iteration(Current):
    """`group` is None for a consumer without one. `time` is the clock of the event loop."""

    __slots__ = ("_group", "_rest", "_slices", "_source", "_state", "_time", "has_begun", "is_replaced")

    def __init__(self, source: Source, group: Attended | None, time: Callable[[], float]) -> None:
        super().__init__(CallSite.here(), source._outputs, commits=group is not None)
        self.has_begun = False
        self.is_replaced = False
        """Another loop, a `batch` or a `run` has taken over its record."""
        self._source = source
        self._group = group
        self._time = time
        self._slices = source._slices
        self._rest = _NO_RECORDS
        """The records that follow in the same batch of `_state`."""
        self._state: PartitionFetch

    def __aiter__(self) -> Self:
        """A new loop over the same iterator begins with the undone record too."""
        self.receiver = CallSite.here()
        self.has_begun = self.is_replaced = False
        self._rest = _NO_RECORDS
        self._source._watch_caller()
        return self

    async def __anext__(self) -> ConsumerRecord:
        # Most records follow another of the same batch, and nothing else has changed.
        outputs, group = self._outputs, self._group
        if self._time() < self._slices.ends_at and outputs.failed_at is None and (group is None or not group.attention):
            for record in self._rest:
                self._state.current_from = record[2]
                if group is not None:
                    outputs.now = now = outputs.now + 1
                    self._source._record_mark.set(now)
                return record
        return await self._source._read_on(self)

    def check_not_replaced(self) -> None:
        if self.is_replaced:
            raise ValueError(
                "another read has taken over from this `async for`. Only one task may read at a time; "
                "within a loop, read on with `await anext(consumer)`"
            )

    def go_on_in(self, state: PartitionFetch) -> None:
        """The loop receives a record of this partition."""
        self._state, self._rest = state, state.buffered.run()
        self.hand_out()
        if self._commits:
            self._source._record_mark.set(self._outputs.now)

    def reopen(self, state: PartitionFetch) -> None:
        self._rest = _NO_RECORDS
        super().reopen(state)

    def finish(self) -> None:
        self._rest = _NO_RECORDS
        for state in self._states:
            state.buffered.end_run()
        super().finish()

    def rewind(self) -> bool:
        self._rest = _NO_RECORDS
        return super().rewind()

    def give_way(self, *, reads_on: bool) -> bool:
        self.is_replaced = not reads_on
        return super().give_way(reads_on=reads_on)

    def of_caller(self) -> Collection[PartitionFetch]:
        """A receiver that has returned has passed its record on, as the task of a `wait_for` around a generator does."""
        task = self.receiver.runner
        has_returned = isinstance(task, Task) and task.done() and not self._has_receiver_failed()
        is_own = self._source._record_mark.get(-1) == self._outputs.now or self.is_receiver(CallSite.here())
        return set(self._states) if is_own or has_returned else ()
