"""Rules for topic requests that depend on more than one right. Layer 3."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from raftkafka.broker.authorization.rules import ERRORS, Access, topic_rows
from raftkafka.broker.partial_refusals import Proceed, after
from raftkafka.broker.services import Outcome
from raftkafka.model.api import Response
from raftkafka.model.api.cluster import Metadata, MetadataResponse, TopicMetadata
from raftkafka.model.api.history import DescribePartitionHistory, DescribePartitionHistoryResponse
from raftkafka.model.api.produce import Produce, ProducePartitionResponse, ProduceResponse
from raftkafka.model.api.producers import InitProducerId, InitProducerIdResponse
from raftkafka.model.api.topics import (
    CreatedTopic,
    CreateTopics,
    CreateTopicsResponse,
    DeletedTopic,
    DeleteTopics,
    TopicToDelete,
)
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType

_TOPIC: Final = AclResourceType.TOPIC
_CLUSTER: Final = AclResourceType.CLUSTER
_NONE: Final = ErrorCode.NONE
_REFUSED: Final = ERRORS[_TOPIC]

_produce_rows: Final = topic_rows(AclOperation.WRITE, ProducePartitionResponse)


def check_produce(access: Access, request: Produce, proceed: Proceed) -> Outcome:
    """Transactional records also need permission on the transactional id."""
    if request.transactional_id is not None:
        code = access.why_not(AclOperation.WRITE, AclResourceType.TRANSACTIONAL_ID, request.transactional_id)
        if code is not _NONE:
            return _refused_transaction(access, request, code)
    if request.acks:
        return _produce_rows(access, request, proceed)
    allowed = tuple(
        [each for each in request.partitions if access.why_not_topic(AclOperation.WRITE, each.topic_id) is _NONE]
    )
    if len(allowed) == len(request.partitions):
        return proceed(request)
    if allowed:
        proceed(replace(request, partitions=allowed))
    access.context.unanswered = _REFUSED
    return None


def _refused_transaction(access: Access, request: Produce, code: ErrorCode) -> Outcome:
    if request.acks == 0:
        access.context.unanswered = code
        return None
    return ProduceResponse(
        partitions=tuple(
            [
                ProducePartitionResponse(topic_id=each.topic_id, partition=each.partition, error_code=code)
                for each in request.partitions
            ]
        )
    )


def check_init_producer_id(access: Access, request: InitProducerId, proceed: Proceed) -> Outcome:
    """A user who may write to any topic may have a producer id (KIP-679)."""
    if request.transactional_id is not None:
        code = access.why_not(AclOperation.WRITE, AclResourceType.TRANSACTIONAL_ID, request.transactional_id)
    elif access.authorizer.allows_on_any(access.context, AclOperation.WRITE, _TOPIC):
        code = _NONE
    else:
        code = access.why_not(AclOperation.IDEMPOTENT_WRITE, _CLUSTER, CLUSTER_NAME)
    return proceed(request) if code is _NONE else InitProducerIdResponse(error_code=code)


def check_metadata(access: Access, request: Metadata, proceed: Proceed) -> Outcome:
    """Unauthorized topics are omitted from a request for all topics. A named one is refused whether or not it exists."""

    def visible(name: str) -> bool:
        return access.may(AclOperation.DESCRIBE, _TOPIC, name)

    if request.topics is None:

        def only_visible(response: MetadataResponse) -> Response:
            return replace(response, topics=tuple([each for each in response.topics if visible(each.name)]))

        return after(proceed(request), only_visible)
    refused = {name for name in request.topics if access.why_not(AclOperation.DESCRIBE, _TOPIC, name) is not _NONE}
    if request.allow_auto_topic_creation and not access.may(AclOperation.CREATE, _CLUSTER, CLUSTER_NAME):
        known = access.store.image.topic_ids
        missing = [name for name in request.topics if name not in known and name not in refused]
        refused |= {name for name in missing if access.why_not(AclOperation.CREATE, _TOPIC, name) is not _NONE}
    if not refused:
        return proceed(request)

    def with_refused(response: MetadataResponse) -> Response:
        found = {each.name: each for each in response.topics}
        found |= {name: TopicMetadata(name=name, error_code=_REFUSED) for name in refused}
        return replace(response, topics=tuple([found[name] for name in dict.fromkeys(request.topics or ())]))

    left = tuple([name for name in request.topics if name not in refused])
    return after(proceed(replace(request, topics=left)), with_refused)


def check_create(access: Access, request: CreateTopics, proceed: Proceed) -> Outcome:
    every = access.may(AclOperation.CREATE, _CLUSTER, CLUSTER_NAME)
    refused = {
        each.name
        for each in request.topics
        if not every and access.why_not(AclOperation.CREATE, _TOPIC, each.name) is not _NONE
    }
    hidden = {each.name for each in request.topics if not access.may(AclOperation.DESCRIBE_CONFIGS, _TOPIC, each.name)}
    if not refused and not hidden:
        return proceed(request)

    def told(topic: CreatedTopic) -> CreatedTopic:
        if topic.name not in hidden or topic.error_code is not _NONE:
            return topic
        return replace(topic, configs=None, num_partitions=-1, replication_factor=-1, topic_config_error_code=_REFUSED)

    def merged(response: CreateTopicsResponse) -> Response:
        passed = iter(response.topics)
        every = [
            CreatedTopic(name=each.name, error_code=_REFUSED) if each.name in refused else next(passed, None)
            for each in request.topics
        ]
        return replace(response, topics=tuple([told(each) for each in every if each is not None]))

    left = tuple([each for each in request.topics if each.name not in refused])
    if not left:
        return merged(CreateTopicsResponse(topics=()))
    return after(proceed(replace(request, topics=left)), merged)


def check_delete(access: Access, request: DeleteTopics, proceed: Proceed) -> Outcome:
    """A refusal by topic id does not reveal the name to a client that may not describe the topic."""
    passed: list[TopicToDelete] = []
    refused: list[DeletedTopic] = []
    for each in request.topics:
        name = each.name if each.topic_id is None else access.store.topic_name(each.topic_id)
        is_gone = name is None or (
            access.store.topic_id(name) is None and access.may(AclOperation.DESCRIBE, _TOPIC, name)
        )
        # The handler reports an unknown topic if the client may describe it.
        if name is None or is_gone or access.why_not(AclOperation.DELETE, _TOPIC, name) is _NONE:
            passed.append(each)
            continue
        shown = each.topic_id is None or access.may(AclOperation.DESCRIBE, _TOPIC, name)
        refused.append(
            DeletedTopic(name=name if shown else None, topic_id=each.topic_id or NO_TOPIC_ID, error_code=_REFUSED)
        )
    if not refused:
        return proceed(request)
    return after(
        proceed(replace(request, topics=tuple(passed))),
        lambda response: replace(response, topics=(*response.topics, *refused)),
    )


def check_history(access: Access, request: DescribePartitionHistory, proceed: Proceed) -> Outcome:
    code = access.why_not(AclOperation.DESCRIBE, _TOPIC, request.topic)
    return proceed(request) if code is _NONE else DescribePartitionHistoryResponse(error_code=code)
