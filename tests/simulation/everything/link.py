"""A link whose source belongs to other features, and stays up for their checks."""

from __future__ import annotations

import asyncio

from raftkafka.client import Admin, TopicPartition
from raftkafka.model.errors import ErrorCode
from tests.simulation.links.feature import Link
from tests.simulation.links.history import Ending
from tests.simulation.links.sites import SCRATCH, Plot, insist
from tests.simulation.run import Run
from tests.simulation.shares.queue import GROUP
from tests.simulation.tiers import faults as of_tiers
from tests.simulation.upkeep.faults import LASTING


class LinkFromBusySource(Link):
    """A promotion by force comes while the source's clients are at work, and a clean one after they have finished."""

    foreign_faults = (*LASTING, "no_majority", *of_tiers.NAMES)

    def __init__(self, run: Run) -> None:
        plot = Plot(
            source_nodes=len(run.world.nodes),
            target_nodes=run.choices.choice([1, 1, 3]),
            ending=run.choices.choices([Ending.CALM, Ending.HASTY, Ending.FORCED], [2, 2, 1])[0],
            doomed=run.choices.choices([None, SCRATCH], [4, 1])[0],
            has_acls=True,
            compacts_transactions=True,
        )
        super().__init__(run, plot)

    async def calm(self) -> None:
        self._heal()
        self._closing = self.run.client(self._close_source())

    async def _close_source(self) -> None:
        if self.sites.plot.ending is Ending.FORCED:
            await self._until_copying()
            await self._link.promote(force=True)
        await asyncio.gather(*self._operating)
        await self._close(self.sites.open_topics)

    async def stop(self) -> None:
        async with self._step("the work at the source"):
            await self._closing

    async def finish(self) -> None:
        if self.sites.plot.ending is not Ending.FORCED:
            await self.run.client(self._promote_cleanly())
        await super().finish()

    async def _promote_cleanly(self) -> None:
        if self.sites.plot.ending is Ending.CALM:
            await self._catch_up()
        self._strike(*self._sides)
        await self._under_faults(self._promote())
        async with self._step("reading the share group's offsets"):
            there, here = await _start_offsets(self._source.admin), await _start_offsets(self._link.admin)
        self.actions["share start offsets copied"] = len(here)
        if here != there:
            self.sites.history.unlike.append(f"the share group starts at {here}, and at the source at {there}")


async def _start_offsets(admin: Admin) -> dict[TopicPartition, int]:
    found = await insist(lambda: admin.list_share_group_offsets(GROUP), ErrorCode.GROUP_ID_NOT_FOUND)
    return {place: each.start_offset for place, each in (found or {}).items()}
