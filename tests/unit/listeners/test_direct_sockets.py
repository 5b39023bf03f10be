"""Direct sockets get the same responses, logs and metrics as connections that their transports serve."""

import asyncio
import gc
import os
import select
import socket
import sys
from contextlib import suppress
from random import Random

import pytest
import uvloop
from hypothesis import given, settings
from hypothesis import strategies as st

from raftkafka.listeners.clients import direct_sockets
from raftkafka.listeners.clients.direct_sockets import DirectSockets
from raftkafka.listeners.clients.exchange import PLAIN_SCORE_MAX
from raftkafka.model.errors import ErrorCode
from raftkafka.model.settings.values import FlushPolicy
from raftkafka.record.header import read_header
from tests.example_counts import examples
from tests.kafka_messages import REQUESTS, built
from tests.unit.broker.partitions.test_rows import REFUSALS, Watcher, files_up_to, running
from tests.unit.listeners.test_plain_frames import Client, frame, history, plain
from tests.unit.storage.test_kernels import CONFIGS
from tests.unit.wire.kafka.test_session import framed

pytestmark = pytest.mark.skipif(not direct_sockets.IS_COMPILED, reason="direct sockets are not compiled")

LARGE = bytes(140_000)


class SocketClient(Client):
    """It has a socket, and plays the transport while the socket is not direct. `shares` is another client of the node."""

    def __init__(self, node, *, shares=None, **options):
        self.near, self.far = socket.socketpair()
        for each in (self.near, self.far):
            each.setblocking(False)
            each.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1 << 20)
        self.sockets = shares and shares.sockets
        super().__init__(node, **options)
        node.cleanups.callback(self.end)

    @classmethod
    async def connect(cls, node, **options):
        client = await super().connect(node, **options)
        client.connection._exchange._plain_score = PLAIN_SCORE_MAX
        return client

    def direct_sockets(self, writes, in_flight_max):
        self.sockets = self.sockets or DirectSockets(
            writes, probe=self, busy_poll=None, in_flight_max=in_flight_max, has_second_core=True
        )
        return self.sockets

    @property
    def is_direct(self):
        return self.connection._direct is not None

    def get_extra_info(self, name):
        return self.near if name == "socket" else super().get_extra_info(name)

    def write(self, content):
        self.collect()
        self.written += content

    def collect(self):
        with suppress(BlockingIOError):
            while received := self.far.recv(1 << 20):
                self.written += received

    async def send(self, *frames):
        content = b"".join(frames)
        while not self.is_closed and (content or select.select([self.near], [], [], 0)[0]):
            with suppress(BlockingIOError):
                content = content[self.far.send(content) :]
            if self.is_direct:
                self.sockets._serve()
            elif count := self.near.recv_into(self.connection.get_buffer(-1)):
                self.connection.buffer_updated(count)
            await self.settle()
        self.collect()

    def end(self):
        self.connection.abort()
        self.near.close()
        self.far.close()


async def producers(node, count, **options):
    clients = []
    for _ in range(count):
        clients.append(await SocketClient.connect(node, shares=clients[0] if clients else None, **options))
        await clients[-1].send(frame(plain(0)))
        assert clients[-1].is_direct
        clients[-1].written = b""
    return clients


async def together(clients, frames):
    """All frames have arrived when the node looks."""
    for client, content in zip(clients, frames, strict=True):
        assert client.far.send(content) == len(content)
    for client in clients:
        await client.send()
    for client in clients:
        await client.settle()  # its frame may have been read during the turn of another client
        client.collect()


@pytest.fixture(autouse=True)
def long_periods(monkeypatch):
    monkeypatch.setattr(direct_sockets, "PERIOD_S", 3_600)


@pytest.mark.long
@settings(max_examples=examples(100), deadline=None)
@given(st.integers(0, 1 << 30), st.sampled_from([FlushPolicy.OS, FlushPolicy.GROUP]), st.just({}) | CONFIGS)
def test_direct_sockets_answer_store_and_count_as_the_dispatch_does(seed, policy, config):
    direct = uvloop.run(history(seed, policy, config, is_compiled=True, client_class=SocketClient))
    for one, other in zip(direct, uvloop.run(history(seed, policy, config, is_compiled=False)), strict=True):
        assert one == other


@pytest.mark.long
@pytest.mark.parametrize("seed", range(examples(30)))
async def test_each_of_many_concurrent_batches_is_stored_at_the_offset_that_is_acknowledged(seed):
    chance, acknowledged = Random(seed), {}
    async with running(3) as node:
        clients = await producers(node, 4)
        for _ in range(12):
            sent = [
                plain(*chance.sample(range(3), chance.choice([1, 1, 2])), value=chance.randbytes(size))
                for size in chance.choices([10, 70_000, 135_000, 135_000], k=4)
            ]
            await together(clients, [frame(rows)[:200_000] for rows in sent])
            await together(clients, [frame(rows)[200_000:] for rows in sent])
            for client, rows in zip(clients, sent, strict=True):
                [answers] = client.rows()
                for (index, batch), (code, offset) in zip(rows, answers, strict=True):
                    assert (code, (index, offset) in acknowledged) == (0, False)
                    acknowledged[index, offset] = batch
        for (index, offset), batch in acknowledged.items():
            partition = node.partitions[index]
            stored = partition.log.read(offset, max_bytes=1, end=partition.high_watermark).records
            assert (read_header(stored).base_offset, stored[16:]) == (offset, batch[16:])
        assert sum(each.dispatched for each in clients) < len(acknowledged) / 2


async def test_a_response_does_not_overtake_one_from_the_same_call(monkeypatch):
    monkeypatch.setattr(direct_sockets, "SLICE_US", 60_000_000)
    async with running(3) as node:
        for _ in range(5):
            node.produce(node.plain_rows(LARGE))
        small, large = await producers(node, 2)
        node.partitions[0].waiting_fetches.consumers[Watcher()] = None  # so Python settles its rows
        ends, writable = [each.log.log_end_offset for each in node.partitions], large.connection._direct.writable

        def after_the_visit_to_the_small_producer(topic):
            small.far.send(frame(plain(1)))
            return writable(topic)

        large.connection._direct.writable = after_the_visit_to_the_small_producer
        await together([small, large], [frame(plain(0)), frame(plain(2, value=LARGE))])
        assert (small.rows(), large.dispatched) == ([[(0, ends[0])], [(0, ends[1])]], 0)


async def test_a_direct_socket_is_not_idle():
    async with running(1) as node:
        [client] = await producers(node, 1, idle_timeout_ms=500)
        client.connection._exchange.active_at -= 0.6  # direct frames do not move it
        client.connection._timer.cancel()
        client.connection._on_timer()
        assert not client.is_closed


async def test_a_frame_may_arrive_byte_by_byte():
    async with running(1) as node:
        [client] = await producers(node, 1)
        for byte in frame(plain(0)) * 2:
            await client.send(bytes([byte]))
        assert (client.rows(), client.is_direct, client.dispatched) == ([[(0, 3)], [(0, 4)]], True, 0)


async def test_another_request_is_answered_in_order_and_many_end_the_direct_service():
    async with running(1) as node:
        [client], versions = await producers(node, 1), bytes(framed(built(REQUESTS[18], 0)))
        await client.send(versions)
        alone, client.written = client.written, b""
        await client.send(frame(plain(0)), versions, frame(plain(0)))
        before, _, after = client.written.partition(alone)
        client.written = before + after
        assert (len(before), client.rows(), client.is_direct) == (len(after), [[(0, 3)], [(0, 4)]], True)
        await client.send(versions * 4, frame(plain(0)))
        assert not client.is_direct


@pytest.mark.parametrize("name", [each for each in REFUSALS if each != "new epoch"])
async def test_a_change_between_two_frames_refuses_the_second(name):
    cause, code = REFUSALS[name]
    async with running(1) as node:
        [client] = await producers(node, 1)
        cause(node, node.partitions[0])
        await client.send(frame(plain(0)))
        assert (client.rows(), client.dispatched) == ([[(code, -1)]], 1)


async def test_a_new_quota_and_a_withdrawn_right_apply_to_the_next_frame():
    async with running(1) as node:
        writers = {"orders"}
        [client] = await producers(node, 1, may_write=lambda context, topic: topic in writers)
        client.quotas.active = True
        await client.send(frame(plain(0)))
        client.quotas.active = False
        await client.send(frame(plain(0)))
        assert (client.dispatched, client.is_direct) == (1, True)
        writers.clear()
        await client.send(frame(plain(0)))
        assert client.dispatched == 2


async def test_a_login_that_ends_within_the_period_keeps_the_socket_with_its_connection():
    async with running(1) as node:
        client = await SocketClient.connect(node)
        client.connection._exchange._login.served_until = asyncio.get_running_loop().time() + 3_000
        await client.send(frame(plain(0)))
        assert (client.rows(), client.is_direct) == ([[(0, 2)]], False)


async def test_no_more_frames_wait_than_the_limit_allows():
    async with running(1, FlushPolicy.GROUP) as node:
        [client] = await producers(node, 1, in_flight_max=3)
        await client.send(frame(plain(0)) * 10)
        assert (node.partitions[0].log.log_end_offset, client.is_direct, client.rows()) == (5, False, [])


async def test_responses_that_the_socket_does_not_take_follow_in_order():
    async with running(1) as node:
        [client] = await producers(node, 1)
        client.near.setsockopt(socket.SOL_SOCKET, socket.SO_SNDBUF, 1)
        for _ in range(100):
            client.far.send(frame(plain(0)))
            client.sockets._serve()
        assert client.connection._responses.sendable_bytes
        await client.send()
        await client.settle()
        assert client.rows() == [[(0, offset)] for offset in range(3, 103)]


@pytest.mark.parametrize("length", [0, 3 << 20, 0x7FFFFFFF, 0xFFFFFFFF])
async def test_an_invalid_length_closes_the_connection_after_the_earlier_responses(length):
    async with running(1) as node:
        [client] = await producers(node, 1, request_max_bytes=2 << 20)
        await client.send(frame(plain(0)), length.to_bytes(4), bytes(20))
        assert (client.rows(), client.is_closed, client.is_direct) == ([[(0, 3)]], True, False)


@pytest.mark.parametrize("written_bytes", [0, 10])
@pytest.mark.parametrize("failing", [0, 1])
async def test_a_failed_write_in_either_thread_refuses_only_the_frames_of_its_log(failing, written_bytes):
    async with running(2) as node:
        for _ in range(3):
            node.produce(node.plain_rows(LARGE))
        node.produce(node.plain_rows(LARGE * 2)[failing : failing + 1])
        clients, log = await producers(node, 3), node.partitions[failing].log
        size_bytes, ends = log.size_bytes, [each.log.log_end_offset for each in node.partitions]
        with files_up_to(size_bytes + written_bytes):
            await together(clients, [frame(plain(index, value=LARGE)) for index in (0, 1, failing)])
        expected = [[[(0, end)]] for end in ends]
        expected[failing] = [[(ErrorCode.KAFKA_STORAGE_ERROR, -1)]]
        assert [each.rows() for each in clients] == [*expected, expected[failing]]
        assert log.size_bytes == os.path.getsize(log._segments.active.path) == size_bytes


async def test_a_bug_closes_only_its_own_connection(caplog):
    async with running(1) as node:
        clients = await producers(node, 3)
        clients[1].connection._direct.writable = lambda topic: 1 / 0
        await together(clients, [frame(plain(0))] * 3)
        assert [(len(each.rows()), each.is_closed) for each in clients] == [(1, False), (0, True), (1, False)]
        assert "ZeroDivisionError" in caplog.text


@pytest.mark.parametrize("end", ["period", "eof", "close", "lost"])
@pytest.mark.long
async def test_every_end_releases_the_descriptors(until, end, monkeypatch):
    loop, timers = asyncio.get_running_loop(), {}
    call_at = loop.call_at

    def noting(when, callback, *arguments, **named):
        timers[when] = callback
        return call_at(when, callback, *arguments, **named)

    monkeypatch.setattr(loop, "call_at", noting)
    async with running(1) as node:
        client = await SocketClient.connect(node)
        gc.collect()
        before = len(os.listdir("/proc/self/fd"))
        await client.send(frame(plain(0)), frame(plain(0))[:30])
        assert client.is_direct
        if end == "period":
            timers[client.sockets._until]()
        elif end == "eof":
            client.far.shutdown(socket.SHUT_WR)
        elif end == "close":
            client.connection.close()
        else:
            client.connection.connection_lost(None)
        await until(lambda: not client.is_direct)
        await client.settle()
        assert (client.is_direct, len(os.listdir("/proc/self/fd"))) == (False, before)
        if end == "period":
            await client.send(frame(plain(0))[30:])
            assert client.rows() == [[(0, 2)], [(0, 3)]]


async def test_no_reference_is_kept_or_lost():
    async with running(3) as node:
        for _ in range(5):
            node.produce(node.plain_rows(LARGE))
        clients = await producers(node, 3)
        counted = [*node.partitions, *[each.log for each in node.partitions], *[c.connection._ring for c in clients]]
        before = [*map(sys.getrefcount, counted)]
        for indexes in ([0, 1, 2], [1, 1, 1]):
            await together(clients, [frame(plain(each, value=LARGE)) for each in indexes])
        assert [each.is_direct for each in clients] == [True] * 3
        assert [*map(sys.getrefcount, counted)] == before
