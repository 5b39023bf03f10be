"""A connection ends in the same way with and without TLS, and leaves nothing behind."""

import asyncio
import contextlib
import gc
import socket
import ssl
import struct

import pytest

from raftkafka.adapters.tls.listener import ListenerTls
from raftkafka.broker.responses.pending import Pending
from raftkafka.listeners.clients import connection
from raftkafka.model.api.cluster import Metadata
from raftkafka.model.api.fetch import Fetch, FetchPartitionResponse, FetchResponse
from raftkafka.model.api.produce import Produce
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.settings.tls import TlsSettings
from raftkafka.wire.session import PREFACE, ClientSession
from tests.support.security.certificates import certify
from tests.support.waiting import eventually
from tests.unit.adapters.sockets.blocking_client import PATIENCE_S, dial, read
from tests.unit.listeners.requests import TOPIC, metadata, produce, produced

pytestmark = pytest.mark.long


def frames(*requests):
    session = ClientSession(response_max_bytes=1 << 30)
    return b"".join(part for each in requests for part in session.encode_request(1, "test", each))


@pytest.fixture(params=["plaintext", "tls"])
def tls(request):
    return ListenerTls("SSL", TlsSettings(keystore=certify("kafka-1").keystore)) if request.param == "tls" else None


@pytest.fixture
def visit(tls):
    async def connect(server, *requests):
        client = await asyncio.to_thread(dial, ("127.0.0.1", server.port), tls and ssl.TLSVersion.TLSv1_3)
        clients.enter_context(client).setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        await asyncio.to_thread(client.sendall, PREFACE + frames(*requests))
        return client

    with contextlib.ExitStack() as clients:
        yield connect


def half_close(client):
    socket.socket.shutdown(client, socket.SHUT_WR)


def close(client):
    client.close()


def reset(client):
    client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    client.close()


@pytest.mark.parametrize("end", [half_close, close, reset])
@pytest.mark.parametrize("wait", ["none", "quota", "hold", "response"])
async def test_requests_that_arrived_before_the_end_are_dispatched(serve, tls, visit, wait, end):
    seen = []

    def dispatch(context, request):
        seen.append(int(bytes(request.partitions[0].records)))
        context.throttled_s = 0.001 if wait == "quota" else 0.0
        return asyncio.sleep(0, produced()) if wait == "response" else None

    def gate(context, request, is_kafka, names_unknown, passed):
        return asyncio.sleep(0, 1) if wait == "hold" and not passed else None

    server = await serve(dispatch, tls=tls, gate=gate, in_flight_max=1, receive_ring_bytes=4096)
    client = await visit(server)
    client.sendall(frames(*[produce(b"%500d" % each, acks=int(wait == "response")) for each in range(20)]))
    end(client)
    await eventually(lambda: seen and not server.connections, timeout_s=10)
    assert seen == [*range(20)]


@pytest.mark.parametrize("is_write", [False, True])
async def test_a_half_closed_client_gets_its_responses(serve, tls, visit, is_write, monkeypatch):
    monkeypatch.setattr(connection, "HALF_CLOSED_S", 0.001 if is_write else PATIENCE_S)
    pending = Pending()
    server = await serve(lambda context, request: pending, tls=tls)
    half_close(client := await visit(server, produce(b"book") if is_write else Metadata()))
    await eventually(lambda: any(each._grace for each in server._socket), poll_s=0.002)
    await asyncio.sleep(0.005)
    pending.set_result(produced() if is_write else metadata("answered"))
    assert (TOPIC if is_write else b"answered") in await asyncio.to_thread(read, client)


@pytest.mark.parametrize("count", [1, 5])
@pytest.mark.parametrize("end", [half_close, reset])
async def test_long_polls_do_not_keep_a_client_that_has_left(serve, tls, visit, end, count, monkeypatch):
    monkeypatch.setattr(connection, "HALF_CLOSED_S", 0.001)
    polls = []
    server = await serve(lambda context, request: polls.append(Pending()) or polls[-1], tls=tls, in_flight_max=2)
    client = await visit(server, *[Fetch(partitions=())] * count)
    await eventually(lambda: polls)
    end(client)
    await eventually(lambda: all(each.cancelled() for each in polls) and not server.connections, timeout_s=10)


@pytest.mark.parametrize("limit", ["connections_max", "connections_per_ip_max"])
async def test_a_half_closed_connection_yields_to_a_new_one(serve, tls, visit, limit):
    pending = Pending()
    server = await serve(lambda _, request: pending if type(request) is Produce else metadata(), tls=tls, **{limit: 1})
    half_close(await visit(server, produce(b"book")))
    await eventually(lambda: any(each._grace for each in server._socket), poll_s=0.002)
    assert await asyncio.to_thread(read, await visit(server, Metadata()), 1)
    await eventually(pending.cancelled, timeout_s=10)


async def test_a_request_that_waits_for_its_response_keeps_no_buffer(serve, tls, visit):
    seen = []
    server = await serve(lambda context, request: seen.append(request) or Pending(), tls=tls)
    await visit(server, produce(bytes(900_000)))
    await eventually(lambda: seen)
    pool = server._connection_context.budgets.buffers
    assert not pool._borrowers
    while pool._spare:
        pool._spare.pop().close()  # raises BufferError while a view exists


@contextlib.contextmanager
def collector_off():
    """Yields a list. Afterwards it names the classes of this package that only the collector would have freed."""
    found = []
    gc.collect()
    gc.disable()
    try:
        yield found
        gc.set_debug(gc.DEBUG_SAVEALL)
        gc.collect()
        found += {type(each).__name__ for each in gc.garbage if type(each).__module__.startswith("raftkafka.")}
    finally:
        gc.set_debug(0)
        gc.garbage.clear()
        gc.enable()


@pytest.mark.parametrize("end", ["close", "reset", "cut", "stop"])
async def test_no_end_needs_the_collector(serve, tls, visit, end, monkeypatch):
    monkeypatch.setattr(connection, "HALF_CLOSED_S", 0.001)
    monkeypatch.setattr("raftkafka.listeners.listening_socket.STOP_TIMEOUT_S", 0.01)
    seen = []

    async def refuse():
        raise ApiError(ErrorCode.NOT_CONTROLLER, "ask another node")

    def dispatch(context, request):
        seen.append(context.client_address)
        if type(request) is Fetch:
            return FetchResponse(
                partitions=(FetchPartitionResponse(topic_id=TOPIC, partition=0, records=bytes(9 << 20)),)
            )
        context.throttled_s = PATIENCE_S if type(request) is Produce else 0.0
        return refuse() if type(request) is Produce else Pending()

    server = await serve(dispatch, tls=tls)
    budgets = server._connection_context.budgets
    with collector_off() as cycles, socket.create_connection(("127.0.0.1", server.port)) as silent:
        clients = [await visit(server, each) for each in (Metadata(), Fetch(partitions=()), produce(bytes(300_000)))]
        await asyncio.to_thread(clients[0].sendall, frames(produce(bytes(300_000)))[:-1])
        await eventually(lambda: len(seen) == len(clients))
        if end == "stop":
            await server.stop()
        elif end == "cut":
            [each.cut("too much memory") for each in server._socket]
        for each in (*clients, silent):
            (reset if end == "reset" else close)(each)
        await eventually(lambda: not server.connections and not len(budgets.sockets), timeout_s=10)
        await eventually(
            lambda: (
                not any(
                    type(each) is connection.ServerConnection and each._shared.budgets is budgets
                    for each in gc.get_objects()
                )
            )
        )
    assert (cycles, budgets.held.total, budgets.buffers._borrowers, budgets.clients.addresses) == ([], 0, {}, {})
