"""Keeps a restore from filling the disk of a follower, which would stop the writes to its other topics.

A follower appends whatever its leader has. So before each step, the controller asks the brokers for their free space, and
hands out only pieces that fit on the disks of all replicas. A leader also checks its own disk at each append.

Runs on the controller. Invariant: a step leaves each disk its margin, also once lagging followers have caught up.

A broker that is down blocks nothing, and needs room for its replicas when it returns.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.image import Image
from raftkafka.model.api.log_dirs import DescribedLogDir, DescribeLogDirs
from raftkafka.model.disk_room import DiskRoom, margin_bytes
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.services.backup.controller.leader_requests import ask

ANSWER_S: Final = 5.0
"""How long a step waits for the brokers' reports."""


class _Disk(NamedTuple):
    node_id: NodeId
    directory: str


class Room:
    """What the disks can take in one step. `reports` has None for a broker that has not answered. May pause."""

    def __init__(
        self,
        image: Image,
        keys: Sequence[TopicIdPartition],
        reports: Mapping[NodeId, Sequence[DescribedLogDir] | None],
    ) -> None:
        self._free_bytes: dict[_Disk, int] = {}
        self._disks: dict[TopicIdPartition, list[_Disk]] = {}
        """The disks of each partition's replicas."""
        self._silent: dict[TopicIdPartition, NodeId] = {}
        """A broker of the partition whose free space is unknown."""

        logs: dict[tuple[NodeId, str, int], tuple[_Disk, int]] = {}
        roomiest: dict[NodeId, _Disk] = {}
        for node_id, directories in reports.items():
            for directory in sorted(directories or (), key=lambda each: each.usable_bytes):
                room = DiskRoom.of(directory)
                if room is not None:
                    disk = roomiest[node_id] = _Disk(node_id=node_id, directory=directory.log_dir)
                    self._free_bytes[disk] = room.free_bytes - margin_bytes(room.capacity_bytes)
                    for log in sliced(directory.partitions):
                        logs[node_id, log.topic, log.partition] = (disk, log.size_bytes)

        for key in sliced(keys):
            state = image.partition(key)
            if state is None:
                continue
            name = image.topics[key.topic_id].name
            _, leader_bytes = logs.get((state.leader, name, key.partition), (None, 0))
            for node_id in state.replicas:
                if node_id in roomiest:
                    # A log that is not created yet has no directory.
                    disk, size_bytes = logs.get((node_id, name, key.partition), (roomiest[node_id], 0))
                    self._free_bytes[disk] -= max(0, leader_bytes - size_bytes)
                    self._disks.setdefault(key, []).append(disk)
                elif reports.get(node_id, ()) is None:
                    self._silent[key] = node_id

    def why_not(self, key: TopicIdPartition, size_bytes: int) -> str | None:
        """Why the partition cannot get so many more bytes, if it cannot."""
        if key in self._silent:
            return f"broker {self._silent[key]} does not say how much disk space it has"
        for disk in self._disks.get(key, ()):
            if self._free_bytes[disk] < size_bytes:
                return f"the disk of broker {disk.node_id} is nearly full; free some space in {disk.directory}"
        return None

    def take(self, key: TopicIdPartition, size_bytes: int) -> None:
        for disk in self._disks.get(key, ()):
            self._free_bytes[disk] -= size_bytes


async def measure(context: ControllerContext, keys: Sequence[TopicIdPartition]) -> Room:
    """Ask the active brokers of these partitions. A fenced one copies nothing, so it holds up nothing."""
    image = context.store.image
    names, nodes = await in_slices(_names_and_brokers, image, keys)
    reports = await asyncio.gather(*[_report_of(context, node_id, names) for node_id in nodes])
    return await in_slices(Room, image, keys, dict(zip(nodes, reports, strict=True)))


def _names_and_brokers(image: Image, keys: Sequence[TopicIdPartition]) -> tuple[tuple[str, ...], list[NodeId]]:
    """The topics of these partitions, and the brokers to ask: none if no partition has a follower. May pause."""
    names = set()
    nodes: set[NodeId] = set()
    has_followers = False
    for key in sliced(keys):
        state = image.partition(key)
        if state is not None:
            names.add(image.topics[key.topic_id].name)
            nodes.update(state.replicas)
            has_followers |= len(state.replicas) > 1
    return tuple(sorted(names)), [each for each in sorted(nodes) if has_followers and image.is_active(each)]


async def _report_of(
    context: ControllerContext, node_id: NodeId, names: tuple[str, ...]
) -> Sequence[DescribedLogDir] | None:
    request = DescribeLogDirs(topics=names)
    try:
        response = await ask(context, node_id, request, purpose="room", timeout_s=ANSWER_S)
    except ApiError:
        return None
    return response.log_dirs if response.error_code is ErrorCode.NONE else None
