"""Asks the leaders of tiered partitions where their disks begin, so that a takeover knows what can be uploaded again.

Runs on the controller. Invariant: a leader that does not answer has no entry, so silence never passes for records.
"""

from __future__ import annotations

from collections.abc import Sequence

from raftkafka.broker.inquiry import ask_nodes
from raftkafka.handlers.requests.services import Services
from raftkafka.model.api.tiers import DescribeTiers
from raftkafka.model.ids import Offset


async def local_starts(services: Services, topics: Sequence[str]) -> dict[tuple[str, int], Offset]:
    """The first offset on each leader's disk, by topic and partition."""
    others = services.store.image.active() - {services.settings.node_id}
    request = DescribeTiers(topics=tuple(topics))
    answers = await ask_nodes(services.peers, others, request, timeout_s=services.timeout_s, purpose="describe tiers")

    wanted = set(topics)
    starts: dict[tuple[str, int], Offset] = {
        (each.topic, each.topic_partition.partition): each.log.log_start_offset
        for each in services.replicas
        if each.is_leader and each.topic in wanted
    }
    for answer in answers.responses.values():
        for row in answer.partitions:
            # During an election two nodes may answer for a partition. The one with fewer records counts.
            key = (row.topic, row.partition)
            starts[key] = max(row.local_start_offset, starts.get(key, row.local_start_offset))
    return starts
