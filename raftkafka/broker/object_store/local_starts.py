"""Asks the leaders of tiered partitions where their disks begin, so that a takeover knows what can be uploaded again.

Layer 3, on the controller. Invariant: a leader that does not answer has no entry, so silence never passes for records.
"""

from __future__ import annotations

import asyncio
from collections.abc import Sequence

from raftkafka.broker.requests.services import Services
from raftkafka.model.api.tiers import DescribeTiers, DescribeTiersResponse
from raftkafka.model.errors import ApiError
from raftkafka.model.ids import NodeId, Offset
from raftkafka.ports.peer import PeerUnavailableError


async def local_starts(services: Services, topics: Sequence[str]) -> dict[tuple[str, int], Offset]:
    """The first offset on each leader's disk, by topic and partition."""
    others = sorted(services.store.image.active() - {services.settings.node_id})
    answers = await asyncio.gather(*[_ask(services, each, topics) for each in others])

    wanted = set(topics)
    starts: dict[tuple[str, int], Offset] = {
        (each.topic, each.topic_partition.partition): each.log.log_start_offset
        for each in services.replicas
        if each.is_leader and each.topic in wanted
    }
    for answer in answers:
        for row in answer.partitions:
            # During an election two nodes may answer for a partition. The one with fewer records counts.
            key = (row.topic, row.partition)
            starts[key] = max(row.local_start_offset, starts.get(key, row.local_start_offset))
    return starts


async def _ask(services: Services, node_id: NodeId, topics: Sequence[str]) -> DescribeTiersResponse:
    request = DescribeTiers(topics=tuple(topics))
    timeout_s = services.timeout_s
    try:
        async with asyncio.timeout(timeout_s):
            answer = await services.peers.request(node_id, request, timeout_s=timeout_s, purpose="describe tiers")
    except (PeerUnavailableError, ApiError, TimeoutError):
        return DescribeTiersResponse()
    assert isinstance(answer, DescribeTiersResponse)
    return answer
