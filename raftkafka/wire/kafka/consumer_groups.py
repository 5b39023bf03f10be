"""ConsumerGroupHeartbeat (68), the request of the new consumer protocol (KIP-848). Layer 2.

It is announced and refused, as Apache Kafka does with `group.version=0`. If it were not announced, librdkafka would
report no error.
"""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.api.groups import FindCoordinator, FindCoordinatorResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.wire.kafka.api import Api, TopicNames
from raftkafka.wire.kafka.layout import ERROR, INT8, INT32, STRING, UUID, Field, Structure, array

_ABSENT: Final = -1


def _ask_nothing(asked: dict[str, Any], names: TopicNames, version: int) -> FindCoordinator:
    """We have no matching request, so this returns an empty coordinator lookup, which has no effect."""
    return FindCoordinator(coordinator_keys=())


def _refused(
    asked: dict[str, Any], response: FindCoordinatorResponse, names: TopicNames, version: int
) -> dict[str, Any]:
    return {
        "error_code": ErrorCode.UNSUPPORTED_VERSION,
        "error_message": "the new consumer protocol is not supported: set group.protocol=classic",
    }


CONSUMER_GROUP_HEARTBEAT: Final = Api(
    low=0,
    high=1,
    flexible=0,
    request=Structure(
        dict,
        Field("group_id", STRING),
        Field("member_id", STRING),
        Field("member_epoch", INT32),
        Field("instance_id", STRING, nullable=0),
        Field("rack_id", STRING, nullable=0),
        Field("rebalance_timeout_ms", INT32),
        Field("subscribed_topic_names", array(STRING), nullable=0),
        Field("subscribed_topic_regex", STRING, since=1, nullable=1),
        Field("server_assignor", STRING, nullable=0),
        Field(
            "topic_partitions",
            array(Structure(dict, Field("topic_id", UUID), Field("partitions", array(INT32))).kind),
            nullable=0,
        ),
    ),
    response=Structure(
        dict,
        Field("throttle_time_ms", INT32, default=0),
        Field("error_code", ERROR),
        Field("error_message", STRING, nullable=0),
        Field("member_id", STRING, nullable=0, default=None),
        Field("member_epoch", INT32, default=0),
        Field("heartbeat_interval_ms", INT32, default=0),
        Field("assignment", INT8, default=_ABSENT),
    ),
    asks=_ask_nothing,
    answers=_refused,
)
