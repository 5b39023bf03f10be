"""A listener refuses old versions of TLS, and limits the handshakes in progress."""

from __future__ import annotations

import asyncio
import contextlib
import socket
import ssl

import pytest

from raftkafka.adapters import tls_server
from raftkafka.adapters.tls import ListenerTls
from raftkafka.client.connection.tls import client_context
from raftkafka.model.settings.tls import TlsSettings
from tests.certificates import certify


def test_both_ends_require_tls_1_2():
    settings = TlsSettings(keystore=certify("kafka-1").keystore)
    for context in (ListenerTls("SSL", settings).server_context(), client_context(settings)):
        assert context.minimum_version is ssl.TLSVersion.TLSv1_2


@pytest.mark.parametrize("limit", ["HANDSHAKES_MAX", "HANDSHAKES_PER_ADDRESS_MAX"])
async def test_a_handshake_above_the_limit_is_refused(limit, monkeypatch):
    monkeypatch.setattr(tls_server, limit, 2)
    refusals = asyncio.Queue()
    server = await ListenerTls("SSL", TlsSettings(keystore=certify("kafka-1").keystore)).serve(
        asyncio.Protocol, "127.0.0.1", 0, backlog=8, timeout_s=600, refused=lambda _, why: refusals.put_nowait(why)
    )
    with contextlib.ExitStack() as silent:
        for _ in range(3):
            silent.enter_context(socket.create_connection(server.sockets[0].getsockname()))
        try:
            assert await asyncio.wait_for(refusals.get(), 20) == "2 TLS handshakes from this address are in progress"
            assert refusals.empty()
            await asyncio.sleep(0)
        finally:
            server.close()
            await server.wait_closed()
