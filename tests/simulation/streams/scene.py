"""A running cluster with its clients, and the time line on which a script acts."""

from __future__ import annotations

import asyncio
import contextlib
import math
from collections.abc import Iterable
from random import Random
from typing import Any, Final

from raftkafka.model.api.quotas import QuotaAlteration, QuotaEntityPart, QuotaOperation
from raftkafka.model.errors import ApiError
from tests.simulation.streams.clients import Client
from tests.simulation.streams.cluster import OFFSETS, TRANSACTIONAL_ID, TRANSACTIONS, Cluster, Row
from tests.simulation.streams.consumers import Consumer
from tests.simulation.streams.writers import Writers

TICK_S: Final = 0.04
"""Scripts act only at multiples of this time. Waits end between them, so a rounded deadline reorders nothing."""
SETTLE_MAX_S: Final = 600.0


class Scene:
    def __init__(self, cluster: Cluster) -> None:
        self.cluster = cluster
        self.writers = Writers(cluster)
        self.clients: list[Client] = []
        self.told: list[tuple[float, str]] = []
        """The steps of the script, for a reader."""
        self.needs_dispatch = False
        """Whether the observer of the run, if it has one, wants the requests."""

    async def set_up(self, offsets_on: tuple[int, ...]) -> None:
        """Afterwards node 2 is both coordinators, a producer has its id, and a group has its member."""
        await self.cluster.start()
        await self.tick(5)
        client = self.client("founder")
        for key_type, key in enumerate(("simple", TRANSACTIONAL_ID)):
            client.kafka("FindCoordinator", 1, key=key, key_type=key_type)
        await self.tick(4)
        for topic, replicas in ((OFFSETS, offsets_on), (TRANSACTIONS, (2,))) * 2:
            with contextlib.suppress(ApiError):
                await self.cluster.move((topic, 0), replicas)
            await self.tick(4)
        for send in (self.writers.init_producer, self.writers.init_producer, self.writers.join, self.writers.sync):
            send(client)
            await self.tick(3)
        assert self.writers.generation > 0, client.events
        client.reset()
        await self.tick()

    def client(self, name: str, user: str = "alice", *, is_native: bool = False, cuts: Random | None = None) -> Client:
        self.clients.append(Client(self.cluster, name, user, is_native=is_native, cuts=cuts))
        return self.clients[-1]

    def consumer(self, name: str, rows: Iterable[Row], user: str = "bob", **settings: Any) -> Consumer:
        return Consumer(self.client(name, user), list(rows), **settings)

    async def limit(self, user: str, key: str, value: float | None) -> None:
        """Each client gets its own quota. A shared one would depend on the order of simultaneous responses."""
        parts = (("user", user), ("client-id", None))
        entity = tuple([QuotaEntityPart(entity_type=kind, entity_name=name) for kind, name in parts])
        operation = QuotaOperation(key=key, value=value or 0.0, remove=value is None)
        alteration = QuotaAlteration(entity=entity, operations=(operation,))
        await self.cluster.ask(self.cluster.admin.alter_client_quotas([alteration]))

    def tell(self, text: str) -> None:
        self.told.append((self.cluster.world.loop.now, text))

    async def tick(self, count: int = 1, *, flushes: bool = True) -> None:
        """Send what the clients have queued, and sleep until a later multiple of `TICK_S`."""
        loop = self.cluster.world.loop
        until = (math.floor(loop.now / TICK_S + 0.01) + count) * TICK_S
        for client in self.clients if flushes else ():
            await client.flush()
        await asyncio.sleep(until - loop.now)
        self.cluster.clock.ms += 40

    async def settle(self, clients: Iterable[Client]) -> None:
        """Wait until these clients have all their responses."""
        loop = self.cluster.world.loop
        for client in clients:
            until = loop.now + SETTLE_MAX_S
            while client.expected:
                assert loop.now < until, f"{client.name} gets no response to {client.expected[0][0]} at {loop.now}"
                if client.wire is not None and client.wire.is_stalled:
                    client.wire.drain()
                await self.tick()
