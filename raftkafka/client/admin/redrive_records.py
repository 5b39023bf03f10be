"""Makes the record that a dead letter stands for, from its copy or from the log. Layer 3."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from raftkafka.client.admin.dead_letters import DeadLetter, LogReader, plain_headers
from raftkafka.client.types import Headers, TopicPartition
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.record.iterate import Record

if TYPE_CHECKING:
    from raftkafka.client.admin.redrive_calls import RedriveCalls


class Outgoing(NamedTuple):
    """A record that was at `offset` of `target`. `is_of_this_topic` is false if the topic was created again since."""

    letter: DeadLetter
    target: TopicPartition
    offset: int
    is_of_this_topic: bool
    key: bytes | None
    value: bytes | None
    headers: Headers


class FailedRecords:
    def __init__(self, admin: RedriveCalls, reader: LogReader) -> None:
        self._admin = admin
        self._reader = reader
        self._topics: dict[str, TopicMetadata | None] = {}
        self._unreadable: set[str] = set()

    async def record_of(self, letter: DeadLetter) -> Outgoing | str:
        """The record, or why there is none."""
        source, offset = letter.source, letter.source_offset
        if source is None or offset is None:
            return "its headers do not name a topic, a partition and an offset"
        topic = await self._topic(source.topic)
        if topic is None or source.partition >= len(topic.partitions):
            return f"the partition {source} does not exist"
        is_of_this_topic = letter.source_topic_id in (None, topic.topic_id.hex())
        if letter.has_copy:
            headers = letter.headers
            if letter.source_topic_id is None and not headers:
                headers = await self._original_headers(letter, source, offset)
            return Outgoing(letter, source, offset, is_of_this_topic, letter.key, letter.value, headers)
        if not is_of_this_topic:
            return f"it has no copy, and the topic {source.topic} was deleted and created again"
        try:
            record = await self._reader.record_at(source, offset)
        except CorruptionError as error:
            return f"it has no copy, and offset {offset} of {source} cannot be read: {error}"
        if record is None:
            return f"it has no copy, and {source} no longer has offset {offset}"
        return Outgoing(
            letter, source, offset, is_of_this_topic, record.key, record.value, plain_headers(record.headers)
        )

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
