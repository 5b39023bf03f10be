"""Counts the appends that wait for followers, so that a leader can gather them into rounds. Pure.

See docs/design/replication.md.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable


class Backlog:
    """The uncommitted appends of all replicated partitions that a node leads."""

    __slots__ = ("alarm", "alarm_at", "appended", "appends", "size_bytes")

    def __init__(self) -> None:
        self.appends = self.size_bytes = 0
        self.appended = 0
        """The appends that it has ever had."""
        self.alarm_at = -1
        self.alarm: Callable[[], None] = lambda: None
        """Called when `appended` reaches `alarm_at`, in the middle of an append. It must only schedule work."""


class Uncommitted:
    """One leadership's part of the backlog. `bytes_in` is the partition's running total."""

    __slots__ = ("_backlog", "_ends", "_totals")

    APPENDS_MAX = 1_000
    """Further appends count as a part of the last one. With acks=1, nothing else bounds their number."""

    def __init__(self, backlog: Backlog, bytes_in: int) -> None:
        self._backlog = backlog
        self._ends: list[int] = []
        self._totals = [bytes_in]

    def add(self, end_offset: int, bytes_in: int) -> None:
        backlog = self._backlog
        backlog.size_bytes += bytes_in - self._totals[-1]
        if len(self._ends) >= self.APPENDS_MAX:
            self._ends[-1], self._totals[-1] = end_offset, bytes_in
        else:
            self._ends.append(end_offset)
            self._totals.append(bytes_in)
            backlog.appends += 1
        backlog.appended += 1
        if backlog.appended == backlog.alarm_at:
            backlog.alarm()

    def commit(self, high_watermark: int) -> None:
        if count := bisect_right(self._ends, high_watermark):
            self._backlog.appends -= count
            self._backlog.size_bytes -= self._totals[count] - self._totals[0]
            del self._ends[:count], self._totals[:count]
