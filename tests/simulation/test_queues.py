"""The scenario `queues`, and a queue in a tiered log, a standby, a restore and a filling disk."""

from __future__ import annotations

import asyncio

import pytest

from raftkafka.client import TopicPartition
from raftkafka.model.api.links import LinkSettings
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.risks import Action
from tests.simulation.queues.mutations import HUNTS
from tests.simulation.queues.queue import CONFIGS, GROUPS, PARTITIONS, TOPIC, Queue
from tests.simulation.queues.scenario import SCENARIO
from tests.simulation.run import until_none
from tests.simulation.schedules.site import Site
from tests.simulation.schedules.stories import Story, WithBackup, cluster, scenario_of
from tests.simulation.weeks.calendar import DAY_MS

JOBS = 12
"""Of each partition. Three fill a segment."""
MONTH_MS = 30 * DAY_MS


@pytest.mark.parametrize("seed", [1, *[pytest.param(each, marks=pytest.mark.nightly) for each in range(2, 6)]])
def test_a_seed_breaks_nothing(seed: int) -> None:
    outcome = SCENARIO.simulate(seed)
    assert not outcome.violations, f"make sim SCENARIO=queues SEED={seed}: {outcome.violations}"
    assert outcome.actions["records past retention"]


def test_a_deliberate_bug_is_found() -> None:
    assert HUNTS.detect("hold_only_on_the_leader", faults_s=1.0).seeds is not None


def tell(story, *, kind=Story, nodes=1, set_up=lambda _: None):
    def create(self, run):
        kind.__init__(self, run)
        set_up(self)

    told = type("Told", (kind,), {"tell": story, "__init__": create})
    assert scenario_of(told, nodes=nodes).simulate(1).violations == []


async def filled(site, **configs) -> Queue:
    await site.create(TOPIC, CONFIGS | configs, partitions=PARTITIONS)
    queue = Queue(site.world, site.new_random())
    await queue.write(jobs=JOBS * PARTITIONS)
    return queue


async def finish_below(site, offset, groups=GROUPS):
    starts = {TopicPartition(TOPIC, index): offset for index in range(PARTITIONS)}
    for group in groups:
        await site.administer(lambda admin, group=group: admin.alter_share_group_offsets(group, starts))


async def starts_after_a_month(site) -> set[int]:
    """Of all replicas."""
    for _ in range(2):
        await site.calendar.let_pass(MONTH_MS)
        await asyncio.sleep(2)
    return {each.earliest_offset for each in site.replicas(TOPIC)}


def test_idle_followers_delete_what_their_leader_has_deleted():
    async def story(self):
        await filled(self.site)
        await finish_below(self.site, 7)
        assert await starts_after_a_month(self.site) == {6}
        await finish_below(self.site, JOBS)
        await starts_after_a_month(self.site)
        assert [each.log.size_bytes for each in self.site.replicas(TOPIC)] == [0] * 3 * PARTITIONS

    tell(story, nodes=3)


def test_unfinished_jobs_of_a_tiered_queue_leave_the_disk_and_are_delivered_from_the_store():
    async def story(self):
        # The leader of a tiered log takes the site's months for a wrong clock.
        tiered = {"remote.storage.enable": "true", "local.retention.ms": "1", "retention.ms": "1000"}
        queue = await filled(self.site, **tiered)
        assert await starts_after_a_month(self.site) == {0}
        assert all(each.log.log_start_offset for each in queue.replicas())
        await finish_below(self.site, JOBS, groups=GROUPS[:1])
        await finish_below(self.site, 7, groups=GROUPS[1:])
        assert await starts_after_a_month(self.site) == {6}
        working = asyncio.create_task(queue.work(GROUPS[1]))
        await until_none(
            self.world, lambda: len(queue.accepted[GROUPS[1]]) < (JOBS - 7) * PARTITIONS, "jobs are missing"
        )
        await asyncio.sleep(1)
        working.cancel()
        assert await starts_after_a_month(self.site) == {JOBS}

    tell(story, kind=WithBackup)


def test_a_restored_queue_keeps_what_was_unfinished_at_the_restore_point():
    async def story(self):
        queue = await filled(self.site)
        await finish_below(self.site, 7)
        await self.save()
        await self.delete(TOPIC)
        await self.restore(TOPIC)
        assert max(await starts_after_a_month(self.site)) <= 7
        working = [asyncio.create_task(queue.work(each)) for each in GROUPS]
        await asyncio.sleep(10)
        for task in working:
            task.cancel()
        assert [{offset for _, offset in queue.accepted[each]} for each in GROUPS] == [set(range(7, JOBS))] * 2
        assert min(await starts_after_a_month(self.site)) >= JOBS

    tell(story, kind=WithBackup)


@pytest.mark.parametrize(("groups", "start"), [(GROUPS, 9), (GROUPS[:1], 6)])
def test_a_standby_deletes_what_its_source_has_deleted_and_keeps_the_jobs_after_a_promotion(groups, start):
    def set_up(self):
        world = cluster(self.run.seed + 1, nodes=1, prefix="standby", beside=self.world)
        self.last = Site(world, self.new_random(), self.actions, first=self.site)

    async def story(self):
        source, standby = self.site, self.last
        await filled(source)
        link = LinkSettings(bootstrap_servers=self.world.bootstrap, topics=(TOPIC,), groups=groups)
        await standby.administer(lambda admin: admin.create_link("east", link))
        assert await starts_after_a_month(standby) == {0}
        await finish_below(source, 7)
        assert await starts_after_a_month(standby) == {6}
        await finish_below(source, 10)
        await asyncio.sleep(5)
        self.world.kill(1)
        await standby.administer(lambda admin: admin.promote_link("east", force=True))
        await asyncio.sleep(5)
        assert await starts_after_a_month(standby) == {start}

    tell(story, set_up=set_up)


def test_the_backlog_on_a_followers_small_disk_is_a_risk_until_it_is_finished():
    async def story(self):
        queue = await filled(self.site)
        await finish_below(self.site, JOBS, groups=GROUPS[:1])
        follower = next(
            each
            for each in queue.replicas()
            if not any(it.is_leader for it in queue.replicas() if it.node_id == each.node_id)
        )
        follower.space.room = lambda: DiskRoom(capacity_bytes=20_000, free_bytes=5_000, log_bytes=0)

        async def risks():
            await self.site.calendar.let_pass(60_000)
            described = await self.site.administer(lambda admin: admin.describe_risks())
            return [each for each in described.risks if each.action is Action.REDUCE_BACKLOG]

        (risk,) = await risks()
        assert risk.waits_for == (follower.node_id,)
        assert f"{TOPIC}-0 keeps 3.2 KiB for share group slow" in risk.detail
        await finish_below(self.site, JOBS // 2, groups=GROUPS[1:])
        assert await risks() == []

    tell(story, nodes=3)
