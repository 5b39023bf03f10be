"""Connections share the scheduler's budget, and a paused request keeps its buffer and its context."""

import asyncio
import struct

import pytest

from raftkafka.broker.responses.pending import Pending
from raftkafka.broker.turns import OF_LOOPS, TURN_S, Turns
from raftkafka.listeners.clients.connection import ServerConnection
from raftkafka.listeners.clients.outlet import WRITE_MAX_BYTES
from raftkafka.listeners.clients.read_budget import READ_MAX_BYTES, READ_MIN_BYTES, TURN_BYTES
from raftkafka.listeners.clients.server import BrokerServer
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.fetch import Fetch, FetchPartitionResponse, FetchResponse
from raftkafka.model.ids import NodeId
from raftkafka.ports.probe import NullProbe
from raftkafka.settings.values import Listener, NetworkSettings
from raftkafka.wire.session import PREFACE, ClientSession
from tests.unit.broker.work_clock import ITEM_S, Clock
from tests.unit.listeners.requests import TOPIC, metadata, produce


class Socket:
    """The transport of one connection."""

    def __init__(self, server):
        self.writes, self.is_paused, self.is_closed = [], False, False
        self.session = ClientSession(response_max_bytes=1 << 30)
        self.connection = ServerConnection(server._connection_context)
        self.connection.connection_made(self)
        self.receive(PREFACE)

    def receive(self, content):
        self.connection.get_buffer(-1)[: len(content)] = content
        self.connection.buffer_updated(len(content))

    def ask(self, request, client_id="test"):
        self.receive(b"".join(self.session.encode_request(1, client_id, request)))

    def get_extra_info(self, name):
        return ("192.0.2.7", 4711)

    def set_write_buffer_limits(self, high):
        pass

    def get_write_buffer_size(self):
        return 0

    def write(self, content):
        self.writes.append(bytes(content))

    def writelines(self, parts):
        self.write(b"".join(parts))

    def pause_reading(self):
        self.is_paused = True

    def resume_reading(self):
        self.is_paused = False

    def is_closing(self):
        return self.is_closed

    def close(self):
        self.is_closed = True

    abort = close


class AnyCertificate:
    def principal_of(self, transport):
        return "alice"


@pytest.fixture
async def clock():
    clock = Clock()
    OF_LOOPS[asyncio.get_running_loop()] = Turns(now=lambda: clock.now)
    return clock


def sockets(count, dispatch, tls=None, **settings):
    server = BrokerServer(
        listener=Listener(name="PLAINTEXT", host="127.0.0.1", port=0),
        dispatch=dispatch,
        settings=NetworkSettings(**settings),
        node_id=NodeId(1),
        cluster_secret=b"",
        probe=NullProbe(),
        tls=tls,
    )
    return [Socket(server) for _ in range(count)]


async def longest_turn(clock, is_done):
    longest = 0.0
    for _ in range(10_000):
        if is_done():
            return longest
        before = clock.now
        await asyncio.sleep(0)
        longest = max(longest, clock.now - before)
    raise AssertionError("the work does not end")


async def test_connections_that_are_readable_together_share_one_budget(clock):
    def dispatch(context, request):
        clock.now += ITEM_S
        return metadata()

    clients = sockets(300, dispatch)
    for each in clients:
        each.ask(Metadata())
    assert (
        await longest_turn(clock, lambda: all(each.writes and not each.is_paused for each in clients)) <= TURN_S * 1.1
    )


async def test_a_long_pipeline_ends_its_turn_and_sends_what_is_ready(clock):
    def dispatch(context, request):
        clock.now += ITEM_S
        return metadata()

    (client,) = sockets(1, dispatch)
    client.receive(b"".join(client.session.encode_request(1, "", Metadata())) * 200)
    await longest_turn(clock, lambda: client.writes)  # the first slice may end at a mark of the codec
    assert clock.now <= TURN_S * 1.25
    assert await longest_turn(clock, lambda: client.connection._job.function is None) <= TURN_S * 1.1
    assert not client.is_paused
    assert clock.now == pytest.approx(200 * ITEM_S)


async def test_a_paused_request_keeps_its_records_and_its_context(clock):
    seen = []

    def dispatch(context, request):
        clock.work(100 if context.client_id == "slow" else 0)
        seen.append((context.client_id, bytes(request.partitions[0].records)))

    (client,) = sockets(1, dispatch, receive_ring_bytes=4096)
    first, second = (
        b"".join(client.session.encode_request(1, name, produce(name.encode() * 400, acks=0)))
        for name in ("fast", "slow")
    )
    client.receive(first + second)
    assert client.is_paused
    client.ask(produce(b"late", acks=0), "late")  # TLS delivers its last bytes even so
    client.connection.connection_lost(None)
    await longest_turn(clock, lambda: not client.connection._admitted)
    assert seen == [("fast", b"fast" * 400), ("slow", b"slow" * 400), ("late", b"late")]


async def test_requests_that_arrive_with_the_end_of_the_stream_are_answered(clock):
    (client,) = sockets(1, lambda context, request: clock.work(1) and metadata())
    client.receive(b"".join(client.session.encode_request(1, "", Metadata())) * 200)
    assert client.connection.eof_received()
    await longest_turn(clock, lambda: client.is_closed)
    assert clock.now == pytest.approx(200 * ITEM_S)
    one = len(b"".join(client.writes)) // 200
    assert b"".join(client.writes) == client.writes[0][:one] * 200


async def test_reading_stops_before_requests_that_wait_for_their_turn_fill_the_buffer(clock):
    (client,) = sockets(1, lambda context, request: clock.work(20) and None, receive_ring_bytes=4096)
    stream = b"".join(client.session.encode_request(1, "", produce(b"x" * 100, acks=0))) * 200
    while stream:
        if not client.is_paused:
            room = min(len(client.connection.get_buffer(-1)), 1_500)
            assert room
            client.receive(stream[:room])
            stream = stream[room:]
        await asyncio.sleep(0)
    await longest_turn(clock, lambda: client.connection._job.function is None)
    assert clock.now == pytest.approx(200 * 20 * ITEM_S)


async def test_a_wait_that_begins_after_the_client_has_left_is_cancelled(clock):
    pending = Pending()
    (client,) = sockets(1, lambda context, request: clock.work(100) and pending)
    client.ask(Fetch(partitions=()))
    client.connection.connection_lost(None)
    await longest_turn(clock, pending.cancelled)


async def test_a_node_does_not_queue_behind_clients(clock):
    def dispatch(context, request):
        clock.work(0 if context.is_node else 50)
        return metadata()

    node, *clients = sockets(30, dispatch)
    node.connection._context.node_id = NodeId(2)
    node.connection.on_login_step()
    await asyncio.sleep(0)
    for each in clients:
        each.ask(Metadata())
    node.ask(Metadata())
    began = clock.now
    await asyncio.sleep(0)
    assert node.writes
    assert clock.now - began <= TURN_S * 1.25
    await longest_turn(clock, lambda: all(each.writes for each in clients))


async def test_completing_a_response_does_not_pause_the_caller(clock):
    pending = Pending().map(lambda response: clock.work(400) and response)
    (client,) = sockets(1, lambda context, request: pending)
    client.ask(Metadata())
    pending.set_result(metadata())
    assert clock.now <= TURN_S
    assert await longest_turn(clock, lambda: client.writes) <= TURN_S * 1.1


@pytest.mark.parametrize(("tls", "max_bytes"), [(None, WRITE_MAX_BYTES), (AnyCertificate(), WRITE_MAX_BYTES)])
async def test_a_large_response_leaves_in_pieces_even_if_the_connection_is_closing(clock, tls, max_bytes):
    records = bytes(range(256)) * 10_000
    response = FetchResponse(partitions=(FetchPartitionResponse(topic_id=TOPIC, partition=0, records=records),))
    (client,) = sockets(1, lambda context, request: response, tls)
    client.connection.pause_writing()
    client.ask(Fetch(partitions=()))
    await longest_turn(clock, lambda: client.connection.held_bytes > len(records))
    client.connection.close()
    await asyncio.sleep(0)
    assert (client.writes, client.is_closed) == ([], False)
    client.connection.resume_writing()
    await longest_turn(clock, lambda: client.is_closed)
    assert max(map(len, client.writes)) == max_bytes
    assert b"".join(client.writes).endswith(records)


async def test_the_bytes_that_one_iteration_reads_are_limited(clock):
    clients, read = sockets(20, lambda context, request: None), 0
    for each in clients:
        each.receive(struct.pack(">II", 50 << 20, 8))
    for each in clients:
        while not each.is_paused:
            size = len(each.connection.get_buffer(-1))
            each.connection.buffer_updated(size)
            read += size
    assert read <= TURN_BYTES + READ_MAX_BYTES + len(clients) * READ_MIN_BYTES
    await longest_turn(clock, lambda: not any(each.is_paused for each in clients))
    assert len(clients[-1].connection.get_buffer(-1)) == READ_MAX_BYTES - clients[-1].connection.held_bytes
