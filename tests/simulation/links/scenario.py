"""One seed: a source under load, a link, faults at both sites and between them, a promotion, and writes at the target.

`run.py` checks the result.
"""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable
from random import Random
from typing import Any, Final

from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ErrorCode
from tests.simulation import run
from tests.simulation.links import following, writers
from tests.simulation.links.faults import DESTROY_DATA, SiteFaults
from tests.simulation.links.history import Ending
from tests.simulation.links.link_operator import LinkOperator
from tests.simulation.links.readers import Reader
from tests.simulation.links.sites import EVENTS, FRAIL, LEDGER, LINK, Sites, insist, places_of
from tests.simulation.links.source_operator import SourceOperator
from tests.simulation.links.writers import OF_TARGET, Idempotent
from tests.simulation.world import World

STEP_S: Final = run.HEAL_S
"""L10: without faults, each step of a run ends within this time."""
COMPACTION_S: Final = 4.0
"""Enough for the rounds of the cleaner that remove a transaction and then its marker."""


class StuckError(Exception):
    """A step did not end in time."""


class Scenario:
    def __init__(self, sites: Sites, *, faults: tuple[str, ...] | None, without: tuple[str, ...]) -> None:
        self.sites = sites
        self.random = Random(sites.source.random.getrandbits(64))
        self._source_faults = self._faults(sites.source, sites.target, faults, without)
        self._target_faults = self._faults(sites.target, sites.source, faults, without)
        self._source = SourceOperator(sites, self._source_faults, self._random())
        self._link = LinkOperator(sites, self._random())
        self._reader = Reader(sites, self._random())
        self._storms: dict[SiteFaults, asyncio.Task[None]] = {}
        self._of_source: list[asyncio.Task[None]] = []
        self._tasks: list[asyncio.Task[Any]] = []
        self._is_over = False

    def _random(self) -> Random:
        return Random(self.random.getrandbits(64))

    def _faults(self, world: World, other: World, names: tuple[str, ...] | None, without: Any) -> SiteFaults:
        if len(world.nodes) == 1 or self.sites.plot.doomed == FRAIL:
            without = (*without, *DESTROY_DATA)
        return SiteFaults(world, other, self._random(), names=names, without=without)

    def _start(self, work: Coroutine[Any, Any, Any]) -> asyncio.Task[Any]:
        self._tasks.append(asyncio.create_task(work))
        return self._tasks[-1]

    async def run(self, faults_s: float) -> None:
        source, target = self.sites.source, self.sites.target
        source.network.delay_s = self.random.choice([0.0001, 0.0005, 0.005])
        for world in (source, target):
            for node_id in world.nodes:
                world.boot(node_id)
        try:
            await source.as_client(self._steps(faults_s))
        except StuckError as error:
            self.sites.history.behind.append(str(error))
        finally:
            for task in self._tasks:
                if not task.cancel() and not task.cancelled():
                    task.result()  # a task that has failed must not go unnoticed

    async def _steps(self, faults_s: float) -> None:
        sites, random = self.sites, self.random
        async with self._step("the setup"):
            await sites.source.until(lambda: sites.source.ready() and sites.target.ready(), timeout_s=STEP_S)
            supervising = self._start(self._source_faults.supervise())
            self._start(self._target_faults.supervise())
            own = await self._start_clients()
            await asyncio.sleep(random.uniform(0, 0.5))
            if random.random() < 0.3:
                await self._source.delete_records()
            creating = self._start(self._link.create())
            if random.random() < 0.8:
                await creating
        self._strike(self._source_faults, self._target_faults)
        until = sites.now + faults_s
        operating = [self._start(self._source.disturb(until)), self._start(self._meddle(creating, until))]
        if sites.plot.doomed is not None:
            operating.append(self._start(self._after(random.uniform(0, faults_s / 2), self._source.rewrite)))
        if random.random() < 0.25 and not sites.plot.outlasts_compaction:  # two markers may not fit in a gap
            ghost = writers.transactional(sites, sites.source, self._random(), "ghost")
            operating.append(
                self._start(self._after(random.uniform(0, faults_s), lambda: writers.abandon(sites, ghost)))
            )
        await asyncio.sleep(faults_s)
        if sites.plot.ending is Ending.CALM:
            await self._catch_up(operating)
            self._strike(self._source_faults, self._target_faults)
        if sites.plot.ending is Ending.FORCED:
            ending = self._start(self._force(creating, [supervising, *operating, *self._of_source]))
        else:
            ending = self._start(self._promote(operating))
        await asyncio.sleep(random.uniform(0.5, 2.0))
        self._heal()
        async with self._step("the promotion"):
            await ending
        await self._take_over(own)

    @contextlib.asynccontextmanager
    async def _step(self, name: str, details: Callable[[], object] = str) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(STEP_S):
                yield
        except TimeoutError:
            raise StuckError(f"{name} does not end within {STEP_S:g} s without faults {details()}") from None

    @staticmethod
    async def _after(delay_s: float, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        await asyncio.sleep(delay_s)
        await work()

    async def _meddle(self, creating: asyncio.Task[None], until: float) -> None:
        await asyncio.shield(creating)
        sites = self.sites
        if not sites.plot.outlasts_retention and not sites.plot.outlasts_compaction:
            await self._link.meddle(until)
            return
        await asyncio.sleep(self.random.uniform(0, max(0.0, until - sites.now)))
        while sites.now < until + 2 and not following.has_open_transaction(sites):
            await asyncio.sleep(0.01)
        await insist(lambda: self._link.admin.pause_link(LINK))
        if sites.plot.outlasts_compaction:
            await asyncio.sleep(COMPACTION_S)
            return
        await self._close([LEDGER])
        await asyncio.sleep(0.1)
        for place in places_of(sites.source, LEDGER):
            await self._source.delete_below(place, sites.source_end(place))

    async def _start_clients(self) -> list[asyncio.Task[None]]:
        """Return the target's producers."""
        sites, source, target = self.sites, self.sites.source, self.sites.target
        theirs, ours = Idempotent(source, self._random(), "web"), Idempotent(target, self._random(), f"{OF_TARGET}-web")
        shop = writers.transactional(sites, source, self._random(), "shop")
        own_shop = writers.transactional(sites, target, self._random(), f"{OF_TARGET}-shop")
        await asyncio.gather(self._source.set_up(), shop.init(), own_shop.init())
        await asyncio.gather(theirs.init(), ours.init())
        sites.actions["equal producer ids"] = len(
            {theirs.producer_id, shop.producer[0]} & {ours.producer_id, own_shop.producer[0]}
        )
        self._of_source = [
            self._start(writers.produce(sites, theirs, self._random())),
            self._start(writers.transact(sites, shop)),
            self._start(writers.commit(sites, self._random())),
        ]
        self._start(self._reader.follow())
        self._start(self._watch_stops())
        return [
            self._start(writers.produce_here(sites, ours, self._random(), lambda: self._is_over)),
            self._start(writers.transact_here(sites, own_shop, lambda: self._is_over)),
        ]

    async def _watch_stops(self) -> None:
        sites = self.sites
        while True:
            for topic in sites.target.newest_image.topics.values():
                if sites.state_of(topic.name) is MirrorState.STOPPED and topic.name not in sites.history.stopped:
                    sites.history.stopped[topic.name] = str(topic.mirror)
                    sites.did("topics stopped", str(topic.mirror))
            await asyncio.sleep(0.05)

    # Faults

    def _strike(self, *sides: SiteFaults) -> None:
        for faults in sides:
            faults.world.tell(f"faults of {faults.world.nodes[1].host[:-1]}: {', '.join(faults.names)}")
            self._storms[faults] = self._start(faults.run())

    def _heal(self) -> None:
        for storm in self._storms.values():
            storm.cancel()
        self._source_faults.heal()
        self._target_faults.heal()

    # Endings

    async def _close(self, topics: Iterable[str]) -> None:
        """Stop the source's clients of these topics, as the runbook demands before a promotion."""
        sites, names = self.sites, set(topics)
        sites.open_topics[:] = [each for each in sites.open_topics if each not in names]
        await sites.source.until(lambda: not any(sites.busy[each] for each in names), timeout_s=2 * STEP_S)

    async def _catch_up(self, operating: list[asyncio.Task[None]]) -> None:
        sites, lacking = self.sites, ["the source's clients do not stop"]
        self._heal()
        waits_for_settings = self.random.random() < 0.3
        async with self._step("catching up", lambda: lacking):
            await asyncio.gather(*operating)
            await self._close(sites.open_topics)
            while lacking:
                await asyncio.sleep(0.3)
                lacking = list(following.lacking(sites, await insist(self._link.release)))
                lacking += following.unlike_settings(sites) if waits_for_settings else ()
            await self._source.change_settings()

    async def _promote(self, operating: list[asyncio.Task[None]]) -> None:
        sites = self.sites
        await asyncio.gather(*operating)
        if sites.plot.promotes_a_topic_first:
            await self._close([LEDGER])
            await self._link.promote((LEDGER,))
        await self._close([*sites.open_topics, *sites.busy])
        settings = following.agreed_settings(sites.source)
        await self._link.promote()
        if settings == following.settings_of(sites.source.newest_image):
            sites.history.unlike += following.unlike_settings(sites)
        missing = set(places_of(sites.source)) - set(places_of(sites.target))
        sites.history.unlike += [f"the target lacks {each}" for each in sorted(missing)]

    async def _force(self, creating: asyncio.Task[None], of_source: list[asyncio.Task[None]]) -> None:
        """The source and its clients are gone for good."""
        sites = self.sites
        await creating
        await sites.target.until(lambda: bool(places_of(sites.target, EVENTS)), timeout_s=2 * STEP_S)
        for task in (*of_source, self._storms[self._source_faults]):
            task.cancel()
        self._source_faults.end_site()
        await asyncio.sleep(self.random.choice([0.0, 0.3]))
        await self._link.promote(force=True)

    async def _take_over(self, own: list[asyncio.Task[None]]) -> None:
        """Write to every partition, sometimes with new leaders, and read everything."""
        sites, target, history = self.sites, self.sites.target, self.sites.history
        if self.random.random() < 0.4:
            # A new leader derives its producers from a log that has those of both clusters.
            await asyncio.sleep(self.random.choice([0.0, 0.5]))
            self._target_faults.kill_one()
            self._strike(self._target_faults)
            await asyncio.sleep(1.0)
            self._heal()
        self._is_over = True
        async with self._step("writing after the promotion"):
            newcomer = Idempotent(target, self._random(), f"{OF_TARGET}-new")
            await newcomer.init()
            history.new_producer_ids.append(newcomer.producer_id)
            for place in places_of(target):
                while await writers.write_here(sites, newcomer, place) is ErrorCode.POLICY_VIOLATION:
                    await asyncio.sleep(0.1)  # this leader has not applied the promotion yet
            await asyncio.gather(*own)
        async with self._step("healing", lambda: run._incomplete(target) + run.unsettled(target)):
            await target.until(lambda: not run._incomplete(target) and not run.unsettled(target), timeout_s=2 * STEP_S)
        await target.until(self._is_stable, timeout_s=STEP_S)
        async with self._step("reading"):
            history.contents = {place: await self._reader.read_all(place) for place in places_of(target)}
            offsets = {}
            for group in (*writers.GROUPS, "g-shop"):
                found = await insist(lambda: self._link.admin.list_consumer_group_offsets(group))  # noqa: B023
                offsets |= {(group, tuple(place)): each.offset for place, each in found.items()}
            history.group_offsets = offsets
            await run.read_replicas(target)

    def _is_stable(self) -> bool:
        replicas = [each for node in self.sites.target.nodes.values() for each in node.partitions()]
        return all(each.last_stable_offset == each.log.log_end_offset for each in replicas)
