"""The partitions that a follower leaves out of its fetches for a while. Pure."""

from __future__ import annotations

import heapq
from collections.abc import Iterator

from raftkafka.model.ids import TopicIdPartition


class Pauses:
    """No operation scans the paused partitions. Times are seconds of one monotonic clock."""

    __slots__ = ("_ends", "_until")

    def __init__(self) -> None:
        self._until: dict[TopicIdPartition, float] = {}
        self._ends: list[tuple[float, TopicIdPartition]] = []  # a heap, which also has pauses that were ended early

    def __len__(self) -> int:
        return len(self._until)

    def __contains__(self, key: TopicIdPartition) -> bool:
        return key in self._until

    def begin(self, key: TopicIdPartition, *, until: float) -> None:
        self._until[key] = until
        heapq.heappush(self._ends, (until, key))

    def end(self, key: TopicIdPartition) -> None:
        if self._until.pop(key, None) is not None and not self._until:
            self._ends.clear()

    def next_end(self) -> float:
        """No pause ends before this time."""
        return self._ends[0][0] if self._ends else float("inf")

    def take_ended(self, now: float) -> Iterator[TopicIdPartition]:
        while self.next_end() <= now:
            until, key = heapq.heappop(self._ends)
            if self._until.get(key) == until:
                self.end(key)
                yield key
