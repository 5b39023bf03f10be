"""The work that goes on at the active sites: a producer for each, and the changes of rights."""

from __future__ import annotations

import asyncio
import contextlib
from collections.abc import Awaitable, Callable
from functools import partial
from random import Random
from typing import Final

from tests.simulation.links.sites import places_of
from tests.simulation.links.writers import Idempotent
from tests.simulation.standby.sites import Site, Sites
from tests.simulation.standby.warden import Warden

WRITE_PAUSE_S: Final = 3.0


class Load:
    """`topics` has the topic of each active site."""

    def __init__(self, sites: Sites, warden: Warden, topics: dict[Site, str], random: Random) -> None:
        self.topics = topics
        self.records = 0
        self._sites = sites
        self._warden = warden
        self._random = random
        self._producers: dict[Site, Idempotent] = {}
        self._tasks: list[asyncio.Task[None]] = []
        self._stopped = asyncio.Event()
        self._stopped.set()
        self._change_pause_s = random.choice([0.3, 0.7, 1.5])

    def move(self, active: Site) -> None:
        """The applications start again at the other site."""
        self.topics = dict.fromkeys([active], *self.topics.values())
        self._producers.clear()

    async def write(self, site: Site, topic: str | None = None) -> None:
        """Write one batch to each partition."""
        if site not in self._producers:
            self._producers[site] = Idempotent(site.world, Random(self._random.getrandbits(64)), site.name)
        await self._producers[site].init()
        for place in places_of(site.world, topic or self.topics[site]):
            code, written = await self._producers[site].write(place)
            self.records += 0 if code else len(written.values)

    def start(self) -> None:
        if self._stopped.is_set():
            self._stopped.clear()
            loops = [self._repeat(partial(self.write, each), WRITE_PAUSE_S) for each in self.topics]
            loops.append(self._repeat(self._warden.change_one, self._change_pause_s))
            self._tasks = [self._sites.run.client(each) for each in loops]

    async def stop(self) -> None:
        """Wait until all that was begun is acknowledged."""
        self._stopped.set()
        await asyncio.gather(*self._tasks)

    def abandon(self) -> None:
        self._stopped.set()
        while self._tasks:
            self._tasks.pop().cancel()

    async def _repeat(self, work: Callable[[], Awaitable[None]], pause_s: float) -> None:
        while not self._stopped.is_set():
            await work()
            with contextlib.suppress(TimeoutError):
                async with asyncio.timeout(self._random.expovariate(1 / pause_s)):
                    await self._stopped.wait()
