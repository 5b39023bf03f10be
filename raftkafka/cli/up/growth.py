"""Grows a cluster: new nodes become voters and get replicas of the existing partitions. Layer 5."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from types import MappingProxyType
from typing import TYPE_CHECKING, Any, Final

from raftkafka.cli.up.layout import HOST, NodePlace

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin

REPLICAS: Final = 3
_TIMEOUT_MS: Final = 60_000


def grow(places: Sequence[NodePlace], options: Mapping[str, Any] = MappingProxyType({})) -> int:
    """Make every node a voter and give each partition up to three replicas. Returns the number of partitions to copy.

    The call is idempotent. Copying continues in the background. `options` configure the client. Raises ApiError.
    """
    from raftkafka.cli.session import run

    return run(_grow(places, options))


async def _grow(places: Sequence[NodePlace], options: Mapping[str, Any]) -> int:
    from raftkafka.client.admin.admin import Admin

    async with Admin(places[0].address, client_id="rk-up", default_api_timeout_ms=_TIMEOUT_MS, **options) as admin:
        voters = {int(voter.node_id) for voter in (await admin.describe_quorum()).voters}
        for place in places:
            if place.node_id not in voters:
                await admin.add_voter(place.node_id, HOST, place.ports.raft)
        copied = await _copy(admin, [place.node_id for place in places])
        await _guard_transactions(admin)
        return copied


async def _guard_transactions(admin: Admin) -> None:
    """A transaction log that was created on one node accepts writes with one replica in sync."""
    import asyncio

    from raftkafka.cli.output import say
    from raftkafka.client.admin.added_replicas import raise_transaction_min_isr, until_copied
    from raftkafka.model.topics import TRANSACTIONS_TOPIC

    try:
        await asyncio.wait_for(until_copied(admin, [TRANSACTIONS_TOPIC]), _TIMEOUT_MS / 1000)
    except TimeoutError:
        say(f"{TRANSACTIONS_TOPIC} is still being copied; run `rk cluster replicate` to raise its min.insync.replicas")
    else:
        await raise_transaction_min_isr(admin)


async def _copy(admin: Admin, nodes: Sequence[int]) -> int:
    from raftkafka.client.admin.replica_placement import spread

    factor = min(REPLICAS, len(nodes))
    topics = await admin.known_topics(await admin.list_topics(include_internal=True))
    few = [topic for topic in topics if any(len(each.replica_nodes) < factor for each in topic.partitions)]
    if few:
        brokers = (await admin.describe_cluster()).brokers
        await admin.alter_partition_reassignments(
            spread(few, brokers, nodes, rack_aware=False, replication_factor=factor)
        )
    return sum(len(topic.partitions) for topic in few)
