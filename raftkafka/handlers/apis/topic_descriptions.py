"""Topic descriptions for Metadata, built on demand and cached until they change.

Describing tens of thousands of partitions takes a tenth of a second, and every client asks after a failover.
The work is therefore done once per image, in slices, and reuses the entries of unchanged partitions. A description
always reflects a single image.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.metadata.image import Image, PartitionState, Topic
from raftkafka.model.api.cluster import PartitionMetadata, TopicMetadata
from raftkafka.model.errors import ErrorCode
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE, NodeId, TopicId
from raftkafka.model.schedules import is_hidden
from raftkafka.model.shared import Memo, Shared, map_once
from raftkafka.model.topics import INTERNAL_TOPICS

_KEY: Final = "description"


@frozen
class _Description:
    topic: Topic
    online: frozenset[NodeId]
    memo: Memo


@frozen
class _Listing:
    topics: Mapping[TopicId, Topic]
    online: frozenset[NodeId]
    names: list[str]
    memo: Memo


def online_in(image: Image) -> frozenset[NodeId]:
    return frozenset([each.node_id for each in image.brokers.values() if not each.fenced])


class TopicDescriptions:
    """At most one description per topic of the image that `newest` returns. Describing may pause."""

    def __init__(self, newest: Callable[[], Image]) -> None:
        self._newest = newest
        self._known: dict[TopicId, _Description] = {}
        self._listing: _Listing | None = None

    def of_all(self, image: Image) -> Shared[TopicMetadata]:
        """All topics, sorted by name.

        A hidden topic is marked as internal only here, where clients match their patterns. kafka-python refuses to write
        to a topic that has the mark when it asks for it by name.
        """
        listing, online = self._listing, online_in(image)
        if listing is None or listing.topics is not image.topics or listing.online != online:
            listing = _Listing(topics=image.topics, online=online, names=sorted(image.topic_ids), memo={})
            self._listing = listing

        def listed(name: str) -> TopicMetadata:
            topic = image.topics[image.topic_ids[name]]
            described = self.of(topic, online)
            return replace(described, is_internal=True) if is_hidden(name, topic.configs) else described

        return map_once(listing.memo, _KEY, listing.names, listed, Shared)

    def of(self, topic: Topic, online: frozenset[NodeId]) -> TopicMetadata:
        """`online` are the unfenced brokers of the topic's image."""
        known = earlier = self._known.get(topic.topic_id)
        if known is None or known.topic is not topic or known.online != online:
            known = _Description(topic=topic, online=online, memo={})
            if topic.topic_id in self._newest().topics:
                self._known[topic.topic_id] = known
        elif type(ready := known.memo.get(_KEY)) is TopicMetadata:
            return ready
        before: tuple[PartitionState, ...] = ()
        told: tuple[PartitionMetadata, ...] = ()
        if earlier is not None and earlier.online == online and type(ready := earlier.memo.get(_KEY)) is TopicMetadata:
            before, told = earlier.topic.partitions, ready.partitions

        def describe(partition: PartitionState) -> PartitionMetadata:
            at = partition.index
            return told[at] if at < len(before) and before[at] is partition else _partition(partition, online)

        return map_once(known.memo, _KEY, topic.partitions, describe, partial(_topic, topic))

    def forget(self, topic_id: TopicId) -> None:
        """Drop the description of a deleted topic."""
        self._known.pop(topic_id, None)


def _topic(topic: Topic, partitions: list[PartitionMetadata]) -> TopicMetadata:
    return TopicMetadata(
        name=topic.name,
        topic_id=topic.topic_id,
        is_internal=topic.name in INTERNAL_TOPICS,
        partitions=Shared(partitions),
    )


def _partition(partition: PartitionState, online: frozenset[NodeId]) -> PartitionMetadata:
    replicas = partition.replicas
    return PartitionMetadata(
        partition=partition.index,
        error_code=ErrorCode.LEADER_NOT_AVAILABLE if partition.leader == NO_NODE else ErrorCode.NONE,
        leader_id=partition.leader,
        leader_epoch=partition.leader_epoch,
        replica_nodes=replicas,
        isr_nodes=partition.isr,
        offline_replicas=()
        if online.issuperset(replicas)
        else tuple([each for each in replicas if each not in online]),
        eligible_leader_replicas=partition.elr,
    )
