"""The requests to the coordinator of a share group (KIP-932): ShareGroupHeartbeat (76), ShareGroupDescribe (77), and
DescribeShareGroupOffsets, AlterShareGroupOffsets and DeleteShareGroupOffsets (90 to 92).
"""

from __future__ import annotations

from typing import Final

from raftkafka.model.api import share_groups as api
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
        api.ShareGroupHeartbeat,
        Field("group_id", STRING),
        Field("member_id", STRING),
        Field("member_epoch", INT32),
        Field("rack_id", STRING, nullable=0),
        Field("subscribed_topic_names", array(STRING), nullable=0),
    ),
    response=Structure(api.ShareGroupHeartbeatResponse, *consumer_groups.CONSUMER_GROUP_HEARTBEAT.response.fields),
    answers=consumer_groups.CONSUMER_GROUP_HEARTBEAT.answers,
)

_MEMBER: Final = Structure(
    api.DescribedShareMember,
    Field("member_id", STRING),
    Field("rack_id", STRING, nullable=0),
    Field("member_epoch", INT32),
    Field("client_id", STRING),
    Field("client_host", STRING),
    Field("subscribed_topic_names", array(STRING)),
    Field("assignment", consumer_groups.ASSIGNMENT.kind),
)
SHARE_GROUP_DESCRIBE: Final = consumer_groups.describe_api(
    api.ShareGroupDescribe, api.ShareGroupDescribeResponse, api.DescribedShareGroup, _MEMBER, low=1
)


DESCRIBE_SHARE_GROUP_OFFSETS: Final = Api(
    low=0,
    high=1,
    flexible=0,
    request=Structure(
        api.DescribeShareGroupOffsets,
        rows(
            "groups",
            api.ShareOffsetsGroup,
            Field("group_id", STRING),
            rows(
                "topics",
                api.ShareOffsetsTopic,
                Field("topic_name", STRING),
                Field("partitions", array(INT32)),
                nullable=0,
            ),
        ),
    ),
    response=Structure(
        api.DescribeShareGroupOffsetsResponse,
        THROTTLE,
        rows(
            "groups",
            api.DescribedShareOffsetsGroup,
            Field("group_id", STRING),
            rows(
                "topics",
                api.DescribedShareOffsetsTopic,
                *_TOPIC,
                rows(
                    "partitions",
                    api.DescribedShareOffset,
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
)


def _looked_up(asked: api.AlterShareGroupOffsets, names: TopicNames, version: int) -> api.AlterShareGroupOffsets:
    """`names` notes a topic that this node lacks, so that the request waits for newer metadata."""
    for each in sliced_rows(asked.topics):
        names.topic_id(each.topic_name)
    return asked


ALTER_SHARE_GROUP_OFFSETS: Final = Api(
    low=0,
    high=0,
    flexible=0,
    request=Structure(
        api.AlterShareGroupOffsets,
        Field("group_id", STRING),
        rows(
            "topics",
            api.NewStartOffsetsTopic,
            Field("topic_name", STRING),
            rows("partitions", api.NewStartOffset, Field("partition", INT32), Field("start_offset", INT64)),
        ),
    ),
    response=Structure(
        api.AlterShareGroupOffsetsResponse,
        THROTTLE,
        *OUTCOME,
        rows(
            "topics",
            api.AlteredShareOffsetsTopic,
            *_TOPIC,
            rows("partitions", api.AlteredShareOffset, Field("partition", INT32), *OUTCOME),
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
        api.DeleteShareGroupOffsetsResponse,
        THROTTLE,
        *OUTCOME,
        rows("topics", api.DeletedShareOffsetsTopic, *_TOPIC, *OUTCOME),
    ),
    asks=lambda asked, names, version: api.DeleteShareGroupOffsets(
        group_id=asked["group_id"], topic_names=tuple([each["topic_name"] for each in asked["topics"]])
    ),
)
