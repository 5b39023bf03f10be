"""Rules for share groups (KIP-932). Each checks the group first, and then the topics."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.responses.partial_refusals import Proceed, after, refuse_rows
from raftkafka.broker.responses.pending import Outcome
from raftkafka.handlers.authorization.consumer_groups import HIDDEN_TOPIC, why_not_describe
from raftkafka.handlers.authorization.hidden_names import without_hidden_names
from raftkafka.handlers.authorization.rules import SENTENCES, Access, on_each
from raftkafka.handlers.authorization.topics import check_fetch
from raftkafka.model.api import Request, Response
from raftkafka.model.api import share_groups as api
from raftkafka.model.api.refusals import refused as refused_answer
from raftkafka.model.api.share_fetch import MEMBER_ID_MAX_CHARS, ShareAcknowledge, ShareFetch
from raftkafka.model.api.share_state import DescribeSharePartitions
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.slices import sliced, sliced_rows

_DESCRIBE: Final = AclOperation.DESCRIBE
_READ: Final = AclOperation.READ
_GROUP: Final = AclResourceType.GROUP
_TOPIC: Final = AclResourceType.TOPIC
_NONE: Final = ErrorCode.NONE
_HIDDEN: Final = ErrorCode.TOPIC_AUTHORIZATION_FAILED


def _refused(request: Request, code: ErrorCode) -> Response:
    return request.refusal(code, SENTENCES.get(code))


def _split[T](
    access: Access, operation: AclOperation, rows: Sequence[T], name_of: Callable[[T], str]
) -> tuple[tuple[T, ...], list[T]]:
    """The rows whose topics are allowed, and the others."""
    allowed: list[T] = []
    refused: list[T] = []
    for row in sliced_rows(rows):
        (refused if access.why_not(operation, _TOPIC, name_of(row)) else allowed).append(row)
    return tuple(allowed), refused


# Members


def check_heartbeat(access: Access, request: api.ShareGroupHeartbeat, proceed: Proceed) -> Outcome:
    code = access.why_not(_READ, _GROUP, request.group_id)
    if code is _NONE and (code := why_not_describe(access, request.subscribed_topic_names or ())):
        # Kafka reports a bad member id before it checks the topics.
        code = code if 0 < len(request.member_id) <= MEMBER_ID_MAX_CHARS else ErrorCode.INVALID_REQUEST
    return proceed(request) if code is _NONE else _refused(request, code)


def check_session(access: Access, request: ShareFetch | ShareAcknowledge, proceed: Proceed) -> Outcome:
    """The handler checks the topics, as for a Fetch. It refuses a request without a group, whatever the rights."""
    if request.group_id and (code := access.why_not(_READ, _GROUP, request.group_id)):
        return _refused(request, code)
    return after(check_fetch(access, request, proceed), partial(without_hidden_names, access.is_hidden))


# Descriptions

_describe_groups: Final = on_each(lambda access, name: access.why_not(_DESCRIBE, _GROUP, name))


def check_describe(access: Access, request: api.ShareGroupDescribe, proceed: Proceed) -> Outcome:
    def visible(group: api.DescribedShareGroup) -> api.DescribedShareGroup:
        topics = {each.topic_name: None for member in sliced(group.members) for each in sliced_rows(member.assignment)}
        if code := why_not_describe(access, tuple(topics)):
            return api.DescribedShareGroup(group_id=group.group_id, error_code=code, error_message=HIDDEN_TOPIC)
        return group

    def told(response: api.ShareGroupDescribeResponse) -> Response:
        return replace(response, groups=tuple([visible(each) for each in sliced(response.groups)]))

    return after(_describe_groups(access, request, proceed), told)


def check_partitions(access: Access, request: DescribeSharePartitions, proceed: Proceed) -> Outcome:
    of_group = access.why_not(_DESCRIBE, _GROUP, request.group_id)
    return refuse_rows(request, proceed, lambda row: of_group or access.why_not_topic(_DESCRIBE, row.topic_id))


# Offsets

_offsets_of_groups: Final = on_each(lambda access, group: access.why_not(_DESCRIBE, _GROUP, group.group_id))


def check_describe_offsets(access: Access, request: api.DescribeShareGroupOffsets, proceed: Proceed) -> Outcome:
    """Unauthorized topics are omitted from a request for all offsets, and refused if the request names them."""
    hidden: list[list[api.ShareOffsetsTopic]] = []

    def narrowed(group: api.ShareOffsetsGroup) -> api.ShareOffsetsGroup:
        allowed, refused = _split(access, _DESCRIBE, group.topics or (), lambda topic: topic.topic_name)
        hidden.append(refused)
        return replace(group, topics=allowed) if refused else group

    def refusal(topic: api.ShareOffsetsTopic) -> api.DescribedShareOffsetsTopic:
        return refused_answer(api.DescribedShareOffsetsTopic, topic, _HIDDEN, SENTENCES[_HIDDEN])

    def visible(
        group: api.DescribedShareOffsetsGroup, refused: list[api.ShareOffsetsTopic]
    ) -> api.DescribedShareOffsetsGroup:
        if group.error_code is not _NONE:
            return group
        topics = [each for each in sliced_rows(group.topics) if access.may(_DESCRIBE, _TOPIC, each.topic_name)]
        return replace(group, topics=(*topics, *map(refusal, sliced(refused))))

    def told(response: api.DescribeShareGroupOffsetsResponse) -> Response:
        pairs = zip(sliced(response.groups), hidden, strict=True)
        return replace(response, groups=tuple([visible(*each) for each in pairs]))

    left = replace(request, groups=tuple([narrowed(each) for each in sliced(request.groups)]))
    return after(_offsets_of_groups(access, left, proceed), told)


def check_alter_offsets(access: Access, request: api.AlterShareGroupOffsets, proceed: Proceed) -> Outcome:
    def refusal(topic: api.NewStartOffsetsTopic) -> api.AlteredShareOffsetsTopic:
        name = topic.topic_name
        # Kafka tells the id to every client, and so reveals which hidden topics exist.
        topic_id = access.image.topic_ids.get(name) if access.may(_DESCRIBE, _TOPIC, name) else None
        answer: api.AlteredShareOffsetsTopic = request.refused_row(topic, _HIDDEN, SENTENCES[_HIDDEN])
        return replace(answer, topic_id=topic_id or api.UNKNOWN_TOPIC)

    if code := access.why_not(_READ, _GROUP, request.group_id):
        return _refused(request, code)
    allowed, refused = _split(access, _READ, request.topics, lambda topic: topic.topic_name)
    refusals = [refusal(each) for each in sliced(refused)]
    return _with_topics(proceed(replace(request, topics=allowed)), refusals)


def check_delete_offsets(access: Access, request: api.DeleteShareGroupOffsets, proceed: Proceed) -> Outcome:
    if code := access.why_not(AclOperation.DELETE, _GROUP, request.group_id):
        return _refused(request, code)
    allowed, refused = _split(access, _READ, request.topic_names, str)
    refusals = [request.refused_row(each, _HIDDEN, SENTENCES[_HIDDEN]) for each in sliced(refused)]
    return _with_topics(proceed(replace(request, topic_names=allowed)), refusals)


def _with_topics(outcome: Outcome, refusals: Sequence[object]) -> Outcome:
    """An error of the whole group replaces the errors of its topics."""
    return after(outcome, lambda told: told if told.error_code else replace(told, topics=(*refusals, *told.topics)))
