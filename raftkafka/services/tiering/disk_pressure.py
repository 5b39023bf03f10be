"""Keeps tiered logs from filling a disk, whatever their segment size and local retention.

A disk's *reserve* is the free space that it keeps for clients' writes (`DiskRoom.reserve_bytes`). There are three
remedies, and each prepares the next:
1. Large active segments are closed, because only closed segments are uploaded.
2. Uploads begin without waiting for the next round, once the records that are only local take a third as much as is free.
   That counts the followers' disks too: only the leader uploads, so only it can let its followers delete segments.
3. Uploaded segments leave the disk once it has less than twice its reserve free, well before a write is refused.
   `local_removal.py` first looks for them in the store.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from typing import Final

from raftkafka.broker.inquiry import NoResponse, ask_node
from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Services
from raftkafka.model.api.log_dirs import DescribeLogDirs
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.errors import CorruptionError, StorageError
from raftkafka.model.ids import NodeId, Offset
from raftkafka.model.slices import sliced
from raftkafka.ports.peer import SIZES
from raftkafka.services.tiering.local_removal import LocalRemoval
from raftkafka.services.tiering.upload_scheduler import LeaderWork

FILL_BYTES_PER_S: Final = 2 << 30
"""The next check of a disk comes before the disk could fill at this rate."""
PAUSE_MIN_S: Final = 0.05
PAUSE_MAX_S: Final = 1.0
PAUSE_PER_WORK: Final = 5
"""A pause is at least this many times as long as the checks before it, which take long with many partitions."""
AGAIN_S: Final = 1.0
"""The least time before a follower is asked again, and before the failed uploads of a disk are tried again."""
FOLLOWER_DELAY_MAX_S: Final = 30.0
"""A follower with much free space is asked up to this much later."""
FOLLOWER_TIMEOUT_S: Final = 5.0


class DiskPressure:
    """The watch over the free space of the disks that have tiered replicas."""

    def __init__(
        self,
        partitions: Mapping[DiskSpace, Mapping[Partition, None]],
        leader_work: LeaderWork,
        removal: LocalRemoval,
        services: Services,
    ) -> None:
        """`partitions` are this node's tiered replicas by disk. The caller keeps them current."""
        self._partitions = partitions
        self._leader_work = leader_work
        self._removal = removal
        self._log_dirs = services.log_dirs
        self._peers = services.peers
        self._node_id = services.settings.node_id
        self._now = asyncio.get_running_loop().time
        self._follower_disks: dict[NodeId, list[DiskRoom]] = {}
        """What each follower has last reported. The list is empty if it has not responded."""
        self._due_at: dict[DiskSpace | NodeId, float] = {}
        """When the failed uploads of a disk are tried again, and when a follower is asked again."""
        self._leaving: dict[Partition, tuple[Offset, int]] = {}
        """The start that each log was asked to take, and the bytes before it."""
        self.freed_bytes = 0
        """The size of the segments that have left a disk early since the node's start. Read-only."""

    async def run(self) -> None:
        """Check the disks again and again. It ends when the node has no tiered replica."""
        requests = background.Tasks()
        try:
            while self._partitions:
                followers: set[NodeId] = set()
                pause_s = await self._check_disks(followers)
                for node_id in sorted(followers - {self._node_id}):
                    if self._take_turn(node_id):
                        requests.start(TaskKind.TIER_PRESSURE, partial(self._ask_follower, node_id), of=node_id)
                await runner.pause(pause_s)
        finally:
            requests.cancel()

    async def _check_disks(self, followers: set[NodeId]) -> float:
        """Relieve each disk, and add the followers of its leaders to `followers`. Return the seconds until the next check."""
        pause_s = PAUSE_MAX_S
        spent_s = 0.0
        for space, partitions in list(self._partitions.items()):
            with suppress(StorageError):  # The log directory reports its own failure.
                began = self._now()
                least_free_bytes = await in_slices(self._relieve, space, list(partitions), followers)
                spent_s += self._now() - began
                pause_s = min(pause_s, least_free_bytes / FILL_BYTES_PER_S)
            runner.progressed()
        return max(PAUSE_MIN_S, pause_s, PAUSE_PER_WORK * spent_s)

    def _take_turn(self, key: DiskSpace | NodeId) -> bool:
        """True if the disk or the follower is due. Its next turn then comes after `AGAIN_S`."""
        if self._now() < self._due_at.get(key, 0):
            return False
        self._due_at[key] = self._now() + AGAIN_S
        return True

    async def _ask_follower(self, node_id: NodeId) -> None:
        """Learn how full the follower's disks are."""
        request = DescribeLogDirs(topics=())
        response = await ask_node(
            self._peers, node_id, request, timeout_s=FOLLOWER_TIMEOUT_S, purpose=SIZES, extends_timeout=True
        )
        disks: list[DiskRoom] = []
        # A node that is down shows in the cluster's health, and its disks do not fill meanwhile.
        if not isinstance(response, NoResponse):
            for log_dir in response.log_dirs:
                disk = DiskRoom.of(log_dir)
                if disk is not None:
                    # The request names no topic, to keep it cheap. So all the used space counts as logs.
                    disks.append(disk._replace(log_bytes=disk.capacity_bytes - disk.free_bytes))
        self._follower_disks[node_id] = disks
        least_free_bytes = min([each.free_bytes for each in disks], default=0)
        self._due_at[node_id] += min(FOLLOWER_DELAY_MAX_S, least_free_bytes / FILL_BYTES_PER_S)

    def _relieve(self, space: DiskSpace, replicas: list[Partition], followers: set[NodeId]) -> int:
        """Apply the three remedies to one disk, and add the followers of its leaders to `followers`. May pause.

        It returns the free space of the fullest disk among this one and those of the followers.
        """
        self._count_freed()
        own_disk = self._measure(space)
        partitions = [each for each in sliced(replicas) if each.log.config.uploads]
        for partition in sliced(partitions):
            if partition.leader is not None:
                followers.update(partition.leader.replicas)
        disks = [own_disk]
        for node_id in sorted(followers):
            disks += self._follower_disks.get(node_id, ())

        unsent_bytes_max = min([_unsent_bytes_max(each) for each in disks])
        _close_large_segments(partitions, unsent_bytes_max)
        if sum(each.log.cleanup.unsent_bytes() for each in sliced(partitions)) > unsent_bytes_max:
            is_urgent = any(each.free_bytes < 3 * each.reserve_bytes for each in disks)
            self._queue_uploads(space, partitions, is_urgent=is_urgent)
        if own_disk.free_bytes < 2 * own_disk.reserve_bytes:
            self._remove_uploaded_segments(own_disk, partitions)
        return min([each.free_bytes for each in disks])

    def _measure(self, space: DiskSpace) -> DiskRoom:
        """The sizes of one of this node's disks. May pause."""
        disk = space.room()
        # The reserve depends on the size of all logs. That takes long to add up, and matters only on a fuller disk.
        if 3 * disk.free_bytes >= disk.capacity_bytes:
            return disk
        on_disk = (each for each in sliced(self._log_dirs.online_partitions()) if each.space is space)
        return disk._replace(log_bytes=sum(each.log.size_bytes for each in on_disk))

    def _queue_uploads(self, space: DiskSpace, partitions: list[Partition], *, is_urgent: bool) -> None:
        """Queue the partitions. One that is waiting already may be failing, so it is queued less often. May pause."""
        retries_waiting = self._take_turn(space)
        for partition in sliced(partitions):
            if retries_waiting or partition not in self._leader_work.waiting_since:
                self._leader_work.queue(partition, is_urgent=is_urgent)

    def _remove_uploaded_segments(self, disk: DiskRoom, partitions: list[Partition]) -> None:
        """Have the largest logs trimmed first. May pause.

        It aims at two and a half reserves, more than is lacking, because each trim costs a write of the checkpoint.
        """
        lacking_bytes = disk.reserve_bytes * 5 // 2 - disk.free_bytes
        sizes = {each: each.log.size_bytes for each in sliced(partitions)}
        for partition in sliced(sorted(sizes, key=sizes.__getitem__, reverse=True)):
            new_start, size_bytes = partition.log.cleanup.uploaded(at_least=lacking_bytes)
            if size_bytes and _is_online(partition):
                partition.log.cleanup.ask_removal(new_start)
                self._leaving.setdefault(partition, (new_start, size_bytes))
                # A replica that cannot find its objects must not keep the others from freeing the disk.
                if not self._removal.is_failing(partition):
                    lacking_bytes -= size_bytes

    def _count_freed(self) -> None:
        """May pause."""
        for partition, (start, size_bytes) in sliced(list(self._leaving.items())):
            has_left = partition.log.log_start_offset >= start
            if has_left:
                self.freed_bytes += size_bytes
            if has_left or not _is_online(partition):
                del self._leaving[partition]


def _unsent_bytes_max(disk: DiskRoom) -> int:
    """How much may wait for its upload. The lower limit keeps a nearly full disk from closing tiny segments."""
    return max(disk.free_bytes // 3, disk.reserve_bytes // 8)


def _close_large_segments(partitions: list[Partition], limit_bytes: int) -> None:
    """If the active segments together exceed the limit, close those of at least the average size. May pause."""
    total_bytes = sum(each.log.cleanup.active_bytes for each in sliced(partitions))
    if total_bytes <= limit_bytes:
        return
    for partition in sliced(partitions):
        if _is_online(partition):
            try:
                partition.log.cleanup.close_active(at_least=total_bytes // len(partitions))
            except (CorruptionError, StorageError) as error:
                partition.take_offline(error)


def _is_online(partition: Partition) -> bool:
    """False if the replica has failed or was removed, which may happen at any yield point."""
    return partition.offline is None and partition.state is not None
