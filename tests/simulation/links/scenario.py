"""One seed: a source under load, a link, faults at both sites and between them, a promotion, and writes at the target."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from random import Random

from tests.simulation.links.feature import OF_A_CLUSTER, Link
from tests.simulation.links.history import Ending
from tests.simulation.links.sites import (
    Plot,
    make_world,
    some_plot,
)
from tests.simulation.run import Scenario
from tests.simulation.storm import DELAYS_S


class Migration(Link):
    """The faults of both clusters go on during the promotion."""

    runs_source = True

    async def boot(self) -> None:
        self.world.network.delay_s = self.random.choice(DELAYS_S)
        await super().boot()

    async def recover(self) -> None:
        await self.run.client(self._end())

    async def _end(self) -> None:
        if self.sites.plot.ending is Ending.CALM:
            await self._catch_up()
            self._strike(*self._sides)
        await self._under_faults(self._force() if self.sites.plot.ending is Ending.FORCED else self._promote())

    async def _force(self) -> None:
        """The source and its clients are gone for good."""
        await self._until_copying()
        for task in (self._supervising[0], *self._operating, *self._of_source, self._storms[self._source_faults]):
            task.cancel()
        self._source_faults.end_site()
        await asyncio.sleep(self.random.choice([0.0, 0.3]))
        await self._link.promote(force=True)


def scenario_of(plot_of: Callable[[int], Plot]) -> Scenario:
    """`plot_of` takes the seed."""
    return Scenario(
        shape=lambda seed, _: make_world(seed, plot_of(seed)),
        features=(lambda run: Migration(run, plot_of(run.seed)),),
        faults_s=3.0,
        invariants=(*OF_A_CLUSTER, "I17"),
    )


SCENARIO = scenario_of(lambda seed: some_plot(Random(seed ^ 0x114C)))
