"""The transport of an accepted connection, with and without TLS, against a blocking client in a thread."""

from __future__ import annotations

import asyncio
import contextlib
import random
import socket
import ssl
import struct

import pytest

from raftkafka.adapters.sockets import accepted, transport
from raftkafka.adapters.sockets.handshakes import Handshakes
from raftkafka.adapters.sockets.poller import LoopPoller
from raftkafka.adapters.sockets.server import listen
from raftkafka.adapters.tls.listener import ListenerTls
from raftkafka.adapters.tls.stream import SslStream
from raftkafka.adapters.workers.sender import SENDER
from raftkafka.settings.tls import TlsSettings
from tests.support.security.certificates import certify
from tests.support.waiting import eventually
from tests.unit.adapters.sockets.blocking_client import PATIENCE_S, dial, read

CONTENT = random.Random(1).randbytes(6 << 20)


@pytest.fixture(autouse=True, params=["tls", "plaintext", "plaintext without epoll"])
def kind(request, monkeypatch):
    monkeypatch.setattr(Server, "has_tls", request.param == "tls")
    if request.param.endswith("without epoll"):
        monkeypatch.setattr(accepted, "new_poller", LoopPoller)


with_tls = pytest.mark.parametrize("kind", ["tls"], indirect=True)
with_workers = pytest.mark.parametrize("kind", ["plaintext"] if SENDER else [], indirect=True)


class Server(asyncio.BufferedProtocol):
    has_tls = True

    def __init__(self, buffer_bytes):
        self.buffer = memoryview(bytearray(buffer_bytes))
        self.received = bytearray()
        self.events = []
        self.changed = asyncio.Event()
        self.transport = None

    def note(self, event):
        self.events.append(event)
        self.changed.set()

    async def until(self, condition):
        while not condition():
            self.changed.clear()
            await self.changed.wait()

    async def told(self, event):
        await self.until(lambda: event in self.events)

    def connection_made(self, transport):
        self.transport = transport
        self.note("made")

    def get_buffer(self, sizehint):
        return self.buffer

    def buffer_updated(self, nbytes):
        self.received += self.buffer[:nbytes]
        self.changed.set()

    def pause_writing(self):
        self.note("paused")

    def resume_writing(self):
        self.note("resumed")

    def eof_received(self):
        self.note("eof")

    def connection_lost(self, exc):
        self.error = exc
        self.note("lost")


@contextlib.asynccontextmanager
async def connected(buffer_bytes=1 << 20, version=ssl.TLSVersion.TLSv1_3, kind=Server):
    server = kind(buffer_bytes)
    tls = ListenerTls("SSL", TlsSettings(keystore=certify("kafka-1").keystore))
    handshakes = Handshakes(tls, timeout_s=PATIENCE_S, refused=lambda _, why: server.note(why))
    if not server.has_tls:
        handshakes = version = None
    listening = await listen(lambda: server, "127.0.0.1", 0, handshakes=handshakes)
    try:
        async with asyncio.timeout(PATIENCE_S):
            with await asyncio.to_thread(dial, listening.sockets[0].getsockname(), version) as client:
                await server.told("made")
                try:
                    yield server, client
                finally:
                    server.transport.abort()
                    await server.told("lost")
        assert server.events.count("lost") == 1
    finally:
        listening.close()
        await listening.wait_closed()


def shrink(server):
    server.transport.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 32 << 10)


@pytest.mark.long
@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
@pytest.mark.parametrize("seed", range(3))
async def test_bytes_of_any_size_pass_in_both_directions_at_once(version, seed):
    chance = random.Random(seed)
    async with connected(chance.choice([5_000, 16_384, 1 << 20]), version) as (server, client):

        def echo():
            for at in range(0, len(CONTENT), 300_000):
                client.sendall(read(client, min(300_000, len(CONTENT) - at)))

        echoing, at = asyncio.ensure_future(asyncio.to_thread(echo)), 0
        while at < len(CONTENT):
            parts = []
            for _ in range(chance.randint(1, 3)):
                size = chance.choice([0, 1, 100, 20_000, 70_000, 900_000])
                parts.append(chance.choice([bytes, bytearray, memoryview])(CONTENT[at : (at := at + size)]))
            server.transport.write(parts[0])
            server.transport.writelines(parts[1:])
            if chance.random() < 0.5:
                server.transport.pause_reading()
                await asyncio.sleep(0)
                server.transport.resume_reading()
        await echoing
        await server.until(lambda: len(server.received) >= len(CONTENT))
        assert server.received == CONTENT


async def test_a_large_write_is_sent_in_steps():
    async with connected() as (server, _):
        server.transport.write(CONTENT)
        assert server.transport.get_write_buffer_size() >= len(CONTENT) - transport.STEP_BYTES


@with_tls
@pytest.mark.parametrize(("others", "step_bytes"), [(0, 128 << 10), (2, 64 << 10), (100, 32 << 10)])
async def test_backlogs_share_the_encryption_of_a_turn(monkeypatch, others, step_bytes):
    async with connected() as (server, _):
        encrypting = server.transport.accepted.group.encrypting
        encrypting.update(range(others))
        monkeypatch.setattr(SslStream, "send", lambda _, plain: len(plain))
        server.transport.write(CONTENT)
        assert server.transport.get_write_buffer_size() == len(CONTENT) - step_bytes
        assert len(encrypting) == others + 1
        monkeypatch.setattr(SslStream, "send", lambda _, plain: 0)
        await eventually(lambda: len(encrypting) == others, "a full socket leaves its share to the others")


@pytest.mark.long
async def test_writing_pauses_until_a_slow_reader_has_everything():
    async with connected() as (server, client):
        shrink(server)
        server.transport.write(CONTENT)
        assert server.events == ["made", "paused"]
        client.sendall(b"a request")
        await server.until(lambda: server.received == b"a request")
        assert "resumed" not in server.events
        assert server.transport.get_write_buffer_size() > len(CONTENT) // 2
        assert await asyncio.to_thread(read, client, len(CONTENT)) == CONTENT
        await server.told("resumed")
        assert server.transport.get_write_buffer_size() == 0


async def test_a_small_view_that_waits_does_not_keep_its_buffer():
    async with connected() as (server, _):
        shrink(server)
        while not server.transport.get_write_buffer_size():
            server.transport.write(bytes(1_000))
        large = bytearray(1 << 20)
        server.transport.write(memoryview(large)[:100])
        assert "paused" not in server.events
        large.clear()  # raises BufferError while a view exists


async def test_decrypted_bytes_wait_while_reading_is_paused():
    class Pausing(Server):
        def buffer_updated(self, nbytes):
            super().buffer_updated(nbytes)
            self.transport.pause_reading()

    async with connected(4, kind=Pausing) as (server, client):
        client.sendall(b"one two end.")
        for expected in (b"one ", b"one two ", b"one two end."):
            await server.until(lambda: len(server.received) >= len(expected))  # noqa: B023
            for _ in range(5):
                await asyncio.sleep(0)
            assert server.received == expected
            server.transport.resume_reading()


async def test_close_sends_what_is_queued_and_then_close_notify():
    async with connected() as (server, client):
        server.transport.pause_reading()
        client.sendall(b"unread bytes must not turn the close into a reset")
        server.transport.write(CONTENT)
        server.transport.close()
        server.transport.write(b"too late")
        assert await asyncio.to_thread(read, client) == CONTENT
        client.close()
        await server.told("lost")
        assert (server.error, server.received) == (None, b"")


async def test_close_times_out_if_the_peer_does_not_read(monkeypatch):
    monkeypatch.setattr(transport, "CLOSE_TIMEOUT_S", 0.01)
    async with connected() as (server, _):
        shrink(server)
        server.transport.write(CONTENT)
        server.transport.close()
        await server.told("lost")
        assert isinstance(server.error, TimeoutError)


@pytest.mark.parametrize("is_polite", [True, False])
async def test_the_last_bytes_arrive_before_the_end(is_polite):
    async with connected(3) as (server, client):
        client.sendall(b"last words")
        if is_polite and server.has_tls:
            await asyncio.to_thread(client.unwrap)  # waits for the server's close_notify
        else:
            client.shutdown(socket.SHUT_WR)
        await server.told("lost")
        assert (server.received, server.events) == (b"last words", ["made", "eof", "lost"])


async def test_bytes_that_precede_a_reset_arrive():
    """A producer with acks=0 resets the connection if it closes with unread bytes, such as session tickets."""
    async with connected() as (server, client):
        server.transport.pause_reading()
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        await asyncio.to_thread(client.sendall, CONTENT[:34_000])
        stream = server.transport._stream
        await eventually(
            lambda: len(server.transport.get_extra_info("socket").recv(1 << 16, socket.MSG_PEEK)) >= 34_000
        )
        while not stream.receive(server.buffer[:1]):  # the rest then waits in the stream
            pass
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.close()
        server.transport.resume_reading()
        await server.told("lost")
        assert server.received == CONTENT[1:34_000]


@pytest.mark.parametrize("buffer_bytes", [100, 1 << 20])
@pytest.mark.parametrize("is_closing", [False, True])
async def test_a_reset_that_arrives_with_the_last_records_ends_the_connection(monkeypatch, buffer_bytes, is_closing):
    """uvloop calls the reader of a failed socket only once, and one read does not reach the reset."""
    monkeypatch.setattr("raftkafka.adapters.sockets.transport.CLOSE_TIMEOUT_S", 2 * PATIENCE_S)
    async with connected(buffer_bytes) as (server, client):
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        client.sendall(b"first")
        await server.until(lambda: server.received)
        if is_closing:
            server.transport.close()
        client.sendall(CONTENT[:5_000])
        client.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        client.close()
        await server.told("lost")
        assert server.received == b"first" + (b"" if is_closing else CONTENT[:5_000])


async def test_bytes_arrive_although_a_write_has_failed():
    async with connected(3) as (server, client):
        server.transport.pause_reading()
        client.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        client.sendall(b"last words")
        client.close()
        server.transport.write(CONTENT)
        await server.until(lambda: not server.transport.get_write_buffer_size())
        server.transport.resume_reading()
        await server.told("lost")
        assert server.received == b"last words"
        assert isinstance(server.error, ConnectionError)


@pytest.mark.parametrize("version", [ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3])
async def test_a_protocol_may_write_after_the_end_of_the_input(version):
    class HalfOpen(Server):
        def eof_received(self):
            super().eof_received()
            return True

    async with connected(kind=HalfOpen, version=version) as (server, client):
        socket.socket.shutdown(client, socket.SHUT_WR)
        await server.told("eof")
        server.transport.write(b"a response")
        server.transport.close()
        assert await asyncio.to_thread(read, client) == b"a response"


@with_tls
async def test_a_damaged_record_ends_the_connection():
    async with connected() as (server, client):
        socket.socket.sendall(client, b"\x17\x03\x03\x00\x20" + bytes(32))
        await server.told("lost")
        assert isinstance(server.error, ssl.SSLError)
        assert not server.received


def sending(server, parts):
    ended = asyncio.get_running_loop().create_future()
    SENDER(
        server.transport.lend(), parts, lambda unsent, failure: (failure or not unsent) and ended.set_result(failure)
    )
    ended.add_done_callback(lambda _: server.transport.accepted.take_back())
    return ended


@with_tls
async def test_a_socket_with_tls_is_not_lent():
    async with connected() as (server, _):
        with pytest.raises(OSError, match="plain bytes"):
            server.transport.lend()


@pytest.mark.long
@with_workers
@pytest.mark.parametrize("seed", range(2))
async def test_a_job_sends_while_the_loop_receives(seed):
    chance, content = random.Random(seed), CONTENT[: 2 << 20]
    cuts = sorted(chance.sample(range(len(content)), 300))
    async with connected() as (server, client):
        shrink(server)

        def echo():
            for at in range(0, len(content), 300_000):
                client.sendall(read(client, min(300_000, len(content) - at)))

        sent = sending(server, [content[start:end] for start, end in zip([0, *cuts], [*cuts, None], strict=True)])
        await asyncio.to_thread(echo)
        assert await sent is None
        await server.until(lambda: server.received == content)


@with_workers
async def test_an_abort_ends_a_job_but_keeps_its_descriptor_until_it_returns():
    async with connected() as (server, _):
        shrink(server)
        sent, own = sending(server, [CONTENT]), server.transport.get_extra_info("socket")
        server.transport.abort()
        assert own.fileno() >= 0
        assert isinstance(await sent, OSError)
        assert own.fileno() < 0
