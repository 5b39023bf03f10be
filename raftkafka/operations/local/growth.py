"""Grows a cluster: new nodes become voters and get replicas of the existing partitions."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final

from raftkafka.operations.local.layout import HOST, NodePlace

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

REPLICAS: Final = 3
_TIMEOUT_MS: Final = 60_000


def grow(places: Sequence[NodePlace], options: Mapping[str, Any] = MappingProxyType({})) -> int:
    """Make every node a voter and give each partition up to three replicas, if the disk has room for them.

    Returns the number of partitions to copy. The call is idempotent. Copying continues in the background.
    `options` configure the client. Raises ApiError.
    """
    from raftkafka.operations.terminal.session import run

    return run(_grow(places, options))


async def _grow(places: Sequence[NodePlace], options: Mapping[str, Any]) -> int:
    from raftkafka.client.admin.admin import Admin

    async with Admin(places[0].address, client_id="rk-up", default_api_timeout_ms=_TIMEOUT_MS, **options) as admin:
        voters = {int(voter.node_id) for voter in (await admin.describe_quorum()).voters}
        for place in places:
            if place.node_id not in voters:
                await admin.add_voter(place.node_id, HOST, place.ports.raft)
        copied = await _copy(admin, [place.node_id for place in places])
        await _guard_logs(admin)
        return copied


async def _guard_logs(admin: Admin) -> None:
    """A log of transactions or schemas that was created on one node accepts writes with one replica in sync."""
    import asyncio

    from raftkafka.client.admin.added_replicas import WITH_OWN_MIN_ISR, raise_min_isr, until_copied
    from raftkafka.operations.terminal.output import say

    for name in WITH_OWN_MIN_ISR:
        try:
            await asyncio.wait_for(until_copied(admin, [name]), _TIMEOUT_MS / 1000)
        except TimeoutError:
            say(f"{name} is still being copied; run `rk cluster replicate` to raise its min.insync.replicas")
        else:
            await raise_min_isr(admin, name)


async def _copy(admin: Admin, nodes: Sequence[int]) -> int:
    """Start the copies of the topics that fit. All nodes share the file system of the data directory."""
    from raftkafka.client.admin.replica_placement import spread
    from raftkafka.client.admin.risks import partition_sizes, roomiest_disks
    from raftkafka.client.types import TopicPartition
    from raftkafka.model.disk_room import size_text
    from raftkafka.operations.terminal.output import say

    factor = min(REPLICAS, len(nodes))
    survey = await admin.survey()
    few = [topic for topic in survey.topics if any(len(each.replica_nodes) < factor for each in topic.partitions)]
    targets = spread(few, survey.cluster.brokers, nodes, rack_aware=False, replication_factor=factor)
    sizes = partition_sizes(survey)
    room = max(0, min((disk.room_bytes for disk in roomiest_disks(survey).values()), default=0))
    # Every group and transaction depends on the internal topics, so they get the room first.
    for topic in sorted(few, key=lambda each: not each.is_internal):
        held = {TopicPartition(topic.name, each.partition): each.replica_nodes for each in topic.partitions}
        needed = sum(sizes[key] * len(set(targets[key]).difference(replicas)) for key, replicas in held.items())
        if needed <= room:
            room -= needed
        else:
            say(
                f"{topic.name} gets no more replicas: its copies need {size_text(needed)}, and the disk has room for "
                f"{size_text(room)}. Free some space, and run `rk cluster replicate`"
            )
            targets = {key: replicas for key, replicas in targets.items() if key not in held}
    if targets:
        await admin.alter_partition_reassignments(targets)
    return len(targets)
