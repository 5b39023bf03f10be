"""Replication throttles, set when a reassignment starts and cleared when it is verified (KIP-73).

They limit traffic out of the existing replicas and into the new ones. ISR members are never throttled.
"""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import TYPE_CHECKING, Final

from raftkafka.client.admin.configs import ConfigResource
from raftkafka.model.api.configs import AlterableConfig, AlterOperation, ResourceType

if TYPE_CHECKING:
    from raftkafka.client.admin.admin import Admin
    from raftkafka.client.admin.replica_placement import Replicas
    from raftkafka.client.types import TopicPartition
    from raftkafka.model.api.reassignments import OngoingReassignment

LEADERS: Final = "leader.replication.throttled.replicas"
FOLLOWERS: Final = "follower.replication.throttled.replicas"
RATES: Final = ("leader.replication.throttled.rate", "follower.replication.throttled.rate")
BROKER_THROTTLES: Final = (*RATES, "replica.alter.log.dirs.io.max.bytes.per.second")
"""Kafka's tool may also have set the rate of moves between log directories."""

Moves = Mapping["TopicPartition", tuple[frozenset[int], frozenset[int]]]
"""The source brokers and destination brokers of each partition."""


def moves_of(
    ongoing: Mapping[TopicPartition, OngoingReassignment],
    targets: Mapping[TopicPartition, Replicas],
    now: Mapping[TopicPartition, Replicas],
) -> Moves:
    """Merge the running reassignments with the proposed ones."""
    moves = {
        partition: (
            frozenset(map(int, each.replicas)) - frozenset(map(int, each.adding_replicas)),
            frozenset(map(int, each.adding_replicas)),
        )
        for partition, each in ongoing.items()
    }
    for partition, replicas in targets.items():
        sources = moves[partition][0] if partition in moves else frozenset(now[partition])
        moves[partition] = (sources, frozenset(replicas) - sources)
    return moves


def topic_values(moves: Moves) -> dict[str, tuple[str, str]]:
    """The leader-side and follower-side throttled replicas of each topic: `partition:broker,...`.

    A list that is too long for a config becomes `*`, which means all replicas of the topic.
    """
    found: dict[str, tuple[list[str], list[str]]] = {}
    for partition in sorted(moves):
        leaders, followers = found.setdefault(partition.topic, ([], []))
        sources, destinations = moves[partition]
        leaders += [f"{partition.partition}:{node}" for node in sorted(sources)]
        followers += [f"{partition.partition}:{node}" for node in sorted(destinations)]
    return {topic: (_value(leaders), _value(followers)) for topic, (leaders, followers) in found.items()}


def _value(replicas: Iterable[str]) -> str:
    from raftkafka.settings.topics.accepted import LIST_CHARS_MAX

    listed = ",".join(replicas)
    return listed if len(listed) <= LIST_CHARS_MAX else "*"


async def set_throttles(admin: Admin, moves: Moves, bytes_per_second: int) -> None:
    """Raises ApiError."""
    brokers = sorted({node for each in moves.values() for nodes in each for node in nodes})
    topics = {
        ConfigResource(ResourceType.TOPIC, topic): [
            AlterableConfig(name=key, value=value)
            for key, value in zip((LEADERS, FOLLOWERS), values, strict=True)
            if value
        ]
        for topic, values in topic_values(moves).items()
    }
    rates = [AlterableConfig(name=key, value=str(bytes_per_second)) for key in RATES]
    await admin.alter_configs(topics)
    await admin.alter_configs({ConfigResource(ResourceType.BROKER, str(node)): rates for node in brokers})


async def clear_throttles(admin: Admin, brokers: Iterable[int], topics: Iterable[str]) -> None:
    """Clear the throttles of all these brokers and topics: there is no record of which were set. Raises ApiError."""

    def deletions(keys: Iterable[str]) -> list[AlterableConfig]:
        return [AlterableConfig(name=key, operation=AlterOperation.DELETE) for key in keys]

    # Clear the rates last, so that their absence implies that no throttle config remains.
    await admin.alter_configs(
        {ConfigResource(ResourceType.TOPIC, topic): deletions((LEADERS, FOLLOWERS)) for topic in topics}
    )
    await admin.alter_configs(
        {ConfigResource(ResourceType.BROKER, str(node)): deletions(BROKER_THROTTLES) for node in brokers}
    )
