"""The uncommitted end of a leader's log, kept in memory for its followers.

Layer 2. Followers ask for every append right after it was made. One copy then replaces a read and a checksum for each of
them. Invariants: a tail holds only consecutive appends. All tails of a node together stay
within `TailMemory`; a follower that misses the tail reads the log.
"""

from __future__ import annotations

from bisect import bisect_left, bisect_right
from collections.abc import Callable
from itertools import accumulate
from typing import Final

from raftkafka.ports.disk import Bytes

MEMORY_BYTES: Final = 32 << 20
APPEND_OVERHEAD_BYTES: Final = 100
"""What an append takes in a tail besides its bytes."""


class TailMemory:
    """What the tails of a node hold together, and the bytes that they may still take."""

    __slots__ = ("alarm", "alarm_at", "appended", "appends", "free_bytes", "size_bytes")

    def __init__(self, size_bytes: int = MEMORY_BYTES) -> None:
        self.size_bytes = self.free_bytes = size_bytes
        self.appends = 0
        """The appends that the tails hold now."""
        self.appended = 0
        """The appends that they have ever taken."""
        self.alarm_at = -1
        self.alarm: Callable[[], None] = lambda: None
        """Called when `appended` reaches `alarm_at`, in the middle of an append. It must only schedule work."""


class LogTail:
    """The appends of one leadership that are not committed yet."""

    __slots__ = ("_appends", "_memory", "_next_offset", "_starts")

    def __init__(self, memory: TailMemory) -> None:
        self._memory = memory
        self._appends: list[bytes] = []
        self._starts: list[int] = []
        self._next_offset = -1

    def add(self, records: Bytes, first_offset: int, next_offset: int) -> None:
        """Copy the log's newest append. Without memory the tail is emptied, because its followers are far behind."""
        if first_offset != self._next_offset:
            self.clear()  # a follower would take a gap for the work of compaction
        self._next_offset = next_offset
        memory = self._memory
        free_bytes = memory.free_bytes - len(records) - APPEND_OVERHEAD_BYTES
        if free_bytes < 0:
            self.clear()
            return
        memory.free_bytes = free_bytes
        self._appends.append(bytes(records))
        self._starts.append(first_offset)
        memory.appends += 1
        memory.appended += 1
        if memory.appended == memory.alarm_at:
            memory.alarm()

    def since(self, offset: int, max_bytes: int) -> tuple[list[bytes], int]:
        """The appends from `offset` on that fit in `max_bytes`, and their size. Empty unless one begins at `offset`."""
        starts = self._starts
        at = bisect_left(starts, offset)
        if at == len(starts) or starts[at] != offset:
            return [], 0
        appends = self._appends[at:]
        size = sum(map(len, appends))
        if size <= max_bytes:
            return appends, size
        del appends[bisect_right(list(accumulate(map(len, appends))), max_bytes) :]
        return appends, sum(map(len, appends))

    def drop_below(self, offset: int) -> None:
        """Forget the appends that begin below `offset`."""
        if count := bisect_left(self._starts, offset):
            memory = self._memory
            memory.appends -= count
            memory.free_bytes += sum(map(len, self._appends[:count])) + count * APPEND_OVERHEAD_BYTES
            del self._appends[:count], self._starts[:count]

    def clear(self) -> None:
        self.drop_below(1 << 63)
