"""Sends a share group's dead letters back to the partitions of their records. Layer 3.

Invariant: the stored progress passes a letter only after its record is acknowledged, or the letter is reported as
skipped. A run that is killed therefore repeats at most one page of letters, and loses none.
"""

from __future__ import annotations

import asyncio
import logging
from collections import Counter
from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import TYPE_CHECKING, Final, NamedTuple

from raftkafka.client.admin.dead_letters import DeadLetter, LogReader, plain_headers
from raftkafka.client.admin.waiting_letters import Page, WaitingLetters, progress_group
from raftkafka.client.producer.producer import Producer
from raftkafka.client.types import Headers, RecordMetadata, TopicPartition
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode, RaftKafkaError
from raftkafka.model.frozen import frozen
from raftkafka.record.build import estimated_size
from raftkafka.record.iterate import Record

if TYPE_CHECKING:
    from raftkafka.client.admin.redrive_calls import RedriveCalls

_log = logging.getLogger("raftkafka.client")

FLIGHT_BYTES: Final = 1 << 20
RECORD_BYTES_MAX: Final = 100 << 20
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
"""The partition refuses this record, so it must not keep the letters behind it waiting."""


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
    """A redrive's result. `sent` counts records by partition. `skipped` has the first 1,000 of `skipped_count` letters.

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


class _Outgoing(NamedTuple):
    letter: DeadLetter
    target: TopicPartition
    key: bytes | None
    value: bytes | None
    headers: Headers


class Redrive:
    """One run. Without a `producer`, it is a dry run."""

    def __init__(
        self,
        *,
        admin: RedriveCalls,
        waiting: WaitingLetters,
        reader: LogReader,
        producer: Producer | None,
        on_skipped: Callable[[SkippedLetter], None] | None,
    ) -> None:
        self._admin = admin
        self._waiting = waiting
        self._reader = reader
        self._producer = producer
        self._on_skipped = on_skipped or (lambda skipped: _log.warning("%s", skipped))
        self._topics: dict[str, TopicMetadata | None] = {}
        self._unreadable: set[str] = set()
        self._seen: set[tuple[TopicPartition | None, int | None, str | None]] = set()
        self._sent: Counter[TopicPartition] = Counter()
        self._skipped: list[SkippedLetter] = []
        self._skipped_count = 0
        self._repeated = 0

    async def run(self, limit: int | None) -> Redriven:
        waiting = self._waiting
        if not waiting.is_complete:
            await self._store(waiting.starts)  # a caller that cannot store the progress must not send anything
        async for page in waiting.pages(limit):
            step = asyncio.ensure_future(self._step(page))
            try:
                await asyncio.shield(step)
            except asyncio.CancelledError:
                # Finish the page, so that the next run repeats nothing. A second cancellation ends this wait.
                with suppress(RaftKafkaError):
                    await step
                raise
        return Redriven(
            topic=waiting.topic,
            sent=dict(sorted(self._sent.items())),
            skipped=tuple(self._skipped),
            skipped_count=self._skipped_count,
            repeated=self._repeated,
            ends={place.partition: end for place, end in waiting.ends.items()},
            is_complete=waiting.is_complete,
        )

    async def _step(self, page: Page) -> None:
        """A flight has one topic, so that no record is written after one that the caller has no right to write."""
        flight: list[_Outgoing] = []
        size, done = 0, None
        try:
            for letter in page.letters:
                topic = None if letter.source is None else letter.source.topic
                if flight and (size >= FLIGHT_BYTES or topic != flight[0].target.topic):
                    await self._send(flight)
                    flight, size = [], 0
                if not flight:
                    done = letter.offset
                if (outgoing := await self._prepared(letter)) is not None:
                    flight.append(outgoing)
                    size += estimated_size(outgoing.key, outgoing.value, outgoing.headers)
            await self._send(flight)
        except RaftKafkaError:
            if done is not None:
                with suppress(RaftKafkaError):
                    await self._store({page.partition: done})
            raise
        await self._store({page.partition: page.next_offset})

    async def _store(self, offsets: Mapping[TopicPartition, int]) -> None:
        if self._producer is not None:
            await self._admin.alter_share_group_offsets(progress_group(self._waiting.group_id), offsets)

    async def _prepared(self, letter: DeadLetter) -> _Outgoing | None:
        """None if the letter is skipped, or repeats another: a failover may write a letter twice."""
        name = (letter.source, letter.source_offset, letter.source_topic_id)
        if name in self._seen:
            self._repeated += 1
            return None
        found = await self._record_of(letter)
        if isinstance(found, str):
            self._skip(letter, found)
            return None
        if len(self._seen) >= REMEMBERED_MAX:
            self._seen.clear()
        self._seen.add(name)
        return found

    async def _record_of(self, letter: DeadLetter) -> _Outgoing | str:
        """The record, or why there is none."""
        source, offset = letter.source, letter.source_offset
        if source is None or offset is None:
            return "its headers do not name a topic, a partition and an offset"
        topic = await self._topic(source.topic)
        if topic is None or source.partition >= len(topic.partitions):
            return f"the partition {source} does not exist"
        if letter.has_copy:
            headers = letter.headers
            if letter.source_topic_id is None and not headers:
                headers = await self._original_headers(letter, source, offset)
            return _Outgoing(letter, source, letter.key, letter.value, headers)
        if letter.source_topic_id not in (None, topic.topic_id.hex()):
            return f"it has no copy, and the topic {source.topic} was deleted and created again"
        try:
            record = await self._reader.record_at(source, offset)
        except CorruptionError as error:
            return f"it has no copy, and offset {offset} of {source} cannot be read: {error}"
        if record is None:
            return f"it has no copy, and {source} no longer has offset {offset}"
        return _Outgoing(letter, source, record.key, record.value, plain_headers(record.headers))

    async def _original_headers(self, letter: DeadLetter, source: TopicPartition, offset: int) -> Headers:
        """Kafka's copy lacks them, so they come from the record if it can still be read."""
        record: Record | None = None
        try:
            if source.topic not in self._unreadable:
                record = await self._reader.record_at(source, offset)
        except CorruptionError:
            pass
        except ApiError as error:
            if error.code is not ErrorCode.TOPIC_AUTHORIZATION_FAILED:
                raise
            self._unreadable.add(source.topic)
        is_same = record is not None and (record.key, record.value) == (letter.key, letter.value)
        return plain_headers(record.headers) if record is not None and is_same else ()

    async def _topic(self, name: str) -> TopicMetadata | None:
        if name not in self._topics:
            try:
                (self._topics[name],) = await self._admin.describe_topics([name])
            except ApiError as error:
                if error.code is not ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                    raise
                self._topics[name] = None
        return self._topics[name]

    async def _send(self, flight: list[_Outgoing]) -> None:
        """A batch is refused as a whole, so each of its records is then tried alone."""
        outcomes = await asyncio.gather(*[self._produce(each) for each in flight], return_exceptions=True)
        for each, outcome in zip(flight, outcomes, strict=True):
            if not isinstance(outcome, BaseException):
                self._sent[each.target] += 1
            elif not isinstance(outcome, ApiError) or outcome.code not in _UNFIT:
                raise outcome
            elif len(flight) > 1:
                await self._send([each])
            else:
                self._skip(each.letter, f"{each.target} refuses the record: {outcome}")

    async def _produce(self, each: _Outgoing) -> RecordMetadata | None:
        if self._producer is None:
            return None
        topic, partition = each.target
        return await self._producer.send(topic, each.value, key=each.key, partition=partition, headers=each.headers)

    def _skip(self, letter: DeadLetter, reason: str) -> None:
        skipped = SkippedLetter(partition=letter.partition, offset=letter.offset, reason=reason)
        self._skipped_count += 1
        if len(self._skipped) < SKIPPED_MAX:
            self._skipped.append(skipped)
        self._on_skipped(skipped)
