"""Topics and their partitions, for administrators: CreateTopics (19), DeleteTopics (20), CreatePartitions (37), ElectLeaders (43),
AlterPartitionReassignments (45), ListPartitionReassignments (46), DescribeTopicPartitions (75)."""

from __future__ import annotations

from bisect import bisect_left
from dataclasses import replace
from operator import attrgetter
from typing import Any, Final

from raftkafka.model.api import elections, reassignments
from raftkafka.model.api import topics as topic_api
from raftkafka.model.api.cluster import Metadata, MetadataResponse, PartitionMetadata, TopicMetadata
from raftkafka.model.api.configs import DescribedConfig
from raftkafka.model.api.partitions import CreatePartitions, CreatePartitionsResponse, GrownTopic, NewPartitions
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.slices import sliced
from raftkafka.wire.kafka.api import Api, TopicNames, without_rows
from raftkafka.wire.kafka.cluster import on_topic
from raftkafka.wire.kafka.layout import (
    BOOL,
    ERROR,
    INT8,
    INT16,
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
    rows,
    shared_array,
)

_CONFIG: Final = Structure(
    DescribedConfig,
    Field("name", STRING),
    Field("value", STRING, nullable=0),
    Field("read_only", BOOL),
    Field("source", INT8),
    Field("is_sensitive", BOOL),
)


def _created(
    asked: topic_api.CreateTopics, response: topic_api.CreateTopicsResponse, names: TopicNames, version: int
) -> topic_api.CreateTopicsResponse:
    """A topic that is named twice is answered once."""
    return replace(response, topics=tuple({each.name: each for each in response.topics}.values()))


CREATE_TOPICS: Final = Api(
    low=2,
    high=7,
    flexible=5,
    request=Structure(
        topic_api.CreateTopics,
        rows(
            "topics",
            topic_api.NewTopic,
            Field("name", STRING),
            Field("num_partitions", INT32),
            Field("replication_factor", INT16),
            rows("assignments", tuple, Field("partition", INT32), Field("broker_ids", array(INT32))),
            rows("configs", tuple, Field("name", STRING), Field("value", STRING, nullable=0)),
        ),
        Field("timeout_ms", INT32),
        Field("validate_only", BOOL),
    ),
    response=Structure(
        topic_api.CreateTopicsResponse,
        THROTTLE,
        rows(
            "topics",
            topic_api.CreatedTopic,
            Field("name", STRING),
            Field("topic_id", UUID, since=7),
            *OUTCOME,
            Field("num_partitions", INT32, since=5),
            Field("replication_factor", INT16, since=5),
            Field("configs", shared_array(_CONFIG.kind, nullable=True), since=5),
            Field("topic_config_error_code", ERROR, since=5, tag=0, default=ErrorCode.NONE),
        ),
    ),
    answers=_created,
)


def _delete(asked: dict[str, Any], names: TopicNames, version: int) -> topic_api.DeleteTopics:
    topics = [topic_api.TopicToDelete(name=name) for name in sliced(asked["topic_names"])]
    for each in sliced(asked["topics"]):
        by_name = each["name"] is not None
        topics.append(
            topic_api.TopicToDelete(name=each["name"])
            if by_name
            else topic_api.TopicToDelete(topic_id=each["topic_id"])
        )
    return topic_api.DeleteTopics(topics=tuple(topics), timeout_ms=asked["timeout_ms"])


DELETE_TOPICS: Final = Api(
    low=1,
    high=6,
    flexible=4,
    request=Structure(
        dict,
        rows("topics", dict, Field("name", STRING, nullable=6), Field("topic_id", UUID), since=6, default=()),
        Field("topic_names", array(STRING), until=5, default=()),
        Field("timeout_ms", INT32),
    ),
    response=Structure(
        topic_api.DeleteTopicsResponse,
        THROTTLE,
        rows(
            "topics",
            topic_api.DeletedTopic,
            Field("name", STRING, nullable=6),
            Field("topic_id", UUID, since=6, default=NO_TOPIC_ID),
            Field("error_code", ERROR),
            Field("error_message", STRING, since=5, nullable=5),
        ),
    ),
    asks=_delete,
    errors=((ErrorCode.TOPIC_DELETION_DISABLED, ErrorCode.INVALID_REQUEST, 2),),
    refuse=without_rows,
)

CREATE_PARTITIONS: Final = Api(
    low=0,
    high=3,
    flexible=2,
    request=Structure(
        dict,
        rows(
            "topics",
            dict,
            Field("name", STRING),
            Field("count", INT32),
            rows("assignments", dict, Field("broker_ids", array(INT32)), nullable=0),
        ),
        Field("timeout_ms", INT32),
        Field("validate_only", BOOL),
    ),
    response=Structure(CreatePartitionsResponse, THROTTLE, rows("topics", GrownTopic, Field("name", STRING), *OUTCOME)),
    asks=lambda asked, names, version: CreatePartitions(
        topics=tuple(
            [
                NewPartitions(
                    name=each["name"],
                    count=each["count"],
                    assignments=None
                    if each["assignments"] is None
                    else tuple([replicas["broker_ids"] for replicas in sliced(each["assignments"])]),
                )
                for each in sliced(asked["topics"])
            ]
        ),
        timeout_ms=asked["timeout_ms"],
        validate_only=asked["validate_only"],
    ),
    refuse=without_rows,
)

ELECT_LEADERS: Final = Api(
    low=0,
    high=2,
    flexible=2,
    request=Structure(
        elections.ElectLeaders,
        Field("election_type", INT8, since=1, default=0),
        rows("topics", elections.TopicToElect, Field("name", STRING), Field("partitions", array(INT32)), nullable=0),
        Field("timeout_ms", INT32),
    ),
    response=Structure(
        elections.ElectLeadersResponse,
        THROTTLE,
        Field("error_code", ERROR, since=1),
        rows(
            "topics",
            elections.ElectedTopic,
            Field("name", STRING),
            rows("partitions", elections.ElectedPartition, Field("partition", INT32), *OUTCOME),
            default=(),
        ),
    ),
)

ALTER_PARTITION_REASSIGNMENTS: Final = Api(
    low=0,
    high=1,
    flexible=0,
    request=Structure(
        reassignments.AlterPartitionReassignments,
        Field("timeout_ms", INT32),
        Field("allow_replication_factor_change", BOOL, since=1, default=True),
        rows(
            "topics",
            reassignments.ReassignableTopic,
            Field("name", STRING),
            rows(
                "partitions",
                reassignments.ReassignablePartition,
                Field("partition", INT32),
                Field("replicas", array(INT32), nullable=0),
            ),
        ),
    ),
    response=Structure(
        reassignments.AlterPartitionReassignmentsResponse,
        THROTTLE,
        Field("allow_replication_factor_change", BOOL, since=1, default=True),
        *OUTCOME,
        rows(
            "topics",
            reassignments.ReassignedTopic,
            Field("name", STRING),
            rows("partitions", reassignments.ReassignedPartition, Field("partition", INT32), *OUTCOME),
            default=(),
        ),
    ),
)

LIST_PARTITION_REASSIGNMENTS: Final = Api(
    low=0,
    high=0,
    flexible=0,
    request=Structure(
        reassignments.ListPartitionReassignments,
        Field("timeout_ms", INT32),
        rows("topics", reassignments.ListedTopic, Field("name", STRING), Field("partitions", array(INT32)), nullable=0),
    ),
    response=Structure(
        reassignments.ListPartitionReassignmentsResponse,
        THROTTLE,
        *OUTCOME,
        rows(
            "topics",
            reassignments.OngoingTopic,
            Field("name", STRING),
            rows(
                "partitions",
                reassignments.OngoingReassignment,
                Field("partition", INT32),
                Field("replicas", array(INT32)),
                Field("adding_replicas", array(INT32)),
                Field("removing_replicas", array(INT32)),
            ),
            default=(),
        ),
    ),
)

PARTITIONS_MAX: Final = 2_000
"""The limit per response. The cursor of the response tells the client where to continue."""
_NAME: Final = attrgetter("name")


def _described(asked: dict[str, Any], response: MetadataResponse, names: TopicNames, version: int) -> dict[str, Any]:
    """One page of partitions, ordered by topic name and starting at the cursor."""
    cursor = asked["cursor"] or {"topic_name": "", "partition": 0}
    left = min(max(1, asked["partitions_max"]), PARTITIONS_MAX)
    topics: list[Any] = []
    # A response for all topics is sorted already.
    every = sorted(response.topics, key=_NAME) if asked["topics"] else response.topics
    for at in sliced(range(bisect_left(every, cursor["topic_name"], key=_NAME), len(every))):
        topic = every[at]
        first = cursor["partition"] if topic.name == cursor["topic_name"] else 0
        if left <= 0:
            return {"topics": tuple(topics), "next_cursor": {"topic_name": topic.name, "partition": first}}
        partitions = topic.partitions[first : first + left]
        left -= max(1, len(partitions))
        topics.append(With(topic, partitions=partitions, authorized_operations=on_topic(topic, names)))
        end = first + len(partitions)
        if end < len(topic.partitions):
            return {"topics": tuple(topics), "next_cursor": {"topic_name": topic.name, "partition": end}}
    return {"topics": tuple(topics)}


_CURSOR: Final = nullable_structure(Structure(dict, Field("topic_name", STRING), Field("partition", INT32)))
DESCRIBE_TOPIC_PARTITIONS: Final = Api(
    low=0,
    high=0,
    flexible=0,
    request=Structure(
        dict, rows("topics", dict, Field("name", STRING)), Field("partitions_max", INT32), Field("cursor", _CURSOR)
    ),
    response=Structure(
        dict,
        THROTTLE,
        rows(
            "topics",
            TopicMetadata,
            Field("error_code", ERROR),
            Field("name", STRING, nullable=0),
            Field("topic_id", UUID),
            Field("is_internal", BOOL),
            rows(
                "partitions",
                PartitionMetadata,
                Field("error_code", ERROR),
                Field("partition", INT32),
                Field("leader_id", INT32),
                Field("leader_epoch", INT32),
                Field("replica_nodes", array(INT32)),
                Field("isr_nodes", array(INT32)),
                Field("eligible_leader_replicas", array(INT32), nullable=0),
                Field("last_known_elr", array(INT32), nullable=0, default=()),
                Field("offline_replicas", array(INT32)),
            ),
            Field("authorized_operations", INT32),
        ),
        Field("next_cursor", _CURSOR),
    ),
    asks=lambda asked, names, version: Metadata(
        topics=tuple([each["name"] for each in sliced(asked["topics"])]) if asked["topics"] else None
    ),
    answers=_described,
    refuse=without_rows,
)
