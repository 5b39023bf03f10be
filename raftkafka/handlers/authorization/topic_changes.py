"""Rules for the creation, growth and deletion of topics.

Kafka reports a repeated topic before it checks any right. A row without the right is never passed on for that: it gets
the earlier error here.
"""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final

from raftkafka.broker.responses.partial_refusals import Proceed, after, refuse_rows
from raftkafka.broker.responses.pending import Outcome
from raftkafka.handlers.authorization.rules import SENTENCES, Access
from raftkafka.model.api import Response
from raftkafka.model.api import topics as api
from raftkafka.model.api.partitions import CreatePartitions
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.model.topics import INTERNAL_TOPICS, collision_key

_TOPIC: Final = AclResourceType.TOPIC
_NONE: Final = ErrorCode.NONE
_REFUSED: Final = ErrorCode.TOPIC_AUTHORIZATION_FAILED
_WHY: Final = {
    **SENTENCES,
    ErrorCode.INVALID_REQUEST: "Duplicate topic name.",
    ErrorCode.TOPIC_DELETION_DISABLED: "Topic deletion is disabled (delete.topic.enable=false).",
    ErrorCode.UNKNOWN_TOPIC_ID: "This server does not host this topic ID.",
    ErrorCode.UNKNOWN_TOPIC_OR_PARTITION: "This server does not host this topic.",
}


def why_not_create(access: Access, name: str) -> ErrorCode:
    if access.may(AclOperation.CREATE, AclResourceType.CLUSTER, CLUSTER_NAME):
        return _NONE
    return access.why_not(AclOperation.CREATE, _TOPIC, name)


def _by_name(
    request: api.CreateTopics | CreatePartitions, proceed: Proceed, why_not: Callable[[str], ErrorCode]
) -> Outcome:
    named = Counter(each.name for each in request.topics)

    def refusal(row: Any, code: ErrorCode) -> Any:
        code = ErrorCode.INVALID_REQUEST if named[row.name] > 1 else code
        return request.refused_row(row, code, _WHY[code])

    return refuse_rows(request, proceed, lambda row: why_not(row.name), refusal)


def check_grow(access: Access, request: CreatePartitions, proceed: Proceed) -> Outcome:
    return _by_name(request, proceed, lambda name: access.why_not(AclOperation.ALTER, _TOPIC, name))


def check_create(access: Access, request: api.CreateTopics, proceed: Proceed) -> Outcome:
    """The error for a name that collides with another topic must not name a hidden one."""

    def without_hidden_names(response: api.CreateTopicsResponse) -> Response:
        invalid = ErrorCode.INVALID_TOPIC_EXCEPTION
        keys = {collision_key(each.name) for each in sliced_rows(response.topics) if each.error_code is invalid}
        if not keys:
            return response
        taken = [name for name in sliced(access.image.topic_ids) if collision_key(name) in keys]
        hidden = {
            collision_key(name) for name in sliced_rows(taken) if not access.may(AclOperation.DESCRIBE, _TOPIC, name)
        }
        topics = [
            replace(each, error_message=f"Topic '{each.name}' collides with an existing topic.")
            if each.error_code is invalid and collision_key(each.name) in hidden
            else each
            for each in sliced_rows(response.topics)
        ]
        return replace(response, topics=tuple(topics))

    outcome = _by_name(request, proceed, lambda name: why_not_create(access, name))
    return after(outcome, without_hidden_names)


def check_created(access: Access, request: api.CreateTopics, proceed: Proceed) -> Outcome:
    """The part of the receiving broker: it answers for internal topics, and adds the configs to the response."""

    def why_not(name: str) -> ErrorCode:
        return why_not_create(access, name) if name in INTERNAL_TOPICS else _NONE

    def told(topic: api.CreatedTopic) -> api.CreatedTopic:
        if topic.error_code is not _NONE or access.may(AclOperation.DESCRIBE_CONFIGS, _TOPIC, topic.name):
            return topic
        return replace(topic, configs=None, num_partitions=-1, replication_factor=-1, topic_config_error_code=_REFUSED)

    outcome = _by_name(request, proceed, why_not)
    return after(outcome, lambda response: replace(response, topics=tuple(map(told, sliced_rows(response.topics)))))


def check_delete(access: Access, request: api.DeleteTopics, proceed: Proceed) -> Outcome:
    """A client that may neither describe nor delete a topic learns neither its name nor whether it exists."""
    if access.may(AclOperation.DELETE, AclResourceType.CLUSTER, CLUSTER_NAME):
        return proceed(request)
    named = Counter(request.topics)

    def name_of(row: api.TopicToDelete) -> str | None:
        return row.name if row.topic_id is None else access.topic_name(row.topic_id)

    def why_not(row: api.TopicToDelete) -> ErrorCode:
        name = name_of(row)
        if name is None:
            return ErrorCode.UNKNOWN_TOPIC_ID
        if row.topic_id is None:
            if code := access.why_not(AclOperation.DESCRIBE, _TOPIC, name):
                return code
            if name not in access.image.topic_ids and not access.may(AclOperation.DELETE, _TOPIC, name):
                return ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
        return access.why_not(AclOperation.DELETE, _TOPIC, name)

    def refusal(row: api.TopicToDelete, code: ErrorCode) -> api.DeletedTopic:
        name = name_of(row)
        shown = name if name is not None and access.may(AclOperation.DESCRIBE, _TOPIC, name) else row.name
        message = _WHY[code]
        if not access.settings.delete_topic_enable:
            code = ErrorCode.TOPIC_DELETION_DISABLED
            message = _WHY[code]
        elif named[row] > 1 or (row.name is None) == (row.topic_id is None):
            code, message = ErrorCode.INVALID_REQUEST, "Name each topic once, either by its name or by its id."
        return api.DeletedTopic(
            name=shown, topic_id=row.topic_id or NO_TOPIC_ID, error_code=code, error_message=message
        )

    return refuse_rows(request, proceed, why_not, refusal)
