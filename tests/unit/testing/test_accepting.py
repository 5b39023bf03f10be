"""A server that closes while a client connects leaves no socket open."""

import asyncio
import socket

import pytest

from raftkafka.testing.accepting import stop_accepting


class Aborting(asyncio.Protocol):
    def connection_made(self, transport):
        transport.abort()


@pytest.mark.parametrize("turns", range(6))
async def test_the_client_is_disconnected_at_every_step_of_the_accept(turns):
    server = await asyncio.get_running_loop().create_server(Aborting, "127.0.0.1", 0)
    with socket.create_connection(server.sockets[0].getsockname(), timeout=5) as client:
        for _ in range(turns):
            await asyncio.sleep(0)
        await stop_accepting(server)
        await asyncio.sleep(0)
        try:
            received = client.recv(1)
        except ConnectionResetError:
            received = b""
    assert received == b""
    assert not server.is_serving()
