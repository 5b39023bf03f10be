"""Committed offsets as Kafka's formatter for `__consumer_offsets` writes them."""

from __future__ import annotations

import pytest

from raftkafka.coordinators.rules.groups.records import CommittedOffset, GroupRecord, OffsetRecord, encode
from raftkafka.coordinators.rules.groups.share.records import Kind
from raftkafka.model.ids import GroupId, LeaderEpoch, Offset, PartitionIndex, TimestampMs
from raftkafka.operations.kafka_scripts.console_consumer.formatter import FormatError
from raftkafka.operations.kafka_scripts.console_consumer.offsets_formatter import OffsetsFormatter
from raftkafka.record.iterate import Record


def line(key: bytes | None, value: bytes | None) -> str:
    record = Record(offset=5, timestamp_ms=1, key=key, value=value, headers=())
    return OffsetsFormatter().record(0, record, append_time=False).decode()


def committed(**value: object) -> tuple[bytes, bytes | None]:
    offset = CommittedOffset(offset=Offset(9), commit_timestamp_ms=TimestampMs(77), **value) if value else None  # type: ignore[arg-type]
    return encode(OffsetRecord(group_id=GroupId("g"), topic="t", partition=PartitionIndex(2), value=offset))


def test_offsets_have_a_line_and_groups_none() -> None:
    assert line(*committed(leader_epoch=LeaderEpoch(3), metadata="note")) == (
        "[g,t,2]::OffsetAndMetadata(offset=9, leaderEpoch=Optional[3], metadata=note, commitTimestamp=77, "
        "expireTimestamp=None)\n"
    )
    assert "leaderEpoch=Optional.empty, metadata=, " in line(*committed(metadata=""))
    assert line(*committed()) == "[g,t,2]::NULL\n"
    assert line(*encode(GroupRecord(group_id=GroupId("g"), value=None))) == ""
    assert line(None, b"value") == ""


@pytest.mark.parametrize("kind", [*range(10, 16), *Kind])
def test_kafkas_and_our_records_of_share_groups_have_no_line(kind: int) -> None:
    assert line(kind.to_bytes(2) + b"\0\1g", b"\0\0value") == ""


def test_records_of_other_topics_are_named() -> None:
    with pytest.raises(FormatError, match="the record of offset 5 holds no committed offset"):
        line(b"\x00\x01x", b"value")
