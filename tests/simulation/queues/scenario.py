"""One seed: records outlive their topic's retention until two share groups have finished them, under all faults.

`python -m tests.simulation --scenario queues` runs many seeds.
"""

from __future__ import annotations

import asyncio
from random import Random
from typing import Final

from raftkafka.settings.values import ShareGroupSettings
from tests.simulation.queues.queue import CONFIGS, PARTITIONS, TOPIC, Queue
from tests.simulation.run import Feature, Run, Scenario, Tally, configure, until_none
from tests.simulation.schedules.site import Site
from tests.simulation.shares import scenario as shares
from tests.simulation.storm import Storm
from tests.simulation.world import World

LEFTOVERS: Final = "leftovers"
"""The rule that every replica deletes the finished records, also while the groups have no members."""
DRAIN_S: Final = 120.0
"""A lock or a request from the time of the faults may take its whole timeout."""
EMPTIED_WITHIN_S: Final = 15.0


def make_world(seed: int, random: Random) -> World:
    world = shares.make_world(seed, random)
    configure(world.nodes.values(), "log", retention_check_interval_ms=300)
    # No record may be given up, because only the accepted ones count as finished.
    configure(world.nodes.values(), "groups", share=ShareGroupSettings(delivery_count_limit=10))
    return world


class HeldQueue(Feature):
    """The slow group may begin only after the faults. Neither group sets `share.auto.offset.reset`."""

    def __init__(self, run: Run) -> None:
        super().__init__(run)
        self._site = Site(self.world, self.new_random(), self.actions)
        self._queue = Queue(self.world, self.new_random())
        self._found: list[str] = []

    async def set_up(self) -> None:
        limit = self.random.choice([{"retention.ms": "200"}, {"retention.ms": "-1", "retention.bytes": "0"}])
        await self.run.client(self._site.create(TOPIC, CONFIGS | limit, partitions=PARTITIONS))

    async def start(self) -> None:
        queue, client = self._queue, self.run.client
        self.run.background(queue.watch())
        self._writing = client(queue.write())
        self._working = [client(queue.work("quick")), client(self._work_slowly(self.random.choice([0, 1, 3, 8])))]

    async def _work_slowly(self, after_s: float) -> None:
        await asyncio.sleep(after_s)
        await self._queue.work("slow", job_s=0.1)

    async def calm(self) -> None:
        self._writing.cancel()

    async def finish(self) -> None:
        queue, world = self._queue, self.world
        await asyncio.wait([self._writing])
        await until_none(world, lambda: list(queue.unfinished()), "the groups do not finish", timeout_s=DRAIN_S)
        # An acceptance from the time of the faults may be lost, and its record is then delivered again.
        await world.until(lambda: not self._kept(), timeout_s=DRAIN_S)
        await self.run.client(queue.write(jobs=PARTITIONS))
        await until_none(world, lambda: list(queue.unfinished()), "the groups do not finish the last jobs")
        await asyncio.sleep(0.1)
        for task in self._working:
            task.cancel()
        if not await world.until(lambda: not self._kept(), timeout_s=EMPTIED_WITHIN_S):
            self._found.append(f"{LEFTOVERS}: retention does not empty {self._kept()}")

    def _kept(self) -> list[str]:
        return [f"{each} on node {each.node_id}" for each in self._queue.replicas() if each.log.size_bytes]

    async def inspect(self) -> None:
        self._queue.check()
        self.actions["records past retention"] = self._queue.deleted

    def violations(self) -> list[str]:
        return self._queue.violations[:2] + self._found

    def tally(self) -> Tally:
        return Tally(self._queue.written, 0, sum(map(len, self._queue.accepted.values())))


class StormWithRightClocks(Storm):
    """After a jump backwards, a replica would rightly keep finished records for hours."""

    def __init__(self, run: Run) -> None:
        super().__init__(run, without=("clock_jump",))

    def tune(self) -> None:
        self.faults.mean_pause_s = self.random.choice([0.7, 1.5])
        self.faults.mean_repair_s = self.random.choice([0.3, 1.0, 2.0])
        super().tune()


SCENARIO = Scenario(
    shape=make_world, features=(HeldQueue, StormWithRightClocks), faults_s=6.0, salt=0x510, invariants=("I17",)
)
