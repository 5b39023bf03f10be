"""Sends a share group's dead letters back to it, through its retry topics.

Invariant: the stored progress passes a letter only after its record is acknowledged, or the letter is reported as
skipped. A run that is killed therefore repeats at most one page of letters, and loses none. A page is sent only in
the run's turn (`redrive_turns.py`), and without the letters that another run has passed.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Awaitable, Callable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Final, NamedTuple

from raftkafka.client.admin.redrive_records import origin_in
from raftkafka.client.types import RecordMetadata, TopicPartition
from raftkafka.model.errors import ApiError, ErrorCode, RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.record.build import estimated_size

if TYPE_CHECKING:
    from raftkafka.client.admin.dead_letters import DeadLetter
    from raftkafka.client.admin.redrive_records import FailedRecords, Outgoing
    from raftkafka.client.admin.redrive_targets import Targets
    from raftkafka.client.admin.redrive_turns import Turns
    from raftkafka.client.admin.waiting_letters import Page, WaitingLetters
    from raftkafka.client.producer.producer import Producer

_log = logging.getLogger("raftkafka.client")

FLIGHT_BYTES: Final = 1 << 20
SKIPPED_MAX: Final = 1_000
REMEMBERED_MAX: Final = 100_000
"""A run recognises a repeated letter among this many."""

_UNFIT: Final = frozenset(
    {
        ErrorCode.MESSAGE_TOO_LARGE,
        ErrorCode.RECORD_LIST_TOO_LARGE,
        ErrorCode.INVALID_RECORD,
        ErrorCode.INVALID_TOPIC_EXCEPTION,
    }
)
"""The retry topic refuses this record, so it must not keep the letters behind it waiting."""


@frozen
class SkippedLetter:
    """A letter that cannot be sent back. It stays at `offset` of `partition` in the dead-letter topic."""

    partition: TopicPartition
    offset: int
    reason: str

    def __str__(self) -> str:
        return f"the letter at offset {self.offset} of {self.partition} cannot be sent back: {self.reason}"


@frozen
class Redriven:
    """A redrive's result. `sent` counts records by their first partition, and `retry_topics` has where they went.

    `skipped` has the first 1,000 of `skipped_count` letters.
    `repeated` letters named a record that the run had already sent. `ends` are the offsets in `topic`, by partition,
    at which the run stops. `is_complete` is false if its limit stopped it earlier.
    """

    topic: str
    sent: Mapping[TopicPartition, int]
    skipped: tuple[SkippedLetter, ...]
    skipped_count: int
    repeated: int
    ends: Mapping[int, int]
    is_complete: bool
    retry_topics: tuple[str, ...]


class Sending(NamedTuple):
    """What only a run that is not a dry run has."""

    producer: Producer
    turns: Turns


class Redrive:
    """One run. Without `sending`, it is a dry run. `unsettled` leaves out the letters that `rk jobs` has dealt with."""

    def __init__(
        self,
        *,
        waiting: WaitingLetters,
        unsettled: Callable[[list[DeadLetter]], Awaitable[list[DeadLetter]]],
        records: FailedRecords,
        targets: Targets,
        sending: Sending | None,
        on_skipped: Callable[[SkippedLetter], None] | None,
    ) -> None:
        self._waiting = waiting
        self._unsettled = unsettled
        self._records = records
        self._targets = targets
        self._sending = sending
        self._on_skipped = on_skipped or (lambda skipped: _log.warning("%s", skipped))
        self._seen: set[tuple[TopicPartition | None, int | None, str | None]] = set()
        self._sent: Counter[TopicPartition] = Counter()
        self._skipped: list[SkippedLetter] = []
        self._skipped_count = 0
        self._repeated = 0
        self._passed: dict[TopicPartition, int] = {}
        """The progress of the current page, which is not stored yet."""

    async def run(self, limit: int | None) -> Redriven:
        waiting = self._waiting
        if self._sending is not None and not waiting.is_complete:
            # The group gets its start offsets before its first member, so that share.auto.offset.reset never applies.
            await self._sending.turns.store(waiting.starts)
        async for page in waiting.pages(limit):
            if self._sending is None:
                await self._step(page)
            else:
                await self._step_in_turn(page, self._sending.turns)
        return Redriven(
            topic=waiting.topic,
            sent=dict(sorted(self._sent.items())),
            skipped=tuple(self._skipped),
            skipped_count=self._skipped_count,
            repeated=self._repeated,
            ends={place.partition: end for place, end in waiting.ends.items()},
            is_complete=waiting.is_complete,
            retry_topics=tuple(sorted({self._targets.name(each.topic) for each in self._sent})),
        )

    async def _step_in_turn(self, page: Page, turns: Turns) -> None:
        async def end_turn() -> None:
            await turns.release()
            if self._passed:
                await turns.store(self._passed)

        self._passed = {}
        try:
            await turns.take()
            await self._step(self._waiting.without_passed(page, await turns.progress(page.partition)))
        except BaseException:
            with suppress(RaftKafkaError):
                await _to_the_end(end_turn())
            raise
        await _to_the_end(end_turn())

    async def _step(self, page: Page) -> None:
        """A flight has one topic, so that no record is written after one that the caller has no right to write."""
        flight: list[Outgoing] = []
        size = 0
        for letter in await self._unsettled(page.letters):
            origin = origin_in(self._waiting.group_id, letter)
            if flight and (size >= FLIGHT_BYTES or origin is None or origin.topic != flight[0].origin.topic):
                await self._fly(flight, {page.partition: letter.offset})
                flight, size = [], 0
            if not flight:
                self._passed = {page.partition: letter.offset}
            if (outgoing := await self._prepared(letter)) is not None:
                flight.append(outgoing)
                size += estimated_size(outgoing.key, outgoing.value, outgoing.headers)
        await self._fly(flight, {page.partition: page.next_offset})

    async def _fly(self, flight: list[Outgoing], passed: dict[TopicPartition, int]) -> None:
        if flight:
            await self._targets.prepare(flight[0].origin.topic, creates=self._sending is not None)
            if self._sending is not None:
                await self._sending.turns.confirm()

        async def send() -> None:
            await self._send(flight)
            self._passed = passed

        await _to_the_end(send())

    async def _prepared(self, letter: DeadLetter) -> Outgoing | None:
        """None if the letter is skipped, or repeats another: a failover may write a letter twice."""
        name = (letter.source, letter.source_offset, letter.source_topic_id)
        if name in self._seen:
            self._repeated += 1
            return None
        found = await self._records.record_of(letter)
        if isinstance(found, str):
            self._skip(letter, found)
            return None
        if len(self._seen) >= REMEMBERED_MAX:
            self._seen.clear()
        self._seen.add(name)
        return found

    async def _send(self, flight: list[Outgoing]) -> None:
        """A batch is refused as a whole, so each of its records is then tried alone."""
        outcomes = await asyncio.gather(*[self._produce(each) for each in flight], return_exceptions=True)
        for each, outcome in zip(flight, outcomes, strict=True):
            if not isinstance(outcome, BaseException):
                self._sent[TopicPartition(each.origin.topic, each.origin.partition)] += 1
            elif not isinstance(outcome, ApiError) or outcome.code not in _UNFIT:
                raise outcome
            elif len(flight) > 1:
                await self._send([each])
            else:
                self._skip(each.letter, f"{self._targets.name(each.origin.topic)} refuses the record: {outcome}")

    async def _produce(self, each: Outgoing) -> RecordMetadata | None:
        if self._sending is None:
            return None
        topic, headers = self._targets.name(each.origin.topic), each.origin.put_in(each.headers)
        return await self._sending.producer.send(topic, each.value, key=each.key, headers=headers)

    def _skip(self, letter: DeadLetter, reason: str) -> None:
        skipped = SkippedLetter(partition=letter.partition, offset=letter.offset, reason=reason)
        self._skipped_count += 1
        if len(self._skipped) < SKIPPED_MAX:
            self._skipped.append(skipped)
        self._on_skipped(skipped)


async def _to_the_end(work: Awaitable[None]) -> None:
    """Finish the work despite a cancellation, so that the next run repeats nothing. A second one ends the wait."""
    task = asyncio.ensure_future(work)
    try:
        await asyncio.shield(task)
    except asyncio.CancelledError:
        with suppress(RaftKafkaError):
            await task
        raise
