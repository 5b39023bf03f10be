"""Reads and searches messages of several partitions in timestamp order, forwards or backwards.

A read is bounded by records and bytes scanned, response size and time. Whichever limit ends it, the results have no
gaps, and a later request can resume at the returned positions. Records are examined in portions.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from raftkafka.client.consumer.marking import MarkingConsumer
from raftkafka.client.offsets import ROWS_MAX
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.contents import Message
from raftkafka.console.lanes import AHEAD_BYTES_MAX, Lane, Merge, Seen
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.record.cursor import Cursor, Wanted

SCANNED_RECORDS_MAX: Final = 10_000
SCANNED_BYTES_MAX: Final = 20_000_000
TIME_MAX_S: Final = 8.0
_POLL_MS: Final = 50
_ROUND: Final = 200


async def in_pieces[T](
    look_up: Callable[[Sequence[TopicPartition]], Awaitable[dict[TopicPartition, T]]],
    partitions: Sequence[TopicPartition],
) -> dict[TopicPartition, T]:
    """The client goes through all partitions of a call without yielding, and here it runs on the node's loop."""
    found: dict[TopicPartition, T] = {}
    for at in range(0, len(partitions), ROWS_MAX):
        found |= await look_up(partitions[at : at + ROWS_MAX])
    return found


@dataclass(slots=True)
class Budget:
    """The remaining scan and response limits."""

    records: int
    answer_bytes: int
    until: float
    scanned: int = 0
    scanned_bytes: int = 0
    undecoded: int = 0
    found: list[Message] = field(default_factory=list)

    def spent(self) -> bool:
        return (
            self.records <= 0
            or self.answer_bytes <= 0
            or self.scanned >= SCANNED_RECORDS_MAX
            or self.scanned_bytes >= SCANNED_BYTES_MAX
        )

    def look_at(self, seen: Seen) -> None:
        self.scanned += 1
        self.scanned_bytes += seen.size
        self.undecoded += seen.is_undecoded
        if seen.message is not None:
            self.found.append(seen.message)
            self.records -= 1
            self.answer_bytes -= seen.shown_bytes


class _Window:
    """The offsets that a lane reads next. `seen` has the records below `offset`, and `size` is their bytes."""

    def __init__(self, lane: Lane) -> None:
        self.lane = lane
        self.offset, self.end = lane.window()
        self.seen: list[Seen] = []
        self.size = 0


class Reading:
    """One request. `starts` and `ends` are offsets; backwards, it reads from below `starts` down to `ends`."""

    def __init__(
        self,
        consumer: MarkingConsumer,
        *,
        examine: Callable[[TopicPartition, Cursor, Wanted], Awaitable[list[Seen]]],
        budget: Budget,
        starts: Mapping[TopicPartition, int],
        ends: Mapping[TopicPartition, int],
        backward: bool,
    ) -> None:
        self._consumer = consumer
        self._examine = examine
        self._budget = budget
        self._step = -1 if backward else 1
        self._starts = starts
        self._ends = ends
        self._lanes: list[Lane] = []
        self.reached_ms: int | None = None
        """The timestamp that the scan has reached; None before the first message."""

    @property
    def places(self) -> dict[TopicPartition, int]:
        """The offsets at which the next request continues."""
        return {**self._starts, **{lane.partition: lane.place for lane in self._lanes}}

    async def read(self) -> None:
        """Until the budget is spent or the end is reached.

        Raises:
            ApiError: REQUEST_TIMED_OUT, a partition could not be read, so nothing can be put in order.
        """
        await self._open_lanes()
        merge = Merge(step=self._step)
        used = dict.fromkeys(self._lanes)  # the only lanes that can have room
        is_low = bool(used)
        while not self._budget.spent():
            if is_low:
                used = dict.fromkeys([lane for lane in used if lane.has_room])
                if (late := await self._fill(list(used), merge)) is not None:
                    if self.places == self._starts:
                        why = self._consumer.why_unreadable(late.topic)
                        raise ApiError(ErrorCode.REQUEST_TIMED_OUT, why or f"{late} cannot be read at the moment")
                    return
                is_low = any(lane.is_low for lane in used)
                continue
            if (taken := merge.take()) is None:
                return
            lane, seen = taken
            self._budget.look_at(seen)
            self.reached_ms = seen.due
            used[lane], is_low = None, lane.is_low

    async def _open_lanes(self) -> None:
        starts, ends = self._starts, self._ends
        unfinished = [each for each, start in starts.items() if start != ends[each]]
        for at in range(0, len(unfinished), _ROUND):
            await asyncio.sleep(0)
            self._lanes += [
                Lane(each, start=starts[each], end=ends[each], step=self._step, lanes=len(unfinished))
                for each in unfinished[at : at + _ROUND]
            ]

    async def _fill(self, lanes: Sequence[Lane], merge: Merge) -> TopicPartition | None:
        """Read each lane's next window. Return a partition that timed out, if any."""
        # Each finished window changes the assignment, which costs time for every assigned partition.
        for at in range(0, len(lanes), _ROUND):
            if (late := await self._fill_some(lanes[at : at + _ROUND])) is not None:
                return late
            for lane in lanes[at : at + _ROUND]:
                merge.note(lane)
            if len(lanes) > _ROUND and not self._budget.scanned:
                # There is no result before every partition is read once, so that goes on while it makes progress.
                self._budget.until = max(self._budget.until, asyncio.get_running_loop().time() + TIME_MAX_S / 2)
        return None

    async def _fill_some(self, lanes: Sequence[Lane]) -> TopicPartition | None:
        consumer = self._consumer
        windows = {lane.partition: _Window(lane) for lane in lanes}
        consumer.assign(windows)
        for partition, window in windows.items():
            consumer.seek(partition, window.offset)
        while windows:
            if self._is_late() or consumer.why_unreadable(lanes[0].partition.topic):
                return min(windows)
            polled = await consumer.poll_batches(_POLL_MS)
            left: set[TopicPartition] = set()
            for partition, records, first_offset, _ in polled:
                cursor = Cursor(records, first_offset)
                if partition not in left and not await self._examine_in(windows[partition], cursor):
                    left.add(partition)
            if not polled:
                # The position also advances without records, if retention has deleted them.
                for partition, window in windows.items():
                    window.offset = await consumer.position(partition)
            done = [each for each, window in windows.items() if window.offset >= window.end]
            for partition in done:
                window = windows.pop(partition)
                window.lane.add(window.seen)
            # Without any partition, the consumer would forget the topic, and load all its metadata for the next round.
            if done and windows:
                consumer.assign(windows)  # buffered records of other partitions would block these fetches
        return None

    async def _examine_in(self, window: _Window, cursor: Cursor) -> bool:
        """Examine the window's records among the cursor's batches. False if its later batches are of no use."""
        now, lane = asyncio.get_running_loop().time, window.lane
        while cursor.batch is not None and cursor.offset < window.end and not self._is_late():
            began = now()
            seen = await self._examine(lane.partition, cursor, Wanted(_ROUND, below=window.end))
            if not self._budget.scanned:
                # A slow registry or a large batch delays the first result, but does not fail it.
                self._budget.until += now() - began
            if seen and lane.is_searching:
                lane.end_gap(seen)
                self._begin_again(window)
                return False
            window.seen += seen
            window.size += sum([max(each.size, each.shown_bytes) for each in seen])
            if window.size > AHEAD_BYTES_MAX and cursor.offset < window.end:
                lane.narrow(window.seen)
                if self._step < 0:
                    self._begin_again(window)
                    return False
                _, window.end = lane.window()
            await asyncio.sleep(0)
        window.offset = cursor.offset
        return cursor.batch is None

    def _begin_again(self, window: _Window) -> None:
        """Read the lane's window, which has changed, from its start."""
        window.offset, window.end = window.lane.window()
        window.seen, window.size = [], 0
        self._consumer.seek(window.lane.partition, window.offset)

    def _is_late(self) -> bool:
        return asyncio.get_running_loop().time() >= self._budget.until
