"""Topic descriptions for Metadata, built on demand and cached until they change.

Layer 3. Describing tens of thousands of partitions takes a tenth of a second, and every client asks after a failover.
The work is therefore done once per image, yields to the event loop, and reuses the entries of unchanged partitions. A
description always reflects a single image.
"""

from __future__ import annotations

import asyncio
from asyncio.tasks import sleep
from typing import Final

from raftkafka.metadata.image import Image, PartitionState, Topic
from raftkafka.model.api.cluster import PartitionMetadata, TopicMetadata
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE, NodeId, TopicId
from raftkafka.model.topics import INTERNAL_TOPICS

PARTITIONS_PER_TURN: Final = 1_000
"""Partitions described per loop iteration: two or three milliseconds of work."""


@frozen
class _Description:
    topic: Topic
    online: frozenset[NodeId]
    metadata: TopicMetadata


class TopicDescriptions:
    """At most one description per topic of the newest image."""

    def __init__(self) -> None:
        self._known: dict[TopicId, _Description] = {}
        self._one_at_a_time = asyncio.Lock()

    async def describe(self, image: Image, topics: list[Topic]) -> list[TopicMetadata]:
        """Describe these topics of `image`."""
        online = frozenset([each.node_id for each in image.brokers.values() if not each.fenced])
        known = [self._up_to_date(topic, online) for topic in topics]
        if None not in known:
            return [each.metadata for each in known if each is not None]
        # Concurrent requests wait here and then find the cached result.
        async with self._one_at_a_time:
            return [await self._describe(topic, online) for topic in topics]

    def forget(self, topic_id: TopicId) -> None:
        """Drop the description of a deleted topic."""
        self._known.pop(topic_id, None)

    def _up_to_date(self, topic: Topic, online: frozenset[NodeId]) -> _Description | None:
        known = self._known.get(topic.topic_id)
        return known if known is not None and known.topic is topic and known.online == online else None

    async def _describe(self, topic: Topic, online: frozenset[NodeId]) -> TopicMetadata:
        known = self._up_to_date(topic, online)
        if known is not None:
            return known.metadata
        earlier = self._known.get(topic.topic_id)
        before: tuple[PartitionState, ...] = ()
        told: tuple[PartitionMetadata, ...] = ()
        if earlier is not None and earlier.online == online:
            before, told = earlier.topic.partitions, earlier.metadata.partitions
        partitions: list[PartitionMetadata] = []
        offline: dict[tuple[NodeId, ...], tuple[NodeId, ...]] = {}
        for at, partition in enumerate(topic.partitions):
            if at and at % PARTITIONS_PER_TURN == 0:
                await sleep(0)
            if at < len(before) and before[at] is partition:
                partitions.append(told[at])
                continue
            replicas = partition.replicas
            away = offline.get(replicas)
            if away is None:
                away = offline[replicas] = tuple([each for each in replicas if each not in online])
            partitions.append(
                PartitionMetadata(
                    partition=partition.index,
                    error_code=ErrorCode.LEADER_NOT_AVAILABLE if partition.leader == NO_NODE else ErrorCode.NONE,
                    leader_id=partition.leader,
                    leader_epoch=partition.leader_epoch,
                    replica_nodes=replicas,
                    isr_nodes=partition.isr,
                    offline_replicas=away,
                    eligible_leader_replicas=partition.elr,
                )
            )
        metadata = TopicMetadata(
            name=topic.name,
            topic_id=topic.topic_id,
            is_internal=topic.name in INTERNAL_TOPICS,
            partitions=tuple(partitions),
        )
        self._known[topic.topic_id] = _Description(topic=topic, online=online, metadata=metadata)
        return metadata
