"""Joins the parts of tiered storage in one node, and runs their rounds. Layer 3.

Invariant (O7): each loop waits only for its own work, so a slow store holds up neither the disks nor the other loops.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from collections.abc import Awaitable, Callable
from contextlib import suppress
from functools import partial
from random import Random
from typing import Final

from raftkafka.broker.jobs import background
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.logs.disk_space import DiskSpace
from raftkafka.broker.object_store.garbage_collection import Sweep
from raftkafka.broker.object_store.objects import Objects
from raftkafka.broker.object_store.ownership import UNCONFIRMED, Owner
from raftkafka.broker.object_store.takeover import take_over
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.requests.services import Services
from raftkafka.broker.tiering.heads import Heads
from raftkafka.broker.tiering.leaders import Leaders
from raftkafka.broker.tiering.pressure import Pressure
from raftkafka.broker.tiering.problems import Problems, Work
from raftkafka.broker.tiering.remote import Remote
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.changes import Changes
from raftkafka.metadata.image import Image
from raftkafka.model.errors import ApiError
from raftkafka.model.settings.values import LogSettings
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import ObjectStore, StoreError

RETRY_S: Final = 2.0
SWEEP_PAUSE_MAX_S: Final = 600.0
ENTRIES_MIN: Final = 100
ROWS_PER_ENTRY: Final = 4


class Tiering:
    """`partitions` are this node's tiered replicas, by disk. The attributes are read-only."""

    def __init__(
        self, services: Services, store: ObjectStore, *, log: Callable[[], LogSettings], random: Random
    ) -> None:
        settings, metadata, clock = services.settings.object_store, services.store, services.clock
        self._controller, self._metadata = services.controller, metadata
        self._takeover = settings.takeover
        self._interval_s = settings.task_interval_ms / 1000
        self._sweep_pause_s = min(settings.delete_delay_ms / 8000, SWEEP_PAUSE_MAX_S)
        self.partitions: dict[DiskSpace, dict[Partition, None]] = {}
        self.problems = problems = Problems()
        self.objects = objects = Objects(
            store, cache_bytes=settings.cache_bytes, prefix=lambda: metadata.image.claim.prefix, settings=log
        )
        self.owner = owner = Owner(store, metadata, services.controller.submit, random)
        self._heads = heads = Heads(
            node_id=services.settings.node_id, channel=services.channel, timeout_s=services.timeout_s
        )
        self._remote = Remote(objects, heads, problems, settings)
        self.leaders = Leaders(objects=objects, heads=heads, owner=owner, problems=problems, clock=clock, random=random)
        self.pressure = Pressure(self.partitions, self.leaders, services)
        self.sweep = Sweep(
            objects=objects, owner=owner, store=metadata, clock=clock, random=random, grace_ms=settings.delete_delay_ms
        )
        self._tasks = background.Tasks()
        self._relieving = background.Single(TaskKind.TIER_PRESSURE, self.pressure.run)
        self._is_needed = settings.backup_enable
        self._consensus, self._entries = services.consensus, 0
        self._claim_is_due = asyncio.Event()
        services.controller.why_not_owner = owner.why_not
        metadata.subscribe(self._on_change)

    def start(self) -> None:
        self._tasks.start(TaskKind.TIER_PROBE, self._probe)
        self._tasks.start(TaskKind.TIER_ROUNDS, self._visit_all)
        self._tasks.start(TaskKind.TIER_CLAIM, self._keep_claim)
        self._tasks.start(TaskKind.TIER_SWEEP, self._keep_sweeping)

    async def stop(self) -> None:
        await self._tasks.stop()
        await self._relieving.stop()
        await self.leaders.stop()
        await self._heads.stop()
        await self.objects.stop()

    def role_changed(self, partition: Partition) -> None:
        """Also called for a new head or new configs."""
        if partition.remote is None and not partition.log.config.is_tiered:
            return
        self._heads.changed(partition)
        if partition.log.config.is_tiered and partition.state is not None and partition.offline is None:
            partition.remote = self._remote
            self.partitions.setdefault(partition.space, {})[partition] = None
            self._relieving.start()
            if partition.leader is not None:
                return
            for work in (Work.UPLOAD, Work.RETENTION):
                self.problems.solved(work, partition)
        else:
            self.problems.forget(partition)
            (here := self.partitions.get(partition.space, {})).pop(partition, None)
            if not here:
                self.partitions.pop(partition.space, None)
        self.leaders.forget(partition)

    def _on_change(self, image: Image, changes: Changes) -> None:
        """A cluster writes nothing to the store before its first tiered topic, unless it has a backup."""
        if not self._is_needed:
            topics = (image.topics.get(each) for each in (*changes.topics_created, *changes.configs))
            self._is_needed = bool(image.claim.prefix) or any(each and is_tiered(each.configs) for each in topics)
            if self._is_needed:
                self._claim_is_due.set()
        elif changes.controller:
            self._claim_is_due.set()
        if self._is_needed:
            self._shorten_journal(image)

    def _shorten_journal(self, image: Image) -> None:
        """Every upload adds an entry to Raft's journal, which a start applies again. A larger image waits for more of them."""
        rows = image.topic_index().partition_count + len(image.acls) + len(image.znodes.nodes)
        self._entries += 1
        if self._entries >= ENTRIES_MIN + rows // ROWS_PER_ENTRY:
            self._entries = 0
            self._consensus.request_snapshot()

    async def _attempt(self, work: Work, attempt: Callable[[], Awaitable[None]]) -> bool:
        try:
            await attempt()
        except StoreError as error:
            self.problems.note(work, None, str(error))
            return False
        except ApiError:
            return False  # the controller has changed, or Raft has no majority
        self.problems.solved(work, None)
        return True

    async def _probe(self) -> None:
        """The node starts all the same, because its local logs need no store."""
        while not await self._attempt(Work.PROBE, self.objects.store.probe):
            await sleep(max(RETRY_S, self._interval_s))

    async def _visit_all(self) -> None:
        def visit() -> None:
            for partition in sliced([each for here in self.partitions.values() for each in here]):
                self.leaders.visit(partition)

        while True:
            await sleep(self._interval_s)
            await in_slices(visit)
            for each in (self.objects.blocks, self.objects.lists, self.problems):
                each.tidy()

    async def _claim(self) -> None:
        if self._takeover and self.owner.why_not() not in (None, UNCONFIRMED):
            await take_over(self.objects, self.owner, self._metadata.image, self._takeover)
        await self.owner.renew()

    async def _keep_claim(self) -> None:
        while True:
            self._claim_is_due.clear()
            pause_s = max(RETRY_S, self._interval_s)
            if not (self._is_needed and self._controller.active):
                self.problems.current.pop((Work.CLAIM, None), None)
                self.problems.current.pop((Work.SWEEP, None), None)
            elif not await self._attempt(Work.CLAIM, self._claim) and (
                self._takeover or self.owner.why_not() == UNCONFIRMED
            ):
                pause_s = RETRY_S
            with suppress(TimeoutError):
                async with asyncio.timeout(pause_s):
                    await self._claim_is_due.wait()

    async def _keep_sweeping(self) -> None:
        def may_sweep() -> bool:
            return self._controller.active and self.owner.why_not() is None

        while True:
            await sleep(self._sweep_pause_s)
            if may_sweep():
                await self._attempt(Work.SWEEP, partial(self.sweep.run, may_sweep))
