"""Applies retention to the tiered partitions that this node leads, by a time that it can trust.

One node's wrong clock would delete the history for all replicas. So a jump ahead counts only once it has lasted, and
uploaded records expire only by a time that the store confirms. A directory has no clock of its own, so there overdue records wait
(`overdue_hold.py`). `retention.bytes` needs no clock.
"""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Final

from raftkafka.broker.jobs.problems import ProblemKey, node_problems
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.partition import Partition
from raftkafka.coordinators.shares.holds import Holds, waits_for_groups
from raftkafka.model.ids import LeaderEpoch, Offset, TimestampMs
from raftkafka.ports.clock import Clock
from raftkafka.ports.object_store import BadObjectError, StoreError
from raftkafka.services.object_store.objects import Objects
from raftkafka.services.object_store.steady_clock import SteadyClock
from raftkafka.services.object_store.store_clock import StoreClock
from raftkafka.services.tiering.overdue_hold import OverdueHold
from raftkafka.services.tiering.remote_retention import Retained, retained_despite_loss, retained_from

JUMP_PROBLEM: Final = ProblemKey(TaskKind.TIER_RETENTION, "this node's clock")

_Judge = Callable[[Partition, Objects, TimestampMs], Awaitable[Retained]]


class LeaderRetention:
    """The retention of one node's leaders, and the clocks that it goes by."""

    def __init__(self, objects: Objects, clock: Clock, group_holds: Holds, *, hold_ms: int = 0) -> None:
        """`hold_ms` is the wait of records that are overdue at the first look."""
        self._objects = objects
        self._group_holds = group_holds
        self._wall_clock = clock
        self._steady_clock = SteadyClock(clock)
        self._store_clock = StoreClock(objects, self._steady_clock)
        self.hold = OverdueHold(self._steady_clock, hold_ms)
        self._problems = node_problems()

    def check_clock(self) -> None:
        """End the problem of a jump that is over. This also starts the wait of a new one."""
        if self._steady_clock.jump() is None:
            self._problems.solve(JUMP_PROBLEM)

    async def apply(self, partition: Partition) -> bool:
        """Raise the partition's start in both tiers. True if its manifest should be written again.

        Raises:
            BadObjectError: the manifest or a page is lost. What has expired in any case is deleted.
            StoreError: the store has failed, or records stay because it does not confirm this node's clock.
            ApiError, CorruptionError, StorageError: as `HeadCommits.commit` and `retained_from`.
        """
        if waits_for_groups(partition) and await self._is_past_retention(partition):
            async with self._group_holds.lifted([partition]):
                return await self._apply(partition)
        return await self._apply(partition)

    async def _is_past_retention(self, partition: Partition) -> bool:
        """Whether records would be deleted if no share group held them."""
        try:
            retained = await retained_from(partition, self._objects, self._steady_clock.now_ms(), ignores_groups=True)
        except BadObjectError:
            return True
        return retained.start > partition.earliest_offset

    async def _apply(self, partition: Partition) -> bool:
        epoch = partition.check_leader(partition.leader_epoch).leader_epoch
        try:
            retained, why_more_stays = await self._by_confirmed_time(partition, retained_from)
        except BadObjectError:
            retained, _ = await self._by_confirmed_time(partition, _despite_loss)
            await _raise_start(partition, epoch, retained.start)
            raise
        await _raise_start(partition, epoch, retained.start)
        if why_more_stays is not None:
            raise StoreError(why_more_stays)
        await self._report_jump(partition)
        return retained.is_manifest_stale

    async def _by_confirmed_time(self, partition: Partition, judge: _Judge) -> tuple[Retained, str | None]:
        """What stays, and the reason if that is more than by this node's clock."""
        now_ms = self._steady_clock.now_ms()
        wanted = await judge(partition, self._objects, now_ms)
        # A partition without uploads is a local log, whose disk must not fill up because of the store.
        if wanted.start <= partition.earliest_offset or not partition.head.manifest:
            self.hold.release(partition.topic_partition)
            return wanted, None

        async def expires_by(time_ms: TimestampMs) -> bool:
            by_size = await judge(partition, self._objects, TimestampMs(0))
            return (await judge(partition, self._objects, time_ms)).start > by_size.start

        held = await self.hold.doubt(partition.topic_partition, now_ms, expires_by)
        # A shared directory may have another host's clock. Its doubt then says more, and holds for longer.
        doubt = await self._store_clock.doubt(now_ms) or held
        if doubt is None:
            return wanted, None
        allowed = await judge(partition, self._objects, (held or doubt).reached_ms)
        return allowed, doubt.cause if allowed.start < wanted.start else None

    async def _report_jump(self, partition: Partition) -> None:
        """A jump of the clock is a problem only if it would delete records."""
        jump = self._steady_clock.jump()
        if jump is None:
            return
        by_wall_clock = await retained_from(partition, self._objects, self._wall_clock.now_ms())
        if by_wall_clock.start > partition.earliest_offset:
            self._problems.note(JUMP_PROBLEM, jump.explain())


async def _despite_loss(partition: Partition, objects: Objects, now_ms: TimestampMs) -> Retained:
    return Retained(start=await retained_despite_loss(partition, objects, now_ms), is_manifest_stale=False)


async def _raise_start(partition: Partition, epoch: LeaderEpoch, start: Offset) -> None:
    partition.check_leader(epoch)
    # A group may have been reset or named during the downloads. The next round then judges again.
    if start > max(partition.earliest_offset, partition.log.cleanup.retention_limit()):
        return
    if start > partition.head.start and partition.remote is not None:
        await partition.remote.raise_start(partition, start)
