"""Restore points that are saved on request. The cluster's own rounds are an hour apart."""

from __future__ import annotations

import asyncio

from tests.simulation.backup.scenario import make_world
from tests.simulation.backup.source import HOUR_MS, Source
from tests.simulation.run import Scenario, configure
from tests.simulation.test_backup_stories import Story


class RarelySaved(Story):
    def __init__(self, run):
        super().__init__(run)
        configure(self.world.nodes.values(), "object_store", backup_interval_ms=HOUR_MS)
        self.may_cut.set()

    _configs_of = Source._configs_of

    def controller(self):
        return next(key for key, it in self.world.nodes.items() if it.is_ready and it.node.parts.controller.active)

    def last_number(self):
        return self.world.newest_image.backup.saved.number


def violations_of(tell):
    story = type("Told", (RarelySaved,), {"tell": staticmethod(tell)})
    return Scenario(shape=make_world, features=(story,), faults_s=0.0, invariants=("I17",)).simulate(1).violations


def test_many_callers_share_rounds_and_a_call_survives_a_failover():
    async def tell(story):
        await story._admin.save_backup()
        before = story.last_number()
        await asyncio.gather(*[story._admin.save_backup() for _ in range(10)])
        assert before < story.last_number() <= before + 2

        await story.write(b"key", b"value")
        story.may_save.clear()
        story.is_saving.clear()
        saving = asyncio.ensure_future(story._admin.save_backup())
        await story.is_saving.wait()
        story.world.kill(story.controller())
        story.may_save.set()
        point = await saving
        assert point.time_ms == story.world.newest_image.backup.saved.complete_ms
        assert story.table()[b"key"] == b"value"

    assert violations_of(tell) == []
