"""Lets the batches of all busy producers share one round of replication (docs/design/replication.md).

A follower's fetch commits the previous round, and the producers that get their responses send again at once.
A leader that answered the fetch immediately would just miss these batches. The producers would then form two groups
that take turns, and each batch would wait for two rounds. So the leader waits until it has as many new appends as were
uncommitted when the fetch arrived.

Invariant: only responses wait, never the progress that a fetch reports. Waits are suspended for growing times unless
they prove useful, because they would only delay producers that send at their own pace.

Such producers are delayed by one trial wait every five seconds. Nothing is gathered with `replica.selector.class`, or
for a follower that is behind. Large batches gain nothing: their cost is in copying and in the page cache.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Final

from raftkafka.broker.fetch.lane import Lane
from raftkafka.model.ids import NodeId
from raftkafka.storage.replica.uncommitted import Backlog

ROUND_MIN_S: Final = 0.001
"""The resolution of the loop's timers. Nothing waits while rounds are shorter."""
QUIET_ROUNDS: Final = 2
"""A wait ends if nothing is appended or committed for the time of this many rounds."""
WAIT_MAX_S: Final = 0.05
APPENDS_MIN: Final = 2
"""A lone append has nothing to share its round with."""
UNCOMMITTED_MAX_BYTES: Final = 1 << 20
"""A larger round costs mostly for its bytes, and these move faster if the leader and its followers work side by side."""
LATE_SHARE: Final = 1 / 8
"""A wait was in vain if a larger share of the appends still comes during the round."""
PAUSES_S: Final = (0, 0, 0, *[0.02 * 2**step for step in range(9)])
"""The time without waits after a wait in vain, by the number of such waits."""
USEFUL_PER_MISS: Final = 4
"""This many useful waits make up for one in vain."""


class Gathering(Lane):
    """The lane of the followers' fetches. While it gathers appends, it keeps the work that it is given."""

    __slots__ = (
        "_answered",
        "_backlog",
        "_is_on_trial",
        "_kept",
        "_loop",
        "_misses",
        "_paused_until",
        "_round_s",
        "_timer",
    )  # fmt: skip

    def __init__(self, start: Callable[[Callable[[], None]], object], backlog: Backlog) -> None:
        super().__init__(start)
        self._backlog = backlog
        self._loop = asyncio.get_running_loop()
        self._answered: dict[NodeId, tuple[int, float]] = {}
        """For each follower, `Backlog.appended` and the time at its last response."""
        self._round_s = 0.0
        """The average time from a response to the follower's next fetch."""
        self._kept: list[Callable[[], None]] = []
        self._timer: asyncio.TimerHandle | None = None
        self._is_on_trial = False
        """The round in flight was gathered, and its commit will show whether that was useful."""
        self._misses = 0.0
        self._paused_until = 0.0

    @property
    def is_gathering(self) -> bool:
        return self._timer is not None

    def add(self, work: Callable[[], None]) -> None:
        if self._timer is None:
            super().add(work)
        else:
            self._kept.append(work)

    def note_answer(self, follower: NodeId) -> None:
        self._answered[follower] = self._backlog.appended, self._loop.time()

    def delays(self, follower: NodeId, uncommitted: int) -> bool:
        """Whether the response to a follower that keeps up should wait in this lane.

        `uncommitted` is `Backlog.appends` before the progress of the fetch was noted.
        """
        backlog, now = self._backlog, self._loop.time()
        if uncommitted < APPENDS_MIN or (answered := self._answered.get(follower)) is None:
            return False
        unsent = backlog.appended - answered[0]
        # One stall must not lengthen the waits much.
        self._round_s += (min(now - answered[1], 2 * (self._round_s + ROUND_MIN_S)) - self._round_s) / 8
        if self._is_on_trial and backlog.appends < uncommitted:
            self._judge(is_useful=unsent <= uncommitted * LATE_SHARE)
        if self._timer is not None:
            return True
        if (
            unsent >= uncommitted
            or now < self._paused_until
            or self._round_s < ROUND_MIN_S
            or backlog.size_bytes > UNCOMMITTED_MAX_BYTES
        ):
            return False
        backlog.alarm_at, backlog.alarm = answered[0] + uncommitted, self._on_enough
        self._watch(WAIT_MAX_S)
        return True

    def _watch(self, left_s: float) -> None:
        backlog, step_s = self._backlog, min(QUIET_ROUNDS * self._round_s, left_s)
        self._timer = self._loop.call_later(
            step_s, self._on_timer, (backlog.appended, backlog.appends), left_s - step_s
        )

    def _on_enough(self) -> None:
        self._is_on_trial = True
        self._release()

    def _on_timer(self, before: tuple[int, int], left_s: float) -> None:
        if left_s >= ROUND_MIN_S and before != (self._backlog.appended, self._backlog.appends):
            self._watch(left_s)
            return
        self._judge(is_useful=False)
        self._release()

    def _judge(self, *, is_useful: bool) -> None:
        self._is_on_trial = False
        if is_useful:
            self._misses = max(0, self._misses - 1 / USEFUL_PER_MISS)
        else:
            self._paused_until = self._loop.time() + PAUSES_S[int(self._misses)]
            self._misses = min(self._misses + 1, len(PAUSES_S) - 1)

    def _release(self) -> None:
        if self._timer is not None:
            self._timer.cancel()
        kept, self._kept, self._timer, self._backlog.alarm_at = self._kept, [], None, -1
        for work in kept:
            super().add(work)
