"""Applies the committed log of one replica of a schedule to its state.

Followers do this too, so that a new leader can deliver at once, and so that each replica's retention knows what
to keep (D4). It reads up to the high watermark: an open transaction holds up no other record.

Writers can outrun the replay. A leader's own notes are therefore applied as soon as they are committed, or each delivery
would wait until the replay has caught up with all that was written before it.
"""

from __future__ import annotations

import asyncio
from collections import deque
from collections.abc import Callable
from contextlib import suppress
from functools import partial
from typing import Final, NamedTuple

from raftkafka.broker.jobs import runner
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.coordinators.rules.schedules import notes
from raftkafka.coordinators.rules.schedules.state import Schedule
from raftkafka.coordinators.schedules.reading import read_committed, visit_batches
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_EPOCH, LeaderEpoch, Offset
from raftkafka.record.due_times import due_times
from raftkafka.record.header import BatchHeader
from raftkafka.record.iterate import decode_pairs
from raftkafka.record.markers import read_marker

READ_BYTES: Final = 256 << 10


class OwnNote(NamedTuple):
    """A note that this node has appended. All earlier notes, and the records that it names, are applied or below `after`."""

    note: notes.Note
    offset: Offset
    epoch: LeaderEpoch
    after: int


class Replay:
    def __init__(self, partition: Partition) -> None:
        self.partition = partition
        self.schedule = Schedule(partition.log.log_start_offset)
        """It is replaced if the log has changed below its position."""
        self.changed = asyncio.Event()
        """Set after each read. The leader clears it."""
        self._epoch = NO_EPOCH
        """The leader epoch of the last applied record."""
        self._own_notes: deque[OwnNote] = deque()
        self._ahead: OwnNote | None = None
        """The last note that was applied ahead of the position."""
        self._news = asyncio.Event()
        self._waits: dict[asyncio.Future[None], Callable[[], bool]] = {}
        partition.log.cleanup.kept_from = self._kept_from

    def news(self, *, urgent: bool) -> None:
        """The high watermark, the log start or the role has changed."""
        self._news.set()

    async def run(self) -> None:
        """Follow the log until the task is cancelled. After an exception, it starts over: a read may be half applied."""
        self._start_over()
        try:
            while True:
                self._news.clear()
                self.partition.waiting_fetches.join(self, follower=False)
                if not await runner.retry(self._advance, on=(ApiError,)):
                    await runner.idle(self._news.wait())
        finally:
            self.partition.waiting_fetches.leave(self)

    def expect(self, own: OwnNote) -> None:
        self._own_notes.append(own)

    def has_reached(self, offset: int) -> bool:
        return self.schedule.position >= offset and self.has_notes_below(offset)

    def has_notes_below(self, offset: int) -> bool:
        has_start = self.schedule.start >= self.partition.log.log_start_offset
        return self.schedule.has_notes_below(offset) and has_start and self._is_valid()

    async def reach(self, offset: int, timeout_s: float, *, notes_only: bool = False) -> None:
        """Wait until the log, or at least its notes, are applied up to `offset`.

        Raises:
            ApiError: COORDINATOR_LOAD_IN_PROGRESS, or NOT_ENOUGH_REPLICAS if that offset is not even committed.
        """
        is_done = partial(self.has_notes_below if notes_only else self.has_reached, offset)
        if is_done():
            return None
        reached: asyncio.Future[None] = asyncio.get_running_loop().create_future()
        self._waits[reached] = is_done
        try:
            with suppress(TimeoutError):
                async with asyncio.timeout(timeout_s):
                    return await reached
        finally:
            del self._waits[reached]
        if self.partition.high_watermark < offset:
            raise ApiError(ErrorCode.NOT_ENOUGH_REPLICAS, f"the replicas of {self.partition} do not confirm its writes")
        raise ApiError(ErrorCode.COORDINATOR_LOAD_IN_PROGRESS, f"{self.partition} is still reading its log")

    def _kept_from(self) -> int:
        return self.schedule.kept_from if self._is_valid() else 0

    def _is_valid(self) -> bool:
        """False if the log has lost records that are applied, as after an unclean election."""
        log, schedule = self.partition.log, self.schedule
        if not schedule.start <= log.log_start_offset <= schedule.position <= log.log_end_offset:
            return False
        if self._ahead is not None and self._ahead.offset >= schedule.position and not self._is_in_log(self._ahead):
            return False
        if schedule.position == log.log_start_offset:
            return True
        return log.epochs.epoch_at(Offset(schedule.position - 1)) == self._epoch

    def _is_in_log(self, own: OwnNote) -> bool:
        log = self.partition.log
        return own.offset < log.log_end_offset and log.epochs.epoch_at(own.offset) == own.epoch

    def _start_over(self) -> None:
        self.schedule, self._ahead = Schedule(self.partition.log.log_start_offset), None
        self._own_notes.clear()

    async def _advance(self) -> bool:
        """Apply one change of the log. False if there is none."""
        start = self.partition.log.log_start_offset
        if not self._is_valid():
            self._start_over()
        elif self.schedule.start < start:
            await in_slices(self.schedule.move_start, start)
        elif self.schedule.position >= self.partition.high_watermark or not await self._read(self.schedule):
            return False
        self.changed.set()
        for reached, is_done in self._waits.items():
            if not reached.done() and is_done():
                reached.set_result(None)
        return True

    async def _read(self, schedule: Schedule) -> bool:
        committed = self.partition.high_watermark
        read = await read_committed(self.partition, schedule.position, max_bytes=READ_BYTES)
        if read.next_offset <= schedule.position:
            return False
        epoch = self.partition.log.epochs.epoch_at(Offset(read.next_offset - 1))
        try:
            await visit_batches(read.records, partial(_apply_batch, schedule, read.records))
        except ApiError:
            self._start_over()  # The next attempt must not add records twice.
            raise
        schedule.position, self._epoch = read.next_offset, epoch
        self._apply_own_notes(committed)
        return True

    def _apply_own_notes(self, committed: int) -> None:
        """Apply those below `committed` that the last read has not reached."""
        schedule, own_notes = self.schedule, self._own_notes
        while own_notes and own_notes[0].offset < min(committed, self.partition.high_watermark):
            own = own_notes.popleft()
            if own.offset >= schedule.position and schedule.has_notes_below(own.after) and self._is_in_log(own):
                schedule.apply_once(own.offset, own.note)
                self._ahead = own


def _apply_batch(
    schedule: Schedule, records: bytes | memoryview, position: int, header: BatchHeader, section: memoryview
) -> bool:
    """Always True, so that the visit goes on. May pause."""
    if header.is_control:
        if (marker := read_marker(records, position)) is not None:
            schedule.end_transaction(header.producer_id, commits=marker.commits)
    elif times_ms := due_times(section).times_ms:
        schedule.add(header.base_offset, times_ms, transaction=header.producer_id if header.is_transactional else None)
    elif header.records_count == 1:
        ((_, key, value),) = decode_pairs(records, position, check_crc=False)
        if (note := notes.decode(key, value or b"")) is not None:
            schedule.apply_once(header.base_offset, note)
    return True
