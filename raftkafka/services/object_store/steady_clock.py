"""A wall clock for deletions, which does not follow a jump ahead until that has lasted.

It compares the node's wall clock with the event loop's clock, which never jumps. So it knows only the jumps since the
node's start. Invariant: it is never ahead of the wall clock.
"""

from __future__ import annotations

import asyncio
from math import ceil
from typing import Final, NamedTuple, Protocol, runtime_checkable

from raftkafka.model.ids import TimestampMs
from raftkafka.ports.clock import Clock

SLACK_MS: Final = 5_000
"""A smaller step is an ordinary correction, and counts at once."""
WAIT_MS: Final = 24 * 3_600_000
"""A larger one counts after this long. The clock may have been behind, or the host suspended."""


@runtime_checkable
class _Movable(Protocol):
    """The clock of a test cluster, whose jumps stand for time that has passed."""

    @property
    def moved_ms(self) -> int: ...


def is_test_clock(clock: Clock) -> bool:
    """Whether the node belongs to a test cluster, which moves its clock on purpose."""
    return isinstance(clock, _Movable)


class Jump(NamedTuple):
    """A jump of the wall clock that does not count yet."""

    ahead_ms: int
    left_ms: int
    """The time until it counts."""

    def explain(self) -> str:
        """The cause and the remedy, for the operator."""
        return (
            f"the clock has jumped ahead by {self.ahead_ms // 1000} s, and retention follows it in "
            f"{ceil(self.left_ms / 3_600_000)} h; if it is wrong, correct it before then, and before this node restarts"
        )


class SteadyClock:
    """Implements `ports.clock.Clock`. During a jump it goes on from the time before."""

    def __init__(self, wall: Clock) -> None:
        self._wall = wall
        self._movable = wall if isinstance(wall, _Movable) else None
        self._loop_time = asyncio.get_running_loop().time
        self._trusted_ms = self._offset_ms()
        """The offset of the wall clock that counts."""
        self._jumped_ms = self._trusted_ms
        """Its offset after the last jump."""
        self._jumped_at_ms = 0

    def moved_ms(self) -> int:
        """How far a test cluster has moved its clock, and otherwise 0."""
        return 0 if self._movable is None else self._movable.moved_ms

    def elapsed_ms(self) -> int:
        """Milliseconds since an arbitrary moment. Only differences have a meaning."""
        return int(self._loop_time() * 1000) + self.moved_ms()

    def now_ms(self) -> TimestampMs:
        """Milliseconds since the epoch, without a jump ahead that is recent."""
        wall_ms = self._wall.now_ms()  # It is read first, so that the check sees every jump that it has.
        if self.jump() is None:
            return wall_ms
        return TimestampMs(self.elapsed_ms() + self._trusted_ms)

    def jump(self) -> Jump | None:
        """How far the wall clock is ahead of this one, if it is."""
        offset_ms = self._offset_ms()
        if offset_ms > self._jumped_ms + SLACK_MS:
            self._jumped_at_ms = self.elapsed_ms()  # A further jump waits for its own time.
        self._jumped_ms = offset_ms

        ahead_ms = offset_ms - self._trusted_ms
        left_ms = self._jumped_at_ms + WAIT_MS - self.elapsed_ms()
        if ahead_ms > SLACK_MS and left_ms > 0:
            return Jump(ahead_ms=ahead_ms, left_ms=left_ms)
        # An offset from before a jump back still counts, so the correction of such a jump is not held up.
        self._trusted_ms = max(self._trusted_ms, offset_ms)
        return None

    def _offset_ms(self) -> int:
        return self._wall.now_ms() - self.elapsed_ms()
