"""The requests to the coordinator of a share group (KIP-932): ShareGroupHeartbeat (76), ShareGroupDescribe (77), and
DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets (90 to 92). Layer 2.
"""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.api.share_groups import (
    AlteredShareOffset,
    AlteredShareOffsetsTopic,
    AlterShareGroupOffsets,
    AlterShareGroupOffsetsResponse,
    DeletedShareOffsetsTopic,
    DeleteShareGroupOffsets,
    DeleteShareGroupOffsetsResponse,
    DescribedShareGroup,
    DescribedShareMember,
    DescribedShareOffset,
    DescribedShareOffsetsGroup,
    DescribedShareOffsetsTopic,
    DescribeShareGroupOffsets,
    DescribeShareGroupOffsetsResponse,
    NewStartOffset,
    NewStartOffsetsTopic,
    ShareGroupDescribe,
    ShareGroupDescribeResponse,
    ShareGroupHeartbeat,
    ShareGroupHeartbeatResponse,
    ShareOffsetsGroup,
    ShareOffsetsTopic,
)
from raftkafka.model.errors import ApiError
from raftkafka.model.slices import sliced_rows
from raftkafka.wire.kafka import consumer_groups
from raftkafka.wire.kafka.api import Api, TopicNames
from raftkafka.wire.kafka.layout import INT32, INT64, OUTCOME, STRING, THROTTLE, UUID, Field, Structure, array, rows

_TOPIC: Final = (Field("topic_name", STRING), Field("topic_id", UUID))


SHARE_GROUP_HEARTBEAT: Final = Api(
    low=1,
    high=1,
    flexible=0,
    request=Structure(
        ShareGroupHeartbeat,
        Field("group_id", STRING),
        Field("member_id", STRING),
        Field("member_epoch", INT32),
        Field("rack_id", STRING, nullable=0),
        Field("subscribed_topic_names", array(STRING), nullable=0),
    ),
    response=Structure(ShareGroupHeartbeatResponse, *consumer_groups.CONSUMER_GROUP_HEARTBEAT.response.fields),
    answers=consumer_groups.CONSUMER_GROUP_HEARTBEAT.answers,
)

_MEMBER: Final = Structure(
    DescribedShareMember,
    Field("member_id", STRING),
    Field("rack_id", STRING, nullable=0),
    Field("member_epoch", INT32),
    Field("client_id", STRING),
    Field("client_host", STRING),
    Field("subscribed_topic_names", array(STRING)),
    Field("assignment", consumer_groups.ASSIGNMENT.kind),
)
SHARE_GROUP_DESCRIBE: Final = consumer_groups.describe_api(
    ShareGroupDescribe, ShareGroupDescribeResponse, DescribedShareGroup, _MEMBER, low=1
)


def _refuse_groups(asked: DescribeShareGroupOffsets, error: ApiError) -> dict[str, Any]:
    """The response has no top-level error code."""
    refusal = {"error_code": error.code, "error_message": error.message}
    return {"groups": [{"group_id": each.group_id, **refusal} for each in sliced_rows(asked.groups)]}


DESCRIBE_SHARE_GROUP_OFFSETS: Final = Api(
    low=0,
    high=1,
    flexible=0,
    request=Structure(
        DescribeShareGroupOffsets,
        rows(
            "groups",
            ShareOffsetsGroup,
            Field("group_id", STRING),
            rows(
                "topics", ShareOffsetsTopic, Field("topic_name", STRING), Field("partitions", array(INT32)), nullable=0
            ),
        ),
    ),
    response=Structure(
        DescribeShareGroupOffsetsResponse,
        THROTTLE,
        rows(
            "groups",
            DescribedShareOffsetsGroup,
            Field("group_id", STRING),
            rows(
                "topics",
                DescribedShareOffsetsTopic,
                *_TOPIC,
                rows(
                    "partitions",
                    DescribedShareOffset,
                    Field("partition", INT32),
                    Field("start_offset", INT64),
                    Field("leader_epoch", INT32),
                    Field("lag", INT64, since=1, default=-1),
                    *OUTCOME,
                ),
            ),
            *OUTCOME,
        ),
    ),
    refuse=_refuse_groups,
)


def _looked_up(asked: AlterShareGroupOffsets, names: TopicNames, version: int) -> AlterShareGroupOffsets:
    """`names` notes a topic that this node lacks, so that the request waits for newer metadata."""
    for each in sliced_rows(asked.topics):
        names.topic_id(each.topic_name)
    return asked


ALTER_SHARE_GROUP_OFFSETS: Final = Api(
    low=0,
    high=0,
    flexible=0,
    request=Structure(
        AlterShareGroupOffsets,
        Field("group_id", STRING),
        rows(
            "topics",
            NewStartOffsetsTopic,
            Field("topic_name", STRING),
            rows("partitions", NewStartOffset, Field("partition", INT32), Field("start_offset", INT64)),
        ),
    ),
    response=Structure(
        AlterShareGroupOffsetsResponse,
        THROTTLE,
        *OUTCOME,
        rows(
            "topics",
            AlteredShareOffsetsTopic,
            *_TOPIC,
            rows("partitions", AlteredShareOffset, Field("partition", INT32), *OUTCOME),
        ),
    ),
    asks=_looked_up,
)

DELETE_SHARE_GROUP_OFFSETS: Final = Api(
    low=0,
    high=0,
    flexible=0,
    request=Structure(dict, Field("group_id", STRING), rows("topics", dict, Field("topic_name", STRING))),
    response=Structure(
        DeleteShareGroupOffsetsResponse, THROTTLE, *OUTCOME, rows("topics", DeletedShareOffsetsTopic, *_TOPIC, *OUTCOME)
    ),
    asks=lambda asked, names, version: DeleteShareGroupOffsets(
        group_id=asked["group_id"], topic_names=tuple([each["topic_name"] for each in asked["topics"]])
    ),
)
