"""Joins the parts of tiered storage in one node, and runs their rounds. Layer 3.

Invariant (O7): each loop waits only for its own work, so a slow store holds up neither the disks nor the other loops.
"""

from __future__ import annotations

from random import Random

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.object_store.service import StoreService
from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.requests.services import Services
from raftkafka.broker.tiering.heads import HeadCommits
from raftkafka.broker.tiering.leaders import Leaders
from raftkafka.broker.tiering.pressure import Pressure
from raftkafka.broker.tiering.remote import Remote
from raftkafka.broker.turns import in_slices
from raftkafka.model.slices import sliced


class Tiering:
    """`partitions` are this node's tiered replicas, by disk. The attributes are read-only."""

    def __init__(self, services: Services, store: StoreService, *, random: Random) -> None:
        settings = services.settings.object_store
        self._interval_s = settings.task_interval_ms / 1000
        self.partitions: dict[DiskSpace, dict[Partition, None]] = {}
        self.store = store
        self.objects = store.objects
        self._heads = HeadCommits(
            node_id=services.settings.node_id, channel=services.channel, request_timeout_s=services.timeout_s
        )
        self._remote = Remote(self.objects, self._heads, settings)
        self.leaders = Leaders(
            objects=self.objects,
            heads=self._heads,
            owner=store.owner,
            clock=services.clock,
            random=random,
        )
        self.pressure = Pressure(self.partitions, self.leaders, services)
        self._tasks = background.Tasks()
        self._relieving = background.Single(TaskKind.TIER_PRESSURE, self.pressure.run)

    def start(self) -> None:
        self._tasks.start(TaskKind.TIER_ROUNDS, self._visit_all)

    async def stop(self) -> None:
        await self._tasks.stop()
        await self._relieving.stop()
        await self.leaders.stop()
        await self._heads.stop()

    def all_partitions(self) -> list[Partition]:
        return [each for here in self.partitions.values() for each in here]

    def role_changed(self, partition: Partition) -> None:
        """Also called for a new head or new configs."""
        if partition.remote is None and not partition.log.config.is_tiered:
            return
        self._heads.partition_changed(partition)
        if partition.log.config.is_tiered and partition.state is not None and partition.offline is None:
            partition.remote = self._remote
            self.partitions.setdefault(partition.space, {})[partition] = None
            self._relieving.start()
            if partition.leader is not None:
                return
        else:
            self._remote.forget(partition)
            (here := self.partitions.get(partition.space, {})).pop(partition, None)
            if not here:
                self.partitions.pop(partition.space, None)
        self.leaders.forget(partition)

    async def _visit_all(self) -> None:
        def visit() -> None:
            for partition in sliced([each for here in self.partitions.values() for each in here]):
                self.leaders.visit(partition)

        while True:
            await runner.pause(self._interval_s)
            await in_slices(visit)
            for each in (self.objects.blocks, self.objects.lists):
                each.tidy()
