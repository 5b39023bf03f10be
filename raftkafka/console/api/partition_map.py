"""The partition map: leaders and replicas by broker, and their balance."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterable, Mapping
from typing import Annotated, Final, Literal

from raftkafka.broker.turns import in_slices
from raftkafka.console.api.listing import Total
from raftkafka.console.api.partitions import BY_NAME, HasController, Named, PartitionsQuery, node_or_none, selected
from raftkafka.console.api.routes import Call, Routes
from raftkafka.console.api.schema import Says
from raftkafka.model.api.cluster import DescribeCluster
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NO_NODE
from raftkafka.model.slices import sliced, sliced_sparsely
from raftkafka.ports.caller_view import PartitionView


@frozen
class MapQuery(PartitionsQuery):
    only: Annotated[
        Literal["all", "under", "offline", "strange"],
        Says("under-replicated partitions, those without a leader, or those whose leader is not the preferred one"),
    ] = "all"
    sort: Literal["topic", "partition", "replicas", "preferred"] = "topic"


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
    adding: Annotated[tuple[int, ...], Says("the replicas that a reassignment is adding")]


@frozen
class PartitionMap:
    total: Total
    has_controller: HasController
    brokers: Annotated[tuple[BrokerShare, ...], Says("covers all partitions that match `topic` and `search`")]
    skew: Annotated[Skew, Says("the busiest broker's excess over the even share, as a fraction of that share")]
    partitions: tuple[PlacedPartition, ...]


ROUTES: Final = Routes()


def _missing(partition: PartitionView) -> int:
    """As in Kafka, replicas that a reassignment is still adding do not count as missing."""
    return max(0, len(partition.replicas) - len(partition.adding) - len(partition.isr))


_FILTERS: Final[Mapping[str, Callable[[PartitionView], bool]]] = {
    "all": lambda _: True,
    "under": lambda each: _missing(each) > 0,
    "offline": lambda each: each.leader == NO_NODE,
    "strange": lambda each: each.leader not in (NO_NODE, each.replicas[0]),
}
_ORDERS: Final[Mapping[str, Callable[[Named], int]]] = {
    "partition": lambda each: each.partition.index,
    "replicas": lambda each: _missing(each.partition),
    "preferred": lambda each: each.partition.replicas[0],
}


@ROUTES.add("GET", "/partition-map", "Leaders and replicas by broker, and their balance")
async def get_partition_map(call: Call[MapQuery, None]) -> PartitionMap:
    query = call.query
    found = await selected(call.context, query.topic, query.search)
    cluster = await call.context.broker.view.ask(DescribeCluster())
    brokers = await in_slices(shares, [each.node_id for each in cluster.brokers], (each.partition for each in found))
    listed = await in_slices(rows_of, found, query)
    return PartitionMap(
        total=len(listed),
        has_controller=cluster.controller_id != NO_NODE,
        brokers=brokers,
        skew=Skew(
            leaders=beyond_even([each.leaders for each in brokers]),
            replicas=beyond_even([each.replicas for each in brokers]),
        ),
        partitions=tuple([_placed(*each) for each in query.page(listed)]),
    )


def rows_of(found: list[Named], query: MapQuery) -> list[Named]:
    """May pause."""
    fits = _FILTERS[query.only]
    rows = [each for each in sliced_sparsely(found) if fits(each.partition)]
    if query.sort == BY_NAME:
        return rows[::-1] if query.descending else rows
    return query.ordered(rows, _ORDERS[query.sort])


def shares(brokers: Iterable[int], partitions: Iterable[PartitionView]) -> tuple[BrokerShare, ...]:
    leaders: Counter[int] = Counter()
    preferred: Counter[int] = Counter()
    replicas: Counter[int] = Counter()
    # Most partitions share their leader and replicas with many others.
    for (leader, nodes), count in sliced(
        Counter([(each.leader, each.replicas) for each in sliced(partitions)]).items()
    ):
        leaders[leader] += count
        preferred[nodes[0]] += count
        replicas.update(dict.fromkeys(nodes, count))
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


def _placed(name: str, partition: PartitionView) -> PlacedPartition:
    return PlacedPartition(
        topic=name,
        partition=partition.index,
        leader=node_or_none(partition.leader),
        replicas=partition.replicas,
        isr=partition.isr,
        adding=partition.adding,
    )
