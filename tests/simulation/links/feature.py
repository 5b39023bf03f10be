"""A link from the run's cluster to a second one: the clients of both, the target's faults, and the checks L1 to L10."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Callable, Coroutine, Iterable
from typing import Any, Final

from raftkafka.model.api.links import MirrorState
from raftkafka.model.errors import ErrorCode
from raftkafka.model.topics import INTERNAL_TOPICS, OFFSETS_TOPIC
from tests.simulation import health
from tests.simulation.checkers import catalogue
from tests.simulation.health import HEAL_S
from tests.simulation.links import checks, following, writers
from tests.simulation.links.faults import DESTROY_DATA, SiteFaults
from tests.simulation.links.ledger import Ledger
from tests.simulation.links.lines import commits_of, copied, records_of
from tests.simulation.links.link_operator import LinkOperator
from tests.simulation.links.readers import Reader
from tests.simulation.links.sites import (
    EVENTS,
    FRAIL,
    LEDGER,
    LINK,
    Plot,
    Sites,
    insist,
    make_world,
    places_of,
)
from tests.simulation.links.source_operator import SourceOperator
from tests.simulation.links.writers import OF_TARGET, Idempotent
from tests.simulation.run import Feature, Run, StuckError, Tally
from tests.simulation.storm import form
from tests.simulation.world import World

STEP_S: Final = HEAL_S
"""L10: without faults, each step of a run ends within this time."""
COMPACTION_S: Final = 4.0
"""Enough for the rounds of the cleaner that remove a transaction and then its marker."""
OF_A_CLUSTER: Final = ("I2", "I3", "I4", "I5", "I13", "I15", "I16", "I17 bounds", "I19")
"""The invariants whose checkers need no particular workload."""


class Link(Feature):
    """A subclass promotes the link before `finish`. With `runs_source`, this feature also starts and hits the source."""

    runs_source = False
    foreign_faults: tuple[str, ...] = ()
    """Those that only another feature can inject."""

    def __init__(self, run: Run, plot: Plot) -> None:
        super().__init__(run)
        source, target = self.world, make_world(run.seed, plot, beside=self.world)
        self.sites = sites = Sites(source=source, target=target, plot=plot, actions=self.actions)
        source.tell(str(plot))
        self._source_faults = self._faults(source, target)
        self._target_faults = self._faults(target, source)
        self._sides = [self._source_faults, self._target_faults] if self.runs_source else [self._target_faults]
        self._source = SourceOperator(sites, self._source_faults, self.new_random())
        self._link = LinkOperator(sites, self.new_random())
        self._reader = Reader(sites, self.new_random())
        self._storms: dict[SiteFaults, asyncio.Task[None]] = {}
        self._of_source: list[asyncio.Task[None]] = []
        self._is_over = False
        run.observers.append(Ledger(sites).copying())

    def _faults(self, world: World, other: World) -> SiteFaults:
        without = self.run.without + self.foreign_faults
        if len(world.nodes) == 1 or self.sites.plot.doomed == FRAIL:
            without += DESTROY_DATA
        return SiteFaults(world, other, self.new_random(), names=self.run.faults, without=without)

    async def boot(self) -> None:
        await self.run.client(form(*[each.world for each in self._sides]))
        self._supervising = [self.run.client(each.supervise()) for each in self._sides]

    async def start(self) -> None:
        await self.run.client(self._create())

    async def _create(self) -> None:
        async with self._step("the setup"):
            self._own = await self._start_clients()
            await asyncio.sleep(self.random.uniform(0, 0.5))
            if self.random.random() < 0.3:
                await self._source.delete_records()
            self._creating = self.run.client(self._link.create())
            if self.random.random() < 0.8:
                await self._creating

    async def strike(self) -> None:
        sites, random, faults_s = self.sites, self.random, self.run.faults_s
        self._strike(*self._sides)
        until = sites.now + faults_s
        work = [self._source.disturb(until), self._meddle(until)]
        if sites.plot.doomed is not None:
            work.append(self._after(random.uniform(0, faults_s / 2), self._source.rewrite))
        if random.random() < 0.25 and not sites.plot.outlasts_compaction:  # two markers may not fit in a gap
            ghost = writers.transactional(sites, sites.source, self.new_random(), "ghost")
            work.append(self._after(random.uniform(0, faults_s), lambda: writers.abandon(sites, ghost)))
        self._operating = [self.run.client(each) for each in work]

    async def finish(self) -> None:
        await self.run.client(self._take_over())

    async def inspect(self) -> None:
        sites, history = self.sites, self.sites.history
        copies = [lines[0] for (name, _), lines in history.target.items() if lines and name not in INTERNAL_TOPICS]
        sites.actions["records copied"] = sum(len(records_of(copied(each))) for each in copies)
        sites.actions["transactions aborted by force"] = sum(
            each.aborted_transactions for promotion in history.promotions for each in promotion.partitions
        )

    def violations(self) -> list[str]:
        history, source, target = self.sites.history, self.run.history, self.sites.target.history
        history.unexpected += target.unexpected
        source.compacted |= history.compacted
        # A copy also has a gap where the source has deleted records before they were copied. L1 checks such gaps.
        target.compacted |= {*history.compacted, *INTERNAL_TOPICS, *dict(history.deleted_below.keys())}
        if (frail := self.world.newest_image.topic_by_name(FRAIL)) is not None:
            source.members = [each for each in source.members if each.partition[0] != frail.topic_id]
        return checks.violations(history) + catalogue.violations(target, OF_A_CLUSTER)

    def tally(self) -> Tally:
        history = self.sites.history
        return Tally(
            sum(len(each.values) for each in history.written), 0, sum(len(each.records) for each in history.reads)
        )

    @contextlib.asynccontextmanager
    async def _step(self, name: str, details: Callable[[], object] = str) -> AsyncIterator[None]:
        try:
            async with asyncio.timeout(STEP_S):
                yield
        except TimeoutError:
            self.sites.history.behind.append(f"{name} does not end within {STEP_S:g} s without faults {details()}")
            raise StuckError(name) from None

    @staticmethod
    async def _after(delay_s: float, work: Callable[[], Coroutine[Any, Any, None]]) -> None:
        await asyncio.sleep(delay_s)
        await work()

    async def _meddle(self, until: float) -> None:
        await asyncio.shield(self._creating)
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
        theirs, ours = (
            Idempotent(source, self.new_random(), "web"),
            Idempotent(target, self.new_random(), f"{OF_TARGET}-web"),
        )
        shop = writers.transactional(sites, source, self.new_random(), "shop")
        own_shop = writers.transactional(sites, target, self.new_random(), f"{OF_TARGET}-shop")
        await asyncio.gather(self._source.set_up(), shop.init(), own_shop.init())
        await asyncio.gather(theirs.init(), ours.init())
        sites.actions["equal producer ids"] = len(
            {theirs.producer_id, shop.producer[0]} & {ours.producer_id, own_shop.producer[0]}
        )
        self._of_source = [
            self.run.client(writers.produce(sites, theirs, self.new_random())),
            self.run.client(writers.transact(sites, shop)),
            self.run.client(writers.commit(sites, self.new_random())),
        ]
        self.run.client(self._reader.follow())
        self.run.client(self._watch_stops())
        return [
            self.run.client(writers.produce_here(sites, ours, self.new_random(), lambda: self._is_over)),
            self.run.client(writers.transact_here(sites, own_shop, lambda: self._is_over)),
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
            self._storms[faults] = self.run.client(faults.run())

    def _heal(self) -> None:
        for storm in self._storms.values():
            storm.cancel()
        for faults in self._sides:
            faults.heal()

    # Endings

    async def _close(self, topics: Iterable[str]) -> None:
        """Stop the source's clients of these topics, as the runbook demands before a promotion."""
        sites, names = self.sites, set(topics)
        sites.open_topics[:] = [each for each in sites.open_topics if each not in names]
        await sites.source.until(lambda: not any(sites.busy[each] for each in names), timeout_s=2 * STEP_S)

    async def _catch_up(self) -> None:
        sites, lacking = self.sites, ["the source's clients do not stop"]
        self._heal()
        waits_for_settings = self.random.random() < 0.3
        async with self._step("catching up", lambda: lacking):
            await asyncio.gather(*self._operating)
            await self._close(sites.open_topics)
            while lacking:
                await asyncio.sleep(0.3)
                lacking = list(following.lacking(sites, await insist(self._link.release)))
                lacking += following.unlike_settings(sites) if waits_for_settings else ()
            await self._source.change_settings()

    async def _promote(self) -> None:
        sites = self.sites
        await asyncio.gather(*self._operating)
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

    async def _under_faults(self, promotion: Coroutine[Any, Any, None]) -> None:
        promoting = self.run.client(promotion)
        await asyncio.sleep(self.random.uniform(0.5, 2.0))
        self._heal()
        async with self._step("the promotion"):
            await promoting

    async def _until_copying(self) -> None:
        await self._creating
        await self.sites.target.until(lambda: bool(places_of(self.sites.target, EVENTS)), timeout_s=2 * STEP_S)

    async def _take_over(self) -> None:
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
            newcomer = Idempotent(target, self.new_random(), f"{OF_TARGET}-new")
            await newcomer.init()
            history.new_producer_ids.append(newcomer.producer_id)
            for place in places_of(target):
                while await writers.write_here(sites, newcomer, place) is ErrorCode.POLICY_VIOLATION:
                    await asyncio.sleep(0.1)  # this leader has not applied the promotion yet
            await asyncio.gather(*self._own)
        async with self._step("healing", lambda: health.incomplete(target) + health.unsettled(target)):
            await target.until(
                lambda: not health.incomplete(target) and not health.unsettled(target), timeout_s=2 * STEP_S
            )
        await target.until(self._is_stable, timeout_s=STEP_S)
        async with self._step("reading"):
            history.contents = {place: await self._reader.read_all(place) for place in places_of(target)}
            offsets = {}
            others = [each.group for line in history.source[OFFSETS_TOPIC, 0] for each in commits_of(line)]
            for group in dict.fromkeys([*writers.GROUPS, "g-shop", *others]):
                found = await insist(lambda: self._link.admin.list_consumer_group_offsets(group))  # noqa: B023
                offsets |= {(group, tuple(place)): each.offset for place, each in found.items()}
            history.group_offsets = offsets
            await health.read_replicas(target)

    def _is_stable(self) -> bool:
        replicas = [each for node in self.sites.target.nodes.values() for each in node.partitions()]
        return all(each.last_stable_offset == each.log.log_end_offset for each in replicas)
