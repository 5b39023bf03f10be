"""The offsets and sizes of partitions, from the brokers that answer in time."""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable, Iterable, Sequence
from dataclasses import asdict
from typing import Any

from raftkafka.client.admin.admin import Admin
from raftkafka.client.types import TopicPartition
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.tiers import DescribeTiersResponse
from raftkafka.model.errors import ApiError

Failed = Callable[[Exception], None]
"""Receives the ApiError or TimeoutError of each request whose figures are missing."""


def _ignore(error: Exception) -> None:
    """For callers that notice missing figures themselves."""


async def offsets_of(
    admin: Admin, topics: Sequence[TopicMetadata], time: int, wait_s: float
) -> dict[TopicPartition, int]:
    """`time` is EARLIEST or LATEST. Each leader is asked separately, so that a silent one hides only its own offsets."""
    led: dict[int, dict[TopicPartition, int]] = {}
    for topic in topics:
        for each in topic.partitions:
            led.setdefault(each.leader_id, {})[TopicPartition(topic.name, each.partition)] = time
    answers = await _answered([admin.list_offsets(each) for node, each in led.items() if node >= 0], topics, wait_s)
    return {place: int(each.offset) for answer in answers for place, each in answer.items()}


async def sizes_of(
    admin: Admin, topics: Sequence[TopicMetadata], wait_s: float, failed: Failed = _ignore
) -> dict[TopicPartition, int]:
    """The bytes of each partition's largest replica. Needs DESCRIBE on the cluster."""
    names = [topic.name for topic in topics]
    rows = [each for topic in topics for each in topic.partitions]
    live = {node for each in rows for node in each.replica_nodes if node not in each.offline_replicas}
    sizes: dict[TopicPartition, int] = {}
    for answer in await _answered(
        [admin.describe_log_dirs([node], topics=names) for node in live], topics, wait_s, failed
    ):
        for each in [each for dirs in answer.values() for directory in dirs for each in directory.partitions]:
            place = TopicPartition(each.topic, each.partition)
            sizes[place] = max(sizes.get(place, 0), each.size_bytes)
    return sizes


async def tiers_of(
    admin: Admin, topics: Sequence[TopicMetadata], wait_s: float, failed: Failed = _ignore
) -> dict[TopicPartition, Any]:
    """The fields of each `TieredPartition`, other than its name. Needs DESCRIBE on the cluster."""
    rows = map(asdict, (await ask_tiers(admin, [each.name for each in topics], wait_s, failed)).partitions)
    return {TopicPartition(row.pop("topic"), row.pop("partition")): row for row in rows}


async def ask_tiers(
    admin: Admin, topics: Iterable[str], wait_s: float, failed: Failed = _ignore
) -> DescribeTiersResponse:
    asked = admin.describe_tiers(topics, wait_ms=min(30_000, int(wait_s * 800)))
    return next(iter(await _answered([asked], (), wait_s, failed)), DescribeTiersResponse())


async def _answered[T](
    calls: Iterable[Awaitable[T]], topics: Sequence[TopicMetadata], wait_s: float, failed: Failed = _ignore
) -> list[T]:
    wait_s += sum(len(each.partitions) for each in topics) / 500  # thousands of partitions take a busy broker seconds

    async def answer(call: Awaitable[T]) -> T | None:
        try:
            return await asyncio.wait_for(call, wait_s)
        except (TimeoutError, ApiError) as error:
            failed(error)
            return None

    return [each for each in await asyncio.gather(*map(answer, calls)) if each is not None]
