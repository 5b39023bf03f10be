"""The consumer protocol of KIP-848: ConsumerGroupHeartbeat (68) and ConsumerGroupDescribe (69). Layer 2.

`heartbeat_frames` has a shortcut for the heartbeats of idle members.
"""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.api.consumer_groups import (
    ConsumerGroupDescribe,
    ConsumerGroupDescribeResponse,
    ConsumerGroupHeartbeat,
    ConsumerGroupHeartbeatResponse,
    DescribedConsumer,
    DescribedConsumerGroup,
    NamedPartitions,
    TopicPartitions,
)
from raftkafka.model.errors import ApiError, ErrorCode
from raftkafka.model.rights import AclResourceType
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.wire.kafka.api import Api, TopicNames, With
from raftkafka.wire.kafka.groups import NOT_ASKED
from raftkafka.wire.kafka.layout import (
    BOOL,
    ERROR,
    INT8,
    INT32,
    STRING,
    UUID,
    Field,
    Structure,
    array,
    nullable_structure,
)

_PARTITIONS: Final = array(Structure(TopicPartitions, Field("topic_id", UUID), Field("partitions", array(INT32))).kind)


def _wrapped(partitions: tuple[Any, ...] | None) -> dict[str, Any] | None:
    """Kafka wraps the array of an assignment in a structure."""
    return None if partitions is None else {"topic_partitions": partitions}


CONSUMER_GROUP_HEARTBEAT: Final = Api(
    low=0,
    high=1,
    flexible=0,
    request=Structure(
        ConsumerGroupHeartbeat,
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
        ConsumerGroupHeartbeatResponse,
        Field("throttle_time_ms", INT32),
        Field("error_code", ERROR),
        Field("error_message", STRING, nullable=0),
        Field("member_id", STRING, nullable=0),
        Field("member_epoch", INT32),
        Field("heartbeat_interval_ms", INT32),
        Field("assignment", nullable_structure(Structure(dict, Field("topic_partitions", _PARTITIONS)))),
    ),
    answers=lambda asked, response, names, version: With(response, assignment=_wrapped(response.assignment)),
)

_NAMED: Final = Structure(
    NamedPartitions, Field("topic_id", UUID), Field("topic_name", STRING), Field("partitions", array(INT32))
)
_ASSIGNMENT: Final = Structure(dict, Field("topic_partitions", array(_NAMED.kind)))
_MEMBER: Final = Structure(
    DescribedConsumer,
    Field("member_id", STRING),
    Field("instance_id", STRING, nullable=0),
    Field("rack_id", STRING, nullable=0),
    Field("member_epoch", INT32),
    Field("client_id", STRING),
    Field("client_host", STRING),
    Field("subscribed_topic_names", array(STRING)),
    Field("subscribed_topic_regex", STRING, nullable=0),
    Field("assignment", _ASSIGNMENT.kind),
    Field("target_assignment", _ASSIGNMENT.kind),
    Field("member_type", INT8, since=1, default=-1),
)
_GROUP: Final = Structure(
    DescribedConsumerGroup,
    Field("error_code", ERROR),
    Field("error_message", STRING, nullable=0),
    Field("group_id", STRING),
    Field("group_state", STRING),
    Field("group_epoch", INT32),
    Field("assignment_epoch", INT32),
    Field("assignor_name", STRING),
    Field("members", array(_MEMBER.kind)),
    Field("authorized_operations", INT32, default=NOT_ASKED),
)


def _described(asked: dict[str, Any], response: ConsumerGroupDescribeResponse, names: TopicNames, version: int) -> Any:
    def told(group: DescribedConsumerGroup) -> Any:
        members = [
            With(each, assignment=_wrapped(each.assignment), target_assignment=_wrapped(each.target_assignment))
            for each in sliced_rows(group.members)
        ]
        is_asked = asked["include_authorized_operations"] and group.error_code is ErrorCode.NONE
        allowed = names.allowed(AclResourceType.GROUP, group.group_id) if is_asked else NOT_ASKED
        return With(group, members=members, authorized_operations=allowed)

    return With(response, groups=[told(group) for group in sliced(response.groups)])


def _refuse_groups(asked: dict[str, Any], error: ApiError) -> dict[str, Any]:
    """The response has no top-level error code."""
    refusal = {"error_code": error.code, "error_message": error.message}
    return {"groups": [{"group_id": each, **refusal} for each in sliced_rows(asked["group_ids"])]}


CONSUMER_GROUP_DESCRIBE: Final = Api(
    low=0,
    high=1,
    flexible=0,
    request=Structure(dict, Field("group_ids", array(STRING)), Field("include_authorized_operations", BOOL)),
    response=Structure(
        ConsumerGroupDescribeResponse, Field("throttle_time_ms", INT32), Field("groups", array(_GROUP.kind))
    ),
    asks=lambda asked, names, version: ConsumerGroupDescribe(group_ids=asked["group_ids"]),
    answers=_described,
    refuse=_refuse_groups,
)
