"""Says what a stopping node has that the backup lacks, and that no other node is left to save. Runs on every node.

It compares the node's logs with the newest restore point in the store, so it needs no controller.
"""

from __future__ import annotations

import asyncio
import logging
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.broker.turns import in_slices
from raftkafka.handlers.requests.services import Services
from raftkafka.model.ids import NO_NODE
from raftkafka.model.listing import some
from raftkafka.model.slices import sliced
from raftkafka.model.topics import TRANSACTIONS_TOPIC
from raftkafka.ports.object_store import StoreError
from raftkafka.services.backup.reader import BackupReader
from raftkafka.storage.backup import names
from raftkafka.storage.backup.points import NO_TRAIL, Trails

_log = logging.getLogger("raftkafka.backup")

READ_S: Final = 1.0
"""The stop goes on after this time, whatever the store does."""
NAMED_MAX: Final = 20


async def log_unsaved(services: Services, reader: BackupReader, *, has_majority: bool) -> None:
    """Call this once the node serves no clients. With a majority, other nodes save the partitions that they lead."""
    partitions = await in_slices(_left_to_this_node, services, has_majority=has_majority)
    if not partitions:
        return
    saved = services.store.image.backup.saved
    parsed = names.parse_point(saved.point)
    trails: Trails = {}
    if parsed is not None:
        try:
            async with asyncio.timeout(READ_S):
                trails = (await reader.point(*parsed)).trails
        except StoreError, TimeoutError:
            age_s = max(0, services.clock.now_ms() - saved.time_ms) // 1000
            _log.warning("the backup has no records of the last %d s; this node cannot tell whether it has any", age_s)
            return

    unsaved = await in_slices(_unsaved, partitions, trails)
    if unsaved:
        _log.warning(
            "the backup lacks the newest records of %s; keep the disks until the cluster has run again and "
            "rk backup now has succeeded",
            some(unsaved, NAMED_MAX),
        )


def _left_to_this_node(services: Services, *, has_majority: bool) -> list[Partition]:
    """The replicas with records, unless another node has taken them over. May pause."""
    found = []
    for partition in sliced(services.replicas):
        state = partition.state
        if state is None or partition.offline is not None or partition.topic == TRANSACTIONS_TOPIC:
            continue
        is_taken_over = has_majority and state.leader not in (services.settings.node_id, NO_NODE)
        if not is_taken_over and partition.high_watermark > partition.earliest_offset:
            found.append(partition)
    return found


def _unsaved(partitions: list[Partition], trails: Trails) -> list[str]:
    """The partitions that have committed records beyond their trails, with the offsets of these. May pause."""
    unsaved = []
    for partition in sliced(partitions):
        start = max(trails.get(partition.topic_partition, NO_TRAIL).saved_end, partition.earliest_offset)
        if start < partition.high_watermark:
            name = f"{partition.topic}-{partition.topic_partition.partition}"
            unsaved.append(f"{name} (offsets {start} to {partition.high_watermark - 1})")
    return unsaved
