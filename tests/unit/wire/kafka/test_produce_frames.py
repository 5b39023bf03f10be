"""The compiled Produce codec agrees with the Python one."""

from __future__ import annotations

import uuid
from contextlib import suppress
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.model.api.produce import ProducePartitionResponse, ProduceResponse
from raftkafka.model.errors import ErrorCode, ProtocolError
from raftkafka.wire.kafka.produce_frames import FASTEST, IN_PYTHON, read_frame
from tests.example_counts import examples
from tests.kafka_messages import REQUESTS, built
from tests.unit.wire.kafka.test_session import ORDERS, Names, framed, session


def produce(version, number=0, *, partition=3, records=b"two books", acks=-1, transactional_id=None):
    rows = [{"index": partition, "records": records}]
    topics = [{"name": "orders", "topic_id": uuid.UUID(bytes=ORDERS), "partition_data": rows}]
    message = built(REQUESTS[0], version, transactional_id=transactional_id, acks=acks, timeout_ms=9, topic_data=topics)
    return bytes(framed(message, number))


def decoded(stream):
    """The requests before the first incomplete or malformed frame."""
    server, view, found = session(), memoryview(bytearray(stream)), []
    with suppress(ProtocolError):
        while (received := server.receive(view, limit=1)).consumed:
            found += received.requests
            view = view[received.consumed :]
    return found


def test_no_batch_for_an_unknown_topic_id_reaches_the_broker_whole():
    """The log of a deleted topic may still be open, and must not acknowledge a write."""
    stream = b"".join(produce(13, n, records=bytes(100)) for n in range(3)).replace(ORDERS, bytes(range(100, 116)))
    rows = [row for each in decoded(stream) for row in each.request.partitions]
    assert [len(row.records) for row in rows] == [23, 23, 23]


compiled = pytest.mark.skipif(FASTEST is IN_PYTHON, reason="no compiler was there")
INT64 = st.integers(-(1 << 63), (1 << 63) - 1)
ROW = st.fixed_dictionaries(
    {"index": st.integers(-1, 3), "records": st.binary(max_size=30) | st.just(b"\4" * 200)}  # attributes: zstd
)
TOPICS = st.lists(st.lists(ROW, max_size=4) | st.just([{"index": 1, "records": b""}] * 130), max_size=3)


@st.composite
def frames(draw):
    topics = [{"name": "orders", "topic_id": uuid.UUID(bytes=ORDERS), "partition_data": rows} for rows in draw(TOPICS)]
    message = built(
        REQUESTS[0],
        draw(st.integers(3, 13)),
        transactional_id=draw(st.sampled_from([None, "", "zahlungsläufe"])),
        acks=draw(st.integers(-1, 2 if any(topic["partition_data"] for topic in topics) else 1)),
        timeout_ms=draw(st.integers(-5, 5_000)),
        topic_data=topics,
    )
    return bytes(framed(message, draw(st.integers(0, (1 << 31) - 1))))


@pytest.mark.long
@compiled
@settings(max_examples=examples(500))
@given(frames(), st.sampled_from([3, 1_000]), st.sampled_from([90, 1 << 20]), st.randoms(use_true_random=True))
def test_the_compiled_decoder_agrees_even_on_damaged_frames(frame, elements_max, size_max, rng):
    limits = Names(), elements_max, size_max
    view = memoryview(frame + b"next")
    assert FASTEST[0](view, *limits) == read_frame(view, *limits)
    for _ in range(20):
        damaged = bytearray(frame)
        damaged[rng.randrange(len(frame))] = rng.choice([0, 1, 0x7F, 0x80, 0xFF, rng.randrange(256)])
        view = memoryview(damaged)[: rng.choice([len(frame), len(frame), rng.randrange(len(frame))])]
        assert FASTEST[0](view, *limits) in (None, read_frame(view, *limits))


@pytest.mark.long
@compiled
@settings(max_examples=examples(500))
@given(frames(), st.tuples(INT64, INT64, INT64), st.sampled_from(["", "", "error", "reversed", "short", "long"]))
def test_the_compiled_encoder_agrees(frame, numbers, oddity):
    [incoming] = decoded(frame)
    rows = [
        ProducePartitionResponse(
            topic_id=row.topic_id,
            partition=row.partition,
            base_offset=numbers[0] ^ at,
            log_append_time_ms=numbers[1],
            log_start_offset=numbers[2],
        )
        for at, row in enumerate(incoming.request.partitions)
    ]
    failed = [replace(row, error_code=ErrorCode.CORRUPT_MESSAGE) for row in rows[-1:]]
    odd = {"error": rows[:-1] + failed, "reversed": rows[::-1], "short": rows[:-1], "long": rows * 2}
    response = ProduceResponse(partitions=tuple(odd.get(oddity, rows)), throttle_time_ms=numbers[0] % 100_000)
    in_python = session()
    in_python._write_produce = IN_PYTHON[1]
    expected = b"".join(in_python.encode_response(incoming, response))
    written = FASTEST[1](incoming.correlation_id, incoming.version, incoming.asked, response)
    assert written == expected or (oddity and written is None)
