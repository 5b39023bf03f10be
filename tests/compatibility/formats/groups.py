"""Consumer groups: records of `__consumer_offsets`, and the messages between consumers in a rebalance."""

from __future__ import annotations

from dataclasses import replace
from struct import Struct
from typing import Any, Final

from raftkafka.coordinators.rules.groups import records
from raftkafka.coordinators.rules.groups.consumer import codec, values
from raftkafka.model import consumer_protocol
from raftkafka.model.api.group_members import JoinGroupProtocol
from raftkafka.model.consumer_protocol import Assignment, Subscription
from raftkafka.model.ids import GenerationId, GroupId, LeaderEpoch, Offset, PartitionIndex, TimestampMs, TopicId
from tests.compatibility import samples
from tests.compatibility.formats.kinds import Format

_LENGTHS: Final = Struct(">ii")
_TOMBSTONE: Final = -1
_OFFSETS_TOPIC_ID: Final = TopicId(bytes(range(32, 48)))


def write_record(record: Any) -> bytes:
    """Length of the key, length of the value, key, value."""
    key, value = records.encode(record, _OFFSETS_TOPIC_ID)
    return _LENGTHS.pack(len(key), _TOMBSTONE if value is None else len(value)) + key + (value or b"")


def key_and_value(content: bytes) -> tuple[bytes, bytes | None]:
    key_bytes, value_bytes = _LENGTHS.unpack_from(content)
    behind = _LENGTHS.size + key_bytes
    return content[_LENGTHS.size : behind], None if value_bytes == _TOMBSTONE else content[behind:]


def _read_record(content: bytes, _: Any) -> Any:
    key, value = key_and_value(content)
    if (found := codec.decode_key(key)) is None:
        return records.decode(key, value, _OFFSETS_TOPIC_ID)
    return found if value is None else replace(found, value=codec.decode_value(found.kind, value))


def _records() -> dict[str, Any]:
    group, topic, partition = GroupId("group-1"), "topic-2", PartitionIndex(70_003)
    committed = records.CommittedOffset(
        offset=Offset(5_000_000_004),
        leader_epoch=LeaderEpoch(70_005),
        metadata="metadata-6",
        commit_timestamp_ms=TimestampMs(5_000_000_007),
    )
    return {
        "OffsetRecord": records.OffsetRecord(group_id=group, topic=topic, partition=partition, value=committed),
        "OffsetRecord, with a topic id": records.OffsetRecord(
            group_id=group,
            topic=topic,
            partition=partition,
            value=replace(committed, topic_id=TopicId(bytes(range(16)))),
        ),
        "OffsetRecord, deleted": records.OffsetRecord(group_id=group, topic=topic, partition=partition, value=None),
        "GroupRecord, deleted": records.GroupRecord(group_id=group, value=None),
        "GroupRecord, empty": records.GroupRecord(group_id=group, value=samples.least(records.StoredGroup)),
    }


def _consumer_records() -> dict[str, Any]:
    kind, one, other = values.Kind, bytes(range(16)), bytes(range(16, 32))
    names = frozenset({"topic-1", "topic-2"})
    profile = values.Profile(
        instance_id="instance-3",
        rack_id="rack-4",
        client_id="client-5",
        client_host="/192.0.2.6",
        topics=names,
        regex="regex-.*",
        rebalance_timeout_ms=70_007,
        assignor="range",
    )
    protocols = (JoinGroupProtocol(name="protocol-8", metadata=b"metadata-9"),)
    holding = values.Holding(
        epoch=70_010,
        previous_epoch=70_009,
        state=values.MemberState.UNREVOKED,
        assigned={one: {0: 70_001, 70_011: 70_002}},
        revoking={other: {1: 70_003}},
        unreported={one: frozenset({70_011})},
    )
    rows = {
        "Epoch": (kind.EPOCH, None, values.Epoch(epoch=70_001, topics_hash=-5_000_000_002)),
        "Profile": (kind.PROFILE, "member-2", profile),
        "Profile, classic": (
            kind.PROFILE,
            "member-2",
            replace(profile, protocols=protocols, session_timeout_ms=70_008),
        ),
        "Profile, least": (kind.PROFILE, "member-2", values.Profile()),
        "TargetEpoch": (kind.TARGET_EPOCH, None, values.TargetEpoch(epoch=70_001, time_ms=5_000_000_002)),
        "Target": (
            kind.TARGET,
            "member-2",
            values.Target(partitions={one: frozenset({0, 70_001}), other: frozenset({1})}),
        ),
        "Holding": (kind.HOLDING, "member-2", holding),
        "Holding, deleted": (kind.HOLDING, "member-2", None),
        "Matches": (
            kind.MATCHES,
            "regex-.*",
            values.Matches(topics=names, version=5_000_000_001, time_ms=5_000_000_002),
        ),
    }
    return {
        name: values.ConsumerRecord(kind=of, group_id=GroupId("group-1"), subject=subject, value=value)
        for name, (of, subject, value) in rows.items()
    }


def _write_consumers(said: Any) -> bytes:
    version, value = said
    if isinstance(value, Subscription):
        return consumer_protocol.encode_subscription(value, version)
    return consumer_protocol.encode_assignment(value, version)


def _read_consumers(content: bytes, said: Any) -> Any:
    """The version is in the first two bytes; the decoded value does not contain it."""
    version = int.from_bytes(content[:2], "big")
    if isinstance(said[1], Subscription):
        return version, consumer_protocol.decode_subscription(content)
    return version, consumer_protocol.decode_assignment(content)


def _consumers() -> dict[str, Any]:
    """Each version adds a field."""
    topics, user_data = ("topic-1", "topic-2"), b"user data"
    owned = (("topic-1", PartitionIndex(70_001)), ("topic-2", PartitionIndex(70_002)))
    generation = GenerationId(70_003)
    subscriptions = (
        Subscription(topics=topics, user_data=user_data),
        Subscription(topics=topics, user_data=user_data, owned_partitions=owned),
        Subscription(topics=topics, user_data=user_data, owned_partitions=owned, generation_id=generation),
        Subscription(
            topics=topics, user_data=user_data, owned_partitions=owned, generation_id=generation, rack_id="rack-4"
        ),
    )
    assigned = (*owned, ("topic-2", PartitionIndex(5)))
    return {
        **{f"Subscription, version {version}": (version, each) for version, each in enumerate(subscriptions)},
        "Subscription, least": (3, Subscription(topics=("topic-1",))),
        **{
            f"Assignment, version {version}": (version, Assignment(partitions=assigned, user_data=user_data))
            for version in range(4)
        },
        "Assignment, least": (3, Assignment()),
    }


FORMATS: Final = (
    Format(
        name="group-records",
        head="Records of __consumer_offsets: length of the key, length of the value (-1: none), key, value",
        effect="groups lose their committed offsets with an upgrade",
        kinds=(records.GroupRecord,),
        more=_records,
        write=write_record,
        read=_read_record,
        names=vars(records),
    ),
    Format(
        name="consumer-group-records",
        head="Records of groups with the consumer protocol (KIP-848), laid out as in group-records.txt",
        effect="a new coordinator gives away partitions that members still own",
        more=_consumer_records,
        write=write_record,
        read=_read_record,
        names={**vars(values), "frozenset": frozenset},
    ),
    Format(
        name="consumer-protocol",
        head="Consumer protocol: subscriptions and assignments, with their version",
        effect="consumers of two versions cannot be in one group",
        more=_consumers,
        write=_write_consumers,
        read=_read_consumers,
        names=vars(consumer_protocol),
    ),
)
