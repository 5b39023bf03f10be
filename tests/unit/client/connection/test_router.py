from __future__ import annotations

import asyncio
import contextlib
import socket
from random import Random

import pytest

from raftkafka.client.connection.address import Address, parse_bootstrap
from raftkafka.client.connection.connection import ConnectionFailedError
from raftkafka.client.connection.router import Router
from raftkafka.client.connection.unreachable import UnreachableBrokers
from raftkafka.client.types import NotReachableError
from raftkafka.model.api.cluster import (
    BrokerEndpoint,
    DescribeCluster,
    Metadata,
    MetadataResponse,
    PartitionMetadata,
    TopicMetadata,
)
from raftkafka.model.api.producers import InitProducerId
from raftkafka.model.backoff import Backoff
from raftkafka.model.errors import ApiError, ConfigurationError, ErrorCode


def router_of(cluster, bootstrap: str = "b1:9092,b2:9092,b3:9092") -> Router:
    return Router(bootstrap=parse_bootstrap(bootstrap), connect=cluster.connect, random=Random(3))


async def started(cluster, **settings) -> Router:
    router = router_of(cluster, **settings)
    await router.start()
    return router


def metadata_requests(cluster) -> int:
    return sum(isinstance(request, Metadata) for _, request in cluster.requests)


def test_bootstrap_servers_are_parsed():
    assert parse_bootstrap("a:1, b:2") == (Address("a", 1), Address("b", 2))
    assert parse_bootstrap(["a", "[::1]:9", "[::1]"]) == (Address("a", 9092), Address("::1", 9), Address("::1", 9092))
    assert parse_bootstrap("PLAINTEXT://a:1,plaintext://b/") == (Address("a", 1), Address("b", 9092))
    for wrong in ("", "a:b", ":1", "a:0", "a:65536", "PLAINTEXT://", "http://a:1"):
        with pytest.raises(ConfigurationError):
            parse_bootstrap(wrong)


def test_backoff_doubles_up_to_its_bound():
    backoff = Backoff(first_s=1, max_s=8)
    delays = [backoff.delay_s(failures, Random(1)) for failures in (1, 2, 3, 4, 5, 10_000)]
    for delay, centre in zip(delays, (1, 2, 4, 8, 8, 8), strict=True):
        assert 0.8 * centre <= delay <= 1.2 * centre


async def test_many_who_ask_share_one_refresh(cluster):
    cluster.add_topic("t", 1)
    router = await started(cluster)
    router.track(["t"])
    await asyncio.gather(*(router.updated() for _ in range(50)))
    assert metadata_requests(cluster) <= 2
    await router.stop()


async def test_many_who_connect_share_one_connection(cluster):
    router = await started(cluster)
    await router.updated()
    channels = await asyncio.gather(*(router.channel(2, purpose="produce") for _ in range(20)))
    assert len(set(map(id, channels))) == 1
    assert router.live_channel(2, purpose="produce") is channels[0]
    assert await router.channel(2, purpose="fetch") is not channels[0]
    await router.stop()
    assert all(channel.closed for channel in cluster.channels)


async def test_dead_and_deaf_nodes_do_not_stand_in_the_way(cluster):
    cluster.dead = {1}
    cluster.deaf = {2}
    router = await started(cluster)
    async with asyncio.timeout(1.5):  # waiting for an unresponsive node alone would take two seconds
        for _ in range(3):
            await router.updated()
    assert set(router.view.brokers) == {1, 2, 3}
    await router.stop()


async def test_a_refresh_goes_on_until_somebody_answers(cluster):
    cluster.dead = {1, 2, 3}
    router = await started(cluster)
    assert not await router.wait_until(lambda: bool(router.view.brokers), timeout_s=0.1)
    assert "b2:9092" in str(router.last_failure)
    cluster.dead = {1, 2}
    assert await router.wait_until(lambda: bool(router.view.brokers), timeout_s=60)
    assert router.last_failure is None
    await router.stop()


async def test_a_closed_connection_asks_for_a_refresh(cluster):
    router = await started(cluster)
    await router.updated()
    channel = await router.channel(1, purpose="produce")
    refreshed = asyncio.Event()
    router.on_update.append(refreshed.set)
    channel.abort()
    await asyncio.wait_for(refreshed.wait(), 60)
    assert router.live_channel(1, purpose="produce") is None
    await router.stop()


async def test_refreshes_in_a_row_keep_their_distance(cluster):
    router = await started(cluster)
    loop = asyncio.get_running_loop()
    end = loop.time() + 0.3
    while loop.time() < end:
        await router.updated()
    assert 2 <= metadata_requests(cluster) <= 8
    await router.stop()


async def test_a_node_that_is_cut_off_is_not_asked_for_ever(cluster):
    """The node still reports the old leader; the others know the new one, but are not connected yet."""
    (partition,) = cluster.add_topic("t", 1)

    def stale(node_id, request):
        if node_id != 1 or not isinstance(request, Metadata):
            return NotImplemented
        known = PartitionMetadata(partition=0, leader_id=1, leader_epoch=1)
        return MetadataResponse(
            brokers=tuple(BrokerEndpoint(node_id=each, host=f"b{each}", port=9092) for each in (1, 2, 3)),
            cluster_id="fake",
            controller_id=1,
            topics=(TopicMetadata(name="t", topic_id=cluster.topic_id("t"), partitions=(known,)),),
        )

    cluster.script = stale
    partition.leader, partition.epoch = 2, 2
    cluster.dead = {2, 3}
    router = await started(cluster)
    router.track(["t"])
    await router.updated()
    cluster.dead = set()
    leadership = router.view.leadership("t", 0)
    assert leadership.leader == 1
    assert await router.wait_until(lambda: leadership.leader == 2, timeout_s=5)
    await router.stop()


async def test_a_node_that_cannot_help_is_not_asked_alone(cluster):
    """A node that has lost the controller refuses every request immediately."""
    cluster.script = lambda node_id, request: (
        ApiError(ErrorCode.NOT_CONTROLLER) if node_id == 1 and isinstance(request, InitProducerId) else NotImplemented
    )
    cluster.dead = {2, 3}
    router = await started(cluster)
    await router.updated()
    with pytest.raises(ApiError, match="NOT_CONTROLLER"):
        await router.ask_any(InitProducerId(), timeout_s=2)
    cluster.dead = set()
    answers = []
    for _ in range(20):
        with contextlib.suppress(ApiError):
            answers.append(await router.ask_any(InitProducerId(), timeout_s=2))
    # Once a node has answered successfully, the router keeps using it.
    assert len(answers) > 10
    await router.stop()


async def test_nobody_to_ask_is_said_with_reasons(cluster):
    cluster.dead = {1, 2, 3}
    router = router_of(cluster)
    with pytest.raises(NotReachableError, match="b3:9092: cannot connect"):
        await router.ask_any(DescribeCluster(), timeout_s=2)
    await router.stop()


def unknown_host(error: Exception) -> ConnectionFailedError:
    failed = ConnectionFailedError("cannot connect to kafka-1.invalid:9092: Name or service not known")
    failed.__cause__ = error
    return failed


async def test_an_advertised_host_that_cannot_be_resolved_is_reported_once(cluster, caplog):
    cluster.add_topic("t", 2)

    async def connect(host: str, port: int):
        if host == "b2":
            raise unknown_host(socket.gaierror(-2, "Name or service not known"))
        return await cluster.connect(host, port)

    router = Router(bootstrap=parse_bootstrap("b1:9092"), connect=connect, random=Random(3))
    await router.start()
    await router.updated()
    for _ in range(3):
        with pytest.raises(ConnectionFailedError):
            await router.channel(2)
    await router.stop()
    [warning] = [each.getMessage() for each in caplog.records if "advertised" in each.getMessage()]
    assert warning.startswith("cannot connect to kafka-1.invalid:9092")


def test_a_broker_that_refuses_connections_is_reported_when_it_stays_away(caplog):
    brokers, refused = UnreachableBrokers(), unknown_host(ConnectionRefusedError())
    address = Address("b1", 9092)
    brokers.failed(address, refused, 10)
    brokers.failed(address, refused, 12)
    brokers.reached(address)
    brokers.failed(address, refused, 14)
    assert not caplog.records
    brokers.failed(address, refused, 17)
    brokers.failed(address, refused, 18)
    assert len(caplog.records) == 1


async def test_an_unexpected_error_of_a_connection_attempt_is_reported_and_retried(cluster):
    async def connect(host, port):
        if is_broken:
            raise KeyError("unexpected")
        return await cluster.connect(host, port)

    is_broken = True
    router = Router(bootstrap=parse_bootstrap("b1:9092"), connect=connect, random=Random(3))
    await router.start()
    with pytest.raises(ApiError, match="KeyError: 'unexpected'"):
        await router.refreshed(timeout_s=0.1)
    is_broken = False
    await router.refreshed(timeout_s=60)

    is_broken, dialled = True, asyncio.Queue()
    router.dial(2, purpose="produce", on_done=dialled.put_nowait)
    assert isinstance(await asyncio.wait_for(dialled.get(), 60), ConnectionFailedError)
    await router.stop()


def test_a_missing_token_is_not_blamed_on_the_advertised_address(caplog):
    error = ConnectionFailedError("the token provider raised KeyError")
    error.__cause__ = ConfigurationError()
    brokers = UnreachableBrokers()
    for now in (0, 60):
        brokers.failed(Address("b1", 9092), error, now)
    assert caplog.messages == [str(error)]
