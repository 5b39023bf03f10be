"""Decides whether the application has finished with the records of its last `poll` or `async for`. Layer 3.

Invariant: those records count as processed only when their reader reads again, or ends in good order. In every other
case their partitions go back, but never behind a commit. `run` and `batch` need none of this.
"""

from __future__ import annotations

import logging
from collections.abc import Collection

from raftkafka.client.consumer.callers import Caller, Callers
from raftkafka.client.consumer.fetch_state import PartitionFetch
from raftkafka.client.consumer.unfinished import Unfinished

_log = logging.getLogger("raftkafka.client")


class LastRead(Unfinished):
    def __init__(self, callers: Callers) -> None:
        super().__init__()
        self._callers = callers
        self.committer: Caller | None = None
        """The caller of a `commit` that has left these records out."""
        self._has_warned = False

    @property
    def earlier_exception(self) -> BaseException | None:
        """What the program was handling before it got the records."""
        return self._callers.reader.exception

    def of_caller(self) -> Collection[PartitionFetch]:
        """Any task may commit these records, as in Kafka."""
        return set(self._states)

    @property
    def is_abandoned(self) -> bool:
        """Whether the task that reads was cancelled, or has ended with an exception."""
        return bool(self._states) and _has_failed(self._callers.reader.outermost)

    def begin(self, reader: Caller) -> None:
        """A read begins. If it takes over from a reader that has failed, it gets that reader's records again.

        A task that has caught an exception over a single record, and reads on, has chosen to skip that record.
        """
        callers = self._callers
        is_other_task = reader.outermost.task is not callers.reader.outermost.task
        if (is_other_task and self._has_reader_failed()) or (callers.reader_has_raised and self._count() > 1):
            self.rewind()
        elif callers.reader_has_raised and self.committer is None:
            self._warn_of_skipping()
        callers.reader = callers.latest = reader
        callers.reader_has_raised = False
        self.finish()

    def hand_over(self) -> None:
        """A `run` or a `batch` begins, which may follow a poll."""
        if self._callers.is_in_use:
            self.begin(self._callers.here())
            self._callers.rest()

    def end(self, caller: Caller, error: BaseException | None = None) -> bool:
        """The consumer stops reading, because of `error` if there is one. Returns whether that is an end in good order.

        A reader that is still at work in another task may not have finished.
        """
        reader, committer = self._callers.reader, self.committer
        if error is None and caller.exception is not reader.exception:
            error = caller.exception
        task = reader.outermost.task
        is_at_work = task is not None and task is not caller.outermost.task and not task.done()
        if error is not None or committer is not None or is_at_work or self._has_reader_failed():
            self.rewind()
        self.finish()
        self._callers.rest()
        if is_at_work or (committer is not None and _has_failed(committer.outermost)):
            return False
        return error is None or (isinstance(error, SystemExit) and not error.code)

    def finish(self) -> None:
        super().finish()
        self.committer = None

    def _count(self) -> int:
        return sum(each.buffered.position - each.unfinished for each in self._states if each.unfinished >= 0)

    def _warn_of_skipping(self) -> None:
        skipped = [each for each in self._states if each.finished < each.buffered.position]
        if skipped and not self._has_warned:
            self._has_warned = True
            _log.warning(
                "%s: the program reads on after an exception, so offset %d counts as processed. "
                "`async with consumer.batch() as records` reads failed records again. This is logged only once",
                skipped[0].topic_partition,
                skipped[0].finished,
            )

    def _has_reader_failed(self) -> bool:
        callers = self._callers
        if not self._states:
            return False
        if (error := _exception_of(callers.reader.outermost)) is not None:
            # Looking at the exception keeps asyncio from logging it.
            _log.warning("the task that reads has failed, so its last records are not committed", exc_info=error)
        return error is not None or callers.reader.was_cancelled or callers.reader_has_raised


def _has_failed(caller: Caller) -> bool:
    return caller.was_cancelled or _exception_of(caller) is not None


def _exception_of(caller: Caller) -> BaseException | None:
    task = caller.task
    return None if task is None or not task.done() or task.cancelled() else task.exception()
