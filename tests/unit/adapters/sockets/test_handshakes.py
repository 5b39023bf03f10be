"""A listener refuses old versions of TLS, and limits the handshakes in progress."""

from __future__ import annotations

import asyncio
import contextlib
import select
import socket
import ssl

import pytest

from raftkafka.adapters.sockets import handshakes
from raftkafka.adapters.sockets.budget import SocketBudget
from raftkafka.adapters.sockets.handshakes import Handshakes
from raftkafka.adapters.sockets.server import listen
from raftkafka.adapters.tls.listener import ListenerTls
from raftkafka.client.connection.tls import client_context
from raftkafka.settings.tls import TlsSettings
from tests.support.security.certificates import certify


def test_both_ends_require_tls_1_2():
    settings = TlsSettings(keystore=certify("kafka-1").keystore)
    for context in (ListenerTls("SSL", settings).server_context(), client_context(settings)):
        assert context.minimum_version is ssl.TLSVersion.TLSv1_2


@contextlib.asynccontextmanager
async def listening(refusals, timeout_s=600):
    tls = ListenerTls("SSL", TlsSettings(keystore=certify("kafka-1").keystore))
    running = Handshakes(tls, timeout_s=timeout_s, refused=lambda _, why: refusals.put_nowait(why))
    server = await listen(asyncio.Protocol, "127.0.0.1", 0, handshakes=running, budget=SocketBudget(1_024))
    try:
        yield server
    finally:
        server.close()
        await server.wait_closed()


def hello():
    context, out = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT), ssl.MemoryBIO()
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), out, server_hostname="kafka-1").do_handshake()
    return out.read()


def answered(clients):
    return len(select.select(clients, [], [], 0)[0])


def connect(server, stack, count, first=b""):
    clients = [stack.enter_context(socket.create_connection(server.sockets[0].getsockname())) for _ in range(count)]
    for each in clients:
        each.sendall(first)
    return clients


@pytest.mark.parametrize("limit", ["HANDSHAKES_MAX", "HANDSHAKES_PER_ADDRESS_MAX"])
async def test_a_handshake_above_the_limit_waits(limit, monkeypatch):
    monkeypatch.setattr(handshakes, limit, 2)
    refusals = asyncio.Queue()
    with contextlib.ExitStack() as stack:
        async with listening(refusals) as server, asyncio.timeout(20):
            silent, waiting = connect(server, stack, 2), connect(server, stack, 1, hello())
            for _ in range(100):
                await asyncio.sleep(0)
            assert (answered(waiting), refusals.qsize()) == (0, 0)
            silent[0].close()
            while not answered(waiting):
                await asyncio.sleep(0)
            assert waiting[0].recv(1) == b"\x16"  # a handshake record


@pytest.mark.parametrize("limit", ["CONNECTIONS_MAX", "CONNECTIONS_PER_ADDRESS_MAX"])
async def test_the_number_of_waiting_connections_is_limited(limit, monkeypatch):
    monkeypatch.setattr(handshakes, limit, 2)
    refusals = asyncio.Queue()
    with contextlib.ExitStack() as stack:
        async with listening(refusals) as server, asyncio.timeout(20):
            connect(server, stack, 3)
            assert await refusals.get() == "2 connections from this address wait for a TLS handshake"
            assert refusals.empty()
            await asyncio.sleep(0)


async def test_a_silent_client_times_out():
    refusals = asyncio.Queue()
    with contextlib.ExitStack() as stack:
        async with listening(refusals, timeout_s=0.01) as server, asyncio.timeout(20):
            connect(server, stack, 1)
            assert await refusals.get() == "no TLS handshake in time"


async def test_a_burst_of_handshakes_is_spread_over_loop_iterations():
    with contextlib.ExitStack() as stack:
        async with listening(asyncio.Queue()) as server, asyncio.timeout(20):
            clients, before = connect(server, stack, 40, hello()), 0
            while before < len(clients):
                await asyncio.sleep(0)
                assert answered(clients) - before <= 2 * handshakes.STARTS_MAX
                before = answered(clients)
