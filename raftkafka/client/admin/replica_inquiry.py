"""Asks a cluster what the advice for a partition's offline replicas needs."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import TYPE_CHECKING

from raftkafka.client.admin.replica_advice import Advice, Situation
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.history import DescribePartitionHistoryResponse
from raftkafka.model.api.replicas import ReplicasOf
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import PartitionIndex
from raftkafka.model.topics import OFFSETS_TOPIC, TRANSACTIONS_TOPIC

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin


async def advice_for(
    admin: Admin, place: TopicPartition, told: DescribePartitionHistoryResponse, timeout_ms: int
) -> list[Advice]:
    """One entry for each offline replica. Raises ApiError if the replicas cannot be described."""
    wanted = ReplicasOf(topic_id=told.topic_id, partition=PartitionIndex(place.partition))
    replicas = await admin.describe_replicas([wanted], wait_ms=min(3_000, timeout_ms // 10))
    if not any(each.fault for each in replicas):
        return []
    has_backup = False
    with suppress(ApiError, TimeoutError):  # only the controller knows the backup
        backup = await asyncio.wait_for(admin.describe_backup(), timeout_ms / 4_000)
        has_backup = backup.complete_age_ms >= 0 and place.topic not in (OFFSETS_TOPIC, TRANSACTIONS_TOPIC)
    return [*Situation(place=place, told=told, replicas=replicas, has_backup=has_backup).advice()]
