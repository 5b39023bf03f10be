"""Busy polling: between two frames, either end of a connection polls briefly before it sleeps.

Waking a sleeping process costs the sender 20 to 30 µs for the inter-processor interrupt, more on a virtual machine, and
the receiver resumes with cold caches. That exceeds the whole cost of a small request. So a loop that expects the next
frame soon polls its sockets for up to `max_s` instead of sleeping. Seastar (`--idle-poll-time-us`) and Linux guests
(`guest_halt_poll_ns`) do the same, both for 200 µs.

Invariants: polling delays nothing, because each poll is an ordinary loop turn. A loop without traffic never polls. A
miss costs at most `max_s` of CPU time, and polling continues only while three of four frames arrive in time, apart from
increasingly rare trials. Other runnable processes on the core go first; the loop then sleeps and counts a miss.

A node does not poll after a request that took over 10 ms, such as a fetch that waited. Each poll calls `sched_yield`,
and the loop sleeps if another process runs for 100 µs. A lower threshold would react to every commit of a file system's
journal. Polling for 500 µs on nodes would gain another 10% with `log.flush.policy=group`, but would keep lightly loaded
nodes busy.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Final

MISSED: Final = 3
"""One miss outweighs this many hits."""

SCORE_MAX: Final = 8
SCORE_MIN: Final = -8

WAKING_S: Final = 150e-6
"""The wake-up delay when both sides sleep. A frame that is late by less might arrive in time with polling, so it is
worth a trial.
"""

LATE_NEEDED_MAX: Final = 64
"""The maximum number of slightly late frames between trials, after trials have failed."""

SHARED_S: Final = 100e-6
"""A yield that takes this long means that the core is shared. It takes 1 µs on a free core, and tens of µs when the
kernel handles a disk interrupt or a journal commit.
"""


class BusyPoll:
    """The polling state of an event loop, or of a part of it. `now` returns seconds and is finer than the loop's clock.

    Call `rest` when all input is handled, and `woke` when input arrives. In between, for at most `max_s`, `call_soon`
    keeps the loop turning, and `give_way` lets other processes run (sched_yield).
    """

    __slots__ = (
        "_call_soon",
        "_give_way",
        "_late",
        "_late_needed",
        "_max_s",
        "_now",
        "_polling",
        "_rested_at",
        "_resting",
        "_score",
        "_until",
    )

    def __init__(
        self,
        *,
        max_s: float,
        call_soon: Callable[[Callable[[], None]], object],
        now: Callable[[], float],
        give_way: Callable[[], object],
    ) -> None:
        self._max_s = max_s
        self._call_soon = call_soon
        self._now = now
        self._give_way = give_way
        self._polling = False
        """True while a poll is scheduled."""
        self._resting = False
        self._rested_at = 0.0
        self._until = 0.0
        """The polling deadline; 0 if the loop is busy or went to sleep without polling."""
        self._score = 0
        """Above 0 while the next frame is likely to come in time."""
        self._late = 0
        self._late_needed = 1
        """This many slightly late frames during sleep count as one hit. It doubles whenever a frame is late despite
        polling.
        """

    def rest(self) -> None:
        self._resting = True
        self._rested_at = now = self._now()
        if self._score > 0:
            self._until = now + self._max_s
            if not self._polling:
                self._call_soon(self._look)
                self._polling = True

    def woke(self) -> None:
        if not self._resting:
            return  # a continuation of the previous input
        gap_s = self._now() - self._rested_at
        awake = self._until > 0
        self._resting = False
        self._until = 0.0
        if gap_s < self._max_s:
            self._hit()
            if awake:
                self._late_needed = 1
        elif awake or gap_s >= self._max_s + WAKING_S:
            self._miss()
            if awake:
                self._late_needed = min(LATE_NEEDED_MAX, 2 * self._late_needed)
        else:
            self._late += 1
            if self._late >= self._late_needed:
                self._late = 0
                self._hit()

    def _hit(self) -> None:
        if self._score < SCORE_MAX:
            self._score += 1

    def _miss(self) -> None:
        self._score = max(SCORE_MIN, self._score - MISSED)

    def _look(self) -> None:
        self._polling = False
        now = self._now()
        if now < self._until:
            self._give_way()
            if self._now() - now >= SHARED_S:
                self._miss()
                return
            self._call_soon(self._look)
            self._polling = True
