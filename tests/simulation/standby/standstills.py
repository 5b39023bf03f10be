"""Makes a link stand still with a lag for more than a minute, by one of many causes."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from random import Random
from typing import Any, Final
from unittest.mock import patch

from raftkafka.adapters.source.connection import _THROTTLE_S_MAX
from raftkafka.adapters.source.fetching import SessionStream
from tests.simulation.links.sites import insist
from tests.simulation.standby.checks import CALM_S, STILL_S
from tests.simulation.standby.load import Load
from tests.simulation.standby.rights import quota_of, value_at
from tests.simulation.standby.sites import Link, Site, Sites
from tests.simulation.world import SimNode
from tests.support.simulated.loop import OWNER

LONGEST_S: Final = STILL_S + 25
IDLE: Final = "idle"
"""No cause: a healthy link rests or trickles for so long that a false alarm would show."""
ANYWHERE: Final = ("sites_cut", "source_down", "no_records", "hung_fetch", "full_disk", "throttle", "quota", "pause")
AT_THE_TARGET: Final = ("leader_cut_off", "too_few_replicas", "no_leader_here")
"""The target needs three nodes."""
AT_THE_SOURCE: Final = ("source_leader_cut_off", "no_leader_there")


class Standstills:
    """Each cause is a method of its name. It yields once the cause is there; `Sites.heal` undoes network faults."""

    def __init__(self, sites: Sites, load: Load, random: Random) -> None:
        self._sites = sites
        self._load = load
        self._random = random
        self._emptied: list[str] = []
        self._hung: list[str] = []

    @contextlib.contextmanager
    def spoiling_fetches(self) -> Iterator[None]:
        fetch = SessionStream.fetch

        async def spoiled(stream: SessionStream, **named: Any) -> Any:
            received, owner = await fetch(stream, **named), OWNER.get()
            assert owner is not None
            while owner.host in self._hung:
                await asyncio.sleep(1)
            if owner.host not in self._emptied:
                return received
            await asyncio.sleep(named["max_wait_ms"] / 1000)
            return {place: each._replace(records=each.records[:0]) for place, each in received.items()}

        with patch.object(SessionStream, "fetch", spoiled):
            yield

    async def run(self, link: Link, cause: str) -> None:
        """The sites are whole, and the link has caught up."""
        sites, random = self._sites, self._random
        if cause == IDLE:
            for _ in range(writes := random.choice([1, 8])):
                await asyncio.sleep((CALM_S + 15) / writes)
                await self._write(link)
            sites.did("calm periods")
            return
        sites.calm_since, seen = None, len(sites.history.sights)
        sites.east.world.tell(f"== a standstill begins: {cause}")
        async with contextlib.asynccontextmanager(getattr(self, f"_{cause}"))(link):
            writing = sites.run.client(self._keep_writing(link))
            meddling = sites.run.client(self._restart_follower(link, cause))
            if await link.target.world.until(lambda: self._is_seen(link, seen), timeout_s=LONGEST_S):
                sites.did(f"standstills by {cause}")
            meddling.cancel()
        sites.heal()
        async with sites.step("writing after a standstill"):
            await writing

    def _is_seen(self, link: Link, first: int) -> bool:
        latest = self._sites.history.sights[first:][-4:]
        return any(each.link == link.name and each.still_s >= STILL_S for each in latest)

    async def _write(self, link: Link) -> None:
        async with self._sites.step("writing"):
            await self._load.write(link.source)

    async def _keep_writing(self, link: Link) -> None:
        """A fetch that was under way may still bring the first batches."""
        for _ in range(3 * all(each.is_up for each in link.source.world.nodes.values())):
            await self._load.write(link.source)
            await asyncio.sleep(0.7)

    async def _restart_follower(self, link: Link, cause: str) -> None:
        """A standstill must also have a reason under a new controller, and after a change of the link."""
        await asyncio.sleep(self._random.uniform(0, 3 * STILL_S))  # in a third of the standstills
        if cause in ("throttle", "pause") or self._random.random() < 0.5:
            self._sites.kill_controller(link.target)
        else:
            self._sites.did("links altered in a standstill")
            settings = replace(link.settings, excluded_groups=("none",))
            await self._sites.attempt(link.target.admin.alter_link(link.name, settings=settings))

    def _replicas(self, site: Site, link: Link) -> list[SimNode]:
        """Of one partition, with its leader first."""
        topic = site.world.newest_image.topic_by_name(link.topics[0])
        assert topic is not None
        state = self._random.choice(topic.partitions)
        return [site.world.nodes[each] for each in sorted(state.replicas, key=lambda each: each != state.leader)]

    def _sever(self, these: list[str], those: list[str]) -> list[tuple[str, str]]:
        ways = [way for one in these for two in those for way in ((one, two), (two, one))]
        self._sites.east.world.network.sever(ways)
        return ways

    async def _fail_with_a_lag(self, link: Link, nodes: list[SimNode]) -> None:
        ways = self._sever(link.source.hosts, link.target.hosts)
        await self._write(link)
        for node in nodes:
            link.source.faults.hold_down(node)
        link.source.world.network.heal(ways)

    # Causes

    async def _sites_cut(self, link: Link) -> AsyncIterator[None]:
        self._sever(link.source.hosts, link.target.hosts)
        yield

    async def _leader_cut_off(self, link: Link) -> AsyncIterator[None]:
        self._sever([self._replicas(link.target, link)[0].host], link.source.hosts)
        yield

    async def _source_leader_cut_off(self, link: Link) -> AsyncIterator[None]:
        self._sever([self._replicas(link.source, link)[0].host], link.target.hosts)
        yield

    async def _source_down(self, link: Link) -> AsyncIterator[None]:
        await self._fail_with_a_lag(link, list(link.source.world.nodes.values()))
        yield

    async def _no_leader_there(self, link: Link) -> AsyncIterator[None]:
        await self._fail_with_a_lag(link, self._replicas(link.source, link))
        yield

    async def _no_leader_here(self, link: Link) -> AsyncIterator[None]:
        link.target.faults.hold_down(self._replicas(link.target, link)[0])
        yield

    async def _too_few_replicas(self, link: Link) -> AsyncIterator[None]:
        link.target.faults.hold_down(self._replicas(link.target, link)[-1])
        yield

    async def _no_records(self, link: Link) -> AsyncIterator[None]:
        self._emptied = link.target.hosts
        yield
        self._emptied = []

    async def _hung_fetch(self, link: Link) -> AsyncIterator[None]:
        self._hung = link.target.hosts
        yield
        self._hung = []

    async def _full_disk(self, link: Link) -> AsyncIterator[None]:
        for node in link.target.world.nodes.values():
            node.disk_suspect, node.disk.capacity_bytes = True, node.disk.used_bytes
        yield
        for node in link.target.world.nodes.values():
            node.disk.capacity_bytes = 1 << 40

    async def _throttle(self, link: Link) -> AsyncIterator[None]:
        slow = replace(link.settings, throttled_rate=1)
        await self._sites.insist(lambda: link.target.admin.alter_link(link.name, settings=slow))
        yield

    async def _pause(self, link: Link) -> AsyncIterator[None]:
        await self._sites.insist(lambda: link.target.admin.pause_link(link.name))
        yield

    async def _quota(self, link: Link) -> AsyncIterator[None]:
        """The link copies this quota too, so it would also hold up a link in the other direction."""
        quota = quota_of("client-id", "raftkafka-link")
        await insist(lambda: quota.set(link.source.admin, 1))
        yield
        async with self._sites.step("lifting a quota"):
            await insist(lambda: quota.set(link.source.admin, None))
            while value_at(link.target, quota):
                await asyncio.sleep(0.5)
        await asyncio.sleep(_THROTTLE_S_MAX)  # the link keeps the last pause that the source has asked for
