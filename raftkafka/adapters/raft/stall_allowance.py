"""Turns the stalls of a node into extra time for the timeouts that concern it (docs/design/raft.md).

Pure: times are the loop's clock in seconds. Invariants: a single stall, however long, adds no time; the slack
never exceeds `FACTOR * STALL_MAX_S`; it returns to zero when the stalls end.

A second stall soon after the first sets the slack to twice the shorter of the two. Further stalls at most double it.
"""

from __future__ import annotations

import math
from collections import deque
from typing import Final

FACTOR: Final = 2
"""A request and its response may each wait for one stall."""
STALL_MAX_S: Final = 10.0
RECURRENCE_S: Final = 2.0
"""Two stalls are a pattern if the node ran for at most this long, or for twice the shorter stall, between them."""
HOLD_S: Final = 10.0
"""A slack lasts for this long plus its own length, unless another stall renews it."""


class StallAllowance:
    """The allowance for one node's stalls: the slack, in seconds, that is added to its timeouts.

    Stalls below `stall_min_s` are ordinary jitter.
    """

    def __init__(self, *, stall_min_s: float) -> None:
        self._stall_min_s = stall_min_s
        self._last_s = 0.0
        self._last_at = -math.inf
        self._held: deque[tuple[float, float]] = deque()
        """Pairs of a slack and its end. The slacks decrease and the ends increase."""

    def stalled(self, stall_s: float, now: float) -> None:
        """Note a stall that has just ended. It counts only as far as earlier stalls confirm it."""
        if stall_s < self._stall_min_s:
            return
        ran_s = now - stall_s - self._last_at
        repeated_s = min(stall_s, self._last_s)
        if ran_s > max(RECURRENCE_S, 2 * repeated_s):
            repeated_s = 0.0
        self._last_s, self._last_at = stall_s, now
        slack_s = FACTOR * min(stall_s, max(repeated_s, self.slack_s(now)), STALL_MAX_S)
        if not slack_s:
            return
        while self._held and self._held[-1][0] <= slack_s:
            self._held.pop()
        until = now + HOLD_S + slack_s
        if not self._held or until > self._held[-1][1]:
            self._held.append((slack_s, until))

    def slack_s(self, now: float) -> float:
        while self._held and self._held[0][1] <= now:
            self._held.popleft()
        return self._held[0][0] if self._held else 0.0
