"""Asks nodes for the state of their replicas. Layer 3."""

from __future__ import annotations

import asyncio
from collections.abc import Iterable

from raftkafka.model.api.replicas import DescribeReplicas, DescribeReplicasResponse, ReplicasOf, ReplicaState
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NodeId, TopicIdPartition
from raftkafka.ports.peer import Peers, PeerUnavailableError


async def ask_replicas(
    peers: Peers, nodes: Iterable[NodeId], keys: Iterable[TopicIdPartition], *, wait_s: float
) -> list[ReplicaState]:
    """A node that does not respond in time, or runs a release before 0.5.0, is left out."""
    named = [ReplicasOf(topic_id=each.topic_id, partition=each.partition) for each in keys]
    request = DescribeReplicas(partitions=tuple(named))

    async def ask(node_id: NodeId) -> tuple[ReplicaState, ...]:
        try:
            async with asyncio.timeout(wait_s):
                answer = await peers.request(node_id, request, timeout_s=wait_s, purpose="describe replicas")
        except (PeerUnavailableError, ApiError, TimeoutError):
            return ()
        assert isinstance(answer, DescribeReplicasResponse)
        return answer.replicas

    return [row for rows in await asyncio.gather(*map(ask, sorted(nodes))) for row in rows]
