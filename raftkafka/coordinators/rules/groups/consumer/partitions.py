"""Sets of partitions, by topic id, and the topics that exist.

Pure. Invariant: no mapping has a topic without partitions, so equal sets are equal mappings. They are values,
and nothing changes them. A member may have 10,000 topics, so the operations may pause, and copy no set that stays as it
is.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping
from types import MappingProxyType
from typing import Any, Final, NamedTuple, Protocol

from raftkafka.model.api.consumer_groups import TopicPartitions
from raftkafka.model.ids import PartitionIndex, TopicId
from raftkafka.model.slices import sliced_sparsely

Partitions = Mapping[TopicId, frozenset[PartitionIndex]]
Grants = Mapping[TopicId, Mapping[PartitionIndex, int]]
"""The partitions of a member, each with the epoch in which the member got it."""
AnyPartitions = Mapping[TopicId, Collection[PartitionIndex]]

NOTHING: Final[Mapping[TopicId, Any]] = MappingProxyType({})


class TopicShape(NamedTuple):
    topic_id: TopicId
    partition_count: int


class Topics(Protocol):
    """The topics of the cluster. They may change during a pause."""

    @property
    def version(self) -> int:
        """Changes when a topic is created or deleted, or gains partitions."""
        ...

    def shape(self, name: str) -> TopicShape | None: ...

    def name_of(self, topic_id: TopicId) -> str | None: ...


def by_topic[V](partitions: Mapping[TopicId, V]) -> Iterable[tuple[TopicId, V]]:
    return sliced_sparsely(list(partitions.items()))


def minus(partitions: AnyPartitions, others: AnyPartitions) -> Partitions:
    return {
        topic: left
        for topic, indexes in by_topic(partitions)
        if (left := frozenset(indexes).difference(others[topic]) if topic in others else frozenset(indexes))
    }


def union(partitions: AnyPartitions, others: AnyPartitions) -> Partitions:
    return {
        topic: frozenset([*partitions[topic], *others[topic]] if topic in partitions and topic in others else indexes)
        for topic, indexes in by_topic({**partitions, **others})
    }


def overlap(partitions: AnyPartitions, others: Partitions) -> bool:
    return any(topic in others and not others[topic].isdisjoint(indexes) for topic, indexes in partitions.items())


def granted(partitions: AnyPartitions, epoch: int, *, besides: Grants = NOTHING) -> Grants:
    """`besides` and `partitions`, which are granted in `epoch`."""
    return merged(besides, {topic: dict.fromkeys(indexes, epoch) for topic, indexes in by_topic(partitions)})


def merged(grants: Grants, others: Grants) -> Grants:
    """A partition that is in both keeps its epoch in `grants`."""
    both = {topic: {**others[topic], **grants[topic]} for topic in sliced_sparsely(list(grants.keys() & others.keys()))}
    return {**grants, **others, **both}


def without(grants: Grants, others: Partitions) -> Grants:
    kept = {
        topic: {index: epoch for index, epoch in epochs.items() if index not in others[topic]}
        if topic in others
        else epochs
        for topic, epochs in by_topic(grants)
    }
    return {topic: epochs for topic, epochs in kept.items() if epochs}


def only(grants: Grants, partitions: Partitions) -> Grants:
    """`partitions` is a part of `grants`."""
    return {topic: {index: grants[topic][index] for index in indexes} for topic, indexes in by_topic(partitions)}


def from_rows(rows: Iterable[TopicPartitions]) -> Partitions:
    """The partitions in a request, which may repeat a topic. May pause."""
    found: dict[TopicId, list[PartitionIndex]] = {}
    for each in sliced_sparsely(tuple(rows)):
        if each.partitions:
            found.setdefault(each.topic_id, []).extend(each.partitions)
    return {topic: frozenset(found[topic]) for topic in sliced_sparsely(list(found))}


def to_rows(partitions: AnyPartitions) -> tuple[TopicPartitions, ...]:
    """May pause."""
    return tuple(
        [
            TopicPartitions(topic_id=topic, partitions=tuple(sorted(partitions[topic])))
            for topic in sliced_sparsely(sorted(partitions))
        ]
    )
