"""Merges prefetched records of several partitions by timestamp, forwards or backwards. Pure.

Within a partition, records stay in offset order. Producers may set timestamps, and one wrong timestamp must not hold
back the records after it. A record is therefore due as soon as any later record in `ahead` is due, and a lane is
refilled before its last record is taken.
"""

from __future__ import annotations

import heapq
from bisect import bisect_right
from collections import deque
from collections.abc import Sequence
from itertools import accumulate
from typing import Final

from raftkafka.client.types import TopicPartition
from raftkafka.console.api.contents import Message, shown_bytes
from raftkafka.record.cursor import weight
from raftkafka.record.iterate import Record

WINDOW_FIRST: Final = 8
"""Small, because nothing is known of the size of the records yet."""
WINDOW_MAX: Final = 1_000
AHEAD_RECORDS_MAX: Final = 4_000
"""The total over all lanes, unless there are more lanes than this."""
AHEAD_BYTES_MAX: Final = 8_000_000
"""The total over all lanes, unless a record exceeds its lane's share."""
_GROWTH: Final = 4
_GAP_MAX: Final = 4 * WINDOW_MAX
"""The most offsets whose records are kept. A larger window only searches for the end of a gap, as a restore leaves one."""
_DATES_MS: Final = range(1, 10**13)
"""Any other timestamp, such as -1 or one in nanoseconds, makes no record before it due."""


class Seen:
    """A scanned record. `message` is None if it does not match the search; if `is_undecoded`, that is not certain."""

    __slots__ = ("due", "is_undecoded", "message", "offset", "shown_bytes", "size")

    def __init__(self, record: Record, message: Message | None, *, is_undecoded: bool = False) -> None:
        self.offset = record.offset
        self.due = record.timestamp_ms
        self.size = weight(record)
        self.message = message
        self.is_undecoded = is_undecoded
        self.shown_bytes = 0 if message is None else shown_bytes(message)


class Lane:
    """One partition between `place`, from where a later request continues, and `end`. Backwards, both are exclusive upper bounds."""

    def __init__(self, partition: TopicPartition, *, start: int, end: int, step: int, lanes: int) -> None:
        self.partition = partition
        self.end = end
        self.ahead: deque[Seen] = deque()
        self._place = start
        self._read_to = start
        self._step = step
        self._gap_limit = end
        """The gap that the lane is crossing reaches no further."""
        self._most = max(1, min(WINDOW_MAX, AHEAD_RECORDS_MAX // lanes))
        self._most_bytes = AHEAD_BYTES_MAX // lanes
        self._window = min(WINDOW_FIRST, self._most)

    @property
    def place(self) -> int:
        return self._place if self.ahead else self._read_to

    @property
    def is_low(self) -> bool:
        """Whether the lane needs a refill: its buffer is nearly empty and more records remain."""
        return self._read_to != self.end and len(self.ahead) <= min(self._window, self._most) // 8

    @property
    def has_room(self) -> bool:
        return self._read_to != self.end and len(self.ahead) <= self._most // 2

    @property
    def is_searching(self) -> bool:
        """Whether `window()` may have too many records. Call `end_gap` with the first ones, in place of `add`."""
        return self._window > _GAP_MAX

    def end_gap(self, seen: Sequence[Seen]) -> None:
        """Forwards, the gap ends with these records. Backwards, later ones may follow, so the search goes on by halves."""
        if self._step > 0:
            self._read_to, self._window = seen[0].offset, min(WINDOW_FIRST, self._most)
        else:
            self._gap_limit = seen[-1].offset
            self._window = self._half_of_gap()

    def _half_of_gap(self) -> int:
        return max(_GAP_MAX, abs(self._gap_limit - self._read_to) // 2)

    def window(self) -> tuple[int, int]:
        """The half-open offset range to read next."""
        to = self._read_to + self._step * self._window
        return (self._read_to, min(to, self.end)) if self._step > 0 else (max(to, self.end), self._read_to)

    def narrow(self, seen: Sequence[Seen]) -> None:
        """The first records of `window()` are far larger than expected. Forwards, the window now ends with them."""
        if self._step > 0:
            self._window = seen[-1].offset + 1 - self._read_to
        else:
            low, high = self.window()
            self._window = max(1, min(len(seen), (high - low) // 2))

    def add(self, seen: Sequence[Seen]) -> None:
        """Add all records of `window()`, given in offset order. Those beyond the lane's share of bytes are read again."""
        low, high = self.window()
        nearest = seen if self._step > 0 else seen[::-1]
        kept = 1 + bisect_right(list(accumulate([each.shown_bytes for each in nearest])), self._most_bytes)
        if kept < len(seen):
            nearest = nearest[:kept]
            low, high = nearest[-1].offset, nearest[-1].offset + 1
        if not self.ahead:
            self._place = self._read_to
        self._read_to = high if self._step > 0 else low
        self.ahead.extend(nearest)
        due = None
        for each in reversed(self.ahead):
            if each.due in _DATES_MS:
                due = each.due if due is None else min(due, each.due) if self._step > 0 else max(due, each.due)
            each.due = each.due if due is None else due
        if seen:
            fitting = self._most_bytes * len(seen) // (1 + sum([max(each.size, each.shown_bytes) for each in seen]))
            self._window = max(1, min(self._window * _GROWTH, self._most, fitting))
            self._gap_limit = self.end
        else:
            self._window = min(self._window * _GROWTH, self._half_of_gap())

    def take(self) -> Seen:
        seen = self.ahead.popleft()
        self._place = seen.offset + 1 if self._step > 0 else seen.offset
        return seen


class Merge:
    """The order of the lanes' first records. It lasts across refills, because a topic may have thousands of lanes."""

    def __init__(self, *, step: int) -> None:
        self._step = step
        self._heap: list[tuple[int, int, Lane]] = []

    def note(self, lane: Lane) -> None:
        """Call after a refill, which may make the lane's first record due earlier."""
        if lane.ahead:
            heapq.heappush(self._heap, (self._step * lane.ahead[0].due, self._step * lane.partition.partition, lane))

    def take(self) -> tuple[Lane, Seen] | None:
        """The next record by timestamp, then by partition. No lane may be low."""
        while self._heap:
            due, _, lane = heapq.heappop(self._heap)
            if lane.ahead and due == self._step * lane.ahead[0].due:  # otherwise a newer entry has replaced this one
                seen = lane.take()
                self.note(lane)
                return lane, seen
        return None
