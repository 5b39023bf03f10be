"""Only a listener on a loopback address replaces the system's congestion control."""

from __future__ import annotations

import asyncio
import logging
import socket

import pytest

from raftkafka.listeners.listening_socket import ListeningSocket
from raftkafka.model.settings.values import Listener, NetworkSettings


def congestion_control(of):
    return of.getsockopt(socket.IPPROTO_TCP, socket.TCP_CONGESTION, 16).rstrip(b"\0")


@pytest.mark.skipif(not hasattr(socket, "TCP_CONGESTION"), reason="the system offers no choice")
@pytest.mark.parametrize("host", ["127.0.0.1", ""])
async def test_the_congestion_control_of_a_connection(host):
    found = asyncio.get_running_loop().create_future()

    class Accepted(asyncio.Protocol):
        def connection_made(self, transport):
            found.set_result(congestion_control(transport.get_extra_info("socket")))
            transport.abort()

    listener = Listener(name="PLAINTEXT", host=host, port=0)
    listening = ListeningSocket(listener=listener, limits=NetworkSettings(), log=logging.getLogger("tests"))
    await listening.open(Accepted)
    try:
        with socket.create_connection(("127.0.0.1", listening.port)) as client:
            assert await found == (b"reno" if host else congestion_control(client))
    finally:
        await listening.close()
