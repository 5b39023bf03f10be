"""The operator's steps from ops/runbooks/standby-site.md. Each repeats its commands until they have a clear result."""

from __future__ import annotations

import asyncio
from collections.abc import Coroutine
from itertools import count
from random import Random
from typing import Any, Final

from raftkafka.model.api.links import DescribedLink, LinkSettings, LinkState, MirrorState, PromoteLinkResponse
from raftkafka.model.errors import ErrorCode
from tests.simulation.links.sites import insist, places_of
from tests.simulation.standby.load import Load
from tests.simulation.standby.sites import STEP_S, Link, Site, Sites
from tests.simulation.standby.warden import Warden
from tests.simulation.standby.watch import Watch

E = ErrorCode
DRAIN_S: Final = 2.0
"""Once the sites are whole, a request that a fault has held up arrives within this time."""


class Runbook:
    def __init__(self, sites: Sites, warden: Warden, watch: Watch, load: Load, random: Random) -> None:
        self._sites = sites
        self._warden = warden
        self._watch = watch
        self._load = load
        self._random = random
        self._numbers = count(1)

    async def _under_faults(self, name: str, work: Coroutine[Any, Any, None]) -> None:
        """The faults end after a while, and the work must then end too."""
        sites = self._sites
        if self._random.random() < 0.7:
            sites.strike()
        working = sites.run.client(work)
        await asyncio.wait([working], timeout=sites.run.faults_s)
        if not working.done():
            sites.heal()
            async with sites.step(name):
                await working
        working.result()

    async def link(self, source: Site, target: Site, *patterns: str) -> Link:
        settings = LinkSettings(bootstrap_servers=source.world.bootstrap, topics=patterns or (".*",))
        link = Link(f"link{next(self._numbers)}", source, target, (self._load.topics[source],), settings)
        await self._sites.recover()
        async with self._sites.step("the check"):
            await self._sites.insist(lambda: self._clear_the_way(link))
        await self._under_faults("the creation of a link", self._create(link))
        return link

    async def _clear_the_way(self, link: Link) -> bool | None:
        """Check the source, and delete the topics that have diverged. None if the check must be repeated."""
        admin = link.target.admin
        findings = (await admin.check_link(link.settings, name=link.name)).findings
        self._warden.read([each.message for each in findings])
        for name in dict(places_of(link.target.world)):
            if any(each.error_code is E.TOPIC_ALREADY_EXISTS and repr(name) in each.message for each in findings):
                await admin.delete_topics([name])
                self._sites.did("diverged topics deleted", name)
        return None if any(each.error_code for each in findings) else True

    async def _create(self, link: Link) -> None:
        sites = self._sites
        while (created := await sites.attempt(link.target.admin.create_link(link.name, link.settings))) is None:
            await sites.attempt(self._clear_the_way(link))
            await asyncio.sleep(0.5)
        self._warden.read([each.message for each in created.findings])
        sites.links.append(link)
        sites.did("links created", f"{link.name} at {link.target.name}")
        while not places_of(link.target.world, *link.topics):
            await asyncio.sleep(0.25)

    async def weather(self) -> None:
        """Faults go on for a while. The operator may pause a link, and a controller may fail."""
        sites, random = self._sites, self._random
        sites.strike()
        self._load.start()
        await asyncio.sleep(first_s := random.uniform(0, sites.run.faults_s))
        if sites.links and random.random() < 0.3:
            link = random.choice(sites.links)
            sites.did("pauses", link.name)
            await sites.attempt(link.target.admin.pause_link(link.name))
        if random.random() < 0.25:
            sites.kill_controller(random.choice(sites.present))
        await asyncio.sleep(sites.run.faults_s - first_s)

    async def _release(self, link: Link, status: DescribedLink) -> None:
        """Undo a pause and a throttle. Their requests may arrive late."""
        if status.state is LinkState.PAUSED:
            await link.target.admin.resume_link(link.name)
        if status.state is not LinkState.PROMOTED and status.settings.throttled_rate:
            await link.target.admin.alter_link(link.name, settings=link.settings)

    async def review(self) -> None:
        """End the faults and the load, wait until the links are in order, and compare the rights of both sites."""
        sites, warden, watch = self._sites, self._warden, self._watch
        await sites.recover()
        async with sites.step("the end of the load"):
            await self._load.stop()
        began = sites.calm_since = sites.now
        await asyncio.sleep(DRAIN_S)
        while True:
            texts, lacking = [], []
            for link in sites.links:
                if (status := await watch.look(link)) is None:
                    lacking.append(f"the status of {link.name}")
                    continue
                await sites.attempt(self._release(link, status))
                texts += [*status.problems, *status.notes]
                lacking += [*map(str, watch.lacking(link)), *watch.alarms(status), *_unfinished(link, status)]
            if (not lacking and warden.is_content(texts)) or sites.now > began + STEP_S:
                break
            await asyncio.sleep(1.5)
        warden.conclude(texts)
        if lacking:
            sites.give_up("catching up", lacking)

    # Promotions

    async def _promote(self, link: Link, *topics: str, force: bool = False) -> None:
        admin, quiet_ms = link.target.admin, self._random.choice([0, 200, 1_000])

        async def promote() -> PromoteLinkResponse:
            if not force:
                await self._release(link, *await admin.describe_links(link.name))
            return await admin.promote_link(link.name, topics, force=force, quiet_ms=quiet_ms, timeout_ms=3_000)

        self._warden.read((await self._sites.insist(promote)).notes)

    async def _take_over(self, link: Link, *, force: bool) -> None:
        sites = self._sites
        await self._load.stop()
        sites.links.remove(link)
        await self._promote(link, force=force)
        sites.did("forced failovers" if force else "planned switches", f"to {link.target.name}")
        self._warden.switched(link.target, by_force=force)
        self._load.move(link.target)
        if self._random.random() < 0.5:
            self._load.start()
        await insist(lambda: link.target.admin.delete_link(link.name), E.RESOURCE_NOT_FOUND)

    async def switch(self, link: Link) -> None:
        await self._under_faults("a planned switch", self._take_over(link, force=False))

    async def fail_over(self, link: Link) -> None:
        """The active site is lost. It returns after the other one has worked for a while."""
        sites, lost, survivor = self._sites, link.source, link.target
        self._load.abandon()
        sites.lose(lost)
        if len(survivor.hosts) > 1 and self._random.random() < 0.5:
            await sites.recover()
            survivor.faults.hold_down(self._random.choice(list(survivor.world.nodes.values())))
            sites.did("failovers with a node down")
        if survivor.world.ready() or (sites.plot.replicas, sites.plot.min_insync_replicas) != (3, 2):
            await self._under_faults("a forced failover", self._take_over(link, force=True))
        else:
            async with sites.step("a forced failover while a node is down"):
                await self._take_over(link, force=True)
        await self.weather()
        lost.is_lost = False
        await sites.recover()
        self._warden.returned(lost)

    async def hand_over(self, link: Link, name: str) -> None:
        """Promote one topic, delete it and create it again."""
        admin = link.target.admin

        async def work() -> None:
            await self._promote(link, name)
            self._sites.run.client(self._guard(link, name))
            await insist(lambda: admin.delete_topics([name]), E.UNKNOWN_TOPIC_OR_PARTITION)
            await asyncio.sleep(self._random.choice([0, 2]))
            await insist(lambda: admin.create_topic(name, num_partitions=1), E.TOPIC_ALREADY_EXISTS)
            self._sites.did("promoted topics created again")

        await self._under_faults("the promotion of a topic", work())

    async def _guard(self, link: Link, name: str) -> None:
        while link.name in (image := link.target.world.newest_image).links:
            if (topic := image.topic_by_name(name)) is not None and topic.is_mirrored:
                self._sites.history.retaken.append(name)
                return
            await asyncio.sleep(0.5)


def _unfinished(link: Link, status: DescribedLink) -> list[str]:
    copying = [each.name for each in status.topics if each.state is MirrorState.COPYING and not each.lag]
    found = [f"{each} is not copied or has a lag" for each in link.topics if each not in copying]
    return found + [f"{link.name} is paused"] * (status.state is LinkState.PAUSED)
