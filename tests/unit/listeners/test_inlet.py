"""Large requests arrive through the receiver's thread, on real sockets."""

from __future__ import annotations

import asyncio
import errno
import gc
import os
import random
import socket
import struct
from random import Random

import pytest

from raftkafka.adapters.workers.receiver import RECEIVER
from raftkafka.adapters.workers.threads import workers
from raftkafka.listeners.clients import inlet
from raftkafka.wire.session import PREFACE, ClientSession
from tests.example_counts import examples
from tests.seeds import SEED
from tests.unit.listeners.test_connection import produce, produced

pytestmark = pytest.mark.skipif(RECEIVER is None, reason="the receiver is not compiled")

CONTENT = Random(SEED).randbytes(3 << 20)


class Scene:
    def __init__(self):
        self.arrived, self.started, self.is_refusing = [], 0, False

    def dispatch(self, context, request):
        self.arrived.append(bytes(request.partitions[0].records))
        return produced() if request.acks else None

    def receiver(self, *arguments):
        self.started += 1
        if self.is_refusing:
            raise OSError(errno.EMFILE, os.strerror(errno.EMFILE))
        return RECEIVER(*arguments)

    async def connect(self, serve):
        self.server = await serve(self.dispatch, receiver=self.receiver)
        reader, writer = await asyncio.open_connection("127.0.0.1", self.server.port)
        writer.write(PREFACE)
        return reader, writer


@pytest.fixture
def scene(monkeypatch):
    monkeypatch.setattr(inlet.LargeFrames, "has_company", lambda *_: True)
    return Scene()


def frame(records, acks=1):
    return b"".join(ClientSession(response_max_bytes=1).encode_request(1, "test", produce(records, acks)))


@pytest.mark.long
@pytest.mark.parametrize("is_refusing", [False, True])
@pytest.mark.parametrize("seed", range(examples(20)))
async def test_frames_of_all_sizes_arrive_in_order_before_the_stream_ends(serve, scene, seed, is_refusing):
    chance = random.Random(seed)
    scene.is_refusing = is_refusing
    sizes = [2_500_000, *chance.choices([1, 4_000, 100_000, 270_000, 520_000, 1_048_000, 1_100_000], k=12)]
    sent = [CONTENT[at : at + size] for at, size in enumerate(sizes)]
    stream = memoryview(b"".join([frame(records, acks=chance.choice([0, 1])) for records in sent]))
    reader, writer = await scene.connect(serve)
    while stream:
        count = chance.choice([1, 3, 70, 50_000, 400_000, 2_000_000])
        writer.write(stream[:count])
        stream = stream[count:]
        await asyncio.sleep(0)
    writer.write_eof()
    await reader.read()
    writer.close()
    assert scene.started
    assert scene.arrived == sent


@pytest.mark.long
@pytest.mark.parametrize("end", ["eof", "reset", "abort", "stop"])
async def test_an_end_in_the_middle_of_a_frame_releases_everything(serve, scene, until, end):
    workers(is_quick=True)
    await serve(scene.dispatch)  # uvloop keeps a spare descriptor from its first socket on
    gc.collect()  # the garbage of earlier tests may hold descriptors
    before = len(os.listdir("/proc/self/fd"))
    _, writer = await scene.connect(serve)
    writer.write(frame(CONTENT[:900_000])[:400_000])
    await until(lambda: scene.started)
    if end == "eof":
        writer.write_eof()
    elif end == "reset":
        writer.get_extra_info("socket").setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        writer.transport.abort()
    elif end == "abort":
        next(iter(scene.server._socket)).abort()
    await until(lambda: end == "stop" or scene.server.connections == 0)
    await scene.server.stop()
    await until(lambda: len(os.listdir("/proc/self/fd")) <= before + (not writer.is_closing()))
    writer.transport.abort()
    assert not scene.arrived


async def test_a_client_that_stops_in_a_frame_delays_no_other(serve, scene, until):
    _, slow = await scene.connect(serve)
    slow.write(frame(CONTENT[:900_000])[:400_000])
    await until(lambda: scene.started)
    _, other = await asyncio.open_connection("127.0.0.1", scene.server.port)
    other.write(PREFACE + frame(CONTENT))
    await until(lambda: scene.arrived == [CONTENT])
    slow.close()
    other.close()


async def test_only_large_frames_of_several_connections_are_worth_the_thread(monkeypatch):
    monkeypatch.setattr(inlet, "TOGETHER_S", 1000)
    frames = inlet.LargeFrames(RECEIVER)
    assert [frames.has_company(each) for each in (1, 1, 2, 2, 1)] == [False, False, True, True, True]
    monkeypatch.setattr(inlet, "TOGETHER_S", 0)
    assert not frames.has_company(2)
