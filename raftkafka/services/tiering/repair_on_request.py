"""Begins the repair of a remote log in which the backup's check has found a loss.

Runs on the leader. Tiered storage by itself meets a loss only when it wants to remove the local copy, which may be days
later. All restore points until then would lack these records.
"""

from __future__ import annotations

import asyncio
from typing import Final

from raftkafka.broker.partitions.partition import Partition
from raftkafka.services.tiering import stored_copies
from raftkafka.services.tiering.service import Tiering
from raftkafka.services.tiering.stored_copies import Loss
from raftkafka.storage.tier.formats import Entry

SEARCH_S: Final = 30.0
"""The search for losses ends after about this time. What it has found by then is repaired."""


async def begin_repair(tiering: Tiering, partition: Partition) -> None:
    """Look for the records that both the disk and the remote log should have, and queue the upload of the lost ones."""
    now = asyncio.get_running_loop().time
    deadline = now() + SEARCH_S
    head = partition.head
    start = max(head.start, partition.log.log_start_offset)
    lost: list[Entry] = []
    # Each search reads the current manifest, which may no longer have these offsets if it is another one.
    while head.manifest and partition.head == head and start < head.end and now() < deadline:
        finding = await stored_copies.search(partition, tiering.objects, start, head.end)
        if finding.loss is None:
            if finding.error is not None or finding.end <= start:
                break
            start = finding.end
        elif finding.loss.entries:
            lost += finding.loss.entries
            start = lost[-1].end
        else:
            tiering.leader_work.repair(partition, finding.loss)  # The manifest itself is lost.
            return
    if lost:
        tiering.leader_work.repair(partition, Loss(manifest=head.manifest, entries=lost))
