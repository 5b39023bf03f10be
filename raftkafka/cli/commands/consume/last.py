"""Finds the records of `rk consume --last`.

Invariant: the result holds a suffix of each partition, in offset order. Timestamps only decide between partitions.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Mapping, Sequence
from heapq import merge
from itertools import islice, repeat
from typing import Final

from raftkafka.client.consumer.consumer import Consumer
from raftkafka.client.types import TopicPartition
from raftkafka.record.iterate import Record

_GROWTH: Final = 8
_POLL_MS: Final = 20
FETCH_WAIT_MS: Final = 50
"""For the consumer. A window that reaches the end of a log delays the next one by this."""


class _Tail:
    """The search for the last `count` records of one partition, backwards from `stop`.

    Markers, compaction and restores leave offsets without records, so the window grows. After a long gap it may cover the
    whole log. Such a window is given up after its first records, and the rest is searched by halves.
    """

    def __init__(self, count: int, earliest: int, stop: int) -> None:
        self.newest_first: list[Record] = []
        self.stop = stop
        self._count = count
        self._floor = earliest
        """No wanted record is below this offset."""
        self._is_halving = False
        self._window = count
        self._found = deque[Record](maxlen=count)
        self._seen = 0

    @property
    def is_done(self) -> bool:
        return self.stop <= self._floor or len(self.newest_first) >= self._count

    @property
    def start(self) -> int:
        return max(self._floor, self.stop - self._window)

    def add(self, records: Sequence[Record]) -> None:
        inside = [each for each in records if each.offset < self.stop]
        self._found += inside
        self._seen += len(inside)

    def wants_more(self, position: int) -> bool:
        return position < self.stop and self._seen <= self._count * _GROWTH

    def end_window(self, position: int) -> None:
        if position >= self.stop:
            self.newest_first += reversed(self._found)
            self.stop = self.start
        else:
            self._floor, self._is_halving = self._found[0].offset, True
        self._window *= _GROWTH
        if self._is_halving:
            self._window = max(self._count * _GROWTH, (self.stop - self._floor) // 2)
        self._found.clear()
        self._seen = 0


async def last_records(
    consumer: Consumer, count: int, ends: Mapping[TopicPartition, int]
) -> list[tuple[TopicPartition, Record]]:
    """The last `count` records before `ends`, oldest first."""
    earliest = await consumer.beginning_offsets(ends)
    tails = {each: _Tail(count, earliest[each], end) for each, end in ends.items()}
    while reading := {each: tail for each, tail in tails.items() if not tail.is_done}:
        consumer.assign(reading)
        for each, tail in reading.items():
            consumer.seek(each, tail.start)
        while reading:
            consumer.assign(reading)
            for each, records in (await consumer.poll(_POLL_MS)).items():
                reading[each].add(records)
            for each, tail in list(reading.items()):
                if not tail.wants_more(position := await consumer.position(each)):
                    reading.pop(each).end_window(position)
    merged = merge(
        *[zip(repeat(each), tail.newest_first) for each, tail in tails.items()], key=lambda pair: -pair[1].timestamp_ms
    )
    return list(islice(merged, count))[::-1]
