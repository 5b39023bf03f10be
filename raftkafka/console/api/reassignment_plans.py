"""Proposes where the partitions of some topics go, and how much that copies."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import replace
from typing import Annotated

from raftkafka.broker.turns import in_slices
from raftkafka.client.admin.replica_placement import SpreadError, seating_of, spread
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.errors import bad_request
from raftkafka.console.api.placements import (
    TOPICS_MAX,
    PlannedMove,
    Replicas,
    replica_size,
    targets_of_moves,
    topics_named,
)
from raftkafka.console.api.schema import Says, Size
from raftkafka.console.context import Context
from raftkafka.console.sizes import Sizes, replica_sizes
from raftkafka.model.api.cluster import PartitionMetadata, TopicMetadata
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId
from raftkafka.model.slices import sliced


@frozen
class PlanRequest:
    topics: Annotated[tuple[str, ...], Size(1, TOPICS_MAX)]
    brokers: Annotated[Replicas, Says("the target brokers for the replicas; 400 if one is being drained")]


@frozen
class ProposedMove(PlannedMove):
    """For a partition that is moving, `before` is the target of that move."""

    topic_id: str
    size_bytes: Annotated[int | None, Says("the size of one replica; null if no broker reports it")]


@frozen
class Plan:
    assignments: tuple[ProposedMove, ...]
    bytes_to_move: Annotated[int, Says("counts only known sizes")]


async def propose(context: Context, wanted: PlanRequest) -> Plan:
    """Raises HttpError if a topic is unknown, or the partitions cannot be placed on these brokers."""
    names = set(wanted.topics)
    targets = await targets_of_moves(context, lambda key: key.topic in names)
    found = await topics_named(context, wanted.topics)
    topics = await in_slices(lambda: [_after_moves(each, targets) for each in sliced(found.values())])
    brokers = await context.broker.brokers()
    racks = {each.rack for each in brokers if each.node_id in wanted.brokers}
    machines, leaving = await seating_of(await context.admin())
    try:
        proposed = await in_slices(
            spread, topics, brokers, wanted.brokers, rack_aware=None not in racks, machines=machines, leaving=leaving
        )
    except SpreadError as error:
        raise bad_request(str(error), "INVALID_REPLICA_ASSIGNMENT") from error
    sizes = await replica_sizes(context, found)
    moves = await in_slices(
        lambda: [_proposed(topic, each, proposed, sizes) for topic in topics for each in sliced(topic.partitions)]
    )
    return Plan(assignments=tuple(moves), bytes_to_move=sum([each.bytes_to_move or 0 for each in moves]))


def _after_moves(topic: TopicMetadata, targets: Mapping[TopicPartition, tuple[int, ...]]) -> TopicMetadata:
    """A plan that started from the old and new replicas of a moving partition would raise its replication factor."""

    def settled(each: PartitionMetadata) -> PartitionMetadata:
        nodes = targets.get(TopicPartition(topic.name, each.partition))
        return each if nodes is None else replace(each, replica_nodes=tuple(map(NodeId, nodes)))

    return replace(topic, partitions=tuple([settled(each) for each in sliced(topic.partitions)])) if targets else topic


def _proposed(
    topic: TopicMetadata, partition: PartitionMetadata, proposed: Mapping[TopicPartition, Sequence[int]], sizes: Sizes
) -> ProposedMove:
    key = TopicPartition(topic.name, partition.partition)
    new = [node for node in proposed[key] if node not in partition.replica_nodes]
    size = replica_size(sizes.get(key, {}), partition.leader_id, partition.isr_nodes)
    return ProposedMove(
        topic=topic.name,
        topic_id=topic.topic_id.hex(),
        partition=partition.partition,
        before=partition.replica_nodes,
        after=tuple(proposed[key]),
        size_bytes=size,
        bytes_to_move=0 if not new else None if size is None else size * len(new),
    )
