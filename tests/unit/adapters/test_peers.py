"""Requests between nodes: shared connections, reconnecting, and nodes that are gone, stopped or foreign."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.adapters.peers.pool import NodePeers
from raftkafka.broker.responses.pending import adapted
from raftkafka.listeners.clients.server import BrokerServer
from raftkafka.model.api.cluster import DescribeCluster, DescribeClusterResponse, DescribeQuorum, DescribeQuorumResponse
from raftkafka.model.api.fetch import Fetch, FetchPartitionResponse, FetchResponse
from raftkafka.model.api.groups import DeleteGroups
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId
from raftkafka.ports.peer import PeerUnavailableError
from raftkafka.ports.probe import NullProbe
from raftkafka.settings.values import Listener, NetworkSettings
from tests.support.servers import ended
from tests.support.waiting import PATIENCE_S

SECRET = b"the secret"
OTHER = NodeId(2)


class Node:
    """Node 2: counts connections and replies with the caller's identity; DescribeQuorum waits for `release`."""

    def __init__(self) -> None:
        self.server: BrokerServer | None = None
        self.port = 0
        self.release = asyncio.Event()
        self.opened = 0
        self.seen = []

    def connection_opened(self, listener):
        self.opened += 1

    async def quorum(self):
        await self.release.wait()
        return DescribeQuorumResponse()

    def dispatch(self, context, request):
        self.seen.append(type(request))
        if isinstance(request, DescribeQuorum):
            return self.quorum()
        if isinstance(request, DeleteGroups):
            raise ApiError(ErrorCode.NOT_COORDINATOR, "it has arrived")
        if isinstance(request, Fetch):
            records = bytes([request.min_bytes]) * request.max_bytes
            return FetchResponse(partitions=(FetchPartitionResponse(topic_id=bytes(16), partition=0, records=records),))
        if not context.is_node:
            raise ApiError(ErrorCode.CLUSTER_AUTHORIZATION_FAILED, "nodes only")
        return DescribeClusterResponse(cluster_id="c", controller_id=context.node_id, brokers=())

    async def start(self):
        probe = NullProbe()
        probe.connection_opened = self.connection_opened
        self.server = BrokerServer(
            listener=Listener(name="PLAINTEXT", host="127.0.0.1", port=self.port),
            dispatch=adapted(self.dispatch),
            settings=NetworkSettings(),
            node_id=OTHER,
            cluster_secret=SECRET,
            probe=probe,
        )
        await self.server.start()
        self.port = self.server.port


@pytest.fixture
async def node():
    node = Node()
    await node.start()
    yield node
    node.release.set()
    await node.server.stop()


@pytest.fixture
async def connect():
    made = []

    def make(port: int, secret: bytes = SECRET, connect_timeout_s: float = PATIENCE_S) -> NodePeers:
        made.append(
            NodePeers(
                node_id=NodeId(1),
                cluster_secret=secret,
                resolve=lambda node_id: ("127.0.0.1", port) if node_id in {OTHER, 3} else None,
                client_id="node-1",
                connect_timeout_s=connect_timeout_s,
            )
        )
        return made[-1]

    yield make
    for peers in made:
        await peers.close()


async def test_a_request_arrives_from_a_node_that_has_proved_itself(node, connect):
    answer = await connect(node.port).request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S)
    assert answer.controller_id == 1


async def test_concurrent_callers_share_a_connection_and_lanes_do_not(node, connect):
    peers = connect(node.port)
    slow = asyncio.ensure_future(peers.request(OTHER, DescribeQuorum(), timeout_s=PATIENCE_S, purpose="fetch"))
    await asyncio.gather(*[peers.request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S) for _ in range(20)])
    assert node.opened == 2
    assert not slow.done()
    node.release.set()
    await slow


async def test_after_a_restart_of_the_other_node_requests_arrive_again(node, connect):
    peers = connect(node.port)
    await peers.request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S)
    await node.server.stop()
    with pytest.raises(PeerUnavailableError):
        await peers.request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S)
    await node.start()
    await peers.request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S)


async def with_dead_connection(node, connect):
    """The other end is gone, and the loop has not told this end yet."""
    peers = connect(node.port)
    await peers.request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S)
    for each in node.server._socket:
        each.abort()
    node.seen.clear()
    return peers


async def test_a_dead_idle_connection_is_replaced_before_a_write(node, connect, monkeypatch):
    monkeypatch.setattr("raftkafka.adapters.peers.pool.IDLE_S", 0)
    peers = await with_dead_connection(node, connect)
    for _ in range(2):
        with pytest.raises(ApiError, match="has arrived"):
            await peers.request(OTHER, DeleteGroups(groups_names=("g",)), timeout_s=PATIENCE_S)
    assert (node.seen, node.opened) == ([DeleteGroups] * 2, 2)


async def test_a_read_is_repeated_after_a_lost_connection_but_a_write_is_not(node, connect, monkeypatch):
    monkeypatch.setattr("raftkafka.adapters.peers.pool.IDLE_S", 3_600)
    peers = await with_dead_connection(node, connect)
    assert (await peers.request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S)).controller_id == 1
    peers = await with_dead_connection(node, connect)
    with pytest.raises(PeerUnavailableError):
        await peers.request(OTHER, DeleteGroups(groups_names=("g",)), timeout_s=PATIENCE_S)
    assert not node.seen


async def test_an_unknown_node_and_the_wrong_node_are_unavailable(node, connect):
    peers = connect(node.port)
    with pytest.raises(PeerUnavailableError, match="address"):
        await peers.request(NodeId(9), DescribeCluster(), timeout_s=PATIENCE_S)
    with pytest.raises(PeerUnavailableError, match="expected"):
        await peers.request(NodeId(3), DescribeCluster(), timeout_s=PATIENCE_S)


async def test_without_the_secret_nothing_is_asked(node, connect):
    with pytest.raises(PeerUnavailableError, match="secret"):
        await connect(node.port, b"wrong").request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S)


async def test_errors_in_place_of_responses_are_raised_as_they_are(node, connect):
    def refuse(context, request):
        raise ApiError(ErrorCode.NOT_CONTROLLER, "not me")

    await node.server.stop()
    node.dispatch = refuse
    await node.start()
    with pytest.raises(ApiError, match="not me"):
        await connect(node.port).request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S)


async def test_a_request_that_is_not_answered_in_time_ends(node, connect):
    with pytest.raises(PeerUnavailableError):
        await connect(node.port).request(OTHER, DescribeQuorum(), timeout_s=0.05)


@pytest.fixture
async def frozen_port():
    """Behaves like a stopped process: the kernel accepts connections, but no response comes."""
    held = []
    is_over = False

    def hold(reader, writer):
        held.append(writer)
        if is_over:
            writer.close()

    server = await asyncio.start_server(hold, "127.0.0.1", 0)
    yield server.sockets[0].getsockname()[1]
    is_over = True
    for writer in held:
        writer.close()
    await ended(server)


async def test_probe_tells_the_living_from_the_stopped_and_the_dead(node, frozen_port, connect):
    assert await connect(node.port).probe(OTHER, timeout_s=PATIENCE_S)
    assert not await connect(frozen_port).probe(OTHER, timeout_s=0.05)
    assert not await connect(node.port).probe(NodeId(9), timeout_s=PATIENCE_S)
    await node.server.stop()
    assert not await connect(node.port).probe(OTHER, timeout_s=PATIENCE_S)


async def test_a_probe_that_checks_the_identity_takes_no_other_node_for_the_wanted_one(node, connect):
    assert await connect(node.port).probe(OTHER, timeout_s=PATIENCE_S, checks_identity=True)
    assert not await connect(node.port).probe(NodeId(3), timeout_s=PATIENCE_S, checks_identity=True)
    assert not await connect(node.port, b"of another cluster").probe(OTHER, timeout_s=PATIENCE_S, checks_identity=True)


async def test_a_stopped_node_costs_a_bounded_wait_and_all_callers_hear_of_it(frozen_port, connect):
    peers = connect(frozen_port, connect_timeout_s=0.2)
    results = await asyncio.gather(
        *[peers.request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S) for _ in range(3)], return_exceptions=True
    )
    assert [type(result) for result in results] == [PeerUnavailableError] * 3


async def test_a_node_that_stops_answering_is_connected_to_anew(node, connect):
    peers = connect(node.port)
    await peers.request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S)
    with pytest.raises(PeerUnavailableError):
        await peers.request(OTHER, DescribeQuorum(), timeout_s=0.05)
    await peers.request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S)
    assert node.opened == 2


async def test_a_response_in_the_millisecond_of_the_request_is_no_sign_of_life(node, connect, monkeypatch):
    peers = connect(node.port)
    await peers.request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S)
    connection = await peers._connect(OTHER, "control")
    with monkeypatch.context() as patch:
        patch.setattr(asyncio.get_running_loop(), "time", lambda: connection.last_received_at)
        asking = asyncio.create_task(peers.request(OTHER, DescribeQuorum(), timeout_s=0.05))
        await asyncio.sleep(0)
    with pytest.raises(PeerUnavailableError):
        await asking
    assert peers._usable(OTHER, "control", checks=False) is None


async def test_closing_ends_those_who_wait(frozen_port, connect):
    peers = connect(frozen_port)
    waiting = asyncio.ensure_future(peers.request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S))
    await asyncio.sleep(0)
    await peers.close()
    with pytest.raises(PeerUnavailableError):
        await waiting
    with pytest.raises(PeerUnavailableError, match="stopping"):
        await peers.request(OTHER, DescribeCluster(), timeout_s=PATIENCE_S)


async def test_the_buffer_of_a_large_response_is_reused_only_after_its_records_are_dropped(node, connect, monkeypatch):
    monkeypatch.setattr("raftkafka.adapters.peers.connection.KEEP_S", PATIENCE_S)
    peers = connect(node.port)

    async def records_of(byte: int) -> memoryview:
        request = Fetch(min_bytes=byte, max_bytes=100_000, partitions=())
        records = (await peers.request(OTHER, request, timeout_s=PATIENCE_S)).partitions[0].records
        await asyncio.sleep(0)  # the loop lets go of the response
        return records

    kept, dropped = await records_of(1), await records_of(2)
    assert (kept, dropped) == (b"\x01" * 100_000, b"\x02" * 100_000)
    buffer = dropped.obj
    del dropped
    again = await records_of(3)
    assert (kept, again) == (b"\x01" * 100_000, b"\x03" * 100_000)
    assert again.obj is buffer
