"""The client's metadata cache: brokers, topics, leaders and their epochs. Pure.

Responses come from any node, and some nodes lag. Invariant: for one topic id, a partition's leader epoch never
decreases.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import dataclass, field, replace
from typing import Final

from raftkafka.model.api.cluster import BrokerEndpoint, MetadataResponse, TopicMetadata
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_EPOCH, NO_NODE, LeaderEpoch, NodeId, PartitionIndex, TopicId

PART_ROWS: Final = 1_000


@dataclass(slots=True)
class Leadership:
    """The leader of a partition; `leader` is -1 while there is none."""

    leader: NodeId = NO_NODE
    leader_epoch: LeaderEpoch = NO_EPOCH
    replicas: tuple[NodeId, ...] = ()


@dataclass(slots=True)
class TopicView:
    """A topic that exists, as far as we know; partitions are numbered from 0 without gaps."""

    name: str
    topic_id: TopicId
    partitions: list[Leadership] = field(default_factory=list)

    def led_partitions(self) -> Sequence[int]:
        """The partitions that have a leader."""
        return [number for number, partition in enumerate(self.partitions) if partition.leader != NO_NODE]


class ClusterView:
    """Changes only by `apply` (an answer to Metadata) and `hint` (a leader named in an error, KIP-951)."""

    def __init__(self) -> None:
        self.brokers: dict[NodeId, BrokerEndpoint] = {}
        self.cluster_id = ""
        self.controller_id: NodeId = NO_NODE
        self._topics: dict[str, TopicView] = {}
        self._names: dict[TopicId, str] = {}
        self._errors: dict[str, ErrorCode] = {}

    def topic(self, name: str) -> TopicView | None:
        return self._topics.get(name)

    def error(self, name: str) -> ErrorCode:
        """The topic's error in the last response; NONE if the topic is known or was never requested."""
        return self._errors.get(name, ErrorCode.NONE)

    def name_of(self, topic_id: TopicId) -> str | None:
        return self._names.get(topic_id)

    def leadership(self, name: str, partition: int) -> Leadership | None:
        """None for a partition that does not exist as far as we know."""
        topic = self._topics.get(name)
        if topic is None or not 0 <= partition < len(topic.partitions):
            return None
        return topic.partitions[partition]

    def apply(self, response: MetadataResponse) -> bool:
        """Merge a response. Return True if a leader epoch advanced or a topic is new."""
        if response.brokers:
            self.brokers = {broker.node_id: broker for broker in response.brokers}
        self.cluster_id = response.cluster_id
        self.controller_id = response.controller_id
        moved = False
        for topic in response.topics:
            moved = self._apply_topic(topic) or moved
        return moved

    def _apply_topic(self, answer: TopicMetadata) -> bool:
        known = self._topics.get(answer.name)
        if answer.error_code is not ErrorCode.NONE and not answer.partitions:
            self._errors[answer.name] = answer.error_code
            if known is not None and answer.error_code is ErrorCode.UNKNOWN_TOPIC_OR_PARTITION:
                # The topic is deleted or the node lags. Keep the epochs, so that a later response cannot lower them.
                for leadership in known.partitions:
                    leadership.leader = NO_NODE
            return False
        self._errors.pop(answer.name, None)
        moved = False
        if known is None or known.topic_id != answer.topic_id:
            if known is not None:
                self._forget(known)
            known = self._topics[answer.name] = TopicView(answer.name, answer.topic_id)
            self._names[answer.topic_id] = answer.name
            moved = True
        for partition in answer.partitions:
            while len(known.partitions) <= partition.partition:
                known.partitions.append(Leadership())
            mine = known.partitions[partition.partition]
            if partition.leader_epoch < mine.leader_epoch:
                continue  # a stale response
            moved = moved or partition.leader_epoch > mine.leader_epoch
            mine.leader = partition.leader_id
            mine.leader_epoch = partition.leader_epoch
            mine.replicas = partition.replica_nodes
        return moved

    def _forget(self, topic: TopicView) -> None:
        self._topics.pop(topic.name, None)
        self._names.pop(topic.topic_id, None)

    def forget_except(self, names: Iterable[str]) -> None:
        """Drop all other topics to keep the view small."""
        wanted = set(names)
        for topic in [topic for name, topic in self._topics.items() if name not in wanted]:
            self._forget(topic)

    def hint(self, topic_id: TopicId, partition: PartitionIndex, leader: NodeId, leader_epoch: LeaderEpoch) -> bool:
        """Apply a leader hint from an error response (KIP-951). Return True if the view changed."""
        name = self._names.get(topic_id)
        mine = self.leadership(name, partition) if name is not None else None
        if mine is None or leader == NO_NODE or leader not in self.brokers or leader_epoch <= mine.leader_epoch:
            return False
        mine.leader = leader
        mine.leader_epoch = leader_epoch
        return True


def in_parts(response: MetadataResponse) -> Iterator[MetadataResponse]:
    """Responses of about PART_ROWS topics and partitions each, which together have the effect of this one.

    The last partitions of a topic come first. Producers hash keys by the number of partitions, so it must never be short.
    """
    topics: list[TopicMetadata] = []
    rows = 0
    for topic in response.topics:
        partitions = topic.partitions
        for first in reversed(range(0, max(1, len(partitions)), PART_ROWS)):
            if rows >= PART_ROWS:
                yield replace(response, topics=tuple(topics))
                topics, rows = [], 0
            is_whole = len(partitions) <= PART_ROWS
            topics.append(topic if is_whole else replace(topic, partitions=partitions[first : first + PART_ROWS]))
            rows += 1 + len(topics[-1].partitions)
    yield replace(response, topics=tuple(topics))
