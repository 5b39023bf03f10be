"""Decides whether the application has finished with the records of its last read. Layer 3.

Invariant: those records count as processed only when their reader reads again, or ends in good order. In every other
case their partitions go back, so that no commit covers them and the group reads them again.
"""

from __future__ import annotations

import logging

from raftkafka.client.consumer.callers import Caller, Callers
from raftkafka.client.consumer.fetch_state import PartitionFetch

_log = logging.getLogger("raftkafka.client")


class LastRead:
    """Each partition of the last read has its previous position in `unfinished`."""

    def __init__(self, callers: Callers) -> None:
        self._callers = callers
        self._states: list[PartitionFetch] = []
        self._is_interrupted = False
        self.commit_error: BaseException | None = None
        """Why the last `commit` has failed. Handling this exception says nothing about the records."""

    def begin(self, reader: Caller) -> None:
        """A read begins. If it takes over from a reader that has failed, it gets that reader's records again.

        A task that has caught an exception over a single record, and reads on, has chosen to skip that record.
        """
        callers = self._callers
        is_other_task = reader.outermost.task is not callers.reader.outermost.task
        if (is_other_task and self._has_reader_failed()) or (callers.reader_has_raised and self._count() > 1):
            self.rewind()
        callers.reader = callers.latest = reader
        callers.reader_has_raised = False
        self.finish()

    def add(self, state: PartitionFetch) -> None:
        """Call before taking records, because a signal's exception may come at any point."""
        if state.unfinished < 0:
            self._states.append(state)
            state.unfinished = state.buffered.position

    def is_interrupted(self, caller: Caller) -> bool:
        """For a commit: whether an exception or a cancellation has come since the read."""
        self._is_interrupted = caller.exception not in (None, self._callers.reader.exception, self.commit_error)
        return self._is_interrupted or self._has_reader_failed()

    def end(self, caller: Caller, *, has_failed: bool = False) -> None:
        """The consumer stops reading. A reader that is still at work in another task may not have finished."""
        reader = self._callers.reader
        has_raised = has_failed or self._is_interrupted or caller.exception not in (None, reader.exception)
        task = reader.outermost.task
        is_at_work = task is not None and task is not caller.outermost.task and not task.done()
        if has_raised or is_at_work or self._has_reader_failed():
            self.rewind()
        self.finish()
        self._callers.reader = self._callers.latest = Caller()  # its frame keeps the program's variables alive

    def rewind(self) -> None:
        for state in self._states:
            state.rewind()

    def finish(self) -> None:
        for state in self._states:
            state.unfinished = -1
        self._states.clear()
        self._is_interrupted = False

    def _count(self) -> int:
        return sum(each.buffered.position - each.unfinished for each in self._states if each.unfinished >= 0)

    def _has_reader_failed(self) -> bool:
        callers = self._callers
        return bool(self._states) and (
            callers.reader.was_cancelled or self._has_task_failed() or callers.reader_has_raised
        )

    def _has_task_failed(self) -> bool:
        task = self._callers.reader.outermost.task
        if task is None or not task.done() or task.cancelled() or (error := task.exception()) is None:
            return False
        # Looking at the exception keeps asyncio from logging it.
        _log.warning("the task that reads has failed, so its last records are not committed", exc_info=error)
        return True
