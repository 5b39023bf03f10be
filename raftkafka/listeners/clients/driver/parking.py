"""The wait of a fetch that stays in its receive buffer. Layer 4.

Invariant: a parked frame has had no effect that a repetition would not have. So it is simply offered again when it is
woken, and the dispatch can take it over at any time, with the rest of its wait.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable

from raftkafka.replica.waiters import WAIT_MAX_S


class Parking:
    """The state of a connection's first frame. `offer_again` must not serve the frame within the call.

    It implements `purgatory.Watcher`. Its owner resets `is_waiting` with each offer, and `since` when the frame is
    consumed.
    """

    __slots__ = (
        "_deadline", "_loop", "_offer_again", "_on_end", "_timer", "_timer_at", "is_over", "is_waiting", "since",
    )  # fmt: skip

    def __init__(self, offer_again: Callable[[], None]) -> None:
        self._offer_again = offer_again
        self._on_end: Callable[[], None] | None = None
        self._loop = asyncio.get_running_loop()
        self._timer: asyncio.TimerHandle | None = None
        self._deadline = self._timer_at = 0.0
        self.since: float | None = None
        """When the frame was first parked. None if it has not been."""
        self.is_waiting = False
        """True from parking until the frame is woken or offered again."""
        self.is_over = False
        """True once the frame has waited as long as it may."""

    def park(self, now: float, wait_ms: int, on_end: Callable[[], None]) -> None:
        """A frame that is parked again keeps its deadline. `on_end` is called once either way has consumed it."""
        self.is_waiting = True
        if self.since is None:
            self.since, self._on_end = now, on_end
            self._deadline = now + min(wait_ms / 1000, WAIT_MAX_S)
            if self._timer is None or self._deadline < self._timer_at:
                self._set_timer()

    def end(self) -> None:
        """The frame is consumed. The timer runs on: most waits end early, and one timer then serves many of them."""
        self.since = None
        self.is_waiting = self.is_over = False
        if (on_end := self._on_end) is not None:
            self._on_end = None
            on_end()

    def news(self, *, urgent: bool = True) -> None:
        if urgent and self.is_waiting:
            self.is_waiting = False
            self._offer_again()

    def release(self) -> None:
        self.end()
        if self._timer is not None:
            self._timer.cancel()
        del self._offer_again, self._timer

    def _set_timer(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        self._timer_at = self._deadline
        self._timer = self._loop.call_at(self._deadline, self._on_timer)

    def _on_timer(self) -> None:
        self._timer = None
        if self.since is None:
            return
        if self._deadline > self._timer_at:
            self._set_timer()
        else:
            self.is_over = True
            self.news()
