"""Two real nodes in the simulator, without any chance in their network and disks.

Node 1 is the controller and the follower. Node 2 serves the clients, so it can lose its lease and its partitions.
"""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from random import Random
from typing import Any, Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.client.admin.admin import Admin
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.topics import NewTopic
from raftkafka.model.rights import AclBinding, AclFilter, AclOperation, AclResourceType
from raftkafka.settings.sasl import SaslSettings
from raftkafka.settings.values import FlushPolicy, GroupSettings, Listener, LogSettings, ReplicaSelector
from tests.simulation.run import configure
from tests.simulation.world import EPOCH_MS, World

Row = tuple[str, int]
"""A topic's name and a partition."""

TOPICS: Final = {"orders": (2, 1), "alone": (2,), "brief": (2, 1)}
"""Their replicas. Only `brief` is ever deleted."""
ROWS: Final = tuple([(topic, index) for topic in TOPICS for index in range(2)])
OFFSETS: Final = "__consumer_offsets"
TRANSACTIONS: Final = "__transaction_state"
GROUPS: Final = ("simple", "members")
TRANSACTIONAL_ID: Final = "transfer"
USERS: Final = ("alice", "bob")
PASSWORD: Final = "a password of the simulated cluster"
PORT: Final = 9094
LOGIN_S: Final = 6.0
_SYNC_S: Final = 0.00113


class StepClock:
    """A wall clock that only the script moves, so that timestamps do not depend on fractions of a millisecond."""

    ms = EPOCH_MS

    def now_ms(self) -> int:
        return self.ms


class Cluster:
    def __init__(self, seed: int, *, has_racks: bool = False, segment_bytes: int = 1 << 20) -> None:
        self.world = world = World(
            seed=seed,
            nodes=1,
            observers=1,
            log=LogSettings(segment_bytes=segment_bytes, flush_policy=FlushPolicy.GROUP),
            groups=GroupSettings(offsets_topic_num_partitions=1, initial_rebalance_delay_ms=0),
            replica_selector=ReplicaSelector.RACK_AWARE if has_racks else ReplicaSelector.LEADER,
        )
        world.network.jitter_s = world.network.piece_chance = 0.0
        self.clock = StepClock()
        self.served = world.nodes[2]
        nodes = world.nodes.values()
        sasl = SaslSettings(mechanisms=("PLAIN",), plain_users=tuple([(each, PASSWORD) for each in USERS]))
        configure(nodes, "authorizer", class_name="StandardAuthorizer", super_users=("User:ANONYMOUS",))
        configure(nodes, "transactions", topic_num_partitions=1)
        configure(nodes, "network", reauth_max_ms=round(LOGIN_S * 1000))
        for node in nodes:
            listener = Listener(name="SASL_PLAINTEXT", host=node.host, port=PORT)
            configure([node], listeners=(*node.settings.listeners, listener), sasl=((listener.name, sasl),))
            node.clock = self.clock
            node.disk.sync_s, node.disk.cold_chance = (_SYNC_S, _SYNC_S), 0.0
        self.topic_ids: dict[str, bytes] = {}
        """A deleted topic keeps its last id, as in a client."""

    async def start(self) -> None:
        for node_id in self.world.nodes:
            self.world.boot(node_id)
        assert await self.world.until(self.world.ready, timeout_s=30)
        self.admin = Admin(self.world.bootstrap, random=Random(0))
        await self.ask(self.admin.start())
        await self.create(*TOPICS)
        named = {AclResourceType.GROUP: GROUPS, AclResourceType.TRANSACTIONAL_ID: (TRANSACTIONAL_ID,)}
        await self.grant(USERS, {AclResourceType.TOPIC: tuple(TOPICS), **named})

    def ask(self, work: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
        return self.world.as_client(work)

    def partition(self, row: Row) -> Partition | None:
        return next((each for each in self.served.partitions() if each.name == row), None)

    async def create(self, *names: str) -> None:
        topics = [NewTopic(name=name, assignments=((0, TOPICS[name]), (1, TOPICS[name]))) for name in names]
        for created in await self.ask(self.admin.create_topics(topics)):
            self.topic_ids[created.name] = bytes(created.topic_id)

    async def grant(self, users: tuple[str, ...], resources: dict[AclResourceType, tuple[str, ...]]) -> None:
        acls = [
            AclBinding(resource_type=kind, resource_name=name, principal=f"User:{user}", operation=operation)
            for user in users
            for kind, names in resources.items()
            for name in names
            for operation in (AclOperation.READ, AclOperation.WRITE, AclOperation.DELETE)
        ]
        await self.ask(self.admin.create_acls(acls))

    async def revoke(self, user: str, name: str) -> None:
        await self.ask(self.admin.delete_acls([AclFilter(principal=f"User:{user}", resource_name=name)]))

    async def move(self, row: Row, replicas: tuple[int, ...]) -> None:
        """The first replica becomes the leader, if it is in sync by then."""
        await self.ask(self.admin.alter_partition_reassignments({TopicPartition(*row): replicas}))
        await asyncio.sleep(0.05)
        await self.ask(self.admin.elect_leaders(partitions=[TopicPartition(*row)]))

    def damage(self, row: Row) -> None:
        """Flip a bit in the last record of the partition."""
        if (partition := self.partition(row)) and (segment := partition.appender.segment).file and segment.size:
            segment.tail.close()
            self.served.disk.flip(segment.file.inode, segment.size - 3, 1)
