"""A session reads requests that another implementation encodes, and that implementation reads the responses."""

from __future__ import annotations

import random
import struct
import uuid

import pytest

from raftkafka.model.api.fetch import FetchPartitionResponse, FetchResponse
from raftkafka.model.api.produce import ProducePartitionResponse, ProduceResponse
from raftkafka.model.errors import ApiError, ErrorCode, ProtocolError
from raftkafka.model.topics import absent_id
from raftkafka.wire.kafka.apis import VERSIONS
from raftkafka.wire.kafka.session import KafkaSession
from tests.support.protocol.kafka_frames import (
    API_VERSIONS,
    FETCH,
    METADATA,
    ORDERS,
    PRODUCE,
    Names,
    answered,
    framed,
    received,
    session,
)
from tests.support.protocol.kafka_messages import REQUESTS, anything, built

SENT = b"0123456789abcdef0123456789" * 3


def asked_to_produce(version: int, *, acks: int = -1, records: bytes = SENT, names=("orders", "gone")):
    ids = {"orders": uuid.UUID(bytes=ORDERS), "gone": uuid.UUID(int=5)}
    topics = [
        {"name": name, "topic_id": ids[name], "partition_data": [{"index": 3, "records": records}]} for name in names
    ]
    return built(REQUESTS[PRODUCE], version, transactional_id=None, acks=acks, timeout_ms=9, topic_data=topics)


@pytest.mark.parametrize("version", range(3, 14))
def test_produce(version):
    server, incoming = received(asked_to_produce(version))
    request = incoming.request
    assert (request.acks, request.timeout_ms) == (-1, 9)
    one, missing = request.partitions
    assert (one.topic_id, one.partition, bytes(one.records)) == (ORDERS, 3, SENT)
    unknown = ProducePartitionResponse(topic_id=missing.topic_id, partition=3, error_code=ErrorCode.UNKNOWN_TOPIC_ID)
    moved = ProducePartitionResponse(
        topic_id=ORDERS,
        partition=3,
        error_code=ErrorCode.NOT_LEADER_OR_FOLLOWER,
        current_leader=2,
        current_leader_epoch=5,
    )
    told = answered(server, incoming, ProduceResponse(partitions=(moved, unknown), throttle_time_ms=4))
    assert told.throttle_time_ms == 4
    first, second = (topic.partition_responses[0] for topic in told.responses)
    assert (first.index, first.error_code, first.base_offset) == (3, 6, -1)
    assert second.error_code == (100 if version >= 13 else 3)
    if version >= 10:
        assert (first.current_leader.leader_id, first.current_leader.leader_epoch) == (2, 5)
        assert [(each.node_id, each.host, each.port) for each in told.node_endpoints] == [(2, "node2", 9092)]


def test_records_are_views_of_what_came():
    server = session()
    data = framed(asked_to_produce(9, names=("orders",)))
    [incoming] = server.receive(data).requests
    incoming.request.partitions[0].records[0] = ord("X")
    assert b"X" + SENT[1:] in bytes(data)


def test_acks_that_do_not_exist_reach_the_broker_which_checks_them_last():
    _, incoming = received(asked_to_produce(9, acks=5))
    assert (incoming.request.acks, bytes(incoming.request.partitions[0].records)) == (5, SENT)


@pytest.mark.parametrize(
    ("code", "expected"),
    [
        (ErrorCode.INVALID_RECORD, [76, 3]),
        (ErrorCode.UNKNOWN_TOPIC_ID, [3, 3]),
        (ErrorCode.TOPIC_AUTHORIZATION_FAILED, [29, 29]),
        (ErrorCode.INVALID_PRODUCER_ID_MAPPING, [49, 49]),
    ],
)
def test_some_refusals_of_the_broker_precede_those_of_a_codec_and_of_a_missing_topic(code, expected):
    server, incoming = received(asked_to_produce(6, records=SENT[:22] + b"\4" + SENT[23:]))
    told = answered(server, incoming, incoming.request.refusal(code))
    assert [each.partition_responses[0].error_code for each in told.responses] == expected


def test_zstd_is_for_clients_that_can_read_it():
    zstd = SENT[:22] + b"\4" + SENT[23:]
    server, incoming = received(asked_to_produce(6, records=zstd, names=("orders",)))
    told = answered(server, incoming, incoming.request.refusal(ErrorCode.INVALID_RECORD))
    assert told.responses[0].partition_responses[0].error_code == 76
    _, incoming = received(asked_to_produce(7, records=zstd, names=("orders",)))
    assert len(incoming.request.partitions) == 1


def test_a_producer_without_answers_learns_of_errors_from_a_closed_connection():
    server, incoming = received(asked_to_produce(9, acks=0, names=("orders",)))
    assert not server.must_close(incoming, ErrorCode.NONE)
    assert server.must_close(incoming, ErrorCode.NOT_LEADER_OR_FOLLOWER)


@pytest.mark.long
@pytest.mark.parametrize("version", range(4, 18))
def test_fetch(version):
    partitions = [{"partition": at, "fetch_offset": 10 + at, "partition_max_bytes": 1 << 20} for at in (0, 1)]
    topics = [
        {"topic": "orders", "topic_id": uuid.UUID(bytes=ORDERS), "partitions": partitions},
        {"topic": "gone", "topic_id": uuid.UUID(int=5), "partitions": partitions[:1]},
    ]
    message = built(
        REQUESTS[FETCH], version, max_wait_ms=500, min_bytes=1, max_bytes=1 << 20, isolation_level=1, topics=topics
    )
    server, incoming = received(message)
    request = incoming.request
    assert [(each.partition, each.fetch_offset, each.max_bytes) for each in request.partitions] == [
        (0, 10, 1 << 20),
        (1, 11, 1 << 20),
        (0, 10, 1 << 20),  # a missing topic stays in the fetch session
    ]
    assert incoming.names_unknown
    found = FetchPartitionResponse(
        topic_id=ORDERS, partition=0, high_watermark=12, last_stable_offset=12, log_start_offset=2, records=SENT
    )
    past = FetchPartitionResponse(
        topic_id=ORDERS, partition=1, error_code=ErrorCode.OFFSET_OUT_OF_RANGE, high_watermark=12
    )
    told = answered(server, incoming, FetchResponse(partitions=(found, past)))
    (first, second), (third,) = (topic.partitions for topic in told.responses)
    assert (first.high_watermark, bytes(first.records), first.aborted_transactions) == (12, SENT, [])
    assert (second.error_code, second.records or b"") == (1, b"")
    assert third.error_code == (100 if version >= 13 else 3)


@pytest.mark.parametrize("version", [4, 10, 17])
def test_a_fetch_is_never_answered_with_offset_not_available(version):
    server, incoming = received(fetch_of(version, offset=0, epoch=-1, session_id=0))
    refused = FetchPartitionResponse(topic_id=ORDERS, partition=0, error_code=ErrorCode.OFFSET_NOT_AVAILABLE)
    told = answered(server, incoming, FetchResponse(partitions=(refused,)))
    assert told.responses[0].partitions[0].error_code == ErrorCode.NOT_LEADER_OR_FOLLOWER


@pytest.mark.long
@pytest.mark.parametrize("key", sorted(VERSIONS.keys() & REQUESTS.keys()))
def test_any_request_is_understood_or_refused(key):
    """A mutated frame gives a request or a ProtocolError; every version can encode an error response."""
    rng = random.Random(key)
    for version in range(max(VERSIONS[key][0], 3 if key == PRODUCE else 0), VERSIONS[key][1] + 1):
        data = framed(anything(REQUESTS[key], version, rng))
        server = session()
        [incoming] = server.receive(data).requests
        assert server.encode_response(incoming, ApiError(ErrorCode.REQUEST_TIMED_OUT, "too late"))
        for _ in range(20):
            damaged = bytearray(data)
            for _ in range(rng.randrange(1, 4)):
                damaged[rng.randrange(12, len(damaged))] = rng.randrange(256)
            try:
                for each in session().receive(memoryview(damaged)).requests:
                    session().encode_response(each, ApiError(ErrorCode.REQUEST_TIMED_OUT, "too late"))
            except ProtocolError:
                pass


@pytest.mark.parametrize(
    ("frame", "why"),
    [
        (struct.pack(">i", (1 << 20) + 1) + b"\0" * 8, "at most"),
        (struct.pack(">ihhih", 10, 99, 0, 1, -1), "API 99"),
        (struct.pack(">ihhih", 10, METADATA, 99, 1, -1), "version 99"),
        (struct.pack(">ihhihi", 14, METADATA, 1, 1, -1, 1 << 30), "more than"),
        (struct.pack(">ihhihi", 14, METADATA, 1, 1, -1, -5), "length|negative|array"),
        (struct.pack(">ihhih", 10, METADATA, 1, 1, 300), "client id"),
        (struct.pack(">ihhihhi", 16, PRODUCE, 2, 1, -1, 1, 9), "format 0 or 1"),
    ],
)
def test_what_makes_no_sense_closes_the_connection(frame, why):
    with pytest.raises(ProtocolError, match=why):
        session().receive(memoryview(frame))


def test_an_unknown_version_of_api_versions_is_answered_in_that_of_0():
    server = session()
    frame = struct.pack(">ihhih", 10, API_VERSIONS, 77, 7, -1)
    [incoming] = server.receive(memoryview(frame)).requests
    answer = b"".join(server.encode_response(incoming, ApiError(ErrorCode.NONE, "")))
    assert answer[8:] == struct.pack(">hihhh", 35, 1, API_VERSIONS, 0, 4)


@pytest.mark.parametrize("version", range(5))
def test_api_versions(version):
    message = built(
        REQUESTS[API_VERSIONS], version, client_software_name="kafka-python", client_software_version="3.0.13"
    )
    server, incoming = received(message)
    assert incoming.request.client_software_name == ("kafka-python" if version >= 3 else "")
    told = answered(server, incoming, ApiError(ErrorCode.NONE, ""))
    assert {each.api_key: (each.min_version, each.max_version) for each in told.api_keys} == VERSIONS


def one_at_a_time(server, data):
    [incoming] = server.receive(data, limit=1).requests
    return incoming


def fetch_of(version: int, *, offset: int, epoch: int, partitions=(0,), session_id: int = 3, topic: str = "orders"):
    asked = [{"partition": at, "fetch_offset": offset, "partition_max_bytes": 100} for at in partitions]
    topics = [{"topic": topic, "topic_id": uuid.UUID(bytes=ORDERS), "partitions": asked}] if asked else []
    return built(
        REQUESTS[FETCH],
        version,
        max_wait_ms=500,
        min_bytes=1,
        max_bytes=1 << 20,
        isolation_level=1,
        session_id=session_id,
        session_epoch=epoch,
        topics=topics,
    )


@pytest.mark.long
@pytest.mark.parametrize("version", range(7, 18))
@pytest.mark.parametrize("count", [0, 1, 64, 150])
def test_all_partitions_of_a_fetch_are_read(version, count):
    message = fetch_of(version, offset=1 << 40, epoch=1 << 30, partitions=range(count))
    request = one_at_a_time(session(), framed(message)).request
    assert (request.session_id, request.session_epoch) == (3, 1 << 30)
    rows = [(each.partition, each.fetch_offset, each.max_bytes) for each in request.partitions]
    assert rows == [(index, 1 << 40, 100) for index in range(count)]


def test_a_topic_that_is_gone_is_not_remembered():
    names = Names()
    server = KafkaSession(request_max_bytes=1 << 20, names=names)
    data = framed(asked_to_produce(9, names=("orders",)))
    assert len(one_at_a_time(server, data).request.partitions) == 1
    names.topic_id = names.topic_name = lambda _: None
    assert [each.topic_id for each in one_at_a_time(server, data).request.partitions] == [absent_id("orders")]


def test_names_of_software_have_a_form():
    message = built(REQUESTS[API_VERSIONS], 3, client_software_name="my client", client_software_version="1")
    server, incoming = received(message)
    answer = b"".join(server.encode_response(incoming, ApiError(ErrorCode.NONE, "")))
    assert answer[8:] == struct.pack(">hbib", 42, 1, 0, 0)
    assert incoming.request.client_software_name == ""


def test_requests_wait_for_their_last_byte():
    server = session()
    data = framed(asked_to_produce(9))
    for end in range(4, len(data), 7):
        got = server.receive(data[:end])
        assert (got.requests, got.consumed, got.needed) == ([], 0, len(data))
    both = memoryview(bytearray(data) + bytearray(framed(asked_to_produce(11), 8)))
    assert [each.correlation_id for each in server.receive(both).requests] == [7, 8]
