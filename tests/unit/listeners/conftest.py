"""A running server on a free port with a dispatch of the test's choice, and raw sockets to it."""

from __future__ import annotations

from collections.abc import AsyncIterator, Awaitable, Callable

import pytest

from raftkafka.adapters.workers.sender import SENDER
from raftkafka.broker.responses.pending import adapted
from raftkafka.listeners.budgets import ConnectionBudgets
from raftkafka.listeners.clients.server import BrokerServer
from raftkafka.model.ids import NodeId
from raftkafka.model.zookeeper.errors import ZkErrorCode
from raftkafka.ports.probe import NullProbe
from raftkafka.settings.values import Listener, NetworkSettings
from tests.support.plugins.loops import defer, pytest_asyncio_loop_factories  # noqa: F401 - a hook


def pytest_itemcollected(item):
    defer(item, on="asyncio", to=pytest.mark.long)


class CountingProbe(NullProbe):
    def __init__(self) -> None:
        self.opened = self.closed = self.malformed = 0
        self.zookeeper: list[tuple[str, ZkErrorCode]] = []

    def connection_opened(self, listener: str) -> None:
        self.opened += 1

    def connection_closed(self, listener: str) -> None:
        self.closed += 1

    def malformed_frame(self, listener: str) -> None:
        self.malformed += 1

    def zookeeper_request(self, operation: str, error: ZkErrorCode, seconds: float) -> None:
        assert seconds >= 0
        self.zookeeper.append((operation, error))


@pytest.fixture
def probe() -> CountingProbe:
    return CountingProbe()


@pytest.fixture
async def serve(probe) -> AsyncIterator[Callable[..., Awaitable[BrokerServer]]]:
    servers = []

    async def start(
        dispatch,
        *,
        secret: bytes = b"",
        authentication_required: bool = False,
        held_max_bytes=1 << 30,
        busy_poll=None,
        names=None,
        gate=None,
        sender=SENDER,
        tls=None,
        budgets=None,
        serves_nodes=False,
        arrivals=None,
        **settings: int,
    ):
        server = BrokerServer(
            listener=Listener(name="PLAINTEXT", host="127.0.0.1", port=0),
            dispatch=adapted(dispatch),
            settings=NetworkSettings(**settings),
            node_id=NodeId(2),
            cluster_secret=secret,
            probe=probe,
            authentication_required=authentication_required,
            tls=tls,
            serves_nodes=serves_nodes,
            arrivals=arrivals,
            budgets=budgets
            or ConnectionBudgets(
                buffer_bytes=NetworkSettings(**settings).receive_ring_bytes, held_max_bytes=held_max_bytes
            ),
            busy_poll=busy_poll,
            names=names,
            gate=gate,
            sender=sender,
        )
        await server.start()
        servers.append(server)
        return server

    yield start
    for server in servers:
        await server.stop()
