"""The connection shell over real sockets: order, limits, deadlines, foreign clients, faults."""

from __future__ import annotations

import asyncio
import contextlib
import logging
import socket
import struct

import pytest

from raftkafka.broker.metadata_store import MetadataStore
from raftkafka.broker.responses.pending import Pending
from raftkafka.client.connection.connection import Connection, ConnectionClosedError
from raftkafka.listeners.clients.responses import PARTS_WAITING_MAX
from raftkafka.model.api.cluster import ApiVersions, DescribeCluster, Metadata
from raftkafka.model.api.fetch import Fetch, FetchPartitionResponse, FetchResponse
from raftkafka.model.api.produce import Produce
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import PartitionIndex
from raftkafka.wire.session import PREFACE, ClientSession
from tests.support.waiting import eventually
from tests.unit.listeners.requests import TOPIC, connect, metadata, produce, produced


async def test_answers_leave_in_the_order_of_the_requests(serve):
    waiting = []

    def dispatch(context, request):
        if request.topics == ("now",):
            return metadata("now")
        future = asyncio.get_running_loop().create_future()
        waiting.append(future)
        return future

    connection = await connect(await serve(dispatch))
    order = []
    futures = [connection.request(Metadata(topics=(name,))) for name in ("a", "b", "now", "c")]
    for index, future in enumerate(futures):
        future.add_done_callback(lambda _, index=index: order.append(index))
    last = connection.request(ApiVersions())
    while len(waiting) < 3:
        await asyncio.sleep(0)
    for name, future in reversed(list(zip("abc", waiting, strict=True))):
        future.set_result(metadata(name))
    await last
    assert [future.result().cluster_id for future in futures] == ["a", "b", "now", "c"]
    assert order == [0, 1, 2, 3]
    await connection.close()


async def test_coroutines_none_and_api_errors_are_answers(serve):
    seen = []

    async def later():
        await asyncio.sleep(0)
        raise ApiError(ErrorCode.NOT_CONTROLLER, "nobody leads")

    def dispatch(context, request):
        if isinstance(request, Produce):
            seen.append(bytes(request.partitions[0].records))
            return None
        if isinstance(request, DescribeCluster):
            raise ApiError(ErrorCode.INVALID_REQUEST, "no")
        return later()

    connection = await connect(await serve(dispatch))
    connection.send(produce(b"fire and forget", acks=0))
    with pytest.raises(ApiError, match="nobody leads"):
        await connection.request(Metadata())
    with pytest.raises(ApiError, match="INVALID_REQUEST"):
        await connection.request(DescribeCluster())
    assert seen == [b"fire and forget"]
    await connection.close()


async def test_frames_of_all_sizes_pass_the_ring(serve):
    got = []

    def dispatch(context, request):
        records = request.partitions[0].records
        assert not records.readonly
        got.append(bytes(records))
        return produced(len(got))

    server = await serve(dispatch, receive_ring_bytes=8192, request_max_bytes=1 << 20)
    connection = await connect(server)
    sizes = [0, 1, 5000, 8000, 8200, 100_000, 3, 700_000, 4000, 4000, 4000, 20_000] * 4
    wanted = [bytes([index % 251]) * size for index, size in enumerate(sizes)]
    answers = await asyncio.gather(*[connection.request(produce(records)) for records in wanted])
    assert got == wanted
    assert [answer.partitions[0].base_offset for answer in answers] == list(range(1, len(sizes) + 1))
    await connection.close()


@pytest.mark.long
async def test_more_requests_than_one_turn_takes_are_all_answered(serve):
    connection = await connect(await serve(lambda context, request: metadata()))
    answers = await asyncio.gather(*[connection.request(Metadata()) for _ in range(2000)])
    assert len(answers) == 2000
    await connection.close()


async def test_requests_in_flight_are_bounded(serve):
    waiting = []

    def dispatch(context, request):
        waiting.append(asyncio.get_running_loop().create_future())
        return waiting[-1]

    connection = await connect(await serve(dispatch, in_flight_max=5))
    futures = [connection.request(Metadata()) for _ in range(12)]
    await eventually(lambda: len(waiting) == 5)
    other = await connect_again(connection)
    await other.request(ApiVersions())  # the loop has run, and other connections are served
    assert len(waiting) == 5
    for index in range(12):
        await eventually(lambda index=index: len(waiting) > index)
        waiting[index].set_result(metadata())
    await asyncio.gather(*futures)
    await connection.close()
    await other.close()


async def test_a_waiting_request_counts_with_all_its_partitions(serve):
    """A thousand fetches of twenty thousand partitions each would take gigabytes of memory."""
    waiting = []

    def dispatch(context, request):
        waiting.append(asyncio.get_running_loop().create_future())
        return waiting[-1]

    connection = await connect(await serve(dispatch))
    names = tuple(f"t{number}" for number in range(PARTS_WAITING_MAX // 2))
    futures = [connection.request(Metadata(topics=names)) for _ in range(5)]
    other = await connect_again(connection)
    for index in range(5):
        await eventually(lambda index=index: len(waiting) > index)
        await other.request(ApiVersions())
        assert len(waiting) <= index + 2
        waiting[index].set_result(metadata())
    await asyncio.gather(*futures)
    await connection.close()
    await other.close()


async def test_readers_that_do_not_read_are_cut_when_together_they_hold_too_much(serve):
    payload = bytes(8 << 20)
    response = FetchResponse(
        partitions=(FetchPartitionResponse(topic_id=TOPIC, partition=PartitionIndex(0), records=payload),)
    )
    server = await serve(lambda context, request: response, held_max_bytes=20 << 20)
    other = await connect(server)
    ask = ClientSession(response_max_bytes=16 << 20)
    fetch = Fetch(max_wait_ms=0, min_bytes=1, max_bytes=8 << 20, partitions=())
    with contextlib.ExitStack() as silent:
        for number in range(8):
            reader = silent.enter_context(socket.create_connection(("127.0.0.1", server.port)))
            reader.sendall(PREFACE + b"".join(ask.encode_request(number, "silent", fetch)))
        await eventually(lambda: 1 < server.connections < 9, poll_s=0.002)
        await eventually(lambda: server.held_bytes <= 20 << 20, poll_s=0.002)
        await other.request(ApiVersions())
    await other.close()
    await eventually(lambda: server.connections == 0, timeout_s=10)


async def connect_again(connection: Connection) -> Connection:
    host, port = connection._transport.get_extra_info("peername")
    return await Connection.open(host, port, client_id="other")


@pytest.mark.long
async def test_who_does_not_read_is_not_answered_without_end(serve):
    asked = 0
    payload = bytes(1 << 20)

    def dispatch(context, request):
        nonlocal asked
        asked += 1
        return FetchResponse(
            partitions=(FetchPartitionResponse(topic_id=TOPIC, partition=PartitionIndex(0), records=payload),)
        )

    server = await serve(dispatch, unsent_max_bytes=4 << 20)
    reader, writer = await asyncio.open_connection("127.0.0.1", server.port, limit=1024)
    session = ClientSession(response_max_bytes=1 << 30)
    fetches = [b"".join(session.encode_request(index, "slow", Fetch(partitions=()))) for index in range(200)]
    writer.write(PREFACE + b"".join(fetches))
    await eventually(lambda: asked > 3)
    other = await connect(server)
    for _ in range(20):
        await other.request(ApiVersions())
    assert asked < 100  # the kernel's buffers and 4 MiB, not 200 MiB
    total = sum([len(await reader.readexactly(8 + 4)) for _ in range(1)])
    while total < 200 << 20:
        piece = await reader.read(1 << 20)
        assert piece
        total += len(piece)
    assert asked == 200
    writer.close()
    await writer.wait_closed()
    await other.close()


@pytest.mark.parametrize(
    ("sent", "said"),
    [
        (b"AMQP\x00\x00\x09\x01", "AMQP"),
        (b"GET / HTTP/1.1\r\n\r\n", "HTTP"),
        (b"\x00\x00\x00\x20\x00\x12\x00\x00", "Kafka"),
        (PREFACE + struct.pack(">II", 1 << 31, 5), "exceeds"),
        (PREFACE + struct.pack(">II", 8, 4) + b"\xff\xff\xff\xff0000", "malformed"),
    ],
)
async def test_strangers_and_broken_frames_cost_their_own_connection_and_one_line(serve, probe, caplog, sent, said):
    server = await serve(lambda context, request: metadata())
    neighbour = await connect(server)
    await neighbour.request(Metadata())
    with caplog.at_level(logging.INFO, "raftkafka.network"):
        reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
        writer.write(sent)
        assert await reader.read() == b""
        writer.close()
        await writer.wait_closed()
    assert [said in record.message for record in caplog.records] == [True]
    assert probe.malformed == 1
    await neighbour.request(Metadata())
    await neighbour.close()


class Names:
    """No topics."""

    feature_level = 2

    allowed = staticmethod(MetadataStore.allowed)

    def topic_id(self, name):
        return None

    def address(self, node_id, listener):
        return f"node{node_id}", 9092, None

    def topic_name(self, topic_id):
        return None


async def test_a_kafka_client_may_send_byte_by_byte(serve, probe):
    contexts = []

    def dispatch(context, request):
        contexts.append((context.kafka_version, context.client_id, request))
        return metadata()

    server = await serve(dispatch, names=Names())
    reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
    for correlation_id in (7, 8):
        for byte in struct.pack(">ihhih4si", 18, 3, 1, correlation_id, 4, b"shop", 0):
            writer.write(bytes([byte]))
            await asyncio.sleep(0)
        size, answered = struct.unpack(">ii", await reader.readexactly(8))
        await reader.readexactly(size - 4)
        assert answered == correlation_id
    assert contexts == [(1, "shop", Metadata(topics=(), allow_auto_topic_creation=True))] * 2
    writer.close()
    await writer.wait_closed()


async def test_a_large_frame_is_refused_by_its_length_alone(serve):
    server = await serve(lambda context, request: produced(), request_max_bytes=1000)
    connection = await connect(server)
    with pytest.raises(ConnectionClosedError):
        await connection.request(produce(bytes(2000)))


async def test_a_fault_in_a_handler_is_logged_and_closes_one_connection(serve, caplog):
    def dispatch(context, request):
        if request.topics == ("bug",):
            raise ZeroDivisionError("a bug")
        return metadata()

    server = await serve(dispatch)
    connection, neighbour = await connect(server), await connect(server)
    with pytest.raises(ConnectionClosedError):
        await connection.request(Metadata(topics=("bug",)))
    (record,) = [record for record in caplog.records if record.levelno == logging.ERROR]
    assert record.exc_info[0] is ZeroDivisionError
    await neighbour.request(Metadata())
    await neighbour.close()


async def test_a_fault_in_a_coroutine_is_logged_and_closes_one_connection(serve, caplog):
    async def dispatch_later():
        raise ZeroDivisionError("a bug")

    connection = await connect(await serve(lambda context, request: dispatch_later()))
    with pytest.raises(ConnectionClosedError):
        await connection.request(Metadata())
    assert [record.exc_info[0] for record in caplog.records if record.levelno == logging.ERROR] == [ZeroDivisionError]


async def test_a_response_that_cannot_be_written_closes_the_connection_too(serve, caplog):
    async def later():
        return metadata(name=object())

    for answer in (lambda context, request: metadata(name=object()), lambda context, request: later()):
        caplog.clear()
        connection = await connect(await serve(answer))
        with pytest.raises(ConnectionClosedError):
            await connection.request(Metadata())
        assert ["fault of this node" in record.message for record in caplog.records] == [True]


async def test_who_says_nothing_is_closed(serve):
    server = await serve(lambda context, request: metadata(), handshake_timeout_ms=20)
    reader, writer = await asyncio.open_connection("127.0.0.1", server.port)
    assert await reader.read() == b""
    writer.close()
    await eventually(lambda: server.connections == 0, timeout_s=10)


@pytest.mark.long
async def test_idle_connections_are_closed_but_waiting_ones_are_not(serve):
    waiting = []

    def dispatch(context, request):
        if request.topics is None:
            return metadata()
        waiting.append(asyncio.get_running_loop().create_future())
        return waiting[-1]

    server = await serve(dispatch, handshake_timeout_ms=500, idle_timeout_ms=300)
    idle, patient = await connect(server), await connect(server)
    answer = patient.request(Metadata(topics=("later",)))
    await idle.request(Metadata())
    await eventually(lambda: idle.closed, timeout_s=10)
    waiting[0].set_result(metadata("late"))
    assert (await answer).cluster_id == "late"
    await eventually(lambda: patient.closed, timeout_s=10)


@pytest.mark.long
async def test_an_answer_for_who_has_gone_is_dropped(serve, caplog):
    waiting = []

    def dispatch(context, request):
        waiting.append(asyncio.get_running_loop().create_future())
        return waiting[-1]

    server = await serve(dispatch)
    connection = await connect(server)
    pending = connection.request(Metadata())
    await eventually(lambda: bool(waiting))
    connection.abort()
    await eventually(lambda: server.connections == 0, timeout_s=10)
    waiting[0].set_result(metadata())
    with pytest.raises(ConnectionClosedError):
        await pending
    assert not [record for record in caplog.records if record.levelno >= logging.WARNING]


@pytest.mark.long
async def test_answers_that_call_back_leave_at_once_and_in_order(serve):
    waiting = []

    def dispatch(context, request):
        waiting.append(Pending())
        return waiting[-1]

    server = await serve(dispatch)
    connection = await connect(server)
    futures = [connection.request(Metadata(topics=(name,))) for name in "abc"]
    await eventually(lambda: len(waiting) == 3)
    for place in (2, 0, 1):
        waiting[place].set_result(metadata("abc"[place]))
    assert [(await future).cluster_id for future in futures] == ["a", "b", "c"]
    last = connection.request(Metadata())
    await eventually(lambda: len(waiting) == 4)
    connection.abort()
    await eventually(lambda: server.connections == 0, timeout_s=10)
    assert waiting[3].cancelled()
    waiting[3].set_result(metadata())  # the connection is gone; the callback must not raise
    with pytest.raises(ConnectionClosedError):
        await last


async def test_who_calls_back_does_not_hear_of_faults_of_the_connection(serve, caplog):
    waiting = []

    def dispatch(context, request):
        waiting.append(Pending())
        return waiting[-1]

    server = await serve(dispatch)
    connection, neighbour = await connect(server), await connect(server)
    failing, other = connection.request(Metadata()), neighbour.request(Metadata())
    await eventually(lambda: len(waiting) == 2)
    for answer in waiting:
        answer.set_result(metadata(name=object()) if answer is waiting[0] else metadata("well"))
    results = await asyncio.gather(failing, other, return_exceptions=True)
    assert sorted(type(each).__name__ for each in results) == ["ConnectionClosedError", "MetadataResponse"]
    assert ["fault of this node" in record.message for record in caplog.records] == [True]
    await neighbour.close()


async def test_who_is_throttled_is_answered_at_once_and_not_listened_to_meanwhile(serve):
    loop = asyncio.get_running_loop()
    taken = []

    def dispatch(context, request):
        taken.append(loop.time())
        if len(taken) == 1:
            context.throttled_s = 0.3
        return metadata()

    connection = await connect(await serve(dispatch))
    first, second = connection.request(Metadata()), connection.request(Metadata())
    await first
    assert len(taken) == 1
    third = connection.request(Metadata())
    await asyncio.gather(second, third)
    assert taken[1] - taken[0] >= 0.29
    other = await connect(await serve(dispatch))
    await other.request(Metadata())
    for each in (connection, other):
        await each.close()


async def test_a_throttle_that_comes_with_a_late_answer_counts_from_then_on(serve):
    loop = asyncio.get_running_loop()
    taken, answered, waiting = [], [], loop.create_future()

    def dispatch(context, request):
        taken.append(loop.time())
        if len(taken) > 1:
            return metadata()

        async def later():
            answer = await waiting
            context.throttled_s = 0.3
            answered.append(loop.time())
            return answer

        return later()

    connection = await connect(await serve(dispatch))
    first = connection.request(Metadata())
    loop.call_later(0.01, waiting.set_result, metadata())
    await first
    await connection.request(Metadata())
    assert taken[1] - answered[0] >= 0.29
    await connection.close()


@pytest.mark.long
async def test_a_throttle_outlasts_the_idle_time_and_ends_with_the_connection(serve):
    def dispatch(context, request):
        context.throttled_s = 0.5
        return None if isinstance(request, Produce) else metadata()

    server = await serve(dispatch, idle_timeout_ms=100)
    connection = await connect(server)
    await connection.request(Metadata())
    # Muted for longer than the idle timeout, but with a request pending throughout: the connection is not idle.
    await connection.request(Metadata())
    connection.send(produce(b"x", acks=0))
    await connection.close()
    await server.stop()
