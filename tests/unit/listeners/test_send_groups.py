"""The small responses of a busy turn leave through a thread, on real sockets."""

from __future__ import annotations

import asyncio
import errno
import gc
import os
import socket
from random import randbytes

import pytest

from raftkafka.adapters.workers import sender
from raftkafka.adapters.workers.sender import NEW_GROUP
from raftkafka.adapters.workers.threads import workers
from raftkafka.listeners.clients.send_groups import GROUP_MAX, WAITING_MIN
from raftkafka.wire.session import PREFACE, ClientSession
from tests.unit.listeners.test_connection import Metadata, metadata

pytestmark = pytest.mark.skipif(NEW_GROUP is None, reason="the sender is not compiled")

CLIENTS = GROUP_MAX + 2 * WAITING_MIN


def refuse(*_, **__):
    raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))


class Crowd:
    """Clients that ask at the same moment. A response holds the last expected text of its client. Groups wait in `held`."""

    def __init__(self):
        self.held, self.sockets, self.answered, self.rests = [], [], 0, []
        self.expected = [[] for _ in range(CLIENTS)]

    def dispatch(self, context, request):
        self.answered += 1
        return metadata(self.expected[int(context.client_id)][-1].decode())

    def new_group(self):
        crowd, group = self, NEW_GROUP()

        class Held:
            add = staticmethod(group.add)  # from Python 3.14 on, a partial would be bound like a method

            def start(self, done):
                crowd.held.append(lambda: group.start(lambda rests: (crowd.rests.extend(rests), done(rests))))

        return Held()

    async def connect(self, server, until):
        for _ in range(CLIENTS):
            one = socket.socket()
            self.sockets.append(one)
            one.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
            one.connect(("127.0.0.1", server.port))
            one.sendall(PREFACE)
        await until(lambda: server.connections == CLIENTS)

    async def ask(self, until, size=10):
        goal = self.answered + CLIENTS
        for number, one in enumerate(self.sockets):
            self.expected[number].append(randbytes(size).hex().encode())
            one.sendall(b"".join(ClientSession(response_max_bytes=1).encode_request(1, str(number), Metadata())))
        await until(lambda: self.answered == goal)
        await asyncio.sleep(0)

    def release(self):
        assert self.held
        while self.held:
            self.held.pop()()

    async def check(self, *, is_closed=False):
        for one, expected in zip(self.sockets, self.expected, strict=True):
            reader, writer = await asyncio.open_connection(sock=one)
            for text in expected:
                frame = asyncio.ensure_future(reader.readexactly(4))
                while not (await asyncio.wait([frame], timeout=0.01))[0]:
                    if self.held:
                        self.release()
                assert text in await reader.readexactly(int.from_bytes(frame.result(), "big"))
            assert not is_closed or await reader.read() == b""
            writer.close()


@pytest.fixture
def crowd():
    crowd = Crowd()
    yield crowd
    for one in crowd.sockets:
        one.close()


@pytest.mark.parametrize("lacks", ["nothing", "a thread"])
async def test_later_responses_wait_for_the_group(serve, until, crowd, monkeypatch, lacks):
    if lacks == "a thread":
        monkeypatch.setattr(sender, "workers", refuse)
    await crowd.connect(await serve(crowd.dispatch, new_group=crowd.new_group), until)
    await crowd.ask(until)
    await crowd.ask(until)
    crowd.release()
    await crowd.check()


async def test_without_descriptors_the_transports_write(serve, until, crowd, monkeypatch):
    monkeypatch.setattr(sender._sender, "add", refuse)
    await crowd.connect(await serve(crowd.dispatch, new_group=crowd.new_group), until)
    await crowd.ask(until)
    assert not crowd.held
    await crowd.check()


async def test_the_transport_sends_what_a_full_socket_has_refused_and_then_closes(serve, until, crowd):
    server = await serve(crowd.dispatch, new_group=crowd.new_group)
    await crowd.connect(server, until)
    for connection in server._socket:
        connection._transport.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 4096)
    await crowd.ask(until, size=15_000)
    for connection in server._socket:
        connection.close()
    crowd.release()
    await crowd.check(is_closed=True)
    assert any(crowd.rests)


async def test_a_connection_that_stopped_for_its_unsent_bytes_goes_on(serve, until, crowd):
    await crowd.connect(await serve(crowd.dispatch, new_group=crowd.new_group, unsent_max_bytes=1), until)
    await crowd.ask(until)
    asking = asyncio.ensure_future(crowd.ask(until))
    await asyncio.sleep(0.02)
    crowd.release()
    await asking
    await crowd.check()


@pytest.mark.long
async def test_a_response_never_reaches_the_next_owner_of_its_descriptor(serve, until, crowd):
    server = await serve(crowd.dispatch, new_group=crowd.new_group)
    workers(is_quick=True)
    gc.collect()  # the garbage of earlier tests may hold descriptors
    before = len(os.listdir("/proc/self/fd"))
    await crowd.connect(server, until)
    await crowd.ask(until)
    for connection in server._socket:
        connection.abort()
    await until(lambda: server.connections == 0)
    old, crowd.sockets, crowd.expected = crowd.sockets, [], [[] for _ in range(CLIENTS)]
    await crowd.connect(server, until)
    crowd.release()
    await until(lambda: crowd.rests)
    await crowd.ask(until)
    await crowd.check()
    for one in old:
        one.close()
    await until(lambda: len(os.listdir("/proc/self/fd")) <= before)
