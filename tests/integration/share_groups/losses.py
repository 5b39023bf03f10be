"""Removes records from under a queue, and reads how its node accounts for them."""

from __future__ import annotations

from raftkafka.client import Admin, TopicPartition
from raftkafka.coordinators.shares.statistics import share_statistics
from tests.integration.share_groups.raw_queue import (
    Queue,
)

HOUR_MS = 3_600_000


async def delete(queue: Queue, below: int, partition: int = 0, topic: str = "jobs") -> None:
    async with Admin(queue.cluster.bootstrap) as admin:
        await admin.delete_records({TopicPartition(topic, partition): below})


async def tidy(queue: Queue) -> None:
    """One round of the upkeep, and the writes that it has begun."""
    await queue.parts.shares.tidy()
    for share in queue.parts.shares.table:
        await share.stored.synced()


def lost(queue: Queue) -> dict[str, int]:
    counts = queue.parts.shares.table.context.outcomes
    return {name: counts[name] for name in ("given_up", "expired", "compacted") if counts[name]}


def ages_s(queue: Queue) -> dict[str, float]:
    return dict(share_statistics(queue.parts.shares, queue.parts.replicas).oldest_waiting_s)
