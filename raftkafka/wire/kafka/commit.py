"""OffsetCommit (8), versions 1 to 10. Its layouts read a `CommitTable`, and write the response from the same rows."""

from struct import Struct
from typing import Any, Final

from raftkafka.model.api import committed_offsets as api
from raftkafka.model.commit_table import CommitRow, CommitTable, CommitTopic
from raftkafka.model.encoding.kafka_types import FlexibleWriter, Writer
from raftkafka.model.errors import ErrorCode, ProtocolError
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.wire.kafka.api import Api, TopicNames, body_reader, request_reader, response_writer
from raftkafka.wire.kafka.cursor import Cursor
from raftkafka.wire.kafka.layout import ERROR, INT32, INT64, NEVER, STRING, UUID, Field, Structure, With, rows

BY_ID: Final = 10
"""The first version that identifies topics by id instead of by name."""
OVERSIZED_COMMIT: Final = ErrorCode.INVALID_COMMIT_OFFSET_SIZE, ErrorCode.UNKNOWN_SERVER_ERROR, NEVER
"""Kafka has no code of its own for a commit that exceeds `max.message.bytes` of the offsets topic."""

_HEAD: Final = Struct(">ii")
_FLEXIBLE_HEAD: Final = Struct(">iix")
"""The size, the correlation id, and no tagged fields."""


def read(frame: memoryview, names: TopicNames, elements_max: int) -> CommitTable:
    """Decode one whole frame. May pause. Raises ProtocolError."""
    head = Cursor(frame)
    head.read_head(0, len(frame))
    version = head.version
    if not OFFSET_COMMIT.low <= version <= OFFSET_COMMIT.high:
        raise ProtocolError(f"version {version} of OffsetCommit is not served")
    given = body_reader(frame[head.at :], version, version >= OFFSET_COMMIT.flexible, elements_max)
    table: CommitTable = request_reader(OFFSET_COMMIT, version)(given)
    table.kafka_version, table.client_id, table.envelope = version, head.client_id, head.correlation_id
    if version >= BY_ID:
        _add_names(table, names)
    return table


def write(table: CommitTable) -> bytes:
    """The frame of the response to a table from `read`. May pause."""
    version = table.kafka_version
    out, head = (FlexibleWriter(), _FLEXIBLE_HEAD) if version >= OFFSET_COMMIT.flexible else (Writer(), _HEAD)
    response_writer(OFFSET_COMMIT, version)(out, table)
    body = out.done()
    return head.pack(head.size - 4 + len(body), table.envelope) + body


def _add_names(table: CommitTable, names: TopicNames) -> None:
    """A deleted topic has no name and is refused by its id. So is a new one, unless the node first catches up."""
    for topic in sliced_rows(table.topics):
        topic.name = names.topic_name(topic.topic_id) or ""
        if not topic.name:
            table.may_be_held = True


# As objects, for the admission of a connection's requests and for observers


def _request(table: CommitTable, names: TopicNames, version: int) -> api.OffsetCommit:
    if version >= BY_ID:
        _add_names(table, names)
    return table.request()


def _answered(table: CommitTable, response: api.OffsetCommitResponse, names: TopicNames, version: int) -> Any:
    if version < BY_ID:
        return response
    pairs = zip(table.topics, response.topics, strict=True)
    return With(response, topics=tuple([With(told, topic_id=topic.topic_id) for topic, told in sliced(pairs)]))


OFFSET_COMMIT: Final = Api(
    # Kafka 4 has removed version 1. sarama 1.3x sends it by default, and reports no error if the commit fails.
    low=1,
    high=10,
    flexible=8,
    request=Structure(
        CommitTable,
        Field("group_id", STRING),
        Field("generation_id", INT32),
        Field("member_id", STRING),
        Field("group_instance_id", STRING, since=7, nullable=7),
        Field("retention_time_ms", INT64, since=2, until=4, default=-1),
        rows(
            "topics",
            CommitTopic,
            Field("name", STRING, until=9, default=""),
            Field("topic_id", UUID, since=BY_ID, default=NO_TOPIC_ID),
            rows(
                "partitions",
                CommitRow,
                Field("partition", INT32),
                Field("committed_offset", INT64),
                Field("committed_leader_epoch", INT32, since=6, default=-1),
                Field("commit_timestamp", INT64, until=1, default=-1),
                Field("committed_metadata", STRING, nullable=0),
            ),
        ),
    ),
    response=Structure(
        api.OffsetCommitResponse,
        Field("throttle_time_ms", INT32, since=3),
        rows(
            "topics",
            api.OffsetCommitTopicResponse,
            Field("name", STRING, until=9),
            Field("topic_id", UUID, since=BY_ID),
            rows(
                "partitions", api.OffsetCommitPartitionResponse, Field("partition", INT32), Field("error_code", ERROR)
            ),
        ),
    ),
    asks=_request,
    answers=_answered,
    errors=((ErrorCode.UNKNOWN_TOPIC_ID, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION, 9), OVERSIZED_COMMIT),
)
