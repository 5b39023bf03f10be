"""Keeps tiered logs from filling a disk, whatever their segment size and local retention.

Layer 3. Uploaded segments go at twice the disk's reserve, well before a write is refused. Records are uploaded early once
they take a third as much as is free, here or on a follower: only the leader can make room for its followers.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping
from contextlib import suppress
from functools import partial
from typing import Final

from raftkafka.broker.jobs import background, runner
from raftkafka.broker.jobs.task_kinds import TaskKind
from raftkafka.broker.partitions.disk_space import DiskSpace
from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.requests.services import Services
from raftkafka.broker.tiering.leaders import Leaders
from raftkafka.broker.turns import in_slices
from raftkafka.model.api.log_dirs import DescribeLogDirs, DescribeLogDirsResponse
from raftkafka.model.disk_room import DiskRoom
from raftkafka.model.errors import ApiError, CorruptionError, StorageError
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced
from raftkafka.ports.peer import SIZES, PeerUnavailableError

FILL_BYTES_PER_S: Final = 2 << 30
"""The next look comes before a disk could fill at this rate."""


class Pressure:
    """`partitions` are the tiered replicas by disk. `freed_bytes` counts since the start."""

    def __init__(self, partitions: Mapping[DiskSpace, Mapping[Partition, None]], leaders: Leaders, services: Services):
        self._partitions, self._leaders = partitions, leaders
        self._log_dirs, self._peers, self._node_id = services.log_dirs, services.peers, services.settings.node_id
        self._now = asyncio.get_running_loop().time
        self._followers: dict[NodeId, list[DiskRoom]] = {}
        self._due_at: dict[DiskSpace | NodeId, float] = {}
        """When failed uploads are tried again, and when a follower is asked again."""
        self.freed_bytes = 0

    async def run(self) -> None:
        """It ends when the node has no tiered replica."""
        asking = background.Tasks()
        try:
            while self._partitions:
                pause_s, spent_s, followers = 1.0, 0.0, set[NodeId]()
                for space, partitions in list(self._partitions.items()):
                    with suppress(StorageError):  # the directory reports it
                        began = self._now()
                        free_bytes, moved = await in_slices(self._look, space, list(partitions), followers)
                        pause_s, spent_s = min(pause_s, free_bytes / FILL_BYTES_PER_S), spent_s + self._now() - began
                        await self._log_dirs.save_log_starts(moved)
                for node_id in filter(self._is_due, sorted(followers - {self._node_id})):
                    asking.start(TaskKind.TIER_PRESSURE, partial(self._ask, node_id), of=node_id)
                await runner.pause(max(0.05, pause_s, 5 * spent_s))
        finally:
            asking.cancel()

    def _is_due(self, key: DiskSpace | NodeId) -> bool:
        if is_due := self._now() >= self._due_at.get(key, 0):
            self._due_at[key] = self._now() + 1
        return is_due

    async def _ask(self, node_id: NodeId) -> None:
        rooms = list[DiskRoom]()
        with suppress(PeerUnavailableError, ApiError):
            answer = await self._peers.request(node_id, DescribeLogDirs(topics=()), timeout_s=5, purpose=SIZES)
            assert isinstance(answer, DescribeLogDirsResponse)
            rooms = list(filter(None, map(DiskRoom.of, answer.log_dirs)))
        self._followers[node_id] = [each._replace(log_bytes=each.capacity_bytes - each.free_bytes) for each in rooms]
        self._due_at[node_id] += min(30, min([each.free_bytes for each in rooms], default=0) / FILL_BYTES_PER_S)

    def _look(self, space: DiskSpace, every: list[Partition], followers: set[NodeId]) -> tuple[int, list[Partition]]:
        """Add to `followers`. Return the least free space, and the partitions whose local start has moved."""
        room, tiered = space.room(), [each for each in sliced(every) if each.log.config.uploads]
        if 3 * room.free_bytes < room.capacity_bytes:  # only then does the reserve matter
            here = (each for each in sliced(self._log_dirs.online_partitions()) if each.space is space)
            room = room._replace(log_bytes=sum(each.log.size_bytes for each in here))
        followers.update(node for each in sliced(tiered) if each.leader is not None for node in each.leader.replicas)
        rooms = [room, *[each for node_id in sorted(followers) for each in self._followers.get(node_id, ())]]
        # The lower limit keeps a nearly full disk from cutting tiny segments.
        limit = min([max(each.free_bytes // 3, each.reserve_bytes // 8) for each in rooms])
        self._close_largest(tiered, limit)
        if sum(each.log.cleanup.unsent_bytes() for each in sliced(tiered)) > limit:
            hurries, retries = any(each.free_bytes < 3 * each.reserve_bytes for each in rooms), self._is_due(space)
            for partition in sliced(tiered):
                if retries or partition not in self._leaders.waiting_since:
                    self._leaders.visit(partition, hurries=hurries)
        moved = self._evict(room, tiered) if room.free_bytes < 2 * room.reserve_bytes else []
        return min([each.free_bytes for each in rooms]), moved

    def _close_largest(self, partitions: list[Partition], limit: int) -> None:
        if (total := sum(each.log.cleanup.active_bytes for each in sliced(partitions))) > limit:
            for partition in (each for each in sliced(partitions) if each.offline is None and each.state is not None):
                try:
                    partition.log.cleanup.close_active(at_least=total // len(partitions))
                except (CorruptionError, StorageError) as error:
                    partition.take_offline(error)

    def _evict(self, room: DiskRoom, partitions: list[Partition]) -> list[Partition]:
        """The largest logs go first. It frees more than is lacking, because each round writes a checkpoint."""
        lacking, moved = room.reserve_bytes * 5 // 2 - room.free_bytes, list[Partition]()
        sizes = {each: each.log.size_bytes for each in sliced(partitions)}
        for partition in sliced(sorted(sizes, key=sizes.__getitem__, reverse=True)):
            offset, size = partition.log.cleanup.uploaded(at_least=lacking)
            if size and partition.offline is None and partition.state is not None:
                partition.raise_log_start(offset)
                moved.append(partition)
                lacking, self.freed_bytes = lacking - size, self.freed_bytes + size
        return moved
