"""The scenario `careless`: an operator makes a few mistakes, follows the product's advice, and restores in the end."""

from __future__ import annotations

import asyncio
from random import Random
from unittest.mock import patch

from raftkafka.client.admin import backup_admin
from raftkafka.model.errors import ErrorCode
from raftkafka.services.backup.controller import object_check
from raftkafka.services.object_store import garbage_collection, service
from tests.simulation.backup import scenario as backup
from tests.simulation.backup.source import within_time
from tests.simulation.careless import mistakes
from tests.simulation.careless.last_copy import LastCopy
from tests.simulation.careless.mistakes import FOREIGN, LATE, MISTYPED, REHEARSAL, SUCCESSOR, Mistakes
from tests.simulation.careless.restores import Restore
from tests.simulation.careless.site import ARCHIVE, DAY_MS, DRAFTS, ORDERS, Site
from tests.simulation.links.sites import admin_of, insist
from tests.simulation.run import Feature, Run, Scenario, Tally, configure, until_none
from tests.simulation.storm import form
from tests.simulation.tiers.archive import TIERED
from tests.simulation.tiers.feature import shrunk
from tests.simulation.world import World


def make_world(seed: int, random: Random, **shape: object) -> World:
    world = backup.make_world(seed, random, **({"nodes": random.choice([1, 3, 3])} | shape))
    world.look_interval_s = 2.0
    # Idle nodes take most of a run's time.
    nodes = world.nodes.values()
    configure(nodes, "log", cleaner_backoff_ms=60_000)
    configure(nodes, "transactions", abort_interval_ms=60_000)
    configure(nodes, "replica", lag_time_max_ms=3_000, fetch_wait_max_ms=2_000)
    configure(nodes, "controller", broker_heartbeat_interval_ms=700, broker_session_timeout_ms=2_000)
    configure(nodes, "controller", raft_heartbeat_ms=400, election_timeout_min_ms=1_250, election_timeout_max_ms=1_600)
    return world


class Careless(Feature):
    """The mistakes follow each other. `Run.faults` can name them."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        random = self.random = self.new_random()
        allowed = [each for each in run.faults or mistakes.NAMES if each not in (*run.without, LATE)]
        is_late = random.random() < 0.15 if run.faults is None else LATE in run.faults
        self._is_late = is_late and LATE not in run.without
        chosen = random.sample(allowed, min(len(allowed), random.choice([1, 1, 2, 2, 2, 3])))
        # Only a backup that is older than the delete delay is protected from a shorter retention.
        self._names = sorted(chosen, key=lambda each: each != MISTYPED)

        def beside(prefix: str, nodes: int) -> World:
            return make_world(random.getrandbits(64), random, nodes=nodes, prefix=prefix, beside=self.world)

        sizes = {FOREIGN: 1, REHEARSAL: len(self.world.nodes), SUCCESSOR: len(self.world.nodes)}
        worlds = {name: beside(name[:4], nodes) for name, nodes in sizes.items() if name in chosen}
        self._target = beside("target", 1)
        site = self._site = Site(self.world, self.new_random(), self.actions)
        site.equip(self.world, site.home)
        self._last_copy = LastCopy(site)
        for world in (self.world, *worlds.values()):
            self._last_copy.watch(world)
        self._mistakes = Mistakes(run, site, self._last_copy, worlds)
        run.observers += [
            self._last_copy.observing(),
            shrunk(self.actions, 700, random.choice([2, 4, 128])),
            patch.object(backup_admin, "token_hex", lambda size: random.randbytes(size).hex()),
            patch.object(service, "COLLECTIONS_PER_GRACE", 2),
            patch.object(garbage_collection, "SCANS", 2),
            patch.object(object_check, "EVERY_MIN_S", 3.0),
        ]

    async def boot(self) -> None:
        await form(self.world)

    async def set_up(self) -> None:
        site, random, client = self._site, self.random, self.run.client
        tiered = {TIERED: "true", "segment.bytes": "1024", "local.retention.ms": random.choice(["1", "1", "2500"])}
        await client(site.create(self.world, ARCHIVE, random.choice([1, 1, 2]), **tiered))
        await client(site.create(self.world, ORDERS))
        await client(site.create(self.world, DRAFTS))

    async def start(self) -> None:
        site = self._site
        self._mistakes.start_writer()
        self.run.background(self._keep_checking())
        drafting = self.run.client(site.produce(self.world, [DRAFTS], site.records))
        await asyncio.sleep(0.8)
        drafting.cancel()
        await asyncio.sleep(0.9)
        self._mistakes.older = dict(site.home.objects)
        async with self._last_copy.by_hand():
            await self.run.client(self._delete_drafts())
        await asyncio.sleep(self.random.uniform(0.5, 1.5))

    async def _delete_drafts(self) -> None:
        async with admin_of(self.world, self.new_random()) as admin:
            await insist(lambda: admin.delete_topics([DRAFTS]), ErrorCode.UNKNOWN_TOPIC_OR_PARTITION)

    async def _keep_checking(self) -> None:
        while True:
            await asyncio.sleep(0.5)
            self._last_copy.check("without a deletion")

    async def strike(self) -> None:
        for name in self._names:
            await self.run.client(self._mistakes.make(name))

    async def finish(self) -> None:
        site, random = self._site, self.random
        site.is_writing = False
        if random.random() < 0.6 and not self._is_late:
            await until_none(site.world, lambda: site.controller() is None, "there is no controller")
            store = site.store_of[site.controller().host]
            topic = random.choice([ARCHIVE, ARCHIVE, ORDERS, DRAFTS])
            restore = Restore(site, site.world, store, self._last_copy.given_up, topic)
        else:
            restore = await self._lose_everything()
        await within_time(self.run, "the restore", restore.run())
        self._last_copy.end()

    async def _lose_everything(self) -> Restore:
        """The new cluster saves to the store from which it restores. It may begin after the topics' retention."""
        site, random, target = self._site, self.random, self._target
        self._last_copy.end()
        await site.halt(site.nodes, in_order=False)
        store = random.choice([site.home, site.store_of[site.nodes[0].host]])
        site.equip(target, store)
        if self._is_late:
            self.world.note_fault(LATE)
            target.nodes[1].clock.jumped_ms = 40 * DAY_MS
        await form(target)
        return Restore(site, target, store, self._last_copy.given_up)

    def violations(self) -> list[str]:
        crashes = [f"I17: {each}" for world in self.world.neighbors for each in world.history.unexpected[:2]]
        return self._site.found[:3] + crashes

    def tally(self) -> Tally:
        return Tally(len(self._site.records), 0, self.actions["restored records checked"])


SCENARIO = Scenario(shape=make_world, features=(Careless,), faults_s=0.5, salt=0xCA2E, invariants=("I2", "I17"))
