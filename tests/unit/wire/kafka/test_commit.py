"""The broker's codec of OffsetCommit agrees with the layout, which is checked against Kafka's schemas."""

import uuid
from dataclasses import replace

import pytest

from raftkafka.model.errors import ProtocolError
from raftkafka.wire.kafka import commit
from raftkafka.wire.kafka.api import body_reader, request_reader
from raftkafka.wire.kafka.committed_offsets import OFFSET_COMMIT
from raftkafka.wire.kafka.cursor import Cursor
from tests.support.protocol.commit_frames import commit_frame
from tests.support.protocol.kafka_frames import ORDERS, Names

ID = uuid.UUID(bytes=ORDERS)
VERSIONS = range(commit.LOW, commit.HIGH + 1)


def by_hand(given):
    request = commit.read(given, Names(), 200).request()
    if given.version < 10:
        return request
    return replace(request, topics=tuple(replace(each, name="") for each in request.topics))


def by_layout(given):
    version = given.version
    return request_reader(OFFSET_COMMIT, version)(body_reader(given.view[given.at :], version, version >= 8, 200))


def decoded(frame):
    """The request, or None if it is malformed. Both decoders must agree."""
    found = []
    for decode in (by_hand, by_layout):
        given = Cursor(memoryview(frame))
        try:
            given.read_head(0, len(frame))
            found.append(decode(given))
        except ProtocolError:
            found.append(None)
    assert found[0] == found[1], frame
    return found[0]


@pytest.mark.parametrize("version", VERSIONS)
def test_long_and_empty_fields_are_read(version):
    other = "o" * 200, uuid.UUID(int=7), [(1, 1 << 40, -1, ""), (3, 0, 7, "é" * 70), (2, 9, 1, None)]
    member = {"generation_id_or_member_epoch": 4, "member_id": "m" * 130, "group_instance_id": "i"}
    for topics in ([], [("orders", ID, [])], [other, ("orders", ID, [(0, 5, 0, "")] * 128), other]):
        request = decoded(commit_frame(topics, version=version, **member))
        assert [len(each.partitions) for each in request.topics] == [len(rows) for _, _, rows in topics]


def test_the_rows_of_a_request_are_limited():
    assert decoded(commit_frame([("orders", ID, [(0, 5, 0, "")] * 200)])) is None


@pytest.mark.parametrize("version", VERSIONS)
def test_a_cut_frame_is_malformed_and_a_changed_one_is_read_as_by_the_layout(version):
    frame = commit_frame([("orders", ID, [(0, 5, 0, "m"), (1, 6, 0, "")])], version=version, member_id="a")
    for at in range(8, len(frame)):
        assert decoded(frame[:at]) is None
        for byte in (0, 1, 2, 0x7F, 0x80, 0xFE, 0xFF):
            decoded(frame[:at] + bytes([byte]) + frame[at + 1 :])
