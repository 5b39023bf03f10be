"""Asks for the status of each link, and notes beside it what is true: the committed ends of both logs."""

from __future__ import annotations

import asyncio
from collections import defaultdict, deque
from dataclasses import dataclass, field
from random import Random
from typing import Final

from raftkafka.model.api.links import DescribedLink, LinkState, MirrorState
from tests.simulation.links.history import Place
from tests.simulation.links.sites import places_of
from tests.simulation.standby.history import Alarm, Sight
from tests.simulation.standby.sites import Link, Sites
from tests.simulation.standby.warden import Warden
from tests.simulation.world import World

SAMPLE_S: Final = 0.5
CAUGHT_UP_S: Final = 5.0
"""A link whose records take longer is not calm."""


@dataclass
class _Copy:
    end: int = -1
    moved_at: float = 0.0
    missing: deque[tuple[float, int]] = field(default_factory=deque)
    """The ends of the source that the copy has not reached, each with the time when it was first seen."""


def _end(world: World, place: Place) -> int:
    if (topic := world.newest_image.topic_by_name(place[0])) is None:
        return 0
    key = topic.topic_id, place[1]
    replicas = [each for node in world.nodes.values() for each in node.partitions() if each.topic_partition == key]
    return max([world.committed.get(key, 0), *[each.high_watermark for each in replicas]])


class Watch:
    def __init__(self, sites: Sites, warden: Warden, random: Random) -> None:
        self._sites = sites
        self._warden = warden
        self._random = random
        self._copies: dict[str, dict[Place, _Copy]] = defaultdict(dict)
        self._lagged_at = 0.0

    async def keep_sampling(self) -> None:
        while True:
            for link in self._sites.links:
                self._sample(link)
            await asyncio.sleep(SAMPLE_S)

    async def keep_looking(self) -> None:
        while True:
            await asyncio.sleep(self._random.uniform(2, 6))
            for link in list(self._sites.links):
                await self.look(link)

    def _sample(self, link: Link) -> None:
        now = self._sites.now
        for place in places_of(link.source.world, *link.topics):
            copy = self._copies[link.name].setdefault(place, _Copy())
            if (here := _end(link.target.world, place)) != copy.end:
                copy.end, copy.moved_at = here, now
            there = _end(link.source.world, place)
            if not copy.missing or there > copy.missing[-1][1]:
                copy.missing.append((now, there))
            while copy.missing and copy.missing[0][1] <= here:
                copy.missing.popleft()
            if copy.missing and now - copy.missing[0][0] > CAUGHT_UP_S:
                self._lagged_at = now

    def lacking(self, link: Link) -> list[Place]:
        self._sample(link)
        return [place for place, copy in self._copies[link.name].items() if copy.missing]

    def alarms(self, status: DescribedLink) -> list[str]:
        problems = [*status.problems, *[f"{each.name}: {each.problem}" for each in status.topics if each.problem]]
        return [each for each in problems if not self._warden.is_justified(each)]

    async def look(self, link: Link) -> DescribedLink | None:
        """None if the target does not answer, or the link's promotion has begun."""
        sites, asked_at = self._sites, self._sites.now
        found = await sites.attempt(link.target.admin.describe_links(link.name, include_partitions=True))
        if found is None or link not in sites.links:
            return None
        [status] = found
        self._warden.read([*status.problems, *status.notes])
        self._sample(link)
        for place, copy in self._copies[link.name].items():
            since = copy.missing[0][0] if copy.missing else asked_at
            waits = asked_at - since, asked_at - max(since, copy.moved_at)
            sight = Sight(asked_at, link.name, place, *waits, *self._told(status, place))
            sites.history.sights.append(sight)
            sites.east.world.tell(str(sight))
        calm_s = 0.0 if sites.calm_since is None else asked_at - max(sites.calm_since, self._lagged_at)
        sites.history.alarms += [Alarm(asked_at, link.name, calm_s, each) for each in self.alarms(status)]
        return status

    def _told(self, status: DescribedLink, place: Place) -> tuple[int, str | None]:
        """The lag and the reason. A problem with a right explains no standstill."""
        reasons = [each for each in status.problems if not self._warden.is_about_rights(each)]
        reasons += ["the link is paused"] * (status.state is LinkState.PAUSED)
        lag = status.lag
        for topic in status.topics:
            if topic.name == place[0]:
                reasons = [topic.problem or "", "it is stopped" * (topic.state is MirrorState.STOPPED), *reasons]
                lag = next((each.lag for each in topic.partitions if each.partition == place[1]), topic.lag)
        return lag, next(filter(None, reasons), None)
