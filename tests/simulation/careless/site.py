"""What the operator has: a cluster, its stores and its applications."""

from __future__ import annotations

import asyncio
from collections import Counter
from collections.abc import Callable, Iterable, Sequence
from contextlib import suppress
from itertools import count
from random import Random
from typing import Any, Final, NamedTuple

from raftkafka.client import TopicPartition
from raftkafka.model.api.produce import Produce, ProducePartition
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.record.build import encode_records
from tests.simulation.backup.clients import Clients
from tests.simulation.backup.truth import Mark
from tests.simulation.careless.routes import Routes, marks_in
from tests.simulation.health import FORM_S
from tests.simulation.links.sites import admin_of, insist
from tests.simulation.run import configure, until_none
from tests.simulation.tiers.feature import GRACE_S
from tests.simulation.tiers.store import Bucket, SimStore
from tests.simulation.transactions.client import Links
from tests.simulation.world import SimNode, World

ARCHIVE: Final = "archive"
"""It is tiered."""
ORDERS: Final = "orders"
"""It is not tiered."""
DRAFTS: Final = "drafts"
"""It is deleted early, so that only the backup has it."""
TOPICS: Final = (ARCHIVE, ORDERS, DRAFTS)
DAY_MS: Final = 86_400_000
INTERVAL_MS: Final = 700
"""Between two restore points."""


class Written(NamedTuple):
    """An acknowledged record. `time_ms` is the true time of the acknowledgement."""

    topic: str
    index: int
    mark: Mark
    time_ms: int

    @property
    def offset(self) -> int:
        return self.mark[0]

    def __str__(self) -> str:
        return f"offset {self.offset} of {self.topic}-{self.index}"


class WatchedBucket(Bucket):
    """`on_removed` is called after each request that has deleted objects."""

    on_removed: Callable[[Sequence[str]], None]

    def remove(self, names: Sequence[str]) -> None:
        existing = [each for each in names if each in self.objects]
        super().remove(names)
        self.on_removed(existing)


class Site:
    """`world` is the cluster in production, and `home` the store that its nodes should have."""

    def __init__(self, world: World, random: Random, actions: Counter[str]) -> None:
        self.world, self.random, self.actions = world, random, actions
        self.routes = Routes()
        self.retention_ms = random.choice([3_000, 3_600_000])
        """The backup's retention, as the operator means it."""
        self.records: list[Written] = []
        self.orphans: set[Written] = set()
        """The records that a lost cluster has acknowledged after its disks were copied."""
        self.found: list[str] = []
        self.stores: list[Bucket] = []
        """All that still exist."""
        self.store_of: dict[str, Bucket] = {}
        self.written_at: dict[str, float] = {}
        self.rehearsing: set[str] = set()
        """The hosts of a second cluster that has not been told to take over."""
        self.foreign: set[str] = set()
        """The objects of an unrelated cluster."""
        self.is_writing = True
        self.on_removed: Callable[[Sequence[str]], None] = lambda names: None
        self.home = self.new_store()
        self._numbers = count()

    @property
    def nodes(self) -> list[SimNode]:
        return list(self.world.nodes.values())

    @property
    def prefix(self) -> str:
        return self.world.newest_image.claim.prefix

    def new_random(self) -> Random:
        return Random(self.random.getrandbits(64))

    def did(self, action: str, details: object = "") -> None:
        self.actions[action] += 1
        self.world.tell(f"== {action} {details}")

    def fail(self, rule: str, text: str) -> None:
        self.found.append(f"{rule}: at {self.world.loop.now - 1_000:.3f}, {text}")
        self.world.tell(f"!! {rule}: {text}")

    # Stores

    def new_store(self, objects: dict[str, bytes] | None = None) -> Bucket:
        store = WatchedBucket(self.world, self.new_random())
        store.objects = dict(objects or {})
        store.page_names = 1_000
        store.on_write = self._note_write
        store.on_removed = lambda names: self.on_removed(names)
        self.stores.append(store)
        return store

    def _note_write(self, host: str, name: str, content: bytes) -> None:
        self.routes.written[name] = content
        self.written_at.setdefault(name, self.world.loop.now)
        if host in self.rehearsing and self.prefix in name.split("/"):
            self.fail("O10", f"{host} of a second cluster writes {name}")

    def connect(self, nodes: Iterable[SimNode], store: Bucket) -> None:
        """It takes effect at the next start of each node."""
        for node in nodes:
            node.object_store = SimStore(store, node.host)
            self.store_of[node.host] = store

    def equip(self, world: World, store: Bucket) -> None:
        """Turn on tiering and the backup."""
        self.connect(world.nodes.values(), store)
        configure(
            world.nodes.values(),
            "object_store",
            url="file:///simulated",
            delete_delay_ms=int(GRACE_S * 1000),
            task_interval_ms=INTERVAL_MS,
            backup_enable=True,
            backup_interval_ms=INTERVAL_MS,
            backup_retention_ms=self.retention_ms,
        )

    # Nodes

    async def halt(self, nodes: Sequence[SimNode], *, in_order: bool) -> None:
        for node in nodes:
            if node.is_up:
                (self.world.stop if in_order else self.world.kill)(node.node_id)
        running = lambda: [each.host for each in nodes if each.is_up]  # noqa: E731
        await until_none(self.world, running, "nodes do not stop", timeout_s=FORM_S)

    def boot(self) -> None:
        for node in self.nodes:
            if not node.is_up:
                self.world.boot(node.node_id)

    async def resume(self) -> None:
        self.boot()
        unready = lambda: [each.host for each in self.nodes if not each.is_ready]  # noqa: E731
        await until_none(self.world, unready, "nodes are not ready", timeout_s=FORM_S)

    async def restart(self, nodes: Sequence[SimNode], store: Bucket | None = None, **settings: Any) -> None:
        """Restart some nodes together, with another store or other settings of `object.store`."""
        await self.halt(nodes, in_order=self.random.random() < 0.15)
        if store is not None:
            self.connect(nodes, store)
        configure(nodes, "object_store", **settings)
        await self.resume()

    async def make_leader(self, node: SimNode, place: TopicPartition) -> None:
        """It may fail, for example because the replica is not in sync."""
        replicas = sorted(self.world.nodes, key=lambda each: each != node.node_id)
        with suppress(RaftKafkaError):
            async with admin_of(self.world, self.new_random()) as admin:
                await admin.alter_partition_reassignments({place: replicas})
                await admin.elect_leaders(partitions=[place])

    def controller(self) -> SimNode | None:
        return next((each for each in self.nodes if each.is_ready and each.node.parts.controller.active), None)

    def messages(self) -> list[tuple[SimNode, str]]:
        """The nodes' problems, as their logs have them."""
        return [
            (node, f"{problem.key}: {cause}")
            for node in self.nodes
            if node.is_up and node.node is not None and node.node._parts is not None
            for problem in node.node.parts.problems.current()
            for cause in problem.causes
        ]

    # Applications

    async def create(self, world: World, name: str, partitions: int = 1, **configs: str) -> None:
        configs |= {"retention.ms": str(30 * DAY_MS), "min.insync.replicas": str(min(2, len(world.nodes)))}
        async with admin_of(world, self.new_random()) as admin:
            await insist(
                lambda: admin.create_topic(name, num_partitions=partitions, configs=configs),
                ErrorCode.TOPIC_ALREADY_EXISTS,
            )

    async def write(self, clients: Clients, links: Links, topic: str) -> Written | None:
        """One record that no other batch has. A failed write is not repeated."""
        found = clients.world.newest_image.topic_by_name(topic)
        if found is None:
            return None
        index, clock = clients.random.randrange(len(found.partitions)), self.world.client_clock
        value = b"%d" % next(self._numbers) + b"." * clients.random.choice([200, 400])
        batch = encode_records([(None, value, clock.now_ms(), ())])
        [(_, crc)] = marks_in(bytes(batch))

        def request(place: dict[str, Any]) -> Produce:
            row = ProducePartition(**place, records=memoryview(batch))
            return Produce(acks=-1, timeout_ms=1_000, partitions=(row,))

        row = await clients.ask(links, topic, index, request)
        return None if row is None else Written(topic, index, (row.base_offset, crc), clock.now_ms())

    async def produce(self, world: World, topics: Sequence[str], records: list[Written]) -> None:
        """Write until the task is cancelled."""
        clients = Clients(world, self.new_random())
        links = clients.links()
        while True:
            await asyncio.sleep(clients.random.uniform(0.1, 0.3))
            if self.is_writing and (record := await self.write(clients, links, clients.random.choice(topics))):
                records.append(record)
