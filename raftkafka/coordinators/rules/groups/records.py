"""The records of `__consumer_offsets`: offsets and groups in Kafka's binary format, which tools read.

Pure. It writes OffsetCommitKey 1, OffsetCommitValue 4 (3 without a topic id), GroupMetadataKey 2 and
GroupMetadataValue 3 (in Kafka's group-coordinator/src/main/resources/common/message), and reads versions 0 to 4 of both
values. A record without a value is a tombstone. `consumer.codec` has the records of consumer groups, whose keys begin at
3, and `share.records` those of share groups.

A log that was adopted from another cluster has that cluster's topic ids. So a second tagged field, which Kafka skips, has
the *origin* of an id: the first bytes of the id of the `__consumer_offsets` to which the offset was written. The id counts
only in that topic, and so does a third field with the partitions that the group knows (`added_partitions`).

Two more tagged fields are rare. One has the time of expiry that a client has asked for: Kafka writes version 1 then, which
has no topic id. The other has an offset below -1, and the offset's own field is then -1: earlier releases would pass such
an offset to native clients, which take it for a malformed message.

Release 0.6.0 ignores the time of expiry. A restore keeps it. A link cannot, because OffsetFetch does not report it.

Logs from before 0.6.0 can have a tombstone for the empty group id and the partition -2147483648. It ends a topic's
offsets in all groups.
"""

from __future__ import annotations

from functools import lru_cache
from struct import Struct
from typing import Final

from raftkafka.coordinators.rules.groups.consumer import codec
from raftkafka.coordinators.rules.groups.consumer.values import ConsumerRecord
from raftkafka.coordinators.rules.groups.share import records as share_records
from raftkafka.coordinators.rules.groups.share.records import ShareRecord
from raftkafka.model.encoding.fields import INT64_MAX
from raftkafka.model.encoding.kafka_types import (
    STRING_MAX_BYTES,
    UUID_BYTES,
    FlexibleReader,
    Reader,
    Writer,
    unsigned_varint,
)
from raftkafka.model.errors import ProtocolError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import (
    NO_EPOCH,
    NO_OFFSET,
    NO_TIMESTAMP,
    NO_TOPIC_ID,
    GenerationId,
    GroupId,
    LeaderEpoch,
    MemberId,
    Offset,
    PartitionIndex,
    TimestampMs,
    TopicId,
)

OFFSET_KEY_VERSION: Final = 1
OFFSET_VALUE_VERSION: Final = 4
VERSION_WITHOUT_ID: Final = 3
GROUP_KEY_VERSION: Final = 2
GROUP_VALUE_VERSION: Final = 3
READ_VERSION_MAX: Final = 4
"""Applies to both offset and group values."""
FLEXIBLE_VERSION: Final = 4
TOPIC_ID_TAG: Final = 0
LOW_OFFSET_TAG: Final = 124
EXPIRY_TAG: Final = 125
KNOWN_TAG: Final = 126
ORIGIN_TAG: Final = 127
"""The last tag that takes one byte. Kafka counts its tags from 0."""
ORIGIN_BYTES: Final = 4

_MEMBER_MIN_BYTES: Final = 15  # in version 4; 18 in version 0
_RECENT_CHARS_MAX: Final = 512
_KEY_HEAD: Final = Struct(">hh")
_VALUE_HEAD: Final = Struct(">hqi")
_KNOWN: Final = Struct(">i?")
_USUAL_TAIL: Final = Struct(f">q3s{UUID_BYTES}s2si?2s{ORIGIN_BYTES}s")
_BEFORE_THREE_TAGS: Final = bytes((3, TOPIC_ID_TAG, UUID_BYTES))  # the number of tagged fields, a tag and a size
_BEFORE_KNOWN: Final = bytes((KNOWN_TAG, _KNOWN.size))
_BEFORE_ORIGIN: Final = bytes((ORIGIN_TAG, ORIGIN_BYTES))
_INT16: Final = Struct(">h")
_INT32: Final = Struct(">i")
_INT64: Final = Struct(">q")


COPIED_EPOCH: Final = LeaderEpoch(-2)
"""The leader epoch of an offset that a link has brought. The source's epochs mean nothing here, so clients see none."""


@frozen
class CommittedOffset:
    """A group's position in one partition. A negative `offset` leaves the position to the consumer's reset policy.

    The times use the coordinator's clock. The offset does not expire before `expire_timestamp_ms`. `topic_id` is missing in
    the records of other clusters and before release 0.6.0.
    """

    offset: Offset
    leader_epoch: LeaderEpoch = NO_EPOCH
    metadata: str = ""
    commit_timestamp_ms: TimestampMs
    expire_timestamp_ms: TimestampMs = NO_TIMESTAMP
    topic_id: TopicId = NO_TOPIC_ID
    known_partitions: int = 0
    """The topic's partitions from this number on were added later. 0 if the writer has not stored it."""
    is_start: bool = False
    """The offset was not committed: it stands for the earliest offset of an added partition."""


def expiry_of(retention_ms: int, *, now_ms: int) -> TimestampMs:
    """The `expire_timestamp_ms` of a commit that asks for this retention. Clients send -1 or 0 for the broker's."""
    return TimestampMs(min(now_ms + retention_ms, INT64_MAX)) if retention_ms > 0 else NO_TIMESTAMP


@frozen
class StoredMember:
    member_id: MemberId
    group_instance_id: str | None = None
    client_id: str
    client_host: str
    rebalance_timeout_ms: int
    session_timeout_ms: int
    subscription: bytes
    assignment: bytes


@frozen
class StoredGroup:
    """A generation as it was assigned, or an empty group. Members without a leader come from a downgrade, and must
    rebalance.
    """

    protocol_type: str
    generation: GenerationId
    protocol: str | None = None
    leader: MemberId | None = None
    current_state_timestamp_ms: TimestampMs = NO_TIMESTAMP
    members: tuple[StoredMember, ...] = ()


@frozen
class OffsetRecord:
    """The log record of a committed offset. `value` None: the offset was deleted."""

    group_id: GroupId
    topic: str
    partition: PartitionIndex
    value: CommittedOffset | None


@frozen
class GroupRecord:
    """The log record of a classic group's generation. `value` None: the group was deleted."""

    group_id: GroupId
    value: StoredGroup | None


GroupLogRecord = OffsetRecord | GroupRecord | ConsumerRecord | ShareRecord

_ALL_PARTITIONS: Final = PartitionIndex(-(1 << 31))


def is_topic_tombstone(record: OffsetRecord) -> bool:
    """Before release 0.6.0, this record cancelled all earlier offsets of a deleted topic, in every group."""
    return record.partition == _ALL_PARTITIONS and record.value is None and not record.group_id


def encode(record: GroupLogRecord, offsets_topic_id: TopicId = NO_TOPIC_ID) -> tuple[bytes, bytes | None]:
    """Key and value, for the `__consumer_offsets` with this id.

    Raises:
        ValueError: a string of more than 32,767 bytes.
    """
    if isinstance(record, OffsetRecord):
        return _encode_offset(record, offsets_topic_id)
    if isinstance(record, ConsumerRecord):
        return codec.encode(record)
    if isinstance(record, ShareRecord):
        return share_records.encode(record)
    key = Writer(GROUP_KEY_VERSION)
    key.string(record.group_id)
    return key.done(), None if record.value is None else _encode_group(record.value)


def encode_checked(record: GroupLogRecord, offsets_topic_id: TopicId = NO_TOPIC_ID) -> tuple[bytes, bytes | None]:
    """As `encode`, but it also raises whatever the next coordinator would raise for the result. May pause as `encode`."""
    if isinstance(record, OffsetRecord):
        # These are the most frequent records, and `encode` already refuses all in them that `Reader` would.
        return _encode_offset(record, offsets_topic_id)
    key, value = encode(record)
    if value is None:
        return key, value
    if isinstance(record, ConsumerRecord):
        codec.decode_value(record.kind, value)
    elif isinstance(record, ShareRecord):
        share_records.decode_value(record.kind, value)
    else:
        decode(key, value)
    return key, value


def decode(
    key: bytes, value: bytes | None, offsets_topic_id: TopicId = NO_TOPIC_ID
) -> OffsetRecord | GroupRecord | None:
    """The record of an offset or a classic group in the `__consumer_offsets` with this id; None for any other.

    Raises:
        ProtocolError: it is malformed, or its value has a version that is not known here.
    """
    reader = Reader(key)
    if 0 <= reader.version <= OFFSET_KEY_VERSION:
        return OffsetRecord(
            group_id=GroupId(reader.string()),
            topic=reader.string(),
            partition=PartitionIndex(reader.int32()),
            value=None if value is None else _decode_offset(_reader(value), offsets_topic_id),
        )
    if reader.version == GROUP_KEY_VERSION:
        return GroupRecord(
            group_id=GroupId(reader.string()), value=None if value is None else _decode_group(_reader(value))
        )
    return None


def _encode_offset(record: OffsetRecord, offsets_topic_id: TopicId) -> tuple[bytes, bytes | None]:
    """Each commit has one such record for each partition, and a `Writer` would take thirteen calls for it."""
    group_id, topic, value = record.group_id, record.topic, record.value
    start_of = _recent_key_start if len(group_id) + len(topic) <= _RECENT_CHARS_MAX else _key_start
    key = start_of(group_id, topic) + _INT32.pack(record.partition)
    if value is None:
        return key, None
    metadata = _fitting(value.metadata) if value.metadata else b""
    is_usual = value.offset >= NO_OFFSET and value.expire_timestamp_ms == NO_TIMESTAMP
    if is_usual and value.topic_id == NO_TOPIC_ID:
        head = _VALUE_HEAD.pack(VERSION_WITHOUT_ID, value.offset, value.leader_epoch) + _INT16.pack(len(metadata))
        return key, head + metadata + _INT64.pack(value.commit_timestamp_ms)
    head = _VALUE_HEAD.pack(OFFSET_VALUE_VERSION, max(value.offset, NO_OFFSET), value.leader_epoch)
    head += unsigned_varint(len(metadata) + 1) + metadata if metadata else b"\1"
    time_ms, topic_id = value.commit_timestamp_ms, value.topic_id
    if not (is_usual and value.known_partitions):
        return key, head + _INT64.pack(time_ms) + _tagged_fields(value, offsets_topic_id)
    # The format cuts the last id to ORIGIN_BYTES.
    known = _BEFORE_KNOWN, value.known_partitions, value.is_start
    return key, head + _USUAL_TAIL.pack(time_ms, _BEFORE_THREE_TAGS, topic_id, *known, _BEFORE_ORIGIN, offsets_topic_id)


def _tagged_fields(value: CommittedOffset, offsets_topic_id: TopicId) -> bytes:
    """Kafka requires rising tags."""
    fields: dict[int, bytes] = {TOPIC_ID_TAG: value.topic_id}
    if value.offset < NO_OFFSET:
        fields[LOW_OFFSET_TAG] = _INT64.pack(value.offset)
    if value.expire_timestamp_ms != NO_TIMESTAMP:
        fields[EXPIRY_TAG] = _INT64.pack(value.expire_timestamp_ms)
    if value.known_partitions:
        fields[KNOWN_TAG] = _KNOWN.pack(value.known_partitions, value.is_start)
    fields[ORIGIN_TAG] = offsets_topic_id[:ORIGIN_BYTES]
    return bytes((len(fields),)) + b"".join([bytes((tag, len(field))) + field for tag, field in fields.items()])


def _key_start(group_id: str, topic: str) -> bytes:
    group_bytes, topic_bytes = _fitting(group_id), _fitting(topic)
    return (
        _KEY_HEAD.pack(OFFSET_KEY_VERSION, len(group_bytes)) + group_bytes + _INT16.pack(len(topic_bytes)) + topic_bytes
    )


_recent_key_start: Final = lru_cache(1_024)(_key_start)


def _fitting(text: str) -> bytes:
    if len(encoded := text.encode()) > STRING_MAX_BYTES:
        raise ValueError(f"a string of {len(encoded)} bytes exceeds Kafka's limit of {STRING_MAX_BYTES}")
    return encoded


def _decode_offset(reader: Reader, offsets_topic_id: TopicId) -> CommittedOffset:
    offset = Offset(reader.int64())
    leader_epoch = LeaderEpoch(reader.int32()) if reader.version >= 3 else NO_EPOCH
    metadata, commit_timestamp_ms = reader.string(), TimestampMs(reader.int64())
    expire_timestamp_ms = TimestampMs(reader.int64()) if reader.version == 1 else NO_TIMESTAMP
    tagged = reader.end_of_structure()
    if len(field := tagged.get(LOW_OFFSET_TAG, b"")) == _INT64.size:
        [offset] = _INT64.unpack(field)
    if len(field := tagged.get(EXPIRY_TAG, b"")) == _INT64.size:
        [expire_timestamp_ms] = _INT64.unpack(field)
    if tagged.get(ORIGIN_TAG) != offsets_topic_id[:ORIGIN_BYTES]:
        tagged = {}
    known = tagged.get(KNOWN_TAG, b"")
    known_partitions, is_start = _KNOWN.unpack(known) if len(known) == _KNOWN.size else (0, False)
    return CommittedOffset(
        offset=offset,
        leader_epoch=leader_epoch,
        metadata=metadata,
        commit_timestamp_ms=commit_timestamp_ms,
        expire_timestamp_ms=expire_timestamp_ms,
        topic_id=TopicId(tagged.get(TOPIC_ID_TAG, NO_TOPIC_ID)),
        known_partitions=max(0, known_partitions),
        is_start=is_start,
    )


def _encode_group(value: StoredGroup) -> bytes:
    writer = Writer(GROUP_VALUE_VERSION)
    writer.string(value.protocol_type)
    writer.int32(value.generation)
    writer.string(value.protocol)
    writer.string(value.leader)
    writer.int64(value.current_state_timestamp_ms)
    writer.int32(len(value.members))
    for member in value.members:
        writer.string(member.member_id)
        writer.string(member.group_instance_id)
        writer.string(member.client_id)
        writer.string(member.client_host)
        writer.int32(member.rebalance_timeout_ms)
        writer.int32(member.session_timeout_ms)
        writer.byte_string(member.subscription)
        writer.byte_string(member.assignment)
    return writer.done()


def _decode_group(reader: Reader) -> StoredGroup:
    protocol_type = reader.string()
    generation = GenerationId(reader.int32())
    protocol = reader.nullable_string()
    leader = reader.nullable_string()
    group = StoredGroup(
        protocol_type=protocol_type,
        generation=generation,
        protocol=protocol,
        leader=None if leader is None else MemberId(leader),
        current_state_timestamp_ms=TimestampMs(reader.int64()) if reader.version >= 2 else NO_TIMESTAMP,
        members=tuple([_decode_member(reader) for _ in range(reader.count(_MEMBER_MIN_BYTES))]),
    )
    reader.end_of_structure()
    return group


def _decode_member(reader: Reader) -> StoredMember:
    version = reader.version
    member_id = MemberId(reader.string())
    instance_id = reader.nullable_string() if version >= 3 else None
    client_id, client_host = reader.string(), reader.string()
    rebalance_timeout_ms = reader.int32() if version >= 1 else -1
    session_timeout_ms = reader.int32()
    member = StoredMember(
        member_id=member_id,
        group_instance_id=instance_id,
        client_id=client_id,
        client_host=client_host,
        # Kafka before 0.10.1 had only one timeout.
        rebalance_timeout_ms=session_timeout_ms if rebalance_timeout_ms < 0 else rebalance_timeout_ms,
        session_timeout_ms=session_timeout_ms,
        subscription=reader.byte_string(),
        assignment=reader.byte_string(),
    )
    reader.end_of_structure()
    return member


def _reader(value: bytes) -> Reader:
    reader = Reader(value)
    if not 0 <= reader.version <= READ_VERSION_MAX:
        raise ProtocolError(f"the value has version {reader.version}, expected 0 to {READ_VERSION_MAX}")
    return FlexibleReader(value) if reader.version >= FLEXIBLE_VERSION else reader
