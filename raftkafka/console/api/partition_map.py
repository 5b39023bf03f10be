"""The partition map: leaders and replicas by broker, and their balance."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable
from typing import Annotated, Final

from raftkafka.broker.turns import in_slices
from raftkafka.console.api.routes import Call, Routes
from raftkafka.console.api.schema import Natural, Range, Says, Size
from raftkafka.model.api.cluster import PartitionMetadata
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE
from raftkafka.model.slices import sliced

PAGE_MAX: Final = 1_000


@frozen
class MapQuery:
    topic: Annotated[str, Size(0, 249), Says("a case-insensitive substring of the topic name")] = ""
    offset: Natural = 0
    limit: Annotated[int, Range(1, PAGE_MAX)] = 500


@frozen
class BrokerShare:
    id: int
    leaders: int
    preferred_leaders: Annotated[int, Says("the number of partitions for which it is the preferred leader")]
    replicas: int


@frozen
class Skew:
    leaders: float
    replicas: float


@frozen
class PlacedPartition:
    topic: str
    partition: int
    leader: int | None
    replicas: tuple[int, ...]
    isr: tuple[int, ...]


@frozen
class PartitionMap:
    total: int
    brokers: Annotated[tuple[BrokerShare, ...], Says("covers all matching partitions, not only this page")]
    skew: Annotated[Skew, Says("the busiest broker's excess over the even share, as a fraction of that share")]
    partitions: tuple[PlacedPartition, ...]


ROUTES: Final = Routes()


@ROUTES.add("GET", "/partition-map", "Leaders and replicas by broker, and their balance")
async def get_partition_map(call: Call[MapQuery, None]) -> PartitionMap:
    query, broker = call.query, call.context.broker
    found = [(topic.name, partition) for topic in await broker.topics(query.topic) for partition in topic.partitions]
    ids = [each.node_id for each in await broker.brokers()]
    brokers = await in_slices(shares, ids, (partition for _, partition in found))
    return PartitionMap(
        total=len(found),
        brokers=brokers,
        skew=Skew(
            leaders=beyond_even([each.leaders for each in brokers]),
            replicas=beyond_even([each.replicas for each in brokers]),
        ),
        partitions=tuple([_placed(*each) for each in found[query.offset : query.offset + query.limit]]),
    )


def shares(brokers: Iterable[int], partitions: Iterable[PartitionMetadata]) -> tuple[BrokerShare, ...]:
    leaders: Counter[int] = Counter()
    preferred: Counter[int] = Counter()
    replicas: Counter[int] = Counter()
    for each in sliced(partitions):
        leaders[each.leader_id] += 1
        preferred[each.replica_nodes[0]] += 1
        replicas.update(each.replica_nodes)
    return tuple(
        [
            BrokerShare(id=each, leaders=leaders[each], preferred_leaders=preferred[each], replicas=replicas[each])
            for each in brokers
        ]
    )


def beyond_even(counts: list[int]) -> float:
    """0 if all counts are equal, 1 if the largest is twice the mean."""
    total = sum(counts)
    return max(counts) * len(counts) / total - 1 if total else 0.0


def _placed(name: str, partition: PartitionMetadata) -> PlacedPartition:
    return PlacedPartition(
        topic=name,
        partition=partition.partition,
        leader=None if partition.leader_id == NO_NODE else partition.leader_id,
        replicas=partition.replica_nodes,
        isr=partition.isr_nodes,
    )
