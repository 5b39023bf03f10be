"""Timeouts for peers that grow while they run, if the peer or this node turns out to be slow (docs/design/raft.md).

Nearly all requests end long before their timeout, and a follower sends thousands a second. So the timeouts
share one timer, which stays when they end. Invariant: the timer is at most `STEP_S` later than any running timeout.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from math import inf
from types import TracebackType
from typing import Any, Final

from raftkafka.model.ids import NodeId

ROUND_TRIPS: Final = 3
"""A login, or a request that the controller must commit, may wait for a slow node this often."""
EXTENSION_MAX_S: Final = 120.0
"""More than any extension. Timeouts inside the block add this, so that they do not end it early."""
LATE_S: Final = 0.1
STEP_S: Final = 0.01
"""The least time between two looks at all timeouts."""


class Timeouts:
    """The running timeouts of one node. `slack_s` says how slow a peer is."""

    def __init__(self, slack_s: Callable[[NodeId], float]) -> None:
        self.loop = asyncio.get_running_loop()
        self.slack_s = slack_s
        self.running: dict[PatientTimeout, None] = {}
        self.timer_at = inf
        self.is_closed = False
        self._timer: asyncio.TimerHandle | None = None

    def close(self) -> None:
        """Leave no timer behind. The running timeouts still expire."""
        self.is_closed = True
        if not self.running:
            self.set_timer(inf)

    def set_timer(self, due: float) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self.timer_at = due
        self._timer = None if due == inf else self.loop.call_at(due, self._on_timer)

    def _on_timer(self) -> None:
        now = max(self.timer_at, self.loop.time())
        for each in self.running:
            if each.due <= now:
                each.extend_or_expire(now)
        self.set_timer(max(now + STEP_S, min([each.due for each in self.running], default=inf)))


class PatientTimeout:
    """Like `asyncio.timeout`, but asks for the peer's slack when the time is up. It also waits once more if this node was
    stalled at that time, because the response may be unread.
    """

    __slots__ = (
        "_base_s",
        "_cancelling",
        "_deadline",
        "_has_expired",
        "_may_excuse",
        "_peer",
        "_task",
        "_timeouts",
        "due",
    )

    def __init__(self, timeouts: Timeouts, peer: NodeId, base_s: float) -> None:
        task = asyncio.current_task(timeouts.loop)
        assert task is not None
        self._task: asyncio.Task[Any] = task
        self._cancelling = task.cancelling()
        self._timeouts = timeouts
        self._peer = peer
        self._base_s = base_s
        self.due = self._deadline = timeouts.loop.time() + base_s
        self._may_excuse = True
        self._has_expired = False

    def __enter__(self) -> None:
        timeouts = self._timeouts
        timeouts.running[self] = None
        if self.due < timeouts.timer_at:
            timeouts.set_timer(self.due)

    def __exit__(
        self, kind: type[BaseException] | None, error: BaseException | None, traceback: TracebackType | None
    ) -> None:
        timeouts = self._timeouts
        del timeouts.running[self]
        if timeouts.is_closed:
            timeouts.close()
        # If the task was also cancelled from outside, that cancellation goes on.
        if self._has_expired and self._task.uncancel() <= self._cancelling and kind is asyncio.CancelledError:
            raise TimeoutError from error

    def extend_or_expire(self, now: float) -> None:
        timeouts, late_s = self._timeouts, now - self.due
        if late_s >= LATE_S and self._may_excuse:
            self._may_excuse = False
            self._deadline = max(self._deadline, now + min(self._base_s, late_s))
        self.due = self._deadline + ROUND_TRIPS * timeouts.slack_s(self._peer)
        if self.due <= now:
            self.due = inf
            timeouts.loop.call_soon(self._expire)  # a task whose response has just arrived goes first

    def _expire(self) -> None:
        if self in self._timeouts.running:
            self._has_expired = True
            self._task.cancel()
