"""The consumer protocol of KIP-848: ConsumerGroupHeartbeat (68) and ConsumerGroupDescribe (69)."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Final

from raftkafka.model.api import Request
from raftkafka.model.api import consumer_groups as api
from raftkafka.model.errors import ErrorCode
from raftkafka.model.rights import AclResourceType
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.wire.kafka.api import Api, TopicNames
from raftkafka.wire.kafka.groups import NOT_ASKED
from raftkafka.wire.kafka.layout import (
    BOOL,
    INT8,
    INT32,
    OUTCOME,
    STRING,
    THROTTLE,
    UUID,
    Field,
    Structure,
    With,
    array,
    nullable_structure,
)

_PARTITIONS: Final = array(
    Structure(api.TopicPartitions, Field("topic_id", UUID), Field("partitions", array(INT32))).kind
)


def _wrapped(partitions: tuple[Any, ...] | None) -> dict[str, Any] | None:
    """Kafka wraps the array of an assignment in a structure."""
    return None if partitions is None else {"topic_partitions": partitions}


CONSUMER_GROUP_HEARTBEAT: Final = Api(
    low=0,
    high=1,
    flexible=0,
    request=Structure(
        api.ConsumerGroupHeartbeat,
        Field("group_id", STRING),
        Field("member_id", STRING),
        Field("member_epoch", INT32),
        Field("instance_id", STRING, nullable=0),
        Field("rack_id", STRING, nullable=0),
        Field("rebalance_timeout_ms", INT32, default=-1),
        Field("subscribed_topic_names", array(STRING), nullable=0),
        Field("subscribed_topic_regex", STRING, since=1, nullable=1),
        Field("server_assignor", STRING, nullable=0),
        Field("topic_partitions", _PARTITIONS, nullable=0),
    ),
    response=Structure(
        api.ConsumerGroupHeartbeatResponse,
        THROTTLE,
        *OUTCOME,
        Field("member_id", STRING, nullable=0),
        Field("member_epoch", INT32),
        Field("heartbeat_interval_ms", INT32),
        Field("assignment", nullable_structure(Structure(dict, Field("topic_partitions", _PARTITIONS)))),
    ),
    answers=lambda asked, response, names, version: With(response, assignment=_wrapped(response.assignment)),
)

_NAMED: Final = Structure(
    api.NamedPartitions, Field("topic_id", UUID), Field("topic_name", STRING), Field("partitions", array(INT32))
)
ASSIGNMENT: Final = Structure(dict, Field("topic_partitions", array(_NAMED.kind)))
_MEMBER: Final = Structure(
    api.DescribedConsumer,
    Field("member_id", STRING),
    Field("instance_id", STRING, nullable=0),
    Field("rack_id", STRING, nullable=0),
    Field("member_epoch", INT32),
    Field("client_id", STRING),
    Field("client_host", STRING),
    Field("subscribed_topic_names", array(STRING)),
    Field("subscribed_topic_regex", STRING, nullable=0),
    Field("assignment", ASSIGNMENT.kind),
    Field("target_assignment", ASSIGNMENT.kind),
    Field("member_type", INT8, since=1, default=-1),
)


def describe_api(request: Callable[..., Request], response: type, group: type, member: Structure, *, low: int) -> Api:
    """The descriptions of consumer groups and of share groups differ only in the fields of a member."""
    assignments = [each.name for each in member.fields if each.name.endswith("assignment")]

    def answers(asked: dict[str, Any], described: Any, names: TopicNames, version: int) -> Any:
        def told(one: Any) -> Any:
            members = [
                With(each, **{name: _wrapped(getattr(each, name)) for name in assignments})
                for each in sliced_rows(one.members)
            ]
            is_asked = asked["include_authorized_operations"] and one.error_code is ErrorCode.NONE
            allowed = names.allowed(AclResourceType.GROUP, one.group_id) if is_asked else NOT_ASKED
            return With(one, members=members, authorized_operations=allowed)

        return With(described, groups=[told(each) for each in sliced(described.groups)])

    layout = Structure(
        group,
        *OUTCOME,
        Field("group_id", STRING),
        Field("group_state", STRING),
        Field("group_epoch", INT32),
        Field("assignment_epoch", INT32),
        Field("assignor_name", STRING),
        Field("members", array(member.kind)),
        Field("authorized_operations", INT32, default=NOT_ASKED),
    )
    return Api(
        low=low,
        high=1,
        flexible=0,
        request=Structure(dict, Field("group_ids", array(STRING)), Field("include_authorized_operations", BOOL)),
        response=Structure(response, THROTTLE, Field("groups", array(layout.kind))),
        asks=lambda asked, names, version: request(group_ids=asked["group_ids"]),
        answers=answers,
    )


CONSUMER_GROUP_DESCRIBE: Final = describe_api(
    api.ConsumerGroupDescribe, api.ConsumerGroupDescribeResponse, api.DescribedConsumerGroup, _MEMBER, low=0
)
