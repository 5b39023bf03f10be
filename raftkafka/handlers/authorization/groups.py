"""Rules for requests about groups: some need rights to topics, too."""

from __future__ import annotations

from dataclasses import replace
from functools import partial
from typing import Final

from raftkafka.broker.responses.partial_refusals import Proceed, after, refuse_rows
from raftkafka.broker.responses.pending import Outcome
from raftkafka.coordinators.groups.sync_protocol import lacks_protocol
from raftkafka.handlers.authorization.consumer_groups import HIDDEN_TOPIC, why_not_describe
from raftkafka.handlers.authorization.rules import SENTENCES, Access, on_each, on_group
from raftkafka.model.api import Response, refusals
from raftkafka.model.api import groups as api
from raftkafka.model.api.committed_offsets import (
    OffsetDelete,
    OffsetFetch,
    OffsetFetchGroupResponse,
    OffsetFetchResponse,
    OffsetFetchTopicResponse,
)
from raftkafka.model.api.group_members import SyncGroup
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import CLUSTER_NAME, AclOperation, AclResourceType
from raftkafka.model.slices import sliced_rows

_GROUP: Final = AclResourceType.GROUP
_TOPIC: Final = AclResourceType.TOPIC
_NONE: Final = ErrorCode.NONE


def check_find_coordinator(access: Access, request: api.FindCoordinator, proceed: Proceed) -> Outcome:
    if request.key_type not in (api.KEY_TYPE_GROUP, api.KEY_TYPE_TRANSACTION):
        return proceed(request)  # the handler refuses every key
    kind = AclResourceType.TRANSACTIONAL_ID if request.key_type == api.KEY_TYPE_TRANSACTION else _GROUP
    why_not = partial(access.why_not, AclOperation.DESCRIBE, kind)
    return refuse_rows(request, proceed, why_not, lambda key, code: request.refused_row(key, code, SENTENCES[code]))


_describe_groups: Final = on_each(lambda access, name: access.why_not(AclOperation.DESCRIBE, _GROUP, name))


def check_describe(access: Access, request: api.DescribeGroups, proceed: Proceed) -> Outcome:
    """The native protocol also describes groups with the consumer protocol, for the rights of ConsumerGroupDescribe."""

    def visible(group: api.DescribedGroup) -> api.DescribedGroup:
        code = why_not_describe(access, group.assigned_topics)
        if code is _NONE:
            return group
        return api.DescribedGroup(group_id=group.group_id, error_code=code, error_message=HIDDEN_TOPIC)

    def told(response: api.DescribeGroupsResponse) -> Response:
        return replace(response, groups=tuple([visible(each) for each in sliced_rows(response.groups)]))

    return after(_describe_groups(access, request, proceed), told)


_read_group: Final = on_group(AclOperation.READ)


def check_sync(access: Access, request: SyncGroup, proceed: Proceed) -> Outcome:
    """Kafka reports a missing protocol before it checks the right."""
    if lacks_protocol(access.context, request):
        return request.refusal(ErrorCode.INCONSISTENT_GROUP_PROTOCOL)
    return _read_group(access, request, proceed)


def check_list(access: Access, request: api.ListGroups, proceed: Proceed) -> Outcome:
    if access.may(AclOperation.DESCRIBE, AclResourceType.CLUSTER, CLUSTER_NAME):
        return proceed(request)

    def only_visible(response: api.ListGroupsResponse) -> Response:
        groups = [
            each for each in sliced_rows(response.groups) if access.may(AclOperation.DESCRIBE, _GROUP, each.group_id)
        ]
        return replace(response, groups=tuple(groups))

    return after(proceed(request), only_visible)


def check_offset_delete(access: Access, request: OffsetDelete, proceed: Proceed) -> Outcome:
    code = access.why_not(AclOperation.DELETE, _GROUP, request.group_id)
    if code is not _NONE:
        return request.refusal(code)
    refused = []
    for topic in sliced_rows(request.topics):
        code = access.why_not(AclOperation.READ, _TOPIC, topic.name)
        if code is not _NONE:
            refused.append(request.refused_row(topic, code))
    if not refused:
        return proceed(request)
    names = {each.name for each in refused}
    left = tuple([topic for topic in sliced_rows(request.topics) if topic.name not in names])
    return after(
        proceed(replace(request, topics=left)),
        # An error of the whole group replaces the errors of its topics.
        lambda response: response if response.error_code else replace(response, topics=(*response.topics, *refused)),
    )


def check_offset_fetch(access: Access, request: OffsetFetch, proceed: Proceed) -> Outcome:
    """Unauthorized topics are omitted from a request for all offsets, and refused if the request names them."""
    refused: dict[int, list[OffsetFetchTopicResponse]] = {}
    groups = []
    for at, group in enumerate(sliced_rows(request.groups)):
        refused[at] = []
        if group.topics is None:
            groups.append(group)
            continue
        passed = []
        for topic in sliced_rows(group.topics):
            code = access.why_not(AclOperation.DESCRIBE, _TOPIC, topic.name)
            if code is _NONE:
                passed.append(topic)
            else:
                refused[at].append(refusals.refused(OffsetFetchTopicResponse, topic, code))
        groups.append(replace(group, topics=tuple(passed)))

    def visible(at: int, group: OffsetFetchGroupResponse) -> OffsetFetchGroupResponse:
        if group.error_code is not _NONE:
            return group
        topics = [each for each in sliced_rows(group.topics) if access.may(AclOperation.DESCRIBE, _TOPIC, each.name)]
        return replace(group, topics=(*topics, *refused[at]))

    def told(response: OffsetFetchResponse) -> Response:
        return replace(response, groups=tuple([visible(*each) for each in enumerate(sliced_rows(response.groups))]))

    by_group = on_each(lambda access, group: access.why_not(AclOperation.DESCRIBE, _GROUP, group.group_id))
    return after(by_group(access, replace(request, groups=tuple(groups)), proceed), told)
