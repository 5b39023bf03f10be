"""Lists the records that wait in schedules, in the order in which they are due and from any point on.

The leaders have them in that order, so the cost of a page does not depend on how many wait.
"""

from __future__ import annotations

from collections import deque
from collections.abc import Iterable, Mapping, Sequence
from heapq import heappop, heappush
from typing import TYPE_CHECKING, Final, NamedTuple

from raftkafka.client.offsets import Row, ask_leaders
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.schedules import (
    LISTED_MAX,
    LISTED_TOTAL_MAX,
    DescribedSchedule,
    DescribeSchedules,
    DescribeSchedulesResponse,
    SchedulePartition,
)
from raftkafka.model.errors import ErrorCode

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

Entry = tuple[int, int]
"""A due time, and an offset in one partition."""
ASKED_MAX: Final = 500
"""The entries of one request."""
SPARE_MAX: Final = 10_000
"""So many records may be listed to save a second request, which a leader of release 0.6.0 cannot read."""


class NextRecord(NamedTuple):
    """A record that waits. Records sort in the order in which they are due."""

    due_ms: int
    place: TopicPartition
    offset: int
    refusal: str | None = None


class DueOrder:
    """Merges the lists of these partitions, from the due time `from_ms` on, and behind the record `after`."""

    def __init__(
        self, admin: Admin, places: Iterable[TopicPartition], *, from_ms: int = 0, after: NextRecord | None = None
    ) -> None:
        self._admin = admin
        self._starts = {each: max((from_ms, 0), _behind(after, each)) for each in places}
        """Where the next request begins, for each partition that may have more records."""
        self._listed: dict[TopicPartition, deque[NextRecord]] = {}
        self._heads: list[NextRecord] = []
        """A heap with the first listed record of each partition."""
        self._drained = list(self._starts)
        """The partitions that must be asked before the next record is known."""
        self._limits: dict[TopicPartition, int] = {}

    async def take(self, count: int) -> list[NextRecord]:
        """The next records. There are fewer than `count` only at the end. Raises ApiError."""
        taken: list[NextRecord] = []
        while len(taken) < count:
            if self._drained:
                await self._refill(count)
            if not self._heads:
                break
            taken.append(record := heappop(self._heads))
            if listed := self._listed[record.place]:
                heappush(self._heads, listed.popleft())
            elif record.place in self._starts:
                self._drained.append(record.place)
        return taken

    async def _refill(self, count: int) -> None:
        """Each partition is asked for at least twice its share at first, and for twice as many each further time."""
        places, self._drained = self._drained, []
        share = max(count // len(self._starts), self._limits.get(places[0], 1))
        wanted = max(2 * share, min(count, SPARE_MAX // len(places)))
        limit = max(1, min(wanted, LISTED_MAX, LISTED_TOTAL_MAX // len(places)))
        found = await _listed_from(self._admin, {each: self._starts[each] for each in places}, limit)
        for place, described in found.items():
            listed = deque([NextRecord(each.due_ms, place, each.offset, each.refusal) for each in described.next])
            self._listed[place], self._limits[place] = listed, limit
            if len(listed) < limit:
                del self._starts[place]
            else:
                self._starts[place] = _behind(listed[-1], place)
            if listed:
                heappush(self._heads, listed.popleft())


async def which_wait(admin: Admin, place: TopicPartition, entries: Sequence[Entry]) -> set[Entry]:
    """Those of these records that are neither delivered nor cancelled. Raises ApiError."""
    waiting: set[Entry] = set()
    left = list(entries)

    def request(rows: Sequence[Row[int]]) -> DescribeSchedules:
        return DescribeSchedules(partitions=tuple([_row(rows[0], each) for each in left[:ASKED_MAX]]), limit=1)

    def answers(response: DescribeSchedulesResponse) -> tuple[DescribedSchedule]:
        waiting.update((each.due_ms, each.offset) for row in response.partitions for each in row.next)
        return (max(response.partitions, key=lambda row: row.error_code is not ErrorCode.NONE),)

    while left:
        await ask_leaders(admin._router, {place: 0}, request, answers, timeout_s=admin._timeout_s)
        del left[:ASKED_MAX]
    return waiting.intersection(entries)


async def _listed_from(
    admin: Admin, starts: Mapping[TopicPartition, Entry], limit: int
) -> dict[TopicPartition, DescribedSchedule]:
    entries = list(starts.values())

    def request(rows: Sequence[Row[int]]) -> DescribeSchedules:
        return DescribeSchedules(partitions=tuple([_row(each, entries[each[3]]) for each in rows]), limit=limit)

    numbers = {place: at for at, place in enumerate(starts)}
    return await ask_leaders(admin._router, numbers, request, lambda each: each.partitions, timeout_s=admin._timeout_s)


def _row(row: Row[int], start: Entry) -> SchedulePartition:
    return SchedulePartition(topic_id=row[0], partition=row[1], from_due_ms=start[0], from_offset=start[1])


def _behind(record: NextRecord | None, place: TopicPartition) -> Entry:
    """The first entry of `place` that sorts behind the record."""
    if record is None:
        return 0, 0
    if place == record.place:
        return record.due_ms, record.offset + 1
    return record.due_ms + (place < record.place), 0
