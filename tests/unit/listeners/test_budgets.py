"""All ports of a node share its limits, and clients lock out neither other nodes nor a health check."""

import asyncio
import contextlib
import socket

import pytest

from raftkafka.adapters.sockets.budget import RESERVE_MIN
from raftkafka.adapters.tls.listener import ListenerTls
from raftkafka.client.connection.connection import Connection, ConnectionClosedError, NodeCredentials
from raftkafka.listeners.admission import CANDIDATES_MAX
from raftkafka.listeners.budgets import ConnectionBudgets
from raftkafka.listeners.clients import connection
from raftkafka.listeners.http.server import HttpServer
from raftkafka.model.api.cluster import Metadata
from raftkafka.settings.tls import TlsSettings
from raftkafka.settings.values import Listener
from tests.support.security.certificates import certify
from tests.support.waiting import eventually
from tests.unit.listeners.requests import connect, metadata

pytestmark = pytest.mark.long

SECRET = b"s" * 32
room_for_two = pytest.mark.parametrize(
    ("descriptors", "limits"), [(4, {}), (1_024, {"connections_max": 2}), (1_024, {"connections_per_ip_max": 2})]
)


def answer(context, request):
    return metadata()


@pytest.fixture
def occupy():
    with contextlib.ExitStack() as stack:
        yield lambda server, count: [
            stack.enter_context(socket.create_connection(("127.0.0.1", server.port), 60)) for _ in range(count)
        ]


async def is_served(client):
    try:
        return await client.request(Metadata()) == metadata()
    except ConnectionClosedError:
        return False
    finally:
        await client.close()


@room_for_two
async def test_listeners_share_the_limits(serve, occupy, descriptors, limits):
    budgets = ConnectionBudgets(descriptors=descriptors)
    one, other = [await serve(answer, budgets=budgets, **limits) for _ in range(2)]
    first, _ = occupy(one, 2)
    await eventually(lambda: one.connections == 2)
    assert not await is_served(await connect(other))
    first.close()
    await eventually(lambda: one.connections == 1, timeout_s=10)
    assert await is_served(await connect(other))


@room_for_two
async def test_only_a_node_gets_in_above_the_limits(serve, occupy, descriptors, limits, monkeypatch):
    monkeypatch.setattr(connection, "CANDIDATE_S", 60)
    budgets = ConnectionBudgets(descriptors=descriptors)
    server = await serve(answer, budgets=budgets, secret=SECRET, serves_nodes=True, **limits)
    occupy(server, CANDIDATES_MAX + 10)
    credentials = NodeCredentials(node_id=1, secret=SECRET, expected=2, cluster_id="")
    node = await Connection.open("127.0.0.1", server.port, client_id="node-1", node_auth=credentials)
    occupy(server, CANDIDATES_MAX + 10)
    assert not await is_served(await connect(server))
    assert len(budgets.sockets) <= 3 + CANDIDATES_MAX
    assert await is_served(node)


async def test_a_silent_candidate_is_closed(serve, occupy, monkeypatch):
    monkeypatch.setattr(connection, "CANDIDATE_S", 0.001)
    server = await serve(answer, secret=SECRET, serves_nodes=True, connections_max=1, handshake_timeout_ms=600_000)
    assert await asyncio.to_thread(occupy(server, 2)[1].recv, 1) == b""


class Healthy:
    async def __call__(self, scope, receive, send):
        await send({"type": "http.response.start", "status": 204, "headers": []})
        await send({"type": "http.response.body"})

    async def stop(self):
        pass


async def test_clients_and_handshakes_stay_within_the_descriptors_and_leave_http_its_own(serve, occupy):
    budgets = ConnectionBudgets(descriptors=8)
    tls = ListenerTls("SSL", TlsSettings(keystore=certify("kafka-1").keystore))
    plain, secure = await serve(answer, budgets=budgets), await serve(answer, budgets=budgets, tls=tls)
    http = HttpServer(listener=Listener(name="HTTP", host="127.0.0.1", port=0), app=Healthy(), sockets=budgets.sockets)
    await http.start()
    try:
        for each in (plain, secure, http):
            occupy(each, 30)
        [check] = occupy(http, 1)
        check.sendall(b"GET /health/ready HTTP/1.1\r\nhost: localhost\r\n\r\n")
        assert (await asyncio.to_thread(check.recv, 100)).startswith(b"HTTP/1.1 204")
        assert plain.connections == 4
        assert len(budgets.sockets) <= 4 + RESERVE_MIN
    finally:
        await http.stop()
