"""Which task has sent a record, and which failures that task has seen. Layer 3.

A program that awaits its futures in order stops at the first error, and handles the other records without their
futures. So a failure that a task has seen also counts for its other records that were in flight at the same time and
have failed in the same way. It counts for no other task, no other error, and no record before or after those.
"""

from __future__ import annotations

import asyncio
import sys
from collections import deque
from collections.abc import Callable
from typing import NamedTuple
from weakref import WeakKeyDictionary

from raftkafka.client.losses import LOSSES_MAX, Loss
from raftkafka.model.errors import ApiError

task_of: Callable[[asyncio.AbstractEventLoop], object] = asyncio.current_task
"""Called for each record. Python 3.11 has `current_task` only in Python, and its private names cannot change any more."""
if sys.version_info < (3, 12):
    task_of = vars(asyncio.tasks)["_current_tasks"].get


class Sending(NamedTuple):
    """Records that one task has sent at one time of the logical clock. Code outside a task has None."""

    task: object
    sent_at: int
    senders: Senders


class _Failures:
    """What has happened to the records of one task, for each kind of error."""

    __slots__ = ("seen_at", "unseen")

    def __init__(self) -> None:
        self.seen_at: dict[object, int] = {}
        self.unseen: deque[tuple[int, Loss]] = deque(maxlen=LOSSES_MAX)
        """The losses that are not known, each with the time of its failure."""


class Senders:
    """The tasks that use one producer. `now` is a logical clock, which advances at each failure."""

    def __init__(self) -> None:
        self.now = 0
        self._failures: WeakKeyDictionary[object, _Failures] = WeakKeyDictionary()
        self._last: Sending | None = None

    def sending(self, task: object) -> Sending:
        last = self._last
        if last is None or last.task is not task or last.sent_at != self.now:
            last = self._last = tuple.__new__(Sending, (task, self.now, self))
        return last

    def close(self) -> None:
        self._last = None

    def lose(self, sending: Sending, loss: Loss) -> None:
        """The records have failed."""
        self.now += 1
        failures = self._of(sending.task)
        if failures.seen_at.get(_kind(loss.error), 0) > sending.sent_at:
            loss.is_known = True
        else:
            failures.unseen.append((self.now, loss))

    def see(self, task: object, error: BaseException, *, sent_at: int) -> None:
        """The program has got the error of a record that `task` has sent."""
        self.now += 1
        failures, kind = self._of(task), _kind(error)
        failures.seen_at[kind] = self.now
        others = []
        while failures.unseen and failures.unseen[-1][0] > sent_at:
            failed_at, loss = failures.unseen.pop()
            if _kind(loss.error) == kind:
                loss.is_known = True
            else:
                others.append((failed_at, loss))
        failures.unseen.extend(reversed(others))

    def _of(self, task: object) -> _Failures:
        key = self if task is None else task
        if (failures := self._failures.get(key)) is None:
            failures = self._failures[key] = _Failures()
        return failures


def _kind(error: BaseException) -> object:
    return error.code if isinstance(error, ApiError) else type(error)
