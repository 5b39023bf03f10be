"""Regions of files and large buffers leave through the sender, on real sockets."""

from __future__ import annotations

import asyncio
import errno
import gc
import os
import random
import signal
import socket
import ssl
import struct
import time
from random import randbytes
from types import SimpleNamespace

import pytest

from raftkafka.adapters.disk.os_disk import OsDisk
from raftkafka.adapters.tls.listener import ListenerTls
from raftkafka.adapters.workers.sender import SENDER, senders
from raftkafka.adapters.workers.threads import THREADS_MAX
from raftkafka.broker.fetch.memory import FetchMemory
from raftkafka.listeners.clients import outlet
from raftkafka.model.api.fetch import Fetch, FetchPartitionResponse, FetchResponse
from raftkafka.model.errors import StorageError
from raftkafka.model.file_region import TRUSTED_S, FileRegion
from raftkafka.record.build import encode_values
from raftkafka.settings.tls import TlsSettings
from raftkafka.wire.session import PREFACE, ClientSession
from tests.support.example_counts import examples
from tests.support.security.certificates import certify
from tests.support.waiting import eventually

pytestmark = pytest.mark.skipif(SENDER is None, reason="the sender needs epoll")

BATCHES = [
    bytes(encode_values([random.Random(offset).randbytes(100_000)], timestamp_ms=1, base_offset=offset))
    for offset in range(10)
]
CONTENT = b"".join(BATCHES)
EPOCH = int.from_bytes(CONTENT[12:16], "big", signed=True)
BEYOND_BUFFERS = 8
"""So many copies of CONTENT do not fit into the buffers of two sockets, which `Scene.ask` limits."""


def refuse(*_):
    raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))


both_ways = pytest.mark.parametrize("sender", [SENDER, refuse], ids=["sender", "transport"])


class Scene:
    """A file of batches, and a dispatch that answers each Fetch with the next list of `answers`."""

    def __init__(self, disk, path):
        self.disk, self.path = disk, path
        path.write_bytes(CONTENT)
        self.file = disk.open(str(path))
        self.moves = []
        self.memory = FetchMemory(4 << 30)
        self.answers = []
        self.clients = []
        self.connections = []
        self.context = None

    def region(self, first=0, stop=None, age_s=0.0):
        position, size = sum(map(len, BATCHES[:first])), sum(map(len, BATCHES[first:stop]))
        rules = struct.pack("=4q", first, 99, 0, EPOCH)
        return FileRegion(self.disk, self.file, position, size, rules, verified_at=time.monotonic() - age_s)

    def regions(self):
        return [self.region() for _ in range(BEYOND_BUFFERS)]

    def dispatch(self, context, request):
        parts, self.context = self.answers.pop(0), context
        reservation = self.memory.reservation(context)
        reservation.take(sum(map(len, parts)))
        rows = [FetchPartitionResponse(topic_id=bytes(16), partition=0, records=each) for each in parts]
        reserved = reservation.answered() and SimpleNamespace(
            release=reservation.release, moved=lambda: self.moves.append(reservation.moved())
        )
        return FetchResponse(partitions=tuple(rows), reserved=reserved)

    @property
    def used_bytes(self):
        return self.memory.statistics()[0].used_bytes

    async def ask(self, server, *answers, tls=None):
        """Connect, and send one request for each answer."""
        self.answers += answers
        reader, writer = await asyncio.open_connection("127.0.0.1", server.port, ssl=tls)
        self.clients.append(writer)
        while not (found := [each for each in server._socket if each not in self.connections]):
            await asyncio.sleep(0)
        self.connections += found
        found[0]._transport.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 200_000)
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 200_000)
        request = ClientSession(response_max_bytes=1).encode_request(1, "test", Fetch(partitions=()))
        writer.write(b"".join([PREFACE, *request * len(answers)]))
        return reader, writer


@pytest.fixture
async def scene(tmp_path):
    disk = OsDisk()
    scene = Scene(disk, tmp_path / "segment")
    yield scene
    for writer in scene.clients:
        writer.transport.abort()
    await asyncio.sleep(0)
    scene.file.close()
    disk.close()


async def size_of(reader):
    return int.from_bytes(await reader.readexactly(4), "big")


async def frame_of(reader):
    return await reader.readexactly(await size_of(reader))


def bytes_of(part):
    return CONTENT[part.position :][: part.size] if type(part) is FileRegion else bytes(part)


def descriptors():
    return len(os.listdir("/proc/self/fd"))


@pytest.mark.long
@both_ways
@pytest.mark.parametrize("seed", range(examples(20)))
async def test_mixed_responses_arrive_whole_and_in_order(serve, scene, sender, seed):
    chance = random.Random(seed)

    def part():
        if sender is SENDER and chance.random() < 0.3:
            first = chance.randrange(len(BATCHES))
            return scene.region(first, chance.randint(first + 1, len(BATCHES)), chance.choice([0, 0, 0, TRUSTED_S]))
        start = chance.randrange(len(CONTENT))
        return memoryview(CONTENT * 4)[start : start + chance.choice([0, 1, 100, 60_000, 200_000, 2_500_000])]

    answers = [[chance.randbytes(8), *[part() for _ in range(chance.choice([0, 1, 1, 5]))]] for _ in range(10)]
    expected = [b"".join(map(bytes_of, parts)) for parts in answers]
    reader, _ = await scene.ask(await serve(scene.dispatch, sender=sender), *answers)
    for records in expected:
        assert (await frame_of(reader)).endswith(records)
    await eventually(lambda: scene.used_bytes == 0, timeout_s=10)


async def test_a_region_waits_for_the_bytes_that_the_transport_still_holds(serve, scene):
    server = await serve(scene.dispatch)
    reader, writer = await scene.ask(server)
    request = b"".join(ClientSession(response_max_bytes=1).encode_request(1, "test", Fetch(partitions=())))
    [connection] = scene.connections
    expected = []
    while not connection._outlet.unsent_bytes:
        expected.append(randbytes(30_000))
        scene.answers.append([expected[-1]])
        writer.write(request)
        await eventually(lambda: not scene.answers)
    scene.answers.append([scene.region()])
    writer.write(request)
    await eventually(lambda: not scene.answers)
    for records in [*expected, CONTENT]:
        assert (await frame_of(reader)).endswith(records)


async def test_many_small_parts_need_several_system_calls(serve, scene):
    parts = [randbytes(100) for _ in range(5_000)]
    reader, _ = await scene.ask(await serve(scene.dispatch), parts)
    assert (await frame_of(reader)).endswith(b"".join(parts))


async def test_clients_that_do_not_read_take_no_thread(serve, scene):
    server = await serve(scene.dispatch)
    for _ in range(THREADS_MAX + 1):
        await size_of((await scene.ask(server, scene.regions()))[0])
    reader, _ = await scene.ask(server, [scene.region()])
    assert (await frame_of(reader)).endswith(CONTENT)


async def test_a_slow_reader_keeps_its_memory_and_counts_as_moving(serve, scene):
    moves = scene.moves
    reader, _ = await scene.ask(await serve(scene.dispatch), scene.regions())
    size, received = await size_of(reader), bytearray()
    moves.clear()
    await asyncio.sleep(0.3)  # longer than the interval of reports
    while not moves:
        received += await reader.readexactly(1 << 16)
    assert scene.used_bytes == BEYOND_BUFFERS * len(CONTENT)
    received += await reader.readexactly(size - len(received))
    assert received.endswith(CONTENT * BEYOND_BUFFERS)
    await eventually(lambda: scene.used_bytes == 0, timeout_s=10)


@pytest.mark.parametrize("end", ["reset", "abort", "stop"])
@pytest.mark.long
async def test_an_end_in_the_middle_of_a_region_releases_everything(serve, scene, end):
    server = await serve(scene.dispatch)
    senders()
    (await asyncio.get_running_loop().create_server(asyncio.Protocol, "127.0.0.1", 0)).close()  # libuv keeps a spare
    gc.collect()  # the garbage of earlier tests may hold descriptors
    before = descriptors()
    reader, writer = await scene.ask(server, scene.regions(), scene.regions())
    await reader.readexactly(150_000)
    scene.file.close()
    if end == "reset":
        writer.transport.abort()
    elif end == "abort":
        scene.connections[0].abort()
    else:
        await server.stop()
    # The file is closed now. So is either the client's socket or the listening one and its poller.
    closed = {"abort": 0, "reset": 1, "stop": 2}[end]
    await eventually(
        lambda: descriptors() == before - closed and scene.used_bytes == server.connections == 0, timeout_s=10
    )


@both_ways
async def test_a_client_that_has_finished_sending_gets_its_responses(serve, scene, sender):
    reader, writer = await scene.ask(await serve(scene.dispatch, sender=sender), [CONTENT] * BEYOND_BUFFERS, [b"last"])
    size = await size_of(reader)
    writer.write_eof()
    assert (await reader.readexactly(size)).endswith(CONTENT * BEYOND_BUFFERS)
    assert (await frame_of(reader)).endswith(b"last")
    assert await reader.read() == b""


async def test_closing_waits_for_the_sender(serve, scene):
    server = await serve(scene.dispatch)
    reader, _ = await scene.ask(server, scene.regions())
    size = await size_of(reader)
    scene.connections[0].close()
    await reader.readexactly(size // 2)
    assert server.connections == 1
    assert len(await reader.read()) == size - size // 2


async def test_a_client_that_has_left_raises_no_signal_in_the_application(scene):
    signals, ended = [], asyncio.get_running_loop().create_future()
    ours, theirs = socket.socketpair()
    theirs.close()
    before = signal.signal(signal.SIGPIPE, lambda *_: signals.append(1))
    try:
        with ours:
            SENDER(ours, [scene.region()], lambda _, failure: ended.set_result(failure))
            assert isinstance(await ended, BrokenPipeError)
    finally:
        signal.signal(signal.SIGPIPE, before)
    assert signals == []


async def test_a_fault_in_the_thread_ends_the_sending():
    ended = asyncio.get_running_loop().create_future()
    one, other = socket.socketpair()
    with one, other:
        SENDER(one, [b"a", "b"], lambda _, failure: ended.set_result(failure))
        assert isinstance(await ended, TypeError)


@pytest.mark.long
async def test_a_waiting_region_outlives_the_deletion_of_its_file(serve, scene):
    reader, _ = await scene.ask(await serve(scene.dispatch), scene.regions())
    size = await size_of(reader)
    scene.file.close()
    scene.path.unlink()
    await asyncio.sleep(TRUSTED_S)
    assert (await reader.readexactly(size)).endswith(CONTENT * BEYOND_BUFFERS)


async def test_a_response_stays_incomplete_if_the_file_of_a_trusted_region_shrinks(serve, scene, caplog):
    reader, _ = await scene.ask(await serve(scene.dispatch), [*[CONTENT] * BEYOND_BUFFERS, scene.region(age_s=-3_600)])
    size = await size_of(reader)
    scene.file.truncate(len(CONTENT) - len(BATCHES[-1]))
    scene.file.append([BATCHES[-1]])  # even a valid batch may belong to another leader
    assert len(await reader.read()) <= size - len(CONTENT)
    assert f"{scene.path} was truncated before its records were sent" in caplog.text


@pytest.mark.parametrize("is_copied", [False, True])
async def test_an_expired_region_is_verified_once_and_then_sent_from_memory(serve, scene, caplog, is_copied):
    server, damaged = await serve(scene.dispatch), CONTENT[:-1] + bytes([CONTENT[-1] ^ 1])
    scene.path.write_bytes(CONTENT if is_copied else damaged)
    reader, _ = await scene.ask(server, [scene.region(age_s=TRUSTED_S)] * BEYOND_BUFFERS)
    if is_copied:
        size = await size_of(reader)
        scene.path.write_bytes(damaged)
        assert (await reader.readexactly(size)).endswith(CONTENT * BEYOND_BUFFERS)
    else:
        assert await reader.read() == b""
        assert f"{scene.path} was damaged before its records were sent" in caplog.text


async def test_a_region_without_a_thread_ends_the_connection(serve, scene, caplog):
    reader, _ = await scene.ask(await serve(scene.dispatch, sender=refuse), [scene.region()])
    assert await reader.read() == b""
    assert "no thread can be started" in caplog.text
    await eventually(lambda: scene.used_bytes == 0, timeout_s=10)


async def test_with_tls_the_transport_sends_everything_and_takes_no_region(serve, scene):
    server = await serve(scene.dispatch, tls=ListenerTls("SSL", TlsSettings(keystore=certify("kafka-1").keystore)))
    tls = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    tls.check_hostname, tls.verify_mode = False, ssl.CERT_NONE
    reader, _ = await scene.ask(server, [CONTENT] * BEYOND_BUFFERS, tls=tls)
    assert (await frame_of(reader)).endswith(CONTENT * BEYOND_BUFFERS)
    assert not scene.context.takes_regions


async def test_a_file_that_another_process_has_shortened_ends_the_connection(serve, scene):
    region = scene.region()
    os.truncate(scene.path, 1000)
    reader, _ = await scene.ask(await serve(scene.dispatch), [region])
    with pytest.raises(asyncio.IncompleteReadError):
        await frame_of(reader)


async def test_an_error_of_the_file_is_reported_with_its_path(tmp_path):
    disk, ended = OsDisk(), asyncio.get_running_loop().create_future()
    scene = Scene(disk, tmp_path / "unreadable.log")
    region = scene.region(0, 1)
    with open(scene.path, "ab") as only_writes:
        os.dup2(only_writes.fileno(), region.descriptor)
    ours, theirs = socket.socketpair()
    with ours, theirs:
        ours.setblocking(False)
        SENDER(ours, [region], lambda _, failure: failure and ended.set_result(failure))
        failure = await ended
    scene.file.close()
    disk.close()
    assert isinstance(failure, StorageError)
    assert str(scene.path) in str(failure)


@pytest.mark.long
@both_ways
async def test_a_reader_counts_as_moving_before_its_socket_takes_more(serve, scene, monkeypatch, sender):
    moves, loop = scene.moves, asyncio.get_running_loop()
    monkeypatch.setattr(outlet, "PROGRESS_EVERY_S", 0.01)
    server = await serve(scene.dispatch, sender=sender)
    scene.answers.append([CONTENT] * 40)
    request = ClientSession(response_max_bytes=1).encode_request(1, "test", Fetch(partitions=()))
    with socket.socket() as client:
        client.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 32_000)
        client.connect(("127.0.0.1", server.port))
        client.sendall(b"".join([PREFACE, *request]))
        client.setblocking(False)
        await loop.sock_recv(client, 1)
        while moves:  # a client that reads nothing stops moving
            moves.clear()
            await asyncio.sleep(0.3)
        for _ in range(20):
            await loop.sock_recv(client, 10_000)
            await asyncio.sleep(0.02)
        await eventually(lambda: moves, poll_s=0.002)
