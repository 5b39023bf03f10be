"""Creates, pauses, throttles and promotes the link, and repeats every call that has no clear result."""

from __future__ import annotations

import asyncio
import contextlib
from dataclasses import replace
from random import Random
from typing import Final

from raftkafka.metadata.links import MISSES_TOMBSTONES
from raftkafka.model.api.links import (
    DescribedLink,
    LinkSettings,
    LinkState,
    MirrorState,
    PromoteLink,
    PromoteLinkResponse,
)
from raftkafka.model.errors import RaftKafkaError
from tests.simulation.links.history import Promotion
from tests.simulation.links.sites import LINK, Sites, admin_of, insist, places_of
from tests.simulation.transactions.client import Kind, Links

WAIT_MS: Final = 1_000


class LinkOperator:
    def __init__(self, sites: Sites, random: Random) -> None:
        self._sites = sites
        self._random = random
        self._settings = LinkSettings(bootstrap_servers=sites.source.bootstrap)
        self._links = Links(sites.target, Kind(False, 2), random)
        self.admin = admin_of(sites.target, random)

    async def create(self) -> None:
        await self.admin.start()
        await insist(lambda: self.admin.create_link(LINK, self._settings))
        self._sites.did("links created")

    async def meddle(self, until: float) -> None:
        """Pause or throttle the link for a while, so that it falls behind."""
        sites, random = self._sites, self._random
        while (left_s := until - sites.now) > (pause_s := random.expovariate(0.6)):
            await asyncio.sleep(pause_s)
            with contextlib.suppress(RaftKafkaError):
                if random.random() < 0.5:
                    sites.did("pauses")
                    await self.admin.pause_link(LINK)
                else:
                    sites.did("throttles")
                    slow = replace(self._settings, throttled_rate=random.choice([200, 1_000]))
                    await self.admin.alter_link(LINK, settings=slow)
            await asyncio.sleep(min(random.uniform(0.1, 1.5), left_s - pause_s))
            if sites.now < until or random.random() < 0.5:
                await insist(self.release)

    async def release(self) -> DescribedLink:
        """Undo a pause and a throttle. Their requests may arrive late. Raises RaftKafkaError."""
        [link] = await self.admin.describe_links(LINK, include_partitions=True)
        if link.state is LinkState.PAUSED:
            await self.admin.resume_link(LINK)
        if link.settings.throttled_rate and link.state is not LinkState.PROMOTED:
            await self.admin.alter_link(LINK, settings=self._settings)
        return link

    async def promote(self, topics: tuple[str, ...] = (), *, force: bool = False) -> None:
        """Without `force`, only the topics that have stopped or may miss tombstones are promoted by force."""
        sites = self._sites
        request = PromoteLink(
            name=LINK, topics=topics, force=force, quiet_ms=self._random.choice([0, 200, 1_000]), wait_ms=WAIT_MS
        )
        sites.source.tell(f"the operator asks for {request}")
        asked_at = sites.now
        before = {name for name, _ in places_of(sites.target) if sites.state_of(name) is MirrorState.PROMOTED}
        while (answer := await self._ask(request)) is None or answer.error_code or answer.waiting_for:
            sites.source.tell(f"the promotion is not done: {answer}")
            if not force:
                before |= await self._clear_the_way(topics)
            await asyncio.sleep(0.1)
        names = tuple([name for name in topics or dict(places_of(sites.target)) if name not in before])
        sites.history.promotions.append(Promotion(asked_at, names, force, answer.partitions))
        sites.did(f"{'forced' if force else 'clean'} promotions of {'a topic' if topics else 'the link'}", str(answer))

    async def _ask(self, request: PromoteLink) -> PromoteLinkResponse | None:
        with contextlib.suppress(RaftKafkaError):
            return await self._links.ask(self._links.any_node(), request, timeout_s=WAIT_MS / 1_000 + 3)
        return None

    async def _clear_the_way(self, topics: tuple[str, ...]) -> set[str]:
        """Return the topics that had to be promoted by force."""
        try:
            link = await self.release()
        except RaftKafkaError:
            return set()
        stopped = {each.name for each in link.topics if each.state is MirrorState.STOPPED}
        stopped |= {
            each.name
            for each in link.topics
            if each.state is MirrorState.COPYING and MISSES_TOMBSTONES in (each.problem or "")
        }
        stopped &= set(topics or stopped)
        if stopped:
            await self.promote(tuple(sorted(stopped)), force=True)
        return stopped
