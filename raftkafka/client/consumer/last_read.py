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
        """A read begins. A task that takes over from a failed one gets its records again."""
        callers = self._callers
        if reader.task is not callers.reader.task and self._has_reader_failed():
            self.rewind()
        callers.reader = callers.latest = reader
        self.finish()

    def add(self, state: PartitionFetch) -> None:
        """Call before taking records, because a signal's exception may come at any point."""
        if state.unfinished < 0:
            self._states.append(state)
            state.unfinished = state.buffered.position

    def is_interrupted(self, caller: Caller) -> bool:
        """For a commit: whether an exception or a cancellation has come since the read."""
        if caller.exception not in (None, self._callers.reader.exception, self.commit_error):
            self._is_interrupted = True
            return True
        return self._has_reader_failed()

    def end(self, caller: Caller, *, has_failed: bool = False) -> None:
        """The consumer stops reading. A reader that is still at work in another task may not have finished."""
        reader = self._callers.reader
        has_raised = has_failed or self._is_interrupted or caller.exception not in (None, reader.exception)
        is_at_work = reader.task is not None and reader.task is not caller.task and not reader.task.done()
        if has_raised or is_at_work or self._has_reader_failed():
            self.rewind()
        self.finish()

    def rewind(self) -> None:
        for state in self._states:
            state.rewind()

    def finish(self) -> None:
        for state in self._states:
            state.unfinished = -1
        self._states.clear()
        self._is_interrupted = False

    def _has_reader_failed(self) -> bool:
        reader = self._callers.reader
        if not self._states or not reader.has_failed:
            return False
        if reader.task is not None and reader.task.done() and not reader.task.cancelled():
            # Looking at the exception keeps asyncio from logging it.
            text = "the task that reads has failed, so its last records are not committed"
            _log.warning(text, exc_info=reader.task.exception())
        return True
