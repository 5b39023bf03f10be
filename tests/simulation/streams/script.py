"""The script of a seed: consumers, producers and committers at work, while the cluster changes under them."""

from __future__ import annotations

import contextlib
from collections.abc import Iterable
from random import Random
from typing import Final

from raftkafka.model.errors import ApiError
from raftkafka.model.rights import AclResourceType
from tests.simulation.streams.clients import Client
from tests.simulation.streams.cluster import GROUPS, OFFSETS, ROWS, TOPICS, USERS, Row
from tests.simulation.streams.consumers import Consumer
from tests.simulation.streams.playing import Play
from tests.simulation.streams.scene import Scene

STEPS: Final = 100
WEIGHTS: Final = {
    "produce": 50,
    "commit": 25,
    "transact": 10,
    "rest": 6,
    "read_offsets": 4,
    "rejoin": 1.5,
    "pipeline": 8,
    "cut_short": 3,
    "change_rows": 4,
    "rewind": 3,
    "half_close": 2,
    "reset": 1,
    "stall": 2,
    "renew_logins": 2,
    "revoke": 1.5,
    "move": 2,
    "recreate": 1,
    "trim": 1,
    "limit": 1.5,
    "watch": 1,
    "damage": 0.4,
    "lose_lease": 0.4,
}
"""The methods of `Script` that are steps."""


def play_of(seed: int, steps: int = STEPS) -> Play:
    random = Random(f"cluster {seed}")
    return Play(
        script=lambda scene: Script(scene, Random(seed)).run(steps),
        seed=seed,
        has_racks=random.random() < 0.2,
        has_watcher=random.random() < 0.3,
        segment_bytes=random.choice((1 << 20, 1 << 20, 128 << 10)),
        offsets_on=random.choice(((2,), (2, 1))),
    )


class Script:
    def __init__(self, scene: Scene, random: Random) -> None:
        self.scene, self.cluster, self.writers, self.random = scene, scene.cluster, scene.writers, random
        self.consumers = [self._consumer(number) for number in range(5)]
        self.senders = [self._client(f"sender-{user}", user) for user in USERS]
        self.transactor = self._client("transactor", "alice")
        """It has one request in flight. In 0.6.0, later requests could pass a write that waited for its coordinator."""
        self.revoked: str | None = None

    def _client(self, name: str, user: str, *, is_native: bool = False) -> Client:
        return self.scene.client(name, user, is_native=is_native, cuts=Random(self.random.getrandbits(64)))

    def _consumer(self, number: int) -> Consumer:
        random, has_sessions = self.random, number < 3
        consumer = Consumer(
            self._client(f"consumer-{number}", random.choice(USERS), is_native=number == 0),
            [],
            version=random.randint(7 if has_sessions else 4, 18),
            has_sessions=has_sessions,
            isolation_level=random.randrange(2),
            rack_id=random.choice(("", "", "", "rack1", "rack2")),
        )
        consumer.change_rows(random)
        return consumer

    async def run(self, steps: int) -> None:
        for name in self.random.choices(list(WEIGHTS), list(WEIGHTS.values()), k=steps):
            for consumer in self.consumers:
                if not consumer.client.expected and self.random.random() < 0.8:
                    self._fetch(consumer)
            await self.scene.tick()
            self.scene.tell(name)
            with contextlib.suppress(ApiError):  # the controller refuses some changes, such as a needless election
                await getattr(self, name)()
            await self.scene.tick()
        await self.scene.settle(self.scene.clients)
        for group_id in GROUPS:
            self.writers.read_offsets(self.senders[0], group_id)

    def _fetch(self, consumer: Consumer) -> None:
        """A small response has nothing else that is odd, because 0.6.0 examined its rows in another order."""
        random, limits = self.random, {}
        if random.random() < 0.15:
            limits["min_bytes"] = random.choice((0, 300, 100_000))
        elif random.random() < 0.1:
            limits["max_bytes"] = random.choice((0, 1, 200, 3_000))
        odd = None if "max_bytes" in limits else random
        consumer.fetch(odd, max_wait_ms=random.choice((0, 30, 330, 330, 330, 730)), **limits)

    def _kafka_client(self) -> Client:
        """Some writes go behind a consumer's waiting fetch."""
        return self.random.choice(self.senders if self.random.random() < 0.85 else self.scene.clients[2:-1])

    def _burst(self) -> range:
        return range(self.random.choice((1, 1, 1, 2, 4)))

    def _unawaited(self, rows: Iterable[Row]) -> list[Row]:
        """Pipelined writes may share a sync in only one release, and a waiting fetch would then see different records."""
        awaited = {row for each in self.consumers if each.client.expected for row in each.awaited}
        return [row for row in rows if row not in awaited]

    # Clients

    async def produce(self, client: Client | None = None) -> None:
        random, client = self.random, client or self._kafka_client()
        free, burst = self._unawaited(ROWS), self._burst()
        for row in random.choices(free, k=len(burst)) if free and len(burst) > 1 else [random.choice(ROWS)]:
            self.writers.produce(
                client,
                row,
                size=random.choice((12_000, 25_000)) if random.random() < 0.06 else random.choice((10, 100)),
                records=random.randint(1, 3),
                version=random.choice((3, 7, 9, 13)),
                acks=random.choice((-1, -1, -1, 1, 0)),
            )

    async def commit(self) -> None:
        random, client = self.random, self._kafka_client()
        version = random.choice((8, 9)) if random.random() < 0.7 else random.randint(2, 10)
        generation = random.choice((-1, self.writers.generation))
        for _ in self._burst():
            self.writers.commit(
                client,
                sorted(random.sample(ROWS, random.randint(1, 3))) + [("orders", 7)] * (random.random() < 0.03),
                version=version,
                generation=generation - (generation > 0 and random.random() < 0.1),
                metadata=random.choice((None, "note", "long" * 1_100)) if random.random() < 0.15 else "",
            )
        if random.random() < 0.2:
            self.writers.read_offsets(client, random.choice(GROUPS))

    async def read_offsets(self) -> None:
        self.writers.read_offsets(self._kafka_client(), self.random.choice(GROUPS))

    async def rejoin(self) -> None:
        self.writers.join(self.senders[0])
        await self.scene.tick()
        await self.commit()
        await self.scene.tick()
        self.writers.sync(self.senders[0])

    async def transact(self) -> None:
        random, client, row = self.random, self.transactor, self.random.choice(ROWS[:4])
        if client.expected:
            return
        if random.random() < 0.4:
            self.writers.end_transaction(client, commits=random.random() < 0.4)
        elif random.random() < 0.1:
            self.writers.init_producer(client)
        else:
            self.writers.add_partition(client, row)
            await self.scene.tick()
            for _ in range(2):
                if not client.expected:
                    self.writers.produce_in_transaction(client, row)
                await self.scene.tick()

    async def rest(self) -> None:
        await self.scene.tick(self.random.choice((5, 20)))

    async def pipeline(self) -> None:
        consumer = self.random.choice(self.consumers)
        for _ in self._burst():
            self._fetch(consumer)

    async def cut_short(self) -> None:
        """The end of a frame comes later, perhaps behind a waiting fetch."""
        consumer = self.random.choice(self.consumers)
        self._fetch(consumer)
        await consumer.client.flush(kept=self.random.randint(1, 60))
        await self.scene.tick(self.random.choice((1, 12)), flushes=False)

    async def change_rows(self) -> None:
        self.random.choice(self.consumers).change_rows(self.random)

    async def rewind(self) -> None:
        consumer = self.random.choice(self.consumers)
        row = self.random.choice(consumer.rows)
        consumer.positions[row] = self.random.randint(0, consumer.positions.get(row, 0))

    async def half_close(self) -> None:
        client = self.random.choice(self.scene.clients[1:])
        if client in self.senders:
            await self.produce(client)
            await client.flush()
        client.half_close()

    async def reset(self) -> None:
        self.random.choice(self.consumers).client.reset()

    async def stall(self) -> None:
        consumer = self.random.choice(self.consumers)
        await self.scene.settle([consumer.client])
        if (wire := consumer.client.wire) is None:
            return
        wire.is_stalled = True
        for size in (self.random.choice((10, 40_000)), 40_000, 10, 10):
            self.writers.produce(self.senders[0], consumer.rows[0], size=size)
            await self.scene.tick()
            consumer.fetch()
            await self.scene.tick()
        wire.drain()

    async def renew_logins(self) -> None:
        """The other logins expire."""
        for client in self.scene.clients[1:]:
            if not client.is_native and self.random.random() < 0.7:
                client.log_in()

    # The cluster

    async def _settle_bob(self) -> None:
        """In 0.6.0, new rights and quotas concerned a waiting fetch on only one of its paths. Stories cover that."""
        await self.scene.settle(each for each in self.scene.clients if each.user == "bob")

    async def revoke(self) -> None:
        if (name := self.revoked) is not None:
            self.revoked = None
            await self.cluster.grant(
                ("bob",), {AclResourceType.TOPIC if name in TOPICS else AclResourceType.GROUP: (name,)}
            )
        else:
            await self._settle_bob()
            self.revoked = self.random.choice((*TOPICS, *GROUPS))
            await self.cluster.revoke("bob", self.revoked)

    async def move(self) -> None:
        row = self.random.choice((*ROWS[:2], (OFFSETS, 0)))
        await self.cluster.move(row, (1, 2))
        await self._work(4)
        await self.cluster.move(row, (2, 1))

    async def recreate(self) -> None:
        await self.cluster.ask(self.cluster.admin.delete_topics(["brief"]))
        await self._work(3)
        await self.cluster.create("brief")

    async def trim(self) -> None:
        row = self.random.choice(ROWS)
        if (partition := self.cluster.partition(row)) is not None and partition.appender.leader is not None:
            offset = self.random.randint(0, partition.appender.high_watermark)
            topics = [{"name": row[0], "partitions": [{"partition_index": row[1], "offset": offset}]}]
            self.senders[0].kafka("DeleteRecords", 1, topics=topics, timeout_ms=1_013)

    async def limit(self) -> None:
        """The quota of time is measured with a real clock, so it is never reached."""
        key, value = self.random.choice(
            [(f"{side}_byte_rate", rate) for side in ("consumer", "producer") for rate in (8_000, 1e6, None)]
            + [("request_percentage", 1e6)]
        )
        await self._settle_bob()
        await self.scene.limit("bob", key, value)

    async def watch(self) -> None:
        self.scene.needs_dispatch = True
        await self._work(2)
        self.scene.needs_dispatch = False

    async def damage(self) -> None:
        """One consumer finds the damage, so that no other fetch races with the replica going offline."""
        consumer = self.random.choice(self.consumers)
        await self.scene.settle([consumer.client])
        row = consumer.rows[0]
        self.cluster.damage(row)
        consumer.positions[row] = max(0, consumer.positions.get(row, 0) - 1)
        consumer.fetch()

    async def lose_lease(self) -> None:
        ways = [("node1", "node2"), ("node2", "node1")]
        self.cluster.served.node.parts.registration.report_soon()  # so the lease ends at the same time in both releases
        await self.scene.tick()
        self.cluster.world.network.sever(ways)
        # The follower's last fetch expires first. The releases would answer it with different numbers of pipelined writes.
        await self.scene.tick(13)
        for _ in range(10):
            await self._work(1)
            await self.scene.tick(8)
        await self.scene.tick(130)  # the nodes connect again at a random moment, so all requests time out first
        await self.scene.settle(self.scene.clients)
        self.cluster.world.network.heal(ways)
        await self.scene.tick(75)
        election = self.cluster.ask(self.cluster.admin.elect_leaders())
        await self.scene.tick(25)  # longer than the admin client's random delays
        await election

    async def _work(self, rounds: int) -> None:
        """The clients go on during a change."""
        for _ in range(rounds):
            await self.scene.tick()
            for consumer in self.consumers:
                if not consumer.client.expected:
                    self._fetch(consumer)
            for step in (self.produce, self.commit):
                await self.scene.tick()
                await step()
        await self.scene.tick()
