"""Runs steps in the order in which they came, in slices (docs/design/event-loop.md).

It is for callbacks that can come in thousands at once, such as the appends that one sync commits.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from functools import partial

from raftkafka.broker.turns import in_slices, turns
from raftkafka.model.slices import pause


class Backlog:
    """Invariant: a step begins only after the previous one has returned, even if that one pauses at yield points."""

    __slots__ = ("_is_working", "_steps")

    def __init__(self) -> None:
        self._steps: deque[Callable[[], object]] = deque()
        self._is_working = False

    def add[**P](self, step: Callable[P, object], /, *arguments: P.args, **named: P.kwargs) -> None:
        """The step may run before this returns. Its exceptions go to the loop's handler."""
        self._steps.append(partial(step, *arguments, **named))
        if not self._is_working:
            self._is_working = True
            in_slices(self._work)

    def add_soon[**P](self, step: Callable[P, object], /, *arguments: P.args, **named: P.kwargs) -> None:
        """As `add`, but the step runs in the scheduler's next turn, with the other work of that turn.

        The steps of many backlogs, and the connections that they wake, then share one switch to a greenlet.
        """
        self._steps.append(partial(step, *arguments, **named))
        if not self._is_working:
            self._is_working = True
            scheduler = turns()
            scheduler.wake(scheduler.job(), self._work)

    def add_brief(self, step: Callable[[], object]) -> None:
        """Run a short step that never pauses: at once if no other is due and the turn has time left, or else soon."""
        if self._is_working:
            self._steps.append(step)
            return
        scheduler = turns()
        self._is_working = True
        try:
            if not scheduler.run_if_time_left(step):
                self._steps.append(step)
        except Exception as error:  # noqa: BLE001 - the caller may have further steps
            _report(error)
        if self._steps:
            scheduler.wake(scheduler.job(), self._work)
        else:
            self._is_working = False

    def _work(self) -> None:
        while self._steps:
            try:
                self._steps.popleft()()
            except Exception as error:  # noqa: BLE001 - as with a callback of the loop, later steps still run
                _report(error)
            if self._steps:
                pause()
        self._is_working = False


def _report(error: Exception) -> None:
    asyncio.get_running_loop().call_exception_handler({"message": "a step failed", "exception": error})
