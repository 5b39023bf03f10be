"""Joins the parts of tiered storage in one node, tracks its tiered replicas, and starts their periodic work.

Invariant (O7): each loop waits only for its own work, so a slow store holds up neither the disks nor the other loops.
"""

from __future__ import annotations

from functools import partial
from random import Random

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Services
from raftkafka.model.ids import Offset
from raftkafka.model.slices import sliced
from raftkafka.services.object_store.service import StoreService
from raftkafka.services.tiering.abandoned_logs import AbandonedLogs
from raftkafka.services.tiering.disk_pressure import DiskPressure
from raftkafka.services.tiering.head_commits import HeadCommits
from raftkafka.services.tiering.local_removal import LocalRemoval
from raftkafka.services.tiering.overdue_hold import hold_ms_of
from raftkafka.services.tiering.remote_tier import ObjectStoreTier
from raftkafka.services.tiering.upload_scheduler import LeaderWork


class Tiering:
    """One node's tiered storage, which moves the closed segments of tiered topics to the object store.

    The attributes are read-only.
    """

    def __init__(self, services: Services, store: StoreService, *, random: Random) -> None:
        settings = services.settings.object_store
        self.store = store
        self.objects = store.objects
        self.partitions: dict[DiskSpace, dict[Partition, None]] = {}
        """This node's online replicas of tiered topics, leaders and followers, by disk. No disk has an empty entry."""
        self._head_commits = HeadCommits(
            node_id=services.settings.node_id, channel=services.channel, request_timeout_s=services.timeout_s
        )
        self._remote_tier = ObjectStoreTier(self.objects, self._head_commits, settings)
        self.leader_work = LeaderWork(
            objects=self.objects,
            head_commits=self._head_commits,
            owner=store.owner,
            clock=services.clock,
            random=random,
            group_holds=services.shares.holds,
            hold_ms=hold_ms_of(settings, services.clock),
        )
        self._removal = LocalRemoval(
            self.objects,
            owner=store.owner,
            save_starts=services.log_dirs.save_log_starts,
            on_loss=self.leader_work.repair,
        )
        self._abandoned = AbandonedLogs(self.objects)
        self.pressure = DiskPressure(self.partitions, self.leader_work, self._removal, services)
        self._interval_s = settings.task_interval_ms / 1000
        self._rounds = background.Single(TaskKind.TIER_ROUNDS, self._run_rounds)
        self._disk_watch = background.Single(TaskKind.TIER_PRESSURE, self.pressure.run)

    def start(self) -> None:
        """Start the rounds. The watch over the disks starts with the first tiered replica."""
        self._rounds.start()

    async def stop(self) -> None:
        """Stop the tasks that create work before those that do it."""
        await self._rounds.stop()
        await self._disk_watch.stop()
        await self._removal.stop()
        await self._abandoned.stop()
        await self.leader_work.stop()
        await self._head_commits.stop()

    def all_partitions(self) -> list[Partition]:
        """A copy of the tiered replicas of all disks, so that the caller may pause while it reads them."""
        return [each for on_disk in self.partitions.values() for each in on_disk]

    def role_changed(self, partition: Partition) -> None:
        """Follow a change of any replica of this node: of its role, its configs, or what the store has of it."""
        is_tiered = partition.log.config.is_tiered
        if partition.remote is None and not is_tiered:
            return  # It has never been tiered.
        self._head_commits.partition_changed(partition)

        is_online = partition.state is not None and partition.offline is None
        if is_online:
            partition.log.cleanup.follow_leader_start()
        if not (is_tiered and is_online):
            self._remove(partition)
            return
        self._add(partition)
        self._removal.resume(partition)
        self._abandoned.role_changed(partition)
        if partition.leader is None:
            self.leader_work.forget(partition)

    def _add(self, partition: Partition) -> None:
        partition.remote = self._remote_tier
        partition.log.cleanup.ask_removal = partial(self._ask_removal, partition)
        partition.log.cleanup.is_in_store = partial(self._abandoned.is_in_store, partition)
        self.partitions.setdefault(partition.space, {})[partition] = None
        self._disk_watch.start()

    def _ask_removal(self, partition: Partition, start: Offset) -> None:
        if partition in self.partitions.get(partition.space, ()):
            self._removal.ask(partition, start)

    def _remove(self, partition: Partition) -> None:
        # These two end the reference cycles with the partition.
        partition.log.cleanup.ask_removal = lambda start: None
        partition.log.cleanup.is_in_store = lambda: False
        on_disk = self.partitions.get(partition.space, {})
        on_disk.pop(partition, None)
        if not on_disk:
            self.partitions.pop(partition.space, None)
        self._remote_tier.forget(partition)
        self._removal.forget(partition)
        self._abandoned.forget(partition)
        self.leader_work.forget(partition)

    async def _run_rounds(self) -> None:
        await runner.pause(self._interval_s)
        await runner.repeat(self._round, every_s=self._interval_s)

    async def _round(self) -> None:
        """Queue the led partitions for retention and uploads, and drop the downloads that nothing has used for long."""
        self.leader_work.retention.check_clock()
        await in_slices(self._queue_all)
        self.objects.blocks.drop_idle()
        self.objects.lists.drop_idle()

    def _queue_all(self) -> None:
        for partition in sliced(self.all_partitions()):
            self.leader_work.queue(partition)
            self._removal.resume(partition)
