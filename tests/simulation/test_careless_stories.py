"""What the plan of a restore says after mistakes that few seeds of the scenario `careless` combine with the right time."""

from __future__ import annotations

import asyncio
from dataclasses import replace

import pytest

from tests.simulation.careless import command_line
from tests.simulation.careless.scenario import SCENARIO, Careless, make_world
from tests.simulation.careless.site import ARCHIVE, DAY_MS
from tests.simulation.links.sites import admin_of

pytestmark = pytest.mark.long


def notes_after(tell):
    """`tell` gets the site of one node, and returns the options of the restore."""
    found = []

    class Story(Careless):
        async def boot(self):
            self._site.retention_ms = DAY_MS
            self._site.equip(self.world, self._site.home)
            await super().boot()

        async def strike(self):
            await self.run.client(self._restore())

        async def _restore(self):
            options = await tell(self._site)
            async with admin_of(self.world, self.new_random()) as admin:
                ending = await command_line.restore(admin, ["--topic", ARCHIVE, "--as", "again", *options])
            found.extend(ending.report["notes"])

        async def finish(self): ...

    scenario = replace(SCENARIO, shape=lambda seed, random: make_world(seed, random, nodes=1), features=(Story,))
    assert scenario.simulate(1, faults=("clock_jump",)).violations == []
    return found


@pytest.mark.parametrize("jump_ms", [-60_000, 0, DAY_MS])
def test_a_restore_names_the_topics_whose_points_a_wrong_clock_has_dated(jump_ms):
    async def tell(site):
        site.nodes[0].clock.jumped_ms = jump_ms
        await asyncio.sleep(2.0)
        at_ms = site.world.client_clock.now_ms()
        await asyncio.sleep(0.1)
        site.nodes[0].clock.jumped_ms = 0
        await asyncio.sleep(1.0)
        return ["--at", str(at_ms)]

    notes = [each for each in notes_after(tell) if "later points may have earlier records of archive" in each]
    assert len(notes) == bool(jump_ms)


def test_a_restore_says_that_the_store_lacks_the_newest_points_of_its_cluster():
    async def tell(site):
        older = site.new_store(site.home.objects)
        await asyncio.sleep(5.0)
        await site.restart(site.nodes, older)
        return []

    assert any("it may be an outdated copy" in each for each in notes_after(tell))
