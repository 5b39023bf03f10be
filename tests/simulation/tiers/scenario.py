"""The scenario `tiers`: one tiered topic, its clients and its operator, under the faults of the cluster and the store."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from functools import partial
from itertools import count
from random import Random
from typing import Final

from raftkafka.client import ConfigResource
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.model.ids import TopicIdPartition
from raftkafka.model.settings.values import ControllerSettings, LogSettings, ReplicaSettings, TransactionSettings
from tests.simulation import health
from tests.simulation.links.faults import DESTROY_DATA
from tests.simulation.links.feature import OF_A_CLUSTER
from tests.simulation.links.sites import admin_of, insist
from tests.simulation.moves import Moves, Reassignments
from tests.simulation.run import Feature, Run, Scenario, StuckError, Tally, configure
from tests.simulation.storm import Storm
from tests.simulation.tiers import faults
from tests.simulation.tiers.clients import TOPIC, Clients
from tests.simulation.tiers.feature import CATCH_UP_S, Store
from tests.simulation.transactions.client import AbortableError, Client, FencedError, GaveUpError, Kind
from tests.simulation.transactions.history import TxnHistory
from tests.simulation.world import World

QUIET_EVERY: Final = 8
"""In the multiples of this seed, only the store fails."""
UNCLEAN_EVERY: Final = 5
TIERED: Final = "remote.storage.enable"
PAUSED: Final = "remote.log.copy.disable"


def make_world(seed: int, random: Random) -> World:
    world = World(
        seed=seed,
        observers=random.choice([0, 0, 1]),
        log=LogSettings(min_insync_replicas=2, index_interval_bytes=200, retention_check_interval_ms=300),
        replica=ReplicaSettings(
            lag_time_max_ms=1_500, fetch_wait_max_ms=1_000, fetch_max_bytes=random.choice([1 << 10, 1 << 20])
        ),
        controller=ControllerSettings(
            broker_session_timeout_ms=1_500,
            broker_heartbeat_interval_ms=500,
            raft_heartbeat_ms=200,
            election_timeout_min_ms=650,
            election_timeout_max_ms=900,
            snapshot_min_entries=random.choice([20, 20_000]),
            leader_imbalance_check_interval_s=random.choice([1, 300]),
        ),
    )
    world.look_interval_s = 0.25
    transactions = TransactionSettings(abort_interval_ms=500, topic_num_partitions=1)
    configure(world.nodes.values(), auto_create_topics_enable=False, transactions=transactions)
    return world


def tiered_configs(random: Random) -> dict[str, str]:
    local = random.choice([("ms", 1), ("ms", 1), ("ms", 1_500), ("bytes", 2_500), ("ms", -2)])
    return {
        TIERED: "true",
        "segment.bytes": str(random.choice([1_024, 1_024, 2_048, 3_000])),
        "retention.ms": "-1",
        f"local.retention.{local[0]}": str(local[1]),
    }


class Archive(Feature):
    """The topic and its clients. Its operator deletes records, and does those of the `changes` that the seed chooses."""

    changes: tuple[str, ...] = ("retention", "pause", "switch", "recreate", "unclean")

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        random = self.random = self.new_random()
        self._chosen = [each for each in self.changes if each != "unclean" and random.random() < 0.25]
        self._is_unclean = "unclean" in self.changes and is_unclean(run)
        self.partitions = random.choice([1, 1, 2])
        self._configs = tiered_configs(random)
        if "retention" in self._chosen:
            self._configs |= random.choice([{"retention.ms": "3000"}, {"retention.bytes": "8000"}])
        if self._is_unclean:
            self._configs |= {"min.insync.replicas": "1", "unclean.leader.election.enable": "true"}

    async def set_up(self) -> None:
        self.store = self.run.feature(Store)
        self.watch = self.store.watch
        self.watch.may_lose = self._is_unclean
        self.clients = Clients(self.watch, self.new_random())
        self._admin = admin_of(self.world, self.new_random())
        await self.run.client(self._admin.start())
        await self.run.client(self._create())

    async def _create(self) -> None:
        options = {"num_partitions": self.partitions, "replication_factor": 3 - self._is_unclean}
        await insist(
            lambda: self._admin.create_topic(TOPIC, configs=self._configs, **options), ErrorCode.TOPIC_ALREADY_EXISTS
        )

    async def start(self) -> None:
        clients, client = self.clients, self.run.client
        self._work = [client(clients.produce("often", pause_s=0.12)), client(clients.produce("rare", pause_s=1.5))]
        # An unclean election may lose a marker, and the transaction then stays open.
        self._work += [] if self._is_unclean else [client(self._transact())]
        self._reading = [client(clients.rewind()), client(clients.rewind()), client(clients.search())]

    async def strike(self) -> None:
        self.clients.is_quiet = is_quiet(self.run)
        self._work.append(self.run.client(self._operate()))

    async def _transact(self) -> None:
        random = self.new_random()
        client = Client(self.world, TxnHistory(), random, name="clerk", label="clerk", kind=Kind(False, 2))
        client.topic, client.partitions = TOPIC, self.partitions
        for number in count():
            if not self.clients.is_writing:
                return
            try:
                if client.producer[0] < 0:
                    await client.init()
                await client.run(number, commits=random.random() < 0.5, writes=random.randint(1, 4), offset=False)
            except (FencedError, GaveUpError, AbortableError):
                client.producer = (-1, -1)
            await asyncio.sleep(random.uniform(0, 0.6))

    async def _operate(self) -> None:
        random, links = self.random, self.clients.links(kafka=False)
        deletes = random.random() < 0.5
        while self.clients.is_writing:
            await asyncio.sleep(random.uniform(0.2, 2))
            change = random.choice(["delete", *self._chosen])
            if change == "delete" and deletes and (keys := self.clients.keys()):
                end = self.watch.lines[key := random.choice(keys)].end
                await self.delete_below(links, key, random.choice([end, *[random.randint(0, end * 2 // 3)] * 4]))
            elif change == "pause":
                local = {each: value for each, value in self._configs.items() if each.startswith("local.")}
                await self._for_a_while({PAUSED: "true", **dict.fromkeys(local, "-2")}, {PAUSED: "false", **local})
            elif change == "switch":
                await self._for_a_while({TIERED: "false", "remote.log.delete.on.disable": "true"}, {TIERED: "true"})
            elif change == "recreate" and not self.clients.is_quiet:
                self._chosen.remove(change)
                await self._delete_topic()
                await self._create()
                self.actions["topics created again"] += 1

    async def delete_below(self, links: object, key: TopicIdPartition, offset: int) -> None:
        await self.clients.delete_below(links, key, offset)

    async def _delete_topic(self) -> None:
        await insist(lambda: self._admin.delete_topics([TOPIC]), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)

    async def _for_a_while(self, change: dict[str, str], back: dict[str, str]) -> None:
        with contextlib.suppress(RaftKafkaError):
            await self._alter(change)
            self.actions["pauses"] += PAUSED in change
        await asyncio.sleep(self.random.choice([0, 0.05, 1]))
        await insist(partial(self._alter, back), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)

    async def _alter(self, configs: dict[str, str]) -> None:
        self.world.tell(f"the operator sets {configs}")
        changes = [AlterableConfig(name=name, value=value) for name, value in configs.items()]
        await self._admin.alter_configs({ConfigResource(ResourceType.TOPIC, TOPIC): changes})

    async def calm(self) -> None:
        self.clients.is_writing = self.clients.is_quiet = False
        for task in self._reading:
            task.cancel()

    async def stop(self) -> None:
        await self._within("the clients' work", self._end_work())

    async def _end_work(self) -> None:
        """A request that had timed out may have changed the topic again."""
        await asyncio.gather(*self._work)
        if self._chosen or not self.clients.keys():
            await self._create()
            await insist(partial(self._alter, {PAUSED: "false", **self._configs}))
        # The objects of a failed upload are garbage only once a later upload is committed.
        for key in self.clients.keys():
            for _ in range(2):
                await self.clients.write_once(key, int(self._configs["segment.bytes"]) * 2 // 3)

    async def finish(self) -> None:
        await self.store.until_uploaded()
        for key in self.clients.keys():
            await self._within("the last read", self.clients.read_all(key))

    async def _within(self, what: str, work: object) -> None:
        try:
            async with asyncio.timeout(CATCH_UP_S):
                await self.run.client(work)
        except TimeoutError:
            raise StuckError(f"{what} does not end within {CATCH_UP_S:g} s") from None

    def violations(self) -> list[str]:
        if self._is_unclean or not hasattr(self, "watch") or not self.watch.trusts_clocks:
            return []
        stored = Counter(
            (line.name, each.header.producer_id, each.header.producer_epoch, each.header.base_sequence)
            for line in self.watch.lines.values()
            for each in line.batches
            if each.header.base_sequence >= 0 and each.start >= line.deletable and not each.header.is_transactional
        )
        return [f"I8: {each} is stored {times} times" for each, times in stored.items() if times > 1][:2]

    def tally(self) -> Tally:
        return Tally(self.clients.acknowledged, 0, self.clients.read) if hasattr(self, "clients") else Tally()


class LoneArchive(Archive):
    """In the end, the topic may be deleted."""

    async def finish(self) -> None:
        await super().finish()
        await health.come_to_rest(self.world, self.world.nodes.values())
        await health.read_replicas(self.world)
        for each in self.watch.replicas():
            self.watch.check_producers(*each)
        if self.random.random() < 0.3:
            await self._within("the deletion", self._delete_topic())
        await self.store.until_swept()

    def violations(self) -> list[str]:
        """A log that starts again at a batch or at a diverging epoch may begin earlier than before."""
        history = self.run.history
        if self._is_unclean:
            history.members.clear()
        return super().violations()


def is_quiet(run: Run) -> bool:
    return run.seed % QUIET_EVERY == 0 if run.faults is None else set(run.faults) <= set(faults.OF_THE_STORE)


def is_unclean(run: Run) -> bool:
    return run.seed % UNCLEAN_EVERY == 0 and not is_quiet(run)


class TierStorm(Storm):
    def __init__(self, run: Run) -> None:
        run.without += (faults.DISK_TIGHT,) * is_quiet(run) + DESTROY_DATA * is_unclean(run)
        super().__init__(run, without=faults.NAMES)

    def tune(self) -> None:
        super().tune()
        self.faults.mean_pause_s = 1e9 if is_quiet(self.run) else self.random.choice([0.4, 0.8, 1.5])
        self.faults.mean_repair_s = self.random.choice([0.3, 1.0, 2.0])


class MovingArchive(Reassignments):
    def choose(self) -> Moves:
        partitions = self.run.feature(Archive).partitions
        return Moves(self.world, self.new_random(), topic=TOPIC, partitions=partitions, growing=[])

    async def start(self) -> None:
        await super().start()
        if is_quiet(self.run):
            await self.moves.stop()


SCENARIO = Scenario(
    shape=make_world,
    features=(LoneArchive, TierStorm, partial(Store, topics=(TOPIC,)), MovingArchive),
    faults_s=6.0,
    salt=0x71E5,
    invariants=(*OF_A_CLUSTER, "I17"),
)
