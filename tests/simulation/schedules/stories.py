"""Stories of a standby and of a backup. The checks of the scenario `schedules` judge them."""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from functools import partial
from random import Random
from typing import Any, Final
from unittest.mock import patch

from raftkafka.client import NewTopic
from raftkafka.model.api.backup_steps import CutLogs, CutStep
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.schedules import TARGET_CONFIG
from raftkafka.services.backup.controller.restore import Restorer
from raftkafka.services.backup.leader.consistent_cut import Cutter
from tests.simulation.observers import replaced_on
from tests.simulation.run import Run, Scenario, configure, until_none
from tests.simulation.schedules.clients import Writer, until_written
from tests.simulation.schedules.scenario import Judged
from tests.simulation.schedules.site import SCHEDULE, TARGET, Site
from tests.simulation.storm import form
from tests.simulation.tiers.store import Bucket, SimStore
from tests.simulation.weeks.calendar import HOUR_MS
from tests.simulation.world import World

ENOUGH_S: Final = 3.0
"""A leader that may deliver does so within this time."""
SCHEDULE_CONFIGS: Final = {TARGET_CONFIG: TARGET}


class Story(Judged):
    """In the end, each record must be in the target of `last`."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self.last = self.site
        self.writer = Writer(self.site, self.new_random())

    async def boot(self) -> None:
        await form(self.world, *self.world.neighbors)

    async def strike(self) -> None:
        await self.run.client(self.tell())
        await asyncio.sleep(ENOUGH_S)
        await self.last.read_target()

    async def tell(self) -> None:
        raise NotImplementedError

    async def create_topics(self, *, schedule_on: tuple[int, ...] = (1,), target_on: tuple[int, ...] = (1,)) -> None:
        topics = [
            NewTopic(name=TARGET, assignments=((0, target_on),)),
            NewTopic(name=SCHEDULE, assignments=((0, schedule_on),), configs=tuple(SCHEDULE_CONFIGS.items())),
        ]
        await self.site.administer(lambda admin: admin.create_topics(topics))


def cluster(seed: int, *, nodes: int, **named: Any) -> World:
    world = World(seed=seed, nodes=nodes, **named)
    world.look_interval_s = 5.0
    configure(world.nodes.values(), "log", min_insync_replicas=1)
    return world


def scenario_of(story: Callable[[Run], Story], *, nodes: int = 1) -> Scenario:
    def shape(seed: int, random: Random) -> World:
        return cluster(seed, nodes=nodes)

    return Scenario(shape=shape, features=(story,), faults_s=0.0, invariants=("I17",))


class Standby(Story):
    """The source is lost before a record is due. The standby has a target of its own, which would take the record."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        standby = cluster(run.seed + 1, nodes=1, prefix="standby", beside=self.world)
        self.last = Site(standby, self.new_random(), self.actions, first=self.site)
        run.observers.append(self.last.watching())

    async def tell(self) -> None:
        standby = self.last
        await self.create_topics()
        await standby.create(TARGET, {})
        await until_written(self.writer, HOUR_MS)
        link = LinkSettings(bootstrap_servers=self.world.bootstrap, topics=(SCHEDULE,))
        await standby.administer(lambda admin: admin.create_link("east", link))

        def lacks_record() -> bool:
            return not any(each.high_watermark for each in standby.replicas(SCHEDULE))

        await until_none(self.world, lacks_record, "the link does not copy the schedule")
        self.world.kill(1)
        standby.calendar.advance(2 * HOUR_MS)
        await asyncio.sleep(ENOUGH_S)
        await standby.administer(lambda admin: admin.promote_link("east", force=True))


class WithBackup(Story):
    def __init__(self, run: Run) -> None:
        super().__init__(run)
        bucket, nodes = Bucket(self.world, self.new_random()), self.world.nodes.values()
        configure(nodes, "object_store", url="file:///simulated", backup_enable=True, backup_interval_ms=24 * HOUR_MS)
        for node in nodes:
            node.object_store = SimStore(bucket, node.host)

    async def save(self) -> None:
        await self.site.administer(lambda admin: admin.save_backup())

    async def restore(self, topic: str) -> None:
        async def restore(admin: Any) -> None:
            await admin.wait_for_restore(await admin.restore_backup(topic=topic, new_name=topic))

        await self.site.administer(restore)

    async def delete(self, *topics: str) -> None:
        await self.site.administer(lambda admin: admin.delete_topics(topics))


class UnfinishedRestore(WithBackup):
    """A record becomes due after a restore has filled its schedule, and before the restore's last step."""

    async def tell(self) -> None:
        finish = Restorer._finish

        async def finish_late(*given: Any) -> None:
            self.site.calendar.advance(2 * HOUR_MS)
            await asyncio.sleep(ENOUGH_S)
            await finish(*given)

        await self.create_topics()
        await until_written(self.writer, HOUR_MS)
        await self.save()
        await self.delete(SCHEDULE)
        with patch.object(Restorer, "_finish", finish_late):
            await self.restore(SCHEDULE)


class DeliveryWithinCut(WithBackup):
    """A record is delivered after the target's leader has noted its ends, and before the schedule's leader has."""

    async def tell(self) -> None:
        await self.create_topics(schedule_on=(1,), target_on=(2,))
        await self.save()
        sent = await until_written(self.writer, HOUR_MS)

        async def step(original: Any, cutter: Cutter, request: CutLogs) -> Any:
            if request.step is CutStep.LOGS and not sent.appends:
                await asyncio.sleep(0.01)
                self.site.calendar.advance(2 * HOUR_MS)
                await until_none(self.world, lambda: not sent.appends, "the record is not delivered")
                await asyncio.sleep(0.05)
            return await original(cutter, request)

        with replaced_on({"node1"}, Cutter, "step", lambda original: partial(step, original)):
            await self.save()
        await self.delete(SCHEDULE, TARGET)
        await self.restore(TARGET)
        await self.restore(SCHEDULE)


STANDBY: Final = scenario_of(Standby)
UNFINISHED_RESTORE: Final = scenario_of(UnfinishedRestore)
DELIVERY_WITHIN_CUT: Final = scenario_of(DeliveryWithinCut, nodes=2)
