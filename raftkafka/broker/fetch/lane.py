"""Hands a burst of work to the scheduler, one piece after the other.

One append can wake a thousand fetches. If all were started at once, each would get its first slice before the
next request of any other client. Invariant: a lane has at most one piece in the scheduler that has not begun.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable


class Lane:
    """`start` is `in_slices` or `in_reserved_slices`."""

    __slots__ = ("_queue", "_start")

    def __init__(self, start: Callable[[Callable[[], None]], object]) -> None:
        self._start = start
        self._queue: deque[Callable[[], None]] = deque()

    @property
    def is_gathering(self) -> bool:
        """Whether work must pass this lane, because it is held back there."""
        return False

    def add(self, work: Callable[[], None]) -> None:
        """Run `work` in slices, but not within this call. It must not raise."""
        if not self._queue:
            asyncio.get_running_loop().call_soon(self._start, self._run_next)
        self._queue.append(work)

    def _run_next(self) -> None:
        work = self._queue.popleft()
        if self._queue:
            self._start(self._run_next)
        work()
