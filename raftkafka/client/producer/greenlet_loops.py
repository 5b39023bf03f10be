"""Gives a greenlet a running event loop of its own.

Under gevent, a thread is a greenlet, but asyncio keeps one running loop and one current task for all greenlets of the
system's thread. Any wait lets the others run, also in a callback or at the start of an executor's thread. Invariant: such
a greenlet always finds its own loop and task, and no other greenlet finds them.

asyncio exports `_set_running_loop`, `_enter_task` and `_leave_task` for event loops and tasks, and has no other
way to change either.
"""

from __future__ import annotations

from asyncio import AbstractEventLoop, Task, _enter_task, _leave_task, _set_running_loop, current_task, get_running_loop
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Any, Final, Literal, NamedTuple

from greenlet import getcurrent, gettrace, greenlet, settrace

_Event = Literal["switch", "throw"]
_Trace = Callable[[_Event, tuple[greenlet, greenlet]], object]


class _Running(NamedTuple):
    loop: AbstractEventLoop | None = None
    task: Task[Any] | None = None


def _exchange(wanted: _Running) -> _Running:
    """Returns what was running. A loop cannot step its tasks while any other task is current."""
    try:
        running = _Running(get_running_loop(), current_task())
    except RuntimeError:  # no loop runs
        running = _Running()
    if running.task is not None:
        _leave_task(running.task.get_loop(), running.task)
    _set_running_loop(wanted.loop)
    if wanted.task is not None:
        _enter_task(wanted.task.get_loop(), wanted.task)
    return running


class _Switches:
    """The trace function of one thread. It stays installed, because a later one may call it."""

    def __init__(self, previous: _Trace | None) -> None:
        self._previous: Final = previous
        self.set_aside: Final[dict[greenlet, _Running]] = {}
        """For each greenlet with a loop: its own while it waits, and that of the others while it runs."""

    def __call__(self, event: _Event, greenlets: tuple[greenlet, greenlet]) -> None:
        for each in greenlets:  # first the one that stops, then the one that goes on
            if each in self.set_aside:
                self.swap(each)
        if self._previous is not None:
            self._previous(event, greenlets)

    def swap(self, owner: greenlet) -> None:
        self.set_aside[owner] = _exchange(self.set_aside[owner])


@contextmanager
def own_running_loop() -> Iterator[None]:
    """The current greenlet begins without a running loop, and may run one."""
    switches, current = gettrace(), getcurrent()
    if not isinstance(switches, _Switches):
        settrace(switches := _Switches(switches))
    switches.set_aside[current] = _Running()
    switches.swap(current)
    try:
        yield
    finally:
        _exchange(switches.set_aside.pop(current))
