"""Orders of events that few seeds of the scenario `backup` reach. Its checks judge the points."""

from __future__ import annotations

import asyncio
from dataclasses import replace

from raftkafka.services.backup.leader import compaction_brake
from raftkafka.storage.backup import kept_points as thinning
from tests.simulation.backup.clients import STATES, Transactor
from tests.simulation.backup.scenario import make_world
from tests.simulation.backup.source import HOUR_MS
from tests.simulation.run import Scenario
from tests.simulation.stories.backup_source import Story


def violations_of(tell):
    story = type("Told", (Story,), {"tell": staticmethod(tell)})
    return Scenario(shape=make_world, features=(story,), faults_s=0.0, invariants=("I17",)).simulate(1).violations


def test_a_transaction_that_commits_after_the_cut_supersedes_no_value_before_that_is_saved():
    async def tell(story):
        client = Transactor(story.world, story.new_random(), "shop", 2)
        client.topic, client.keys, client._has_asked = STATES, 1, True
        await client.init()
        await story.write(b"0", b"old")
        await story.roll()
        await client._write(0, b"shop/0/0<")
        await story.roll()
        story.may_save.clear()
        story.may_cut.set()
        await story.is_saving.wait()
        await client._end(0, [], commits=True, offset=False)
        await asyncio.sleep(1.0)
        story.may_save.set()
        assert await story.world.until(lambda: story.world.newest_image.backup.saved.complete_ms, timeout_s=10)
        assert story.table()[b"0"] == b"old"

    assert violations_of(tell) == []


def test_a_leader_that_has_replicated_a_compacted_log_does_not_hide_a_deletion(monkeypatch):
    monkeypatch.setattr(compaction_brake, "BRAKE_S", 0.0)

    async def tell(story):
        world, (leader, heir, _) = story.world, story.partition().replicas
        world.kill(heir)
        await story.write(b"gone", b"value")
        story.may_cut.set()
        await story._next_point()
        story.may_cut.clear()
        assert b"gone" in story.table()
        await asyncio.sleep(2.0)
        await story.write(b"gone", None)
        for _ in range(3):
            await story.roll()
            await asyncio.sleep(0.5)
        settings = world.nodes[heir].settings
        world.nodes[heir].settings = replace(settings, log=replace(settings.log, cleaner_backoff_ms=HOUR_MS))
        world.boot(heir)
        assert await world.until(lambda: heir in story.partition().isr, timeout_s=10)
        world.kill(leader)
        assert await world.until(lambda: story.partition().leader == heir, timeout_s=10)
        story.may_cut.set()
        await story._next_point()
        assert b"gone" not in story.table()

    assert violations_of(tell) == []


def test_a_point_that_a_new_controller_cannot_read_stays_in_the_backup():
    async def tell(story):
        thinning.SPACING = 60  # the run restores it
        story.may_cut.set()
        for _ in range(2):
            await story._next_point()
        before = story.audit.kept
        story.bucket.hidden.add(before[-1])
        story.world.kill(next(key for key, it in story.world.nodes.items() if it.node.parts.controller.active))
        await story._next_point()
        assert story.audit.kept[: len(before)] == before

    assert violations_of(tell) == []
