"""A node checks every produced record. Batches that go to a thread keep their place among a connection's requests."""

import asyncio
import socket
import threading
import time
from random import Random

import pytest
from crc32c import crc32c

from raftkafka.broker.produce import waits
from raftkafka.client.connection.connection import Connection
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.errors import ErrorCode
from raftkafka.record.header import TRANSACTIONAL
from raftkafka.testing import BlockingCluster
from tests.support.protocol.odd_batches import GZIP, LZ4, ZSTD, batch, record
from tests.support.protocol.odd_produce import linked, produce_frame, unexpected_codes


@pytest.fixture(scope="module")
def node():
    with BlockingCluster() as cluster:
        yield cluster


@pytest.fixture
def link(node):
    with linked(node.bootstrap) as found:
        yield found


def now_ms():
    return time.time_ns() // 1_000_000


def of(value, codec=0):
    return batch(record(value=value), first_ms=now_ms(), codec=codec)


def values(node, topic, count):
    return [each.value for each in node.records(topic, at_least=count)]


def test_odd_batches_get_the_error_codes_of_kafka(node):
    assert unexpected_codes(node.bootstrap) == []


def test_records_are_found_by_time_although_the_header_has_no_largest_timestamp(link):
    link.create("sarama", {})
    now, section = now_ms(), record(0, headers=[(b"r\xe9gion", b"")]) + record(1, later_ms=10)
    for first_ms, codec in ((now - 3_000, 0), (now - 2_000, LZ4), (now - 1_000, 0)):
        link.send(produce_frame("sarama", batch(section, 2, first_ms=first_ms, largest_ms=-1, codec=codec)))
        assert link.produced()[0][0] == 0
    for timestamp, offset in ((now - 1_995, 3), (1_000, 0), (-3, 5)):
        link.ask_offset("sarama", timestamp)
        assert link.offset() == (0, offset)


def test_pipelined_requests_keep_their_order_and_their_bytes(node, link):
    link.create("order", {})
    random = Random(1)
    large, inflating = [random.randbytes(600_000) for _ in range(4)], [bytes([n]) * 600_000 for n in range(4)]
    sent = [(large[0], LZ4), (b"a", 0), (inflating[0], ZSTD), (b"b", GZIP), (inflating[1], ZSTD), (inflating[2], ZSTD)]
    sent += [(large[1], ZSTD), (large[2], 0), (large[3], LZ4), (inflating[3], GZIP)]
    link.send(b"".join([produce_frame("order", of(*each), acks=1, number=at) for at, each in enumerate(sent)]))
    link.ask_offset("order", -1)
    assert [link.produced() for _ in sent] == [[(0, at)] for at in range(len(sent))]
    assert link.offset()[0] == 0
    assert values(node, "order", len(sent)) == [value for value, _ in sent]


def test_each_partition_of_a_request_gets_its_own_answer_in_every_slice(link):
    link.create("slices", {}, partitions=6)
    heavy, cut = of(bytes(3 << 20), ZSTD), batch(record(value=bytes(1 << 20))[:-1], first_ms=now_ms(), codec=ZSTD)
    link.send(produce_frame("slices", of(b"small", LZ4), heavy, heavy, cut, of(bytes(257 << 20), ZSTD), heavy))
    refused = [(ErrorCode.INVALID_RECORD, -1), (ErrorCode.RECORD_LIST_TOO_LARGE, -1)]
    assert link.produced() == [(0, 0)] * 3 + refused + [(0, 0)]


def test_other_connections_are_served_while_a_batch_is_checked(node, link, monkeypatch):
    began, may_end, run_slice = threading.Event(), threading.Event(), waits._check_slice

    def held(*arguments):
        began.set()
        may_end.wait(60)
        return run_slice(*arguments)

    monkeypatch.setattr(waits, "_check_slice", held)
    link.create("busy", {})
    link.send(produce_frame("busy", of(bytes(1 << 20), ZSTD)) + produce_frame("busy", of(b"behind it")))
    try:
        assert began.wait(60)
        with linked(node.bootstrap) as other:
            other.send(produce_frame("busy", of(b"first", ZSTD)))
            assert other.produced() == [(0, 0)]
    finally:
        may_end.set()
    assert [link.produced(), link.produced()] == [[(0, 1)], [(0, 2)]]


@pytest.mark.parametrize(
    ("codec", "sizes", "in_thread"),
    [
        (LZ4, [900_000], False),
        (LZ4, [1_100_000], True),
        (LZ4, [600_000, 600_000], True),
        (ZSTD, [200_000], False),
        (ZSTD, [200_000, 200_000], True),
    ],
)
def test_the_allowance_of_the_event_loop_depends_on_the_codec(link, monkeypatch, codec, sizes, in_thread):
    slices, run_slice, topic = [], waits._check_slice, f"allowance-{codec}-{sum(sizes)}"
    monkeypatch.setattr(waits, "_check_slice", lambda *given: slices.append(1) or run_slice(*given))
    link.create(topic, {}, partitions=len(sizes))
    link.send(produce_frame(topic, *[of(bytes(size), codec) for size in sizes]))
    assert link.produced() == [(0, 0)] * len(sizes)
    assert bool(slices) == in_thread


@pytest.mark.parametrize("codec", [LZ4, ZSTD])
def test_a_compressed_transactional_batch_needs_a_transactional_id(link, codec):
    link.create(f"no-id-{codec}", {}, partitions=2)
    content = bytearray(of(b"value", codec))
    content[22] |= TRANSACTIONAL
    content[43:57] = bytes(14)  # producer id, epoch and sequence
    content[17:21] = crc32c(content[21:]).to_bytes(4)
    link.send(produce_frame(f"no-id-{codec}", of(b"ordinary", codec), bytes(content)))
    assert link.produced() == [(ErrorCode.TRANSACTIONAL_ID_AUTHORIZATION_FAILED, -1)] * 2


def test_a_producer_without_acknowledgements_may_close_at_once(node, link):
    link.create("gone", {})
    sent = [bytes([n]) * 400_000 for n in range(5)]
    with linked(node.bootstrap) as other:
        other.send(b"".join([produce_frame("gone", of(value, ZSTD), acks=0) for value in sent]))
    assert values(node, "gone", len(sent)) == sent


def test_a_refusal_closes_a_connection_without_acknowledgements(node, link):
    link.create("refused", {})
    host, port = node.bootstrap.split(":")
    with socket.create_connection((host, int(port)), 60) as sock:
        wrong_count = batch(record(value=bytes(1 << 20)), 2, first_ms=now_ms(), codec=ZSTD)
        sock.sendall(produce_frame("refused", wrong_count, acks=0))
        assert sock.recv(1) == b""


async def test_the_native_protocol_checks_each_of_several_batches(node):
    await asyncio.to_thread(node.create_topic, "native")
    host, port = node.bootstrap.split(":")
    connection = await Connection.open(host, int(port), client_id="odd")
    (topic,) = (await connection.request(Metadata(topics=("native",)))).topics

    async def code(records):
        row = ProducePartition(topic_id=topic.topic_id, partition=0, records=memoryview(records))
        return (
            (await connection.request(Produce(acks=-1, timeout_ms=60_000, partitions=(row,)))).partitions[0].error_code
        )

    assert await code(of(b"lost") + batch(record(), 2, first_ms=now_ms())) is ErrorCode.INVALID_RECORD
    assert (
        await code(of(b"lost") + batch(b"", first_ms=now_ms(), codec=GZIP, packed=b"no")) is ErrorCode.CORRUPT_MESSAGE
    )
    assert await code(of(b"a") + of(bytes(1 << 20), ZSTD) + of(b"c", LZ4)) is ErrorCode.NONE
    await connection.close()
    assert await asyncio.to_thread(values, node, "native", 3) == [b"a", bytes(1 << 20), b"c"]
