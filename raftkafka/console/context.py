"""The context that every API handler receives with its request.

Invariant: everything in a context acts as one caller, so the brokers have judged whatever a handler learns from it.
"""

from __future__ import annotations

from collections.abc import Awaitable

from raftkafka.console.clients import Clients
from raftkafka.console.lag import LagSamples
from raftkafka.console.live import Live
from raftkafka.console.node import NodeFacts
from raftkafka.console.own_admin import OwnAdmin
from raftkafka.console.own_broker import OwnBroker
from raftkafka.console.throttle import Throttle
from raftkafka.console.throughput import Throughput
from raftkafka.console.workload import PacedDecoder, Workload
from raftkafka.model.errors import RaftKafkaError
from raftkafka.ports.caller_view import CallerView, Changed
from raftkafka.schemas.client import RegistryClient
from raftkafka.schemas.sandbox import Sandbox


class Context:
    """`broker` answers from this node's metadata, and `clients` reach all brokers. Call `stop` after the last request."""

    def __init__(
        self, node: NodeFacts, view: CallerView, clients: Clients, sandbox: Sandbox, workload: Workload
    ) -> None:
        self.node = node
        self.broker = OwnBroker(view)
        self.clients = clients
        self.throughput = Throughput()
        self.live = Live(view, node.clock, self.throughput)
        self.lag = LagSamples(
            broker=self.broker,
            clients=clients,
            clock=node.clock,
            told=lambda time_ms, groups: self.live.tell(("lag", {"time_ms": time_ms, "groups": groups})),
        )
        self.throttle = Throttle(broker=self.broker, clients=clients)
        self.sandbox = sandbox
        self.workload = workload
        self.registry = RegistryClient(self._ask_registry)
        self.decoder = PacedDecoder(self.registry, sandbox, workload.pace)
        self._unwatch = view.watch(self._on_change)

    async def admin(self) -> OwnAdmin:
        return await self.clients.admin()

    async def stop(self) -> None:
        self._unwatch()
        for each in (self.live, self.lag, self.throttle, self.throughput):
            each.stop()
        await self.clients.stop()

    async def _ask_registry(self, method: str, target: str, body: bytes) -> tuple[int, bytes]:
        return await (await self.admin()).ask_registry(method, target, body)

    def _on_change(self, changed: Changed) -> None:
        if changed.rights:
            # These samples were taken with rights that may have been withdrawn. The next request starts new ones.
            self.lag.stop()
            self.throughput.stop()
        if changed.rights or changed.has_deleted_topics:
            # So were the schemas. And after a deletion of `_schemas`, their ids mean other schemas.
            self.decoder = PacedDecoder(self.registry, self.sandbox, self.workload.pace)
        self.live.changed(changed)


async def or_none[T](asked: Awaitable[T]) -> T | None:
    """Return the result, or None on failure. For optional figures in an overview."""
    try:
        return await asked
    except RaftKafkaError, TimeoutError:
        return None
