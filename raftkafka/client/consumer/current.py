"""The current records: those that the program has received from a `batch`, a poll or an `async for`.

Invariant: current records become done only when the code that received them comes back without an exception. In every
other case their partitions go back, but never behind a commit. `Dispatch` does the same for the handlers of `run`.
"""

from __future__ import annotations

import logging
from asyncio import Task, current_task
from collections.abc import Collection
from contextlib import suppress
from contextvars import ContextVar
from typing import Final

from raftkafka.client.consumer.call_site import CallSite
from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.outputs import Outputs

_log = logging.getLogger("raftkafka.client")


class Current:
    """The records of one read. Each of their partitions has its previous position in `current_from`.

    `receiver` is the code that has asked for them. Only a consumer that `commits` needs their outputs.
    """

    __slots__ = ("_commits", "_outputs", "_states", "receiver")

    def __init__(self, receiver: CallSite, outputs: Outputs, *, commits: bool) -> None:
        self.receiver = receiver
        self._outputs = outputs
        self._commits = commits
        self._states: list[PartitionFetch] = []

    @property
    def earlier_exception(self) -> BaseException | None:
        """What the program was handling before it got the records."""
        return self.receiver.exception

    def add(self, state: PartitionFetch) -> None:
        """Call before taking records, because a signal's exception may come at any point."""
        if state.current_from < 0:
            self._states.append(state)
            state.current_from = state.buffered.position

    def reopen(self, state: PartitionFetch) -> None:
        """An abort has made records of the partition current again."""
        self.add(state)

    def hand_out(self) -> None:
        """The read returns the records."""
        if self._commits:
            self._outputs.begin_work()

    def finish(self) -> None:
        """The records are done."""
        for state in self._states:
            state.finish()
        self._states.clear()
        self._outputs.end_work()
        self._outputs.advance()

    def rewind(self) -> bool:
        """The records are read again. Returns whether there were any."""
        had_records = bool(self._states)
        for state in self._states:
            state.rewind()
        self._states.clear()
        self._outputs.end_work()
        return had_records

    def give_way(self, *, reads_on: bool) -> bool:
        """Another read begins. Returns whether the receiver has left the records undone.

        `reads_on`: it is a poll or `anext(consumer)`, which asks for the records that follow.
        """
        if not reads_on:
            return self.rewind()
        self.finish()
        return False

    def end(self, site: CallSite) -> bool:
        """The code at `site` stops the consumer, or unsubscribes it. Returns whether the records were left undone."""
        return self.rewind()

    def of_caller(self) -> Collection[PartitionFetch]:
        """The partitions, if the receiver calls this, itself or through a task or thread that it has started for them."""
        return set(self._states)

    def is_receiver(self, site: CallSite) -> bool:
        """Only the receiver itself can declare the records done: another task does not see its exception."""
        return site.runner is self.receiver.runner

    def _has_receiver_failed(self) -> bool:
        task = self.receiver.runner
        if not self._states or not isinstance(task, Task):
            return False
        if not task.done() or task.cancelled():
            return task.cancelled()
        if (error := task.exception()) is not None:
            # Looking at the exception keeps asyncio from logging it.
            _log.warning("the task that reads has failed, so its last records are not committed", exc_info=error)
        return error is not None


class OpenBatch(Current):
    """The records of one `async with consumer.batch()`."""

    __slots__ = ("_token",)

    def enter(self) -> None:
        self._token = _BLOCKS.set((*_BLOCKS.get(), self))
        self.hand_out()

    def leave(self) -> None:
        with suppress(ValueError):  # another task leaves the block
            _BLOCKS.reset(self._token)

    def of_caller(self) -> Collection[PartitionFetch]:
        return set(self._states) if self in _BLOCKS.get() else ()


_BLOCKS: Final[ContextVar[tuple[OpenBatch, ...]]] = ContextVar("raftkafka.client.batches", default=())


class LastPoll(Current):
    """As in Kafka, the records of a poll are done at the next read, at any commit, and at a stop in good order."""

    __slots__ = ()

    def give_way(self, *, reads_on: bool) -> bool:
        return super().give_way(reads_on=not self._has_receiver_failed())

    def end(self, site: CallSite) -> bool:
        """A receiver in another task may still be at work, or may have swallowed its cancellation.

        That holds even if it has made the call: a signal handler may have interrupted it, and started this task.
        """
        task = self.receiver.runner
        is_unsure = isinstance(task, Task) and task is not current_task() and (not task.done() or task.cancelling() > 0)
        if is_unsure or site.is_failing(self.earlier_exception):
            return self.rewind()
        return self.give_way(reads_on=True)

    def is_receiver(self, site: CallSite) -> bool:
        return site.runner is self.receiver.runner or not self._has_receiver_failed()
