"""The bytes of the records of consumer and share groups, and the check that a record can be read again."""

from __future__ import annotations

from dataclasses import replace

import pytest

from raftkafka.coordinators.rules.groups import records
from raftkafka.coordinators.rules.groups.consumer import codec, values
from raftkafka.coordinators.rules.groups.consumer.values import ConsumerRecord, Kind, MemberState
from raftkafka.coordinators.rules.groups.share import records as share
from raftkafka.model.api.group_members import JoinGroupProtocol
from raftkafka.model.errors import ProtocolError
from raftkafka.model.ids import TopicIdPartition
from tests.unit.coordinators.rules.groups.consumer.groups import held, partitions, topic_id

A, B = topic_id("a").hex(), topic_id("b").hex()
OFFSET = records.OffsetRecord(
    group_id="g", topic="t", partition=0, value=records.CommittedOffset(offset=1, commit_timestamp_ms=2)
)


def test_the_records_of_a_consumer_group_have_kafkas_layouts():
    profile = values.Profile(
        instance_id="i",
        rack_id="r",
        client_id="c",
        client_host="h",
        topics=frozenset("ba"),
        regex="x",
        rebalance_timeout_ms=9,
        assignor="u",
    )
    classic = replace(
        profile, protocols=tuple(JoinGroupProtocol(name=n, metadata=b"y") for n in "pq"), session_timeout_ms=6
    )
    head = "0269 0272 0263 0268 03 0261 0262 0278 00000009 0275"
    holding = held("a1@2 a0@3", revoking="b0@1", unreported="a1")
    grants = f"02 {A} 03 00000000 00000001 01 00 09 03 00000003 00000002 02 {B} 02 00000000 01 00 05 02 00000001"
    rows = [
        (3, None, values.Epoch(epoch=3, topics_hash=-2), "00000003 01 00 08 fffffffffffffffe"),
        (3, None, values.Epoch(epoch=3, topics_hash=0), "00000003 00"),
        (6, None, values.TargetEpoch(epoch=3, time_ms=9), "00000003 01 00 08 0000000000000009"),
        (5, "m", profile, f"{head} 01 00 01 00"),
        (5, "m", classic, f"{head} 01 00 11 01 00000006 03 0270 0279 00 0271 0279 00 00"),
        (7, "m", values.Target(partitions=partitions("b0 a1")), f"03 {A} 02 00000001 00 {B} 02 00000000 00 00"),
        (8, "m", held(), "00000003 00000002 00 01 01 00"),
        (8, "m", holding, f"00000003 00000002 01 {grants} 01 904e 17 02 {A} 02 00000001 00"),
        (16, "m", values.Matches(topics=frozenset("a"), version=4, time_ms=9), f"02 0261 {4:016x} {9:016x} 00"),
    ]
    for number, subject, value, text in rows:
        tombstone = ConsumerRecord(kind=Kind(number), group_id="g", subject=subject)
        key, raw = bytes.fromhex(f"{number:04x} 0001 67 {'0001 6d' if subject else ''}"), bytes.fromhex("0000" + text)
        assert records.encode_checked(replace(tombstone, value=value)) == (key, raw), value
        assert (codec.decode_key(key), codec.decode_value(tombstone.kind, raw)) == (tombstone, value)
        assert records.encode_checked(tombstone) == (key, None)


def test_values_that_only_kafka_writes_are_read():
    def holding(epoch="00000003", state="00", rows=f"02 {A} 02 00000000 00"):
        return Kind.HOLDING, f"{epoch} 00000002 {state} {rows} 01 00"

    rows = [
        ("no epochs of grants", *holding(), held("a0@3")),
        ("null for them", *holding(rows=f"02 {A} 02 00000000 01 00 01 00"), held("a0@3")),
        ("a static member that has left", *holding(epoch="fffffffe"), held("a0@0", epoch=-2)),
        ("an unknown state", *holding(state="7f"), held("a0@3", state=MemberState.UNRELEASED)),
        ("a topic without partitions", *holding(rows=f"02 {A} 01 00"), held()),
        ("a null regex", Kind.PROFILE, "00 00 01 01 01 00 ffffffff 00 00", values.Profile()),
        ("the topics of Kafka 4.0", Kind.OLD_TOPICS, "01 00", None),
    ]
    for name, kind, text, value in rows:
        assert codec.decode_value(kind, bytes.fromhex("0000" + text)) == value, name
    assert codec.decode_key(bytes.fromhex("0004 0001 67")) == ConsumerRecord(kind=Kind.OLD_TOPICS, group_id="g")


def test_the_records_of_a_share_group_keep_their_layouts():
    place = TopicIdPartition(topic_id("a"), 2)
    profile = share.Profile(rack_id="r", client_id="c", client_host="h", topics=frozenset("ba"))
    state = share.StoredState(leader_epoch=4, claim="c", number=6, snapshot=b"s")
    change = share.StoredChange(leader_epoch=4, claim="c", number=6, base=5, content=b"s")
    rows = [
        (10_001, None, "", 7, "00000007"),
        (10_002, "m", "0001 6d", profile, "0272 0263 0268 03 0261 0262"),
        (10_003, topic_id("a"), A, 0, "00000000"),
        (10_004, place, f"{A} 00000002", state, f"00000004 0263 {6:016x} 0273"),
        (
            10_005,
            share.ChangePlace(*place, 3),
            f"{A} 00000002 00000003",
            change,
            f"00000004 0263 {6:016x} {5:016x} 0273",
        ),
    ]
    for number, subject, key_text, value, text in rows:
        tombstone = share.ShareRecord(kind=share.Kind(number), group_id="g", subject=subject)
        key, raw = bytes.fromhex(f"{number:04x} 0001 67 {key_text}"), bytes.fromhex(f"0000 {text} 00")
        assert records.encode_checked(replace(tombstone, value=value)) == (key, raw), value
        assert (share.decode_key(key), share.decode_value(tombstone.kind, raw)) == (tombstone, value)
        assert records.encode_checked(tombstone) == (key, None)


def test_a_value_of_a_later_version_is_not_guessed_at():
    for module in (codec, share):
        with pytest.raises(ProtocolError, match="version 1"):
            module.decode_value(module.Kind.EPOCH if module is share else Kind.EPOCH, bytes.fromhex("0001 00000003 00"))
    key, value = records.encode(OFFSET)
    flexible = bytes.fromhex(f"{1:016x} ffffffff 01 {2:016x} 00")
    assert records.decode(key, b"\0\4" + flexible) == OFFSET
    for raw in (b"\0\5" + flexible, b"\xff\xff" + value[2:10] + value[14:]):
        with pytest.raises(ProtocolError, match="expected 0 to 4"):
            records.decode(key, raw)
    assert records.decode(b"\xff\xff" + key[2:], value) is None


def test_versions_1_and_2_of_a_classic_group_add_the_rebalance_timeout_and_the_time():
    for version, time, time_ms in ((1, "", -1), (2, f"{9:016x}", 9)):
        member = "0001 6d 0001 63 0001 68 00000000 00000007 00000000 00000000"
        raw = bytes.fromhex(f"{version:04x} 0001 74 00000005 ffff ffff {time} 00000001 {member}")
        group = records.decode(bytes.fromhex("0002 0001 67"), raw).value
        (found,) = group.members
        assert (group.current_state_timestamp_ms, found.rebalance_timeout_ms, found.session_timeout_ms) == (
            time_ms,
            0,
            7,
        )


def test_each_string_of_an_offset_may_have_32767_bytes():
    def with_strings(text):
        with_metadata = replace(OFFSET, value=replace(OFFSET.value, metadata=text))
        return replace(OFFSET, group_id=text), replace(OFFSET, topic=text), with_metadata

    for record in with_strings("x" * 32_767):
        assert records.decode(*records.encode_checked(record)) == record
    for record in with_strings("ü" * 16_384):
        with pytest.raises(ValueError, match="32768 bytes"):
            records.encode_checked(record)


def test_a_record_that_the_next_coordinator_could_not_read_is_refused():
    unreadable = [
        ConsumerRecord(kind=Kind.PROFILE, group_id="g", subject="m", value=values.Profile(client_id=None)),
        share.ShareRecord(kind=share.Kind.MEMBER, group_id="g", subject="m", value=share.Profile(client_id=None)),
        records.GroupRecord(group_id="g", value=records.StoredGroup(protocol_type=None, generation=1)),
    ]
    for record in unreadable:
        with pytest.raises(ProtocolError, match="null in place of a string"):
            records.encode_checked(record)


def test_no_record_of_a_group_is_taken_for_the_tombstone_of_a_topic():
    tombstone = records.OffsetRecord(group_id="", topic="t", partition=-(1 << 31), value=None)
    assert records.is_topic_tombstone(records.decode(*records.encode(tombstone)))
    for change in ({"partition": 0}, {"group_id": "g"}, {"value": OFFSET.value}):
        assert not records.is_topic_tombstone(replace(tombstone, **change)), change
