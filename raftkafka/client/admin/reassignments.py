"""Converts reassignments and elections between the public types and protocol messages."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence

from raftkafka.client.admin.refusals import check
from raftkafka.client.types import TopicPartition
from raftkafka.model.api import reassignments as api
from raftkafka.model.api.elections import ElectedPartition, ElectLeaders, ElectLeadersResponse, TopicToElect
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NodeId, PartitionIndex


class RefusedMovesError(ApiError):
    """The controller has refused these partitions of a request, and accepted the others. `code` is that of the first."""

    def __init__(self, refused: Mapping[TopicPartition, ApiError]) -> None:
        partition, first = next(iter(refused.items()))
        super().__init__(first.code, f"{partition}: {first.message}")
        self.refused = refused


def alter_request(
    targets: Mapping[TopicPartition, Sequence[int] | None], *, timeout_ms: int, allow_replication_factor_change: bool
) -> api.AlterPartitionReassignments:
    return api.AlterPartitionReassignments(
        topics=tuple(
            api.ReassignableTopic(
                name=name,
                partitions=tuple(
                    api.ReassignablePartition(partition=index, replicas=_nodes(targets[TopicPartition(name, index)]))
                    for index in indexes
                ),
            )
            for name, indexes in _by_topic(targets)
        ),
        timeout_ms=timeout_ms,
        allow_replication_factor_change=allow_replication_factor_change,
    )


def check_altered(response: api.AlterPartitionReassignmentsResponse) -> None:
    """Raises ApiError if the whole request failed, and RefusedMovesError if partitions were refused."""
    check(response.error_code, response.error_message)
    refused = {
        TopicPartition(topic.name, each.partition): ApiError(each.error_code, each.error_message or "")
        for topic in response.topics
        for each in topic.partitions
        if each.error_code is not ErrorCode.NONE
    }
    if refused:
        raise RefusedMovesError(refused)


def list_request(partitions: Iterable[TopicPartition] | None, *, timeout_ms: int) -> api.ListPartitionReassignments:
    topics = None
    if partitions is not None:
        topics = tuple(api.ListedTopic(name=name, partitions=tuple(indexes)) for name, indexes in _by_topic(partitions))
    return api.ListPartitionReassignments(topics=topics, timeout_ms=timeout_ms)


def listed(response: api.ListPartitionReassignmentsResponse) -> dict[TopicPartition, api.OngoingReassignment]:
    """Raises ApiError if the whole request failed."""
    check(response.error_code, response.error_message)
    return {TopicPartition(topic.name, each.partition): each for topic in response.topics for each in topic.partitions}


def elect_request(election_type: int, partitions: Iterable[TopicPartition] | None, *, timeout_ms: int) -> ElectLeaders:
    topics = None
    if partitions is not None:
        topics = tuple(TopicToElect(name=name, partitions=tuple(indexes)) for name, indexes in _by_topic(partitions))
    return ElectLeaders(election_type=election_type, topics=topics, timeout_ms=timeout_ms)


def elected(response: ElectLeadersResponse) -> dict[TopicPartition, ElectedPartition]:
    """Raises ApiError if the whole request failed."""
    check(response.error_code, response.error_message)
    return {TopicPartition(topic.name, each.partition): each for topic in response.topics for each in topic.partitions}


def _nodes(replicas: Sequence[int] | None) -> tuple[NodeId, ...] | None:
    return None if replicas is None else tuple(NodeId(each) for each in replicas)


def _by_topic(partitions: Iterable[TopicPartition]) -> Iterator[tuple[str, list[PartitionIndex]]]:
    topics: dict[str, list[PartitionIndex]] = {}
    for partition in partitions:
        topics.setdefault(partition.topic, []).append(PartitionIndex(partition.partition))
    yield from topics.items()
