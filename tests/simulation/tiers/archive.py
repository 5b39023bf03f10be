"""The tiered topic `archive`: its configs, its clients and its operator."""

from __future__ import annotations

import asyncio
import contextlib
from collections import Counter
from collections.abc import Coroutine
from functools import partial
from itertools import count
from random import Random
from typing import Any, Final

from raftkafka.client import ConfigResource
from raftkafka.model.api.configs import AlterableConfig, ResourceType
from raftkafka.model.errors import ErrorCode, RaftKafkaError
from raftkafka.model.ids import TopicIdPartition
from tests.simulation.links.sites import admin_of, insist
from tests.simulation.run import Feature, Run, StuckError, Tally
from tests.simulation.tiers import faults
from tests.simulation.tiers.clients import TOPIC, Clients
from tests.simulation.tiers.feature import CATCH_UP_S, Store
from tests.simulation.transactions.client import AbortableError, Client, FencedError, GaveUpError, Kind, Links
from tests.simulation.transactions.history import TxnHistory

QUIET_EVERY: Final = 8
"""In the multiples of this seed, only the store fails."""
UNCLEAN_EVERY: Final = 5
TIERED: Final = "remote.storage.enable"
PAUSED: Final = "remote.log.copy.disable"


def is_quiet(run: Run) -> bool:
    return run.seed % QUIET_EVERY == 0 if run.faults is None else set(run.faults) <= set(faults.OF_THE_STORE)


def is_unclean(run: Run) -> bool:
    return run.seed % UNCLEAN_EVERY == 0 and not is_quiet(run)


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
    pause_s = 0.12
    """Between two batches of the busiest producer."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        random = self.random = self.new_random()
        self._chosen = [each for each in self.changes if each != "unclean" and random.random() < 0.25]
        self._is_unclean = "unclean" in self.changes and is_unclean(run)
        self.keeps_its_history = not self._is_unclean and "recreate" not in self._chosen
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
        self._work = [
            client(clients.produce("often", pause_s=self.pause_s)),
            client(clients.produce("rare", pause_s=1.5)),
        ]
        # An unclean election may lose a marker, and the transaction then stays open.
        self._work += [] if self._is_unclean else [client(self._transact())]
        self._reading = [client(clients.rewind()), client(clients.rewind()), client(clients.search())]

    async def strike(self) -> None:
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
            except FencedError, GaveUpError, AbortableError:
                client.producer = (-1, -1)
            await asyncio.sleep(random.uniform(0, 0.6))

    async def _operate(self) -> None:
        random, links = self.random, self.clients.links(kafka=False)
        deletes = random.random() < 0.5
        while self.clients.is_writing:
            await asyncio.sleep(random.uniform(0.2, 2))
            change = random.choice(["delete", *self._chosen])
            if change == "delete" and deletes and (keys := self.clients.places()):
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

    async def delete_below(self, links: Links, key: TopicIdPartition, offset: int) -> None:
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
        if self._chosen or not self.clients.places():
            await self._create()
            await insist(partial(self._alter, {PAUSED: "false", **self._configs}))
        # The objects of a failed upload are garbage only once a later upload is committed.
        for key in self.clients.places():
            for _ in range(2):
                await self.clients.write_once(key, int(self._configs["segment.bytes"]) * 2 // 3)

    async def finish(self) -> None:
        await self.store.until_uploaded()
        for key in self.clients.places():
            await self._within("the last read", self.clients.read_all(key))

    async def _within(self, what: str, work: Coroutine[Any, Any, None]) -> None:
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
