"""Responses with errors, which codecs, handlers and the rules of rights build alike. Layer 0. May pause."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from raftkafka.model.api import Request, response_of
from raftkafka.model.api.acls import AclCreation, AclDeletion, CreateAcls, DeleteAcls
from raftkafka.model.api.committed_offsets import (
    OffsetCommit,
    OffsetCommitPartitionResponse,
    OffsetCommitTopic,
    OffsetCommitTopicResponse,
    OffsetFetchPartitionResponse,
    OffsetFetchTopic,
    OffsetFetchTopicResponse,
)
from raftkafka.model.api.configs import AlteredResource, IncrementalAlterConfigs
from raftkafka.model.api.partitions import CreatePartitions, GrownTopic
from raftkafka.model.api.quotas import AlterClientQuotas, AlteredQuota
from raftkafka.model.api.scram import AlteredUser, AlterUserScramCredentials
from raftkafka.model.api.topics import CreatedTopic, CreateTopics, DeletedTopic, DeleteTopics
from raftkafka.model.api.transactions import (
    AddPartitionsToTxn,
    AddPartitionsToTxnResponse,
    TxnOffsetCommit,
    TxnPartitionResult,
    TxnTopicResult,
)
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID, PartitionIndex
from raftkafka.model.slices import sliced, sliced_rows


def refusal_of(request: Request, error: ApiError) -> Any:
    """Refuse a whole request. A response without an error code of its own repeats the error in each row."""
    response: Any = response_of(type(request))
    why: dict[str, Any] = {"error_code": error.code, "error_message": error.message}
    match request:
        case CreateTopics():
            return response(topics=tuple([CreatedTopic(name=each.name, **why) for each in sliced(request.topics)]))
        case CreatePartitions():
            return response(topics=tuple([GrownTopic(name=each.name, **why) for each in sliced(request.topics)]))
        case DeleteTopics():
            topics = [
                DeletedTopic(name=each.name, topic_id=each.topic_id or NO_TOPIC_ID, **why)
                for each in sliced(request.topics)
            ]
            return response(topics=tuple(topics))
        case IncrementalAlterConfigs():
            resources = [
                AlteredResource(resource_type=each.resource_type, resource_name=each.resource_name, **why)
                for each in sliced(request.resources)
            ]
            return response(resources=tuple(resources))
        case AlterClientQuotas():
            entries = [AlteredQuota(entity=each.entity, **why) for each in sliced(request.entries)]
            return response(entries=tuple(entries))
        case OffsetCommit() | TxnOffsetCommit():
            return response(topics=tuple([refused_commit_topic(each, error.code) for each in sliced(request.topics)]))
        case AddPartitionsToTxn():
            return added_partitions(request, lambda name, partition: error.code)
        case CreateAcls():
            return response(results=(AclCreation(**why),) * len(request.creations))
        case DeleteAcls():
            return response(filter_results=(AclDeletion(**why),) * len(request.filters))
        case AlterUserScramCredentials():
            names = [each.name for changes in (request.deletions, request.upsertions) for each in changes]
            return response(results=tuple([AlteredUser(user=name, **why) for name in sliced(dict.fromkeys(names))]))
    return response(**why) if "error_message" in response.__dataclass_fields__ else response(error_code=error.code)


def refused_commit_topic(topic: OffsetCommitTopic, code: ErrorCode) -> OffsetCommitTopicResponse:
    partitions = [
        OffsetCommitPartitionResponse(partition=each.partition, error_code=code)
        for each in sliced_rows(topic.partitions)
    ]
    return OffsetCommitTopicResponse(name=topic.name, partitions=tuple(partitions))


def refused_fetch_topic(topic: OffsetFetchTopic, code: ErrorCode) -> OffsetFetchTopicResponse:
    rows = [OffsetFetchPartitionResponse(partition=each, error_code=code) for each in sliced_rows(topic.partitions)]
    return OffsetFetchTopicResponse(name=topic.name, partitions=tuple(rows))


def added_partitions(
    request: AddPartitionsToTxn, code_of: Callable[[str, PartitionIndex], ErrorCode]
) -> AddPartitionsToTxnResponse:
    """`code_of` takes a topic's name and a partition."""
    topics: list[TxnTopicResult] = []
    for topic in sliced(request.topics):
        rows = [
            TxnPartitionResult(partition=each, error_code=code_of(topic.name, each))
            for each in sliced(topic.partitions)
        ]
        topics.append(TxnTopicResult(name=topic.name, partitions=tuple(rows)))
    return AddPartitionsToTxnResponse(topics=tuple(topics))
