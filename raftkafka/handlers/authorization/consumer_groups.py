"""Rules for the consumer protocol (KIP-848).

The coordinator chooses a member's partitions, and with a regex also its topics. So unlike the classic protocol, this one
needs DESCRIBE on the topics too. As in Kafka, a disabled protocol is reported before a missing right.
"""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import dataclass, field, replace
from functools import partial
from typing import Final

from raftkafka.broker.responses.partial_refusals import Proceed, after
from raftkafka.broker.responses.pending import Outcome
from raftkafka.coordinators.groups.consumer_groups import DISABLED
from raftkafka.handlers.authorization.authorizer import caller_of
from raftkafka.handlers.authorization.rules import SENTENCES, Access, on_each
from raftkafka.model.api import Response
from raftkafka.model.api import consumer_groups as api
from raftkafka.model.context import RequestContext
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclOperation, AclResourceType
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.security.acls import Caller

HIDDEN_TOPIC: Final = "the group is assigned a topic that the client may not describe"

_DESCRIBE: Final = AclOperation.DESCRIBE
_READ: Final = AclOperation.READ
_GROUP: Final = AclResourceType.GROUP
_TOPIC: Final = AclResourceType.TOPIC
_NONE: Final = ErrorCode.NONE


def check_heartbeat(access: Access, request: api.ConsumerGroupHeartbeat, proceed: Proceed) -> Outcome:
    if not access.settings.groups.consumer.is_enabled:
        return request.refusal(ErrorCode.UNSUPPORTED_VERSION, DISABLED)
    code = access.why_not(_READ, _GROUP, request.group_id)
    if code is _NONE and request.subscribed_topic_names:
        code = why_not_describe(access, request.subscribed_topic_names)
    if code is not _NONE:
        return request.refusal(code, SENTENCES[code])
    if access.context.may_describe is None:
        access.context.may_describe = _topic_test(access)
    return proceed(request)


def _topic_test(access: Access) -> Callable[[str], bool]:
    """The test follows later changes of the ACLs. It may outlive the connection, so it holds only the caller's identity."""
    context = access.context
    caller = RequestContext(
        listener=context.listener,
        client_address=context.client_address,
        client_host=context.client_host,
        principal=context.principal,
    )
    return _TopicTest(caller_of(caller), partial(access.authorizer.allows, caller, _DESCRIBE, _TOPIC))


@dataclass(frozen=True, slots=True)
class _TopicTest:
    """Equal for the connections of one caller, which therefore share the topics of a regex."""

    caller: Caller
    allows: Callable[[str], bool] = field(compare=False)

    def __call__(self, topic: str) -> bool:
        return self.allows(topic)


def why_not_describe(access: Access, topics: tuple[str, ...]) -> ErrorCode:
    """The error for the first topic that is hidden from the client, or NONE."""
    for name in sliced_rows(topics):
        if (code := access.why_not(_DESCRIBE, _TOPIC, name)) is not _NONE:
            return code
    return _NONE


_describe_groups: Final = on_each(lambda access, name: access.why_not(_DESCRIBE, _GROUP, name))


def check_describe(access: Access, request: api.ConsumerGroupDescribe, proceed: Proceed) -> Outcome:
    def told(response: api.ConsumerGroupDescribeResponse) -> Response:
        return replace(response, groups=tuple([_visible_group(access, each) for each in sliced(response.groups)]))

    if not access.settings.groups.consumer.is_enabled:
        return request.refusal(ErrorCode.UNSUPPORTED_VERSION, DISABLED)
    return after(_describe_groups(access, request, proceed), told)


def _visible_group(access: Access, group: api.DescribedConsumerGroup) -> api.DescribedConsumerGroup:
    """Our extensions name no topics beyond those of the assignments."""
    topics = {
        each.topic_name: None
        for member in sliced(group.members)
        for each in sliced_rows(member.assignment + member.target_assignment)
    }
    code = why_not_describe(access, tuple(topics))
    if code is not _NONE:
        return api.DescribedConsumerGroup(group_id=group.group_id, error_code=code, error_message=HIDDEN_TOPIC)
    return group
