"""Offsets of consumer groups: OffsetCommit (8), OffsetFetch (9), OffsetDelete (47)."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.api import committed_offsets as api
from raftkafka.model.api.refusals import refused
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID
from raftkafka.model.slices import sliced, sliced_rows
from raftkafka.wire.kafka import commit
from raftkafka.wire.kafka.api import Api, TopicNames
from raftkafka.wire.kafka.layout import (
    BOOL,
    ERROR,
    INT32,
    INT64,
    NEVER,
    STRING,
    THROTTLE,
    UUID,
    Field,
    Structure,
    With,
    array,
    rows,
)

BY_ID: Final = 10
"""The first version that identifies topics by id instead of by name."""

_COMMITTED: Final = Structure(
    api.OffsetCommitPartition,
    Field("partition", INT32),
    Field("committed_offset", INT64),
    Field("committed_leader_epoch", INT32, since=6, default=-1),
    Field("commit_timestamp", INT64, until=1, default=-1),
    Field("committed_metadata", STRING, nullable=0),
)


# For our client of other clusters. The broker's own codec is written by hand, in `commit.py`.
OFFSET_COMMIT: Final = Api(
    low=commit.LOW,
    high=commit.HIGH,
    flexible=commit.FLEXIBLE,
    request=Structure(
        api.OffsetCommit,
        Field("group_id", STRING),
        Field("generation_id", INT32),
        Field("member_id", STRING),
        Field("group_instance_id", STRING, since=7, nullable=7),
        Field("retention_time_ms", INT64, since=2, until=4, default=-1),
        rows(
            "topics",
            api.OffsetCommitTopic,
            Field("name", STRING, until=9, default=""),
            Field("topic_id", UUID, since=BY_ID, default=NO_TOPIC_ID),
            Field("partitions", array(_COMMITTED.kind)),
        ),
    ),
    response=Structure(
        api.OffsetCommitResponse,
        Field("throttle_time_ms", INT32, since=3),
        rows(
            "topics",
            api.OffsetCommitTopicResponse,
            Field("name", STRING, until=9),
            Field("topic_id", UUID, since=BY_ID),
            rows(
                "partitions", api.OffsetCommitPartitionResponse, Field("partition", INT32), Field("error_code", ERROR)
            ),
        ),
    ),
)


def _fetch(asked: dict[str, Any], names: TopicNames, version: int) -> api.OffsetFetch:
    if version < 8:
        groups: tuple[api.OffsetFetchGroup, ...] = (
            api.OffsetFetchGroup(group_id=asked["group_id"], topics=asked["topics"]),
        )
    else:
        groups = tuple([_group(each, names, version) for each in sliced_rows(asked["groups"])])
    return api.OffsetFetch(groups=groups, require_stable=asked["require_stable"])


def _group(group: dict[str, Any], names: TopicNames, version: int) -> api.OffsetFetchGroup:
    if version >= BY_ID:
        for each in sliced_rows(group["topics"] or ()):
            each["name"] = names.topic_name(each["topic_id"])
    topics = group["topics"] and [
        api.OffsetFetchTopic(name=each["name"], partitions=each["partitions"])
        for each in sliced_rows(group["topics"])
        if each["name"] is not None
    ]
    return api.OffsetFetchGroup(
        group_id=group["group_id"],
        topics=None if topics is None else tuple(topics),
        member_id=group["member_id"],
        member_epoch=group["member_epoch"],
    )


def _by_id(asked: dict[str, Any], response: api.OffsetFetchGroupResponse, names: TopicNames) -> Any:
    """The response with topic ids added, and with errors for deleted topics."""
    ids = {each["name"]: each["topic_id"] for each in asked["topics"] or ()}
    told: list[Any] = []
    for topic in sliced_rows(response.topics):
        topic_id = ids.get(topic.name) or names.topic_id(topic.name)
        if topic_id is not None:
            told.append(With(topic, topic_id=topic_id))
    if response.error_code is ErrorCode.NONE:
        gone = [each for each in asked["topics"] or () if each["name"] is None]
        for each in sliced_rows(gone):
            failed = refused(
                api.OffsetFetchTopicResponse,
                api.OffsetFetchTopic(name="", partitions=each["partitions"]),
                ErrorCode.UNKNOWN_TOPIC_ID,
            )
            told.append(With(failed, topic_id=each["topic_id"]))
    return With(response, topics=tuple(told))


def _fetched(
    asked: dict[str, Any], response: api.OffsetFetchResponse, names: TopicNames, version: int
) -> dict[str, Any]:
    groups: tuple[Any, ...] = response.groups
    if version >= BY_ID:
        groups = tuple([_by_id(*pair, names) for pair in sliced(zip(asked["groups"], groups, strict=True))])
    told: dict[str, Any] = {"throttle_time_ms": response.throttle_time_ms, "groups": groups}
    if version < 8:
        [group] = response.groups
        told |= {"topics": group.topics, "error_code": group.error_code}
        if version < 2 and group.error_code is not ErrorCode.NONE:
            # Version 1 has only per-partition errors.
            told["topics"] = [
                refused(api.OffsetFetchTopicResponse, each, group.error_code) for each in sliced(asked["topics"] or ())
            ]
    return told


_TOPIC: Final = Structure(api.OffsetFetchTopic, Field("name", STRING), Field("partitions", array(INT32)))
_OFFSET: Final = Structure(
    api.OffsetFetchPartitionResponse,
    Field("partition", INT32),
    Field("committed_offset", INT64),
    Field("committed_leader_epoch", INT32, since=5),
    Field("metadata", STRING, nullable=0),
    Field("error_code", ERROR),
)
_TOPIC_OFFSETS: Final = Structure(
    api.OffsetFetchTopicResponse,
    Field("name", STRING, until=9),
    Field("topic_id", UUID, since=BY_ID),
    Field("partitions", array(_OFFSET.kind)),
)
OFFSET_FETCH: Final = Api(
    low=1,
    high=10,
    flexible=6,
    request=Structure(
        dict,
        Field("group_id", STRING, until=7),
        Field("topics", array(_TOPIC.kind), until=7, nullable=2),
        rows(
            "groups",
            dict,
            Field("group_id", STRING),
            Field("member_id", STRING, since=9, nullable=9),
            Field("member_epoch", INT32, since=9, default=-1),
            rows(
                "topics",
                dict,
                Field("name", STRING, until=9),
                Field("topic_id", UUID, since=BY_ID),
                Field("partitions", array(INT32)),
                nullable=8,
            ),
            since=8,
        ),
        Field("require_stable", BOOL, since=7, default=False),
    ),
    response=Structure(
        dict,
        Field("throttle_time_ms", INT32, since=3),
        Field("topics", array(_TOPIC_OFFSETS.kind), until=7, default=()),
        Field("error_code", ERROR, since=2, until=7),
        rows(
            "groups",
            api.OffsetFetchGroupResponse,
            Field("group_id", STRING),
            Field("topics", array(_TOPIC_OFFSETS.kind)),
            Field("error_code", ERROR),
            since=8,
            default=(),
        ),
    ),
    asks=_fetch,
    answers=_fetched,
)

OFFSET_DELETE: Final = Api(
    low=0,
    high=0,
    flexible=NEVER,
    request=Structure(
        api.OffsetDelete,
        Field("group_id", STRING),
        rows("topics", api.OffsetDeleteTopic, Field("name", STRING), Field("partitions", array(INT32))),
    ),
    response=Structure(
        api.OffsetDeleteResponse,
        Field("error_code", ERROR),
        THROTTLE,
        rows(
            "topics",
            api.OffsetDeleteTopicResponse,
            Field("name", STRING),
            rows(
                "partitions", api.OffsetDeletePartitionResponse, Field("partition", INT32), Field("error_code", ERROR)
            ),
        ),
    ),
)
