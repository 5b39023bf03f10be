"""Delivers the due records of one partition of a schedule, while this node leads it.

Invariant (D2): a batch is sent only after the note that names it is committed, and the next one only after the
target has committed it. A new leader therefore sends the same batch again, which the target recognizes. A note is appended
only while the state has all earlier notes, and without a pause after its condition was checked (D3).

A batch that the target refuses is halved until the refused record is alone. That record keeps waiting, and the others
pass it.

A batch costs three replicated writes, so a leader gathers due records for 50 ms. If the target's limits tighten after
`taken`, that batch blocks its partition until they are relaxed. Returning its records could deliver them twice.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from itertools import islice, takewhile
from typing import Final

from raftkafka.broker.jobs import runner
from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.produce.shrinking import TOO_LARGE
from raftkafka.coordinators.rules.schedules import notes
from raftkafka.coordinators.rules.schedules.notes import Cancelled, Delivered, Note, Returned, Taken
from raftkafka.coordinators.rules.schedules.waiting import Entry
from raftkafka.coordinators.schedules.clocks import Clocks, Now
from raftkafka.coordinators.schedules.contents import Contents
from raftkafka.coordinators.schedules.replay import OwnNote, Replay
from raftkafka.coordinators.schedules.scratch import Scratches
from raftkafka.coordinators.schedules.sending import Sender
from raftkafka.metadata.image import Topic
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import Offset, PartitionIndex, ProducerId
from raftkafka.ports.clock import Clock
from raftkafka.record.build import encode_records
from raftkafka.storage.replica.producer_entry import SEQUENCE_MAX

BATCH_RECORDS_MAX: Final = 1_000
BATCH_BYTES: Final = 512 << 10
GATHER_S: Final = 0.05
"""The pause before a round, unless records are left over. Each batch costs three replicated writes."""
SLEEP_MAX_S: Final = 1.0
"""A clock may jump, and no event tells of that."""
IDLE_S: Final = 3_600.0
NOTE_TIMEOUT_S: Final = 10.0
REFUSED_MAX: Final = 1_000
"""Delivery passes over this many records that the target refuses. One more blocks the partition."""
CLOCK_SKEW_MAX_MS: Final = 10_000
RETRIES: Final = Backoff(first_s=0.05, max_s=1.0)
_NOTE_OVERHEAD_BYTES: Final = 200
_RECORD_ERRORS: Final = (*TOO_LARGE, ErrorCode.INVALID_RECORD)


@frozen
class DeliveryParts:
    """What all schedules of a node share."""

    store: MetadataStore
    clock: Clock
    clocks: Clocks
    sender: Sender
    scratches: Scratches
    has_lease: Callable[[], bool]
    new_producer_id: Callable[[], Awaitable[ProducerId]]


class Delivery:
    """One leadership of one partition."""

    def __init__(self, replay: Replay, parts: DeliveryParts) -> None:
        self.replay = replay
        self._partition = replay.partition
        self._parts = parts
        self._contents = Contents(self._partition, parts.scratches)
        self.leader_epoch = self._partition.leader_epoch
        self._notes_end = self._partition.log.log_end_offset
        """All notes of the log, also those of earlier leaders, are below this offset."""
        self._last: Taken | None = None
        """The last batch that this leader has taken. The next one continues its sequence."""
        self._pause_s = 0.0
        self.refused: dict[Entry, str] = {}
        """The due records that the target refuses, and why. They wait until its configs change, or they are cancelled."""
        self._refused_by: object = None
        self.obstacle: str | None = None

    async def run(self) -> None:
        try:
            await runner.repeat(
                self._round, every_s=lambda: self._pause_s, on=(ApiError,), backoff=RETRIES, wake=self.replay.changed
            )
        finally:
            self._contents.places.clear()

    async def cancel(self, offset: int) -> None:
        """Return once the record can no longer be delivered. Raises ApiError."""
        await self._settle()  # A new leader's high watermark may still be below an acknowledged record.
        entry = await self._contents.entry_at(offset)
        await self.replay.reach(offset + 1, NOTE_TIMEOUT_S)
        await self._settle()
        if entry not in self.replay.schedule.waiting:
            text = f"offset {offset} of {self._partition} does not wait: it is delivered, cancelled or not committed"
            raise ApiError(ErrorCode.OFFSET_OUT_OF_RANGE, text)
        self._append(Cancelled(entry=entry))
        try:
            await self._settle()
        except ApiError as error:
            raise ApiError(ErrorCode.REQUEST_TIMED_OUT, f"the outcome is unknown: {runner.cause_of(error)}") from None

    async def _round(self) -> None:
        if self._pause_s:
            await runner.pause(GATHER_S)
        self._pause_s = SLEEP_MAX_S
        try:
            await self._deliver_next()
        except ApiError as error:
            self.obstacle = runner.cause_of(error)
            raise
        finally:
            self._contents.end_round()
        self.obstacle = None
        for (_, offset), why in islice(self.refused.items(), 1):
            self.obstacle = f"the record at offset {offset} waits, because {why}"
            runner.failed(self.obstacle, grace_s=0)

    async def _deliver_next(self) -> None:
        await self._settle()
        schedule = self.replay.schedule
        self.refused = {entry: why for entry, why in self.refused.items() if entry in schedule.waiting}
        if schedule.taken is None and not schedule.waiting:
            self._contents.places.clear()
            self._pause_s = IDLE_S
            return
        if schedule.taken is None:
            self._contents.places.sweep(self._following(), schedule.start)
        target = self._parts.sender.target_of(self._partition)
        now = await self._parts.clocks.now()
        if schedule.taken is None:
            await self._take(target, now)
        # If the replay has started over meanwhile, `taken` may be a batch that was delivered long ago.
        await self._settle()
        if (taken := self.replay.schedule.taken) is not None:
            await self._send(target, taken, now.earliest_ms)
        self._plan_pause(now)

    async def _take(self, target: Topic, now: Now) -> None:
        """Note the next batch, if records are due. The target checks it first, because a taken record cannot be cancelled."""
        rules = target.topic_id, target.configs, self._parts.store.image.broker_configs
        if rules != self._refused_by:
            self.refused, self._refused_by = {}, rules
        room = (self._partition.log.config.segment_bytes - _NOTE_OVERHEAD_BYTES) // notes.ENTRY_BYTES
        due = takewhile(lambda entry: entry[0] <= now.earliest_ms, self.replay.schedule.waiting)
        entries = list(islice((each for each in due if each not in self.refused), max(1, min(room, BATCH_RECORDS_MAX))))
        if not entries:
            return
        index = PartitionIndex(self._partition.topic_partition.partition % len(target.partitions))
        entries, since = await self._accepted(target, index, entries, now.earliest_ms)
        if not entries:
            return
        producer_id, sequence = await self._next_producer(target, index)
        await self._settle()
        if self._all_wait(entries):
            taken = Taken(
                topic_id=target.topic_id,
                partition=index,
                producer_id=producer_id,
                sequence=sequence,
                since=since,
                entries=tuple(entries),
            )
            self._append(taken)
            self._last = taken

    def _all_wait(self, entries: list[Entry]) -> bool:
        """False if one was cancelled or deleted while the target checked them."""
        return all(each in self.replay.schedule.waiting for each in entries)

    async def _accepted(
        self, target: Topic, index: PartitionIndex, entries: list[Entry], now_ms: int
    ) -> tuple[list[Entry], Offset]:
        """The first entries that the target takes as one batch, and its high watermark."""
        bodies = await self._contents.of(entries, now_ms=now_ms, bytes_max=BATCH_BYTES)
        while True:
            try:
                return entries[: len(bodies)], await self._parts.sender.send(target, index, bodies, now_ms=now_ms)
            except ApiError as error:
                if error.code not in _RECORD_ERRORS or (len(bodies) == 1 and len(self.refused) >= REFUSED_MAX):
                    raise
                if len(bodies) == 1:
                    self.refused[entries[0]] = error.message
                    return [], Offset(0)
            bodies = bodies[: len(bodies) // 2]

    async def _next_producer(self, target: Topic, index: PartitionIndex) -> tuple[ProducerId, int]:
        """The producer id and the sequence of the next batch."""
        last = self._last
        if last is None or (last.topic_id, last.partition) != (target.topic_id, index):
            return await self._parts.new_producer_id(), 0
        return last.producer_id, (last.sequence + len(last.entries)) & SEQUENCE_MAX

    async def _send(self, target: Topic, taken: Taken, now_ms: int) -> None:
        entries = self.replay.schedule.taken_entries
        outcome: Note = Delivered()
        if taken.topic_id != target.topic_id:
            # The target was restored, or this is a promoted standby. It may or may not have the records.
            outcome = Returned()
        elif entries:
            bodies, producer = await self._contents.of(entries, now_ms=now_ms), (taken.producer_id, taken.sequence)
            try:
                await self._parts.sender.send(
                    target, taken.partition, bodies, now_ms=now_ms, producer=producer, since=taken.since
                )
            except ApiError as error:
                if error.code is not ErrorCode.OUT_OF_ORDER_SEQUENCE_NUMBER:
                    raise
                outcome = Returned()  # The target has lost an earlier batch, by an unclean election.
        if isinstance(outcome, Returned):
            self._last = None
        else:
            self._contents.places.note_delivered(taken.entries)
        self._append(outcome)

    def _following(self) -> Entry | None:
        """The next record to take."""
        return next((each for each in self.replay.schedule.waiting if each not in self.refused), None)

    def _plan_pause(self, now: Now) -> None:
        following = self._following()
        if following is None:
            return
        due_ms = following[0]
        self._pause_s = min(self._pause_s, max(0, due_ms - now.earliest_ms) / 1000)
        if now.earliest_ms < due_ms < now.latest_ms - CLOCK_SKEW_MAX_MS:
            skew_s = (now.latest_ms - now.earliest_ms) // 1000
            raise ApiError(ErrorCode.INVALID_TIMESTAMP, f"the clocks of the nodes differ by {skew_s} s")

    async def _settle(self) -> None:
        """Wait until the state has every note of the log, and check that this leadership lasts. Raises ApiError."""
        while True:
            self._partition.check_leader(self.leader_epoch)
            if self.replay.has_notes_below(self._notes_end):
                return
            await self.replay.reach(self._notes_end, NOTE_TIMEOUT_S, notes_only=True)

    def _append(self, note: Note) -> None:
        if not self._parts.has_lease():
            raise ApiError(ErrorCode.NOT_LEADER_OR_FOLLOWER, "this broker has lost touch with the controller")
        now_ms = self._parts.clock.now_ms()
        batch = memoryview(encode_records([(*notes.encode(note), now_ms, ())]))
        appended = self._partition.append(batch, self.leader_epoch, True, now_ms, is_checked=True)
        self.replay.expect(OwnNote(note, Offset(appended.last_offset), self.leader_epoch, after=self._notes_end))
        self._notes_end = Offset(appended.last_offset + 1)
