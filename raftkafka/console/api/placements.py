"""What reassignments, elections and the controller's goals share: naming partitions, and checking that they are as shown."""

from __future__ import annotations

import asyncio
import hashlib
from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Annotated, Final, NamedTuple

from raftkafka.broker.turns import in_slices
from raftkafka.client.types import TopicPartition
from raftkafka.console.api.errors import changed_meanwhile, check_same_topic, unknown_topic
from raftkafka.console.api.routes import INT32_MAX
from raftkafka.console.api.schema import Range, Says, Size
from raftkafka.console.api.topic_changes import NAME, TopicId
from raftkafka.console.context import Context
from raftkafka.console.own_broker import partition_of
from raftkafka.model.api.cluster import PartitionMetadata, TopicMetadata
from raftkafka.model.api.history import DescribePartitionHistoryResponse
from raftkafka.model.frozen import frozen
from raftkafka.model.ids import NodeId
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.slices import sliced

MOVES_MAX: Final = 10_000
"""The controller's limit for the partitions of one request."""
TOPICS_MAX: Final = 100_000
_STATES_PER_TURN: Final = 25
"""Thousands of partitions may be moving, and each turn of the loop is long while they do."""

Id = Annotated[int, Range(0, INT32_MAX)]
Replicas = Annotated[tuple[Id, ...], Size(1, 1_000)]
Digest = Annotated[str | None, Size(0, 100), Says("the `digest` of the plan; 409 if the plan is now another")]


@frozen
class NamedPartition:
    topic: NAME
    partition: Id
    topic_id: TopicId = None

    @property
    def key(self) -> TopicPartition:
        return TopicPartition(self.topic, self.partition)


@frozen
class PlannedMove:
    topic: str
    partition: int
    before: tuple[int, ...]
    after: tuple[int, ...]
    bytes_to_move: Annotated[int | None, Says("null if no broker reports the partition's size")]


class Shown(NamedTuple):
    """The brokers that a request expects of a partition, and those that it has. None expects nothing."""

    key: TopicPartition
    expected: Sequence[int] | None
    found: Sequence[int]


async def topics_named(context: Context, names: Iterable[str]) -> dict[str, TopicMetadata]:
    """Raises HttpError for the first topic that does not exist or that the caller may not see."""
    wanted = list(dict.fromkeys(names))
    found = {each.name: each for each in await context.broker.known(wanted)}
    for name in wanted:
        if name not in found:
            raise unknown_topic(name)
    return {name: found[name] for name in wanted}


async def existing(context: Context, named: Sequence[NamedPartition]) -> dict[TopicPartition, PartitionMetadata]:
    """Raises HttpError for the first partition that the caller cannot see, or whose topic has another id."""
    topics = await topics_named(context, [each.topic for each in named])

    def found(each: NamedPartition) -> PartitionMetadata:
        topic = topics[each.topic]
        check_same_topic(topic, each.topic_id)
        return partition_of(topic, each.partition)

    return await in_slices(lambda: {each.key: found(each) for each in sliced(named)})


async def moves_under_way(
    context: Context, keys: Iterable[TopicPartition]
) -> dict[TopicPartition, DescribePartitionHistoryResponse]:
    """The states of those of these partitions that are moving."""
    moving: dict[TopicPartition, DescribePartitionHistoryResponse] = {}
    for count, key in enumerate(keys, 1):
        if (state := await context.broker.history(*key)) is not None and (state.adding or state.removing):
            moving[key] = state
        if count % _STATES_PER_TURN == 0:
            await asyncio.sleep(0)
    return moving


async def targets_of_moves(
    context: Context, is_wanted: Callable[[TopicPartition], bool]
) -> dict[TopicPartition, tuple[int, ...]]:
    """Where the wanted partitions are going, if they move. Their metadata lists the old and new replicas together.

    Empty for a caller who may not see moves, and so cannot start one either.
    """
    view = context.broker.view
    if not view.offers(AclOperation.DESCRIBE, AclResourceType.CLUSTER):
        return {}
    moving = await moves_under_way(context, filter(is_wanted, map(TopicPartition._make, view.moving())))
    return {key: target(each.replicas, each.removing) for key, each in moving.items()}


def target(replicas: Sequence[int], removing: Sequence[int]) -> tuple[int, ...]:
    return tuple([each for each in replicas if each not in removing])


def replica_size(known: Mapping[NodeId, int], leader: NodeId, isr: Sequence[NodeId]) -> int | None:
    """The size on the leader, otherwise on the largest in-sync replica."""
    if leader in known:
        return known[leader]
    return max((known[node] for node in isr if node in known), default=None)


def check_shown(what: str, partitions: Iterable[Shown]) -> None:
    """Raises HttpError if a partition is not as the request expects. May pause."""
    changed = [each for each in sliced(partitions) if each.expected not in (None, each.found)]
    if changed:
        key, expected, found = changed[0]
        more = f", and {len(changed) - 1} more partition(s) have changed" if len(changed) > 1 else ""
        raise changed_meanwhile(f"the {what} of {key} changed from {_listed(expected)} to {_listed(found)}{more}")


def digest_of(rows: Iterable[object]) -> str:
    """Stands for a plan that is too long to send back. May pause."""
    digest = hashlib.blake2b(digest_size=16)
    for each in sliced(rows):
        digest.update(repr(each).encode())
    return digest.hexdigest()


def _listed(nodes: Sequence[int] | None) -> str:
    return ",".join(map(str, nodes or ()))
