"""Foresees what this cluster does to restored records: whether retention deletes them, and whether the disks hold them.

Layer 3, on the controller. It changes nothing. The results are notes for the plan, on which the operator can still act.
"""

from __future__ import annotations

import asyncio
from collections.abc import Mapping, Sequence
from contextlib import aclosing, suppress
from typing import Final, NamedTuple

from raftkafka.broker.backup.controller.restore_notes import notes_of
from raftkafka.broker.backup.controller.restore_plan import RestorePlan, size_of
from raftkafka.broker.backup.reader import BackupReader
from raftkafka.broker.controller.context import ControllerContext
from raftkafka.broker.turns import in_slices
from raftkafka.metadata.applying.tiers import is_tiered
from raftkafka.metadata.image import Topic
from raftkafka.model.backup import EMPTIED_NOTE, EXPIRING_NOTE
from raftkafka.model.disk_room import margin_bytes, size_text
from raftkafka.model.errors import ApiError, CorruptionError, ErrorCode
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.model.slices import sliced
from raftkafka.ports.object_store import StoreError
from raftkafka.record.header import HEADER_BYTES, read_header
from raftkafka.storage.backup.points import Point

PROBES_MAX: Final = 200
"""The most partitions whose first batch a plan reads."""
PROBES_S: Final = 5.0
"""How long a plan waits for these reads."""


class Target(NamedTuple):
    """A saved topic, and what it will be in this cluster."""

    saved: Topic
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


def emptied_notes(point: Point, targets: Sequence[Target], *, now_ms: int) -> list[str]:
    """The note on the topics whose retention is shorter than the age of the restore point. May pause."""
    return notes_of({EMPTIED_NOTE: [each.saved.name for each in sliced(targets) if _is_emptied(each, point, now_ms)]})


def _is_emptied(target: Target, point: Point, now_ms: int) -> bool:
    return 0 <= target.limit("retention.ms") < now_ms - point.id.time_ms


async def expiry_notes(reader: BackupReader, plan: RestorePlan, targets: Sequence[Target], *, now_ms: int) -> list[str]:
    """The notes on the other topics that have records beyond their retention.

    A restore point has no timestamps of records, so this reads the header of each partition's first batch.
    """
    expiring, candidates = await in_slices(_candidates, plan.point, targets, now_ms)
    probes = {key: asyncio.ensure_future(_first_timestamp(reader, plan, key)) for key, _ in candidates[:PROBES_MAX]}
    try:
        if probes:
            await asyncio.wait(probes.values(), timeout=PROBES_S)
        timestamps = {key: probe.result() for key, probe in probes.items() if probe.done()}
    finally:
        for probe in probes.values():
            probe.cancel()
        await asyncio.gather(*probes.values(), return_exceptions=True)

    def judge() -> list[str]:
        unknown = set()
        for key, target in sliced(candidates):
            timestamp = timestamps.get(key)
            if timestamp is None:
                unknown.add(target.saved.name)
            elif 0 <= timestamp < now_ms - target.limit("retention.ms"):
                expiring.add(target.saved.name)
        unchecked = "topics that were not fully checked for records beyond their retention"
        return notes_of({EXPIRING_NOTE: sorted(expiring), unchecked: sorted(unknown - expiring)})

    return await in_slices(judge)


def _candidates(
    point: Point, targets: Sequence[Target], now_ms: int
) -> tuple[set[str], list[tuple[TopicIdPartition, Target]]]:
    """The topics that exceed `retention.bytes`, and the partitions whose timestamps matter. May pause."""
    too_large = set()
    candidates = []
    for target in sliced(targets):
        if _is_emptied(target, point, now_ms):
            continue
        for key in sliced(target.keys()):
            size_bytes = point.trails[key].size_from(0)
            if 0 <= target.limit("retention.bytes") < size_bytes:
                too_large.add(target.saved.name)
            elif size_bytes and target.limit("retention.ms") >= 0:
                candidates.append((key, target))
    # Each topic gets one probe before any gets a second.
    candidates.sort(key=lambda each: each[0].partition)
    return too_large, candidates


async def _first_timestamp(reader: BackupReader, plan: RestorePlan, key: TopicIdPartition) -> int | None:
    """None if it cannot be read. The restore itself then says why."""
    with suppress(StoreError, CorruptionError):
        async with aclosing(reader.pieces(plan.prefix, key, plan.point.trails[key], 0)) as pieces:
            async for piece in pieces:
                content = await reader.get(piece.name, range(piece.position, piece.position + HEADER_BYTES))
                return read_header(content).max_timestamp
    return None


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
