"""Foresees what the restored topics will be in this cluster, and whether the disks hold them.

Runs on the controller. It changes nothing. The results are notes for the plan, on which the operator can still act.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import NamedTuple

from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.image import Topic
from raftkafka.model.disk_room import margin_bytes, size_text
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.services.backup.controller.restore_notes import notes_of
from raftkafka.services.backup.controller.restore_plan import size_of
from raftkafka.storage.backup.points import Point


class Target(NamedTuple):
    """A saved topic, and what it will be in this cluster."""

    saved: Topic
    name: str
    configs: Mapping[str, str]
    """Its own configs, and the defaults of its retention."""
    replicas: int

    def limit(self, name: str) -> int:
        """The value of `retention.ms` or `retention.bytes`. It is negative if that deletes nothing."""
        if "delete" not in self.configs["cleanup.policy"]:
            return -1
        return int(self.configs[name])

    def keys(self) -> list[TopicIdPartition]:
        return [TopicIdPartition(self.saved.topic_id, each.index) for each in self.saved.partitions]


async def room_notes(context: ControllerContext, point: Point, targets: Sequence[Target]) -> list[str]:
    """The notes on disks that may be too small. Raises ApiError if no placement of the replicas can fit."""
    await context.disks.glance()
    image = context.store.image
    reported = context.disks.rooms()
    brokers = [node_id for node_id in image.brokers if image.takes_replicas(node_id)]
    free = {
        node_id: sum([max(0, each.free_bytes - margin_bytes(each.capacity_bytes)) for each in reported[node_id]])
        for node_id in brokers
        if node_id in reported
    }
    return await in_slices(judge_room, point, targets, free, len(brokers))


def judge_room(point: Point, targets: Sequence[Target], free: Mapping[NodeId, int], brokers: int) -> list[str]:
    """As `room_notes`. `free` has the bytes that each broker can take, for those that have reported. May pause."""
    replica_bytes = 0
    total_bytes = 0
    for target in sliced(targets):
        # A tiered topic passes through the disks.
        if not is_tiered(target.configs):
            size_bytes = size_of(point, [target.saved])
            replica_bytes += size_bytes
            total_bytes += size_bytes * min(target.replicas, brokers)
    if not total_bytes:
        return []

    share_bytes = total_bytes // brokers
    short = [f"{node_id} ({size_text(room)} free)" for node_id, room in sorted(free.items()) if room < share_bytes]
    notes = notes_of({f"brokers that lack room for their share of {size_text(share_bytes)}": short})
    # A broker takes at most one replica of each partition.
    usable_bytes = sum([min(room, replica_bytes) for room in free.values()])
    if len(free) == brokers and usable_bytes < total_bytes:
        text = f"the replicas need {size_text(total_bytes)}, and the disks can take {size_text(usable_bytes)} of that"
        raise ApiError(ErrorCode.POLICY_VIOLATION, "; ".join([text, *notes, "free some space, or add disks"]))
    return notes
