"""OffsetCommit (8), versions 1 to 10. The codec is written by hand because this is a hot path.

Kafka 4 has removed version 1. sarama 1.3x sends it by default, and reports no error if the commit fails.
"""

from typing import Any, Final

from raftkafka.model.commit_table import CommitRow, CommitTable, CommitTopic
from raftkafka.model.encoding.kafka_types import UUID_BYTES
from raftkafka.model.errors import ErrorCode, ProtocolError
from raftkafka.model.ids import NO_EPOCH, NO_TOPIC_ID
from raftkafka.model.slices import pause
from raftkafka.wire.kafka.api import TopicNames
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.output import Output

LOW: Final = 1
FLEXIBLE: Final = 8
HIGH: Final = 10
OVERSIZED: Final = ErrorCode.INVALID_COMMIT_OFFSET_SIZE, ErrorCode.UNKNOWN_SERVER_ERROR
"""Kafka has no code of its own for a commit that exceeds `max.message.bytes` of the offsets topic."""

_RETENTION_FROM: Final = 2
"""Before, each row has a timestamp instead."""
_THROTTLE_FROM: Final = 3
_RETENTION_UNTIL: Final = 4
_EPOCH_FROM: Final = 6
_INSTANCE_FROM: Final = 7
_BY_ID_FROM: Final = 10

_ROWS_AT_ONCE: Final = 16
_NONE: Final = ErrorCode.NONE


def read(given: Cursor, names: TopicNames, elements_max: int) -> CommitTable:
    """Decode the request whose head `given` has read. May pause."""
    version = given.version
    if not LOW <= version <= HIGH:
        raise ProtocolError(f"version {version} of OffsetCommit is not served")
    given.begin_body(version >= FLEXIBLE, elements_max)
    group_id, generation_id, member_id = given.strict_string(False), given.int32(), given.strict_string(False)
    instance_id = given.strict_string(True) if version >= _INSTANCE_FROM else None
    table = CommitTable(group_id, generation_id, member_id, instance_id)  # type: ignore[arg-type]
    table.kafka_version, table.client_id, table.envelope = version, given.client_id, given.correlation_id
    if _RETENTION_FROM <= version <= _RETENTION_UNTIL:
        table.retention_time_ms = given.int64()
    for index in range(given.strict_count()):
        if index:
            pause()
        table.add(_read_topic(given, names, table))
    given.tags()
    return table


def _read_topic(given: Cursor, names: TopicNames, table: CommitTable) -> CommitTopic:
    if given.version >= _BY_ID_FROM:
        topic_id: Any = given.take(UUID_BYTES).tobytes()
        # A deleted topic has no name and is refused by its id. So is a new one, unless the node first catches up.
        topic = CommitTopic(names.topic_name(topic_id) or "", topic_id, [])
        table.may_be_held = table.may_be_held or not topic.name
    else:
        topic = CommitTopic(given.strict_string(False), NO_TOPIC_ID, [])
    for index in range(1, given.strict_count() + 1):
        partition, offset = given.int32(), given.int64()
        epoch = given.int32() if given.version >= _EPOCH_FROM else NO_EPOCH
        if given.version < _RETENTION_FROM:
            given.int64()
        metadata = given.strict_string(True)
        topic.partitions.append(CommitRow(partition, offset, epoch, metadata))  # type: ignore[arg-type]
        given.tags()
        if metadata or not index % _ROWS_AT_ONCE:
            pause()
    given.tags()
    return topic


def write(table: CommitTable, out: Output) -> bytes:
    """The frame of the response. It pauses only if the table may."""
    version = table.kafka_version
    out.begin(table.envelope, version >= FLEXIBLE)  # type: ignore[arg-type]
    if version >= _THROTTLE_FROM:
        out.number(4, table.throttle_ms)
    out.count(len(table.topics))
    done = 0
    for topic in table.topics:
        if version >= _BY_ID_FROM:
            out.raw(topic.topic_id)
        else:
            out.string(topic.name)
        out.count(len(topic.partitions))
        for row in topic.partitions:
            out.number(4, row.partition)
            out.number(2, 0 if row.error_code is _NONE else _known(row.error_code, version))
            out.no_tags()
            done += 1
            if table.may_pause and not done % _ROWS_AT_ONCE:
                pause()
        out.no_tags()
    out.no_tags()
    return out.done(0)


def _known(code: ErrorCode, version: int) -> ErrorCode:
    if code is ErrorCode.UNKNOWN_TOPIC_ID and version < _BY_ID_FROM:
        return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return OVERSIZED[1] if code is OVERSIZED[0] else code
