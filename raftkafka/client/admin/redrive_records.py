"""Makes the record that a dead letter stands for, from its copy or from the log."""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

from raftkafka.client.admin.dead_letters import DeadLetter, LogReader, plain_headers
from raftkafka.client.retry_origin import Origin, origin_of
from raftkafka.client.types import Headers, TopicPartition
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.record.iterate import Record

if TYPE_CHECKING:
    from raftkafka.client.admin.admin_calls import AdminCalls


class Outgoing(NamedTuple):
    """The record that a `letter` stands for."""

    letter: DeadLetter
    origin: Origin
    key: bytes | None
    value: bytes | None
    headers: Headers


def origin_in(group_id: str, letter: DeadLetter) -> Origin | None:
    """Where the letter's job began. Its record may be a copy in a retry topic."""
    if letter.source is None or letter.source_offset is None:
        return None
    return origin_of(group_id, Origin(*letter.source, letter.source_offset), letter.headers)


class FailedRecords:
    def __init__(self, admin: AdminCalls, reader: LogReader, group_id: str) -> None:
        self._group_id = group_id
        self._admin = admin
        self._reader = reader
        self._topics: dict[str, TopicMetadata | None] = {}
        self._unreadable: set[str] = set()

    async def record_of(self, letter: DeadLetter) -> Outgoing | str:
        """The record, or why there is none."""
        source, offset, origin = letter.source, letter.source_offset, origin_in(self._group_id, letter)
        if source is None or offset is None or origin is None:
            return "its headers do not name a topic, a partition and an offset"
        first = await self._topic(origin.topic)
        if first is None or origin.partition >= len(first.partitions):
            return f"the partition {origin.topic}-{origin.partition} does not exist"
        if letter.has_copy:
            headers = letter.headers
            if letter.source_topic_id is None and not headers:
                headers = await self._original_headers(letter, source, offset)
            return Outgoing(letter, origin, letter.key, letter.value, headers)
        topic = await self._topic(source.topic)
        if topic is None or letter.source_topic_id not in (None, topic.topic_id.hex()):
            return f"it has no copy, and the topic {source.topic} was deleted or created again"
        try:
            record = await self._reader.record_at(source, offset)
        except CorruptionError as error:
            return f"it has no copy, and offset {offset} of {source} cannot be read: {error}"
        if record is None:
            return f"it has no copy, and {source} no longer has offset {offset}"
        return Outgoing(letter, origin, record.key, record.value, plain_headers(record.headers))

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
