"""The records of consumer groups in Kafka's binary format, which tools read.

Pure; may pause. A key is its type, the group id and perhaps a subject. A value is version 0, which is flexible.
The layouts are Kafka's `ConsumerGroup*Key.json` and `ConsumerGroup*Value.json`.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Final

from raftkafka.coordinators.rules.groups.consumer import values
from raftkafka.coordinators.rules.groups.consumer.partitions import AnyPartitions, Grants, Partitions
from raftkafka.model.api.group_members import JoinGroupProtocol
from raftkafka.model.encoding.kafka_types import UUID_BYTES, FlexibleReader, FlexibleWriter, Reader, Writer
from raftkafka.model.errors import ProtocolError
from raftkafka.model.ids import GroupId, PartitionIndex, TimestampMs, TopicId
from raftkafka.model.slices import sliced_sort, sliced_sparsely

UNREPORTED_TAG: Final = 10_000
"""Our own tagged field in a member's current assignment. Kafka skips it."""

_KINDS: Final = {each.value: each for each in values.Kind}
_STATES: Final = {each.value: each for each in values.MemberState}
_OF_GROUP: Final = (values.Kind.EPOCH, values.Kind.OLD_TOPICS, values.Kind.TARGET_EPOCH)


def encode(record: values.ConsumerRecord) -> tuple[bytes, bytes | None]:
    key = Writer(record.kind)
    key.string(record.group_id)
    if record.subject is not None:
        key.string(record.subject)
    if record.value is None:
        return key.done(), None
    writer = FlexibleWriter(0)
    writer.tagged(_write(writer, record.value))
    return key.done(), writer.done()


def decode_key(key: bytes) -> values.ConsumerRecord | None:
    """The tombstone with this key; None for a key of another type. Raises ProtocolError."""
    reader = Reader(key)
    if (kind := _KINDS.get(reader.version)) is None:
        return None
    group_id = GroupId(reader.string())
    return values.ConsumerRecord(kind=kind, group_id=group_id, subject=None if kind in _OF_GROUP else reader.string())


def decode_value(kind: values.Kind, raw: bytes) -> values.Value | None:
    """None for OLD_TOPICS, which nothing reads. Raises ProtocolError."""
    reader = FlexibleReader(raw)
    if reader.version != 0:
        raise ProtocolError(f"the value has version {reader.version}, expected 0")
    if kind is values.Kind.EPOCH:
        return values.Epoch(epoch=reader.int32(), topics_hash=_tagged_number(reader))
    if kind is values.Kind.TARGET_EPOCH:
        return values.TargetEpoch(epoch=reader.int32(), time_ms=TimestampMs(_tagged_number(reader)))
    if kind is values.Kind.TARGET:
        return values.Target(partitions=_read_partitions(reader))
    if kind is values.Kind.MATCHES:
        return values.Matches(topics=_read_names(reader), version=reader.int64(), time_ms=TimestampMs(reader.int64()))
    if kind is values.Kind.PROFILE:
        return _read_profile(reader)
    return _read_holding(reader) if kind is values.Kind.HOLDING else None


def _write(writer: FlexibleWriter, value: values.Value) -> dict[int, bytes]:
    """Returns the tagged fields."""
    match value:
        case values.Epoch(epoch=epoch, topics_hash=number) | values.TargetEpoch(epoch=epoch, time_ms=number):
            writer.int32(epoch)
            return {0: number.to_bytes(8, signed=True)} if number else {}
        case values.Target():
            _write_partitions(writer, value.partitions)
        case values.Matches():
            _write_names(writer, value.topics)
            writer.int64(value.version)
            writer.int64(value.time_ms)
        case values.Profile():
            for each in (value.instance_id, value.rack_id, value.client_id, value.client_host):
                writer.string(each)
            _write_names(writer, value.topics)
            writer.string(value.regex)
            writer.int32(value.rebalance_timeout_ms)
            writer.string(value.assignor)
            return {0: _field(lambda inner: _write_classic(inner, value))}
        case values.Holding():
            writer.int32(value.epoch)
            writer.int32(value.previous_epoch)
            writer.int8(value.state)
            _write_partitions(writer, value.assigned, value.assigned)
            _write_partitions(writer, value.revoking, value.revoking)
            if value.unreported:
                return {UNREPORTED_TAG: _field(lambda inner: _write_partitions(inner, value.unreported))}
    return {}


def _field(write: Callable[[FlexibleWriter], None]) -> bytes:
    writer = FlexibleWriter()
    write(writer)
    return writer.done()


def _write_names(writer: FlexibleWriter, names: frozenset[str]) -> None:
    writer.count(len(names))
    for name in sliced_sparsely(sliced_sort(list(names))):
        writer.string(name)
        writer.mark()


def _write_classic(writer: FlexibleWriter, profile: values.Profile) -> None:
    writer.bool(bool(profile.protocols))  # whether the structure is there
    if profile.protocols:
        writer.int32(profile.session_timeout_ms)
        writer.count(len(profile.protocols))
        for each in sliced_sparsely(profile.protocols):
            writer.string(each.name)
            writer.byte_string(each.metadata)
            writer.tagged({})
        writer.tagged({})


def _write_partitions(writer: FlexibleWriter, partitions: AnyPartitions, grants: Grants | None = None) -> None:
    writer.count(len(partitions))
    for topic in sliced_sparsely(sorted(partitions)):
        indexes = tuple(sorted(partitions[topic]))
        writer.uuid(topic)
        writer.int32s(indexes)
        tagged = {}
        if grants is not None:
            epochs = FlexibleWriter()
            epochs.int32s(tuple(map(grants[topic].__getitem__, indexes)))
            tagged[0] = epochs.done()
        writer.tagged(tagged)
        writer.mark()


def _tagged_number(reader: Reader) -> int:
    return int.from_bytes(reader.end_of_structure().get(0, b"")[:8], signed=True)


def _read_names(reader: Reader) -> frozenset[str]:
    return frozenset([reader.string() for _ in sliced_sparsely(range(reader.count(1)))])


def _read_rows(reader: Reader) -> Iterator[tuple[TopicId, tuple[PartitionIndex, ...], dict[int, bytes]]]:
    for _ in sliced_sparsely(range(reader.count(UUID_BYTES))):
        topic, indexes, tagged = TopicId(reader.uuid()), reader.int32s(), reader.end_of_structure()
        if indexes:
            yield topic, tuple(map(PartitionIndex, indexes)), tagged


def _read_partitions(reader: Reader) -> Partitions:
    return {topic: frozenset(indexes) for topic, indexes, _ in _read_rows(reader)}


def _read_grants(reader: Reader, member_epoch: int) -> Grants:
    """Older releases of Kafka store no epochs. The member's own epoch is the strictest guess."""
    grants = {}
    for topic, indexes, tagged in _read_rows(reader):
        epochs = FlexibleReader(tagged[0], 0).int32s() if tagged.get(0, b"\0") != b"\0" else ()
        grants[topic] = dict.fromkeys(indexes, max(0, member_epoch)) | dict(zip(indexes, epochs, strict=False))
    return grants


def _read_holding(reader: Reader) -> values.Holding:
    epoch, previous_epoch, state = reader.int32(), reader.int32(), reader.int8()
    assigned, revoking = _read_grants(reader, epoch), _read_grants(reader, epoch)
    unreported = reader.end_of_structure().get(UNREPORTED_TAG)
    return values.Holding(
        epoch=epoch,
        previous_epoch=previous_epoch,
        # In this state, the next heartbeat compares with the target.
        state=_STATES.get(state, values.MemberState.UNRELEASED),
        assigned=assigned,
        revoking=revoking,
        unreported={} if unreported is None else _read_partitions(FlexibleReader(unreported, 0)),
    )


def _read_profile(reader: Reader) -> values.Profile:
    instance_id, rack_id = reader.nullable_string(), reader.nullable_string()
    client_id, client_host = reader.string(), reader.string()
    topics, regex = _read_names(reader), reader.nullable_string()
    rebalance_timeout_ms, assignor = reader.int32(), reader.nullable_string()
    classic = FlexibleReader(reader.end_of_structure().get(0, b"\0"), 0)
    session_timeout_ms, protocols = 0, []
    if classic.int8() > 0:
        session_timeout_ms = classic.int32()
        for _ in sliced_sparsely(range(classic.count(3))):
            protocols.append(JoinGroupProtocol(name=classic.string(), metadata=classic.byte_string()))
            classic.end_of_structure()
    return values.Profile(
        instance_id=instance_id,
        rack_id=rack_id,
        client_id=client_id,
        client_host=client_host,
        topics=topics,
        regex=regex or "",
        rebalance_timeout_ms=rebalance_timeout_ms,
        assignor=assignor,
        protocols=tuple(protocols),
        session_timeout_ms=session_timeout_ms,
    )
