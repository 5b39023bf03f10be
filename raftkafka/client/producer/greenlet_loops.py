"""Gives a greenlet a running event loop of its own. Layer 3.

Under gevent, a thread is a greenlet, but asyncio keeps one running loop for all greenlets of the system's thread. Any
wait lets the others run, also in a callback or at the start of an executor's thread. Invariant: such a greenlet always
finds its own loop, and no other greenlet finds it.

asyncio exports the two functions below for event loops, and has no other way to change the running loop.
"""

from __future__ import annotations

from asyncio import AbstractEventLoop, _get_running_loop, _set_running_loop  # noqa: TID251
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import Final, Literal

from greenlet import getcurrent, gettrace, greenlet, settrace

_Event = Literal["switch", "throw"]
_Trace = Callable[[_Event, tuple[greenlet, greenlet]], object]


class _Switches:
    """The trace function of one thread. It stays installed, because a later one may call it."""

    def __init__(self, previous: _Trace | None) -> None:
        self._previous: Final = previous
        self.set_aside: Final[dict[greenlet, AbstractEventLoop | None]] = {}
        """For each greenlet with a loop: that loop while it waits, and the loop of the others while it runs."""

    def __call__(self, event: _Event, greenlets: tuple[greenlet, greenlet]) -> None:
        for each in greenlets:  # first the one that stops, then the one that goes on
            if each in self.set_aside:
                self.swap(each)
        if self._previous is not None:
            self._previous(event, greenlets)

    def swap(self, owner: greenlet) -> None:
        running = _get_running_loop()
        _set_running_loop(self.set_aside[owner])
        self.set_aside[owner] = running


@contextmanager
def own_running_loop() -> Iterator[None]:
    """The current greenlet begins without a running loop, and may run one."""
    switches, current = gettrace(), getcurrent()
    if not isinstance(switches, _Switches):
        settrace(switches := _Switches(switches))
    switches.set_aside[current] = None
    switches.swap(current)
    try:
        yield
    finally:
        _set_running_loop(switches.set_aside.pop(current))
