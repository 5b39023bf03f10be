"""Asks nodes for the state of their replicas."""

from __future__ import annotations

from collections.abc import Iterable

from raftkafka.broker.inquiry import ask_nodes
from raftkafka.model.api.replicas import DescribeReplicas, ReplicasOf, ReplicaState
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.ports.peer import Peers


async def ask_replicas(
    peers: Peers, nodes: Iterable[NodeId], keys: Iterable[TopicIdPartition], *, wait_s: float
) -> list[ReplicaState]:
    """A node that does not respond in time is left out."""
    named = [ReplicasOf(topic_id=each.topic_id, partition=each.partition) for each in keys]
    request = DescribeReplicas(partitions=tuple(named))
    answers = await ask_nodes(peers, nodes, request, timeout_s=wait_s, purpose="describe replicas")
    return [row for each in answers.responses.values() for row in each.replicas]
