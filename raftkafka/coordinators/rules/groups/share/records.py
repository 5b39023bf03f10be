"""The records of share groups in `__consumer_offsets` (docs/design/share-groups.md).

Pure; may pause. Their types are raftkafka's own, so Kafka's tools skip them. A key is its type and the group id,
followed by a member id, a topic id, a topic id and a partition, or those two and a sequence number. A value is version 0,
which is flexible.
"""

from __future__ import annotations

from enum import IntEnum
from typing import Final, NamedTuple

from raftkafka.model.encoding.kafka_types import FlexibleReader, FlexibleWriter, Reader, Writer
from raftkafka.model.errors import ProtocolError
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import GroupId, LeaderEpoch, MemberId, PartitionIndex, TopicId, TopicIdPartition
from raftkafka.model.slices import sliced_sort, sliced_sparsely


class Kind(IntEnum):
    """The value of EPOCH is the group epoch. That of TOPIC is the number of partitions that the topic had when the group
    first saw it.
    """

    EPOCH = 10_001
    MEMBER = 10_002
    TOPIC = 10_003
    STATE = 10_004
    CHANGE = 10_005


@frozen
class Profile:
    rack_id: str | None = None
    client_id: str = ""
    client_host: str = ""
    topics: frozenset[str] = frozenset()


@frozen
class StoredState:
    """Only the leader that has the `claim` may replace the snapshot, and only with a higher `number` (S6)."""

    leader_epoch: LeaderEpoch
    claim: str
    number: int
    snapshot: bytes


@frozen
class StoredChange:
    """It turns the state with this `claim` and the number `base` into the one with `number`."""

    leader_epoch: LeaderEpoch
    claim: str
    number: int
    base: int
    content: bytes


class ChangePlace(NamedTuple):
    """`sequence` counts the changes between the partition's last whole state and this one."""

    topic_id: TopicId
    partition: PartitionIndex
    sequence: int


Subject = MemberId | TopicId | TopicIdPartition | ChangePlace | None
Value = int | Profile | StoredState | StoredChange


@frozen
class ShareRecord:
    """A log record of a share group. `value` None is a tombstone."""

    kind: Kind
    group_id: GroupId
    subject: Subject = None
    value: Value | None = None


_KINDS: Final = {each.value: each for each in Kind}


def encode(record: ShareRecord) -> tuple[bytes, bytes | None]:
    key, subject, value = Writer(record.kind), record.subject, record.value
    key.string(record.group_id)
    if isinstance(subject, tuple):
        key.uuid(subject[0])
        key.int32(subject[1])
        if isinstance(subject, ChangePlace):
            key.int32(subject.sequence)
    elif isinstance(subject, bytes):
        key.uuid(subject)
    elif subject is not None:
        key.string(subject)
    if value is None:
        return key.done(), None
    writer = FlexibleWriter(0)
    if isinstance(value, (StoredState, StoredChange)):
        writer.int32(value.leader_epoch)
        writer.string(value.claim)
        writer.int64(value.number)
        if isinstance(value, StoredState):
            writer.byte_string(value.snapshot)
        else:
            writer.int64(value.base)
            writer.byte_string(value.content)
    elif isinstance(value, Profile):
        for each in (value.rack_id, value.client_id, value.client_host):
            writer.string(each)
        writer.count(len(value.topics))
        for name in sliced_sparsely(sliced_sort(list(value.topics))):
            writer.string(name)
    else:
        writer.int32(value)
    writer.tagged({})
    return key.done(), writer.done()


def decode_key(key: bytes) -> ShareRecord | None:
    """The tombstone with this key; None for a key of another type. Raises ProtocolError."""
    reader = Reader(key)
    if (kind := _KINDS.get(reader.version)) is None:
        return None
    group_id = GroupId(reader.string())
    subject: Subject = None
    if kind is Kind.MEMBER:
        subject = MemberId(reader.string())
    elif kind is Kind.TOPIC:
        subject = TopicId(reader.uuid())
    elif kind is Kind.STATE:
        subject = TopicIdPartition(TopicId(reader.uuid()), PartitionIndex(reader.int32()))
    elif kind is Kind.CHANGE:
        subject = ChangePlace(TopicId(reader.uuid()), PartitionIndex(reader.int32()), reader.int32())
    return ShareRecord(kind=kind, group_id=group_id, subject=subject)


def decode_value(kind: Kind, raw: bytes) -> Value:
    """Raises ProtocolError."""
    reader = FlexibleReader(raw)
    if reader.version != 0:
        raise ProtocolError(f"the value has version {reader.version}, expected 0")
    if kind is Kind.STATE:
        return StoredState(
            leader_epoch=LeaderEpoch(reader.int32()),
            claim=reader.string(),
            number=reader.int64(),
            snapshot=reader.byte_string(),
        )
    if kind is Kind.CHANGE:
        return StoredChange(
            leader_epoch=LeaderEpoch(reader.int32()),
            claim=reader.string(),
            number=reader.int64(),
            base=reader.int64(),
            content=reader.byte_string(),
        )
    if kind is Kind.MEMBER:
        return Profile(
            rack_id=reader.nullable_string(),
            client_id=reader.string(),
            client_host=reader.string(),
            topics=frozenset([reader.string() for _ in sliced_sparsely(range(reader.count(1)))]),
        )
    return reader.int32()
