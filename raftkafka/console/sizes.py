"""Fetches replica sizes from the brokers."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable
from typing import Final

from raftkafka.broker.turns import in_slices
from raftkafka.client.types import TopicPartition
from raftkafka.console.context import Context, or_none
from raftkafka.console.offsets import Extent, extents
from raftkafka.console.throughput import LogSize
from raftkafka.model.api.cluster import TopicMetadata
from raftkafka.model.api.log_dirs import DescribedLogDir
from raftkafka.model.api.tiers import DescribeTiersResponse, TieredPartition
from raftkafka.model.ids import NodeId
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.slices import sliced

WAIT_S: Final = 3.0

Sizes = dict[TopicPartition, dict[NodeId, int]]
"""Each partition's replica sizes in bytes, by broker. Unreported replicas are omitted."""


async def log_dirs(
    context: Context, brokers: Iterable[int] | None = None, *, topics: Iterable[str] | None = None
) -> dict[NodeId, tuple[DescribedLogDir, ...]]:
    """The log directories of the brokers that respond in time; none for a caller who may not see them."""
    if not context.broker.view.offers(AclOperation.DESCRIBE, AclResourceType.CLUSTER):
        return {}
    admin = await context.admin()
    wanted = (
        [each.node_id for each in await context.broker.brokers() if not each.fenced]
        if brokers is None
        else list(brokers)
    )
    names = None if topics is None else list(topics)

    async def ask(broker: int) -> dict[NodeId, tuple[DescribedLogDir, ...]]:
        return await or_none(asyncio.wait_for(admin.describe_log_dirs([broker], topics=names), WAIT_S)) or {}

    answers = await asyncio.gather(*(ask(each) for each in wanted))
    return {broker: dirs for answer in answers for broker, dirs in answer.items()}


async def tiers_of(context: Context, topics: Iterable[str]) -> DescribeTiersResponse | None:
    if not context.broker.view.offers(AclOperation.DESCRIBE, AclResourceType.CLUSTER):
        return None
    return await or_none(asyncio.wait_for((await context.admin()).describe_tiers(topics, wait_ms=2_000), WAIT_S))


async def figures_of(
    context: Context, topics: list[TopicMetadata]
) -> tuple[dict[TopicPartition, Extent], Sizes, dict[tuple[str, int], TieredPartition]]:
    names = [each.name for each in topics]
    asked = extents(context, topics), replica_sizes(context, names), tiers_of(context, names)
    found, sizes, tiers = await asyncio.gather(*asked)
    return found, sizes, {(each.topic, each.partition): each for each in (tiers.partitions if tiers else ())}


def broker_sizes(by_broker: dict[NodeId, tuple[DescribedLogDir, ...]]) -> dict[NodeId, int]:
    """The total log size of each broker."""
    return {
        broker: sum([partition.size_bytes for each in dirs for partition in each.partitions])
        for broker, dirs in by_broker.items()
    }


async def replica_sizes(context: Context, topics: Iterable[str]) -> Sizes:
    return await in_slices(_sizes, await log_dirs(context, topics=topics))


def _sizes(by_broker: dict[NodeId, tuple[DescribedLogDir, ...]]) -> Sizes:
    found: Sizes = {}
    for broker, dirs in by_broker.items():
        for each in dirs:
            for partition in sliced(each.partitions):
                key = TopicPartition(partition.topic, partition.partition)
                found.setdefault(key, {})[broker] = partition.size_bytes
    return found


async def log_sizes(context: Context) -> dict[TopicPartition, LogSize]:
    """The sizes of the caller's partitions whose leaders respond."""
    topics = await context.broker.topics()
    found, sizes, tiers = await figures_of(context, topics)
    return await in_slices(
        lambda: {
            key: LogSize(
                *found[key], tiers[key].total_bytes if key in tiers else sizes.get(key, {}).get(each.leader_id)
            )
            for topic in sliced(topics)
            for each in sliced(topic.partitions)
            if (key := TopicPartition(topic.name, each.partition)) in found
        }
    )
