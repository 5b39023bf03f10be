"""Offset requests to partition leaders: ListOffsets (2), DeleteRecords (21), OffsetForLeaderEpoch (23). Layer 2."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.api import offsets as api
from raftkafka.model.api.delete_records import DeleteRecords, DeleteRecordsPartition, DeleteRecordsPartitionResponse
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID, PartitionIndex, TimestampMs
from raftkafka.model.slices import sliced_rows
from raftkafka.wire.kafka.api import UNKNOWN_TOPIC_ID_AS_NAME, Api, TopicNames, regroup, resolve
from raftkafka.wire.kafka.layout import ERROR, INT8, INT32, INT64, NEVER, STRING, THROTTLE, Field, Structure, rows

_SPECIAL: Final[dict[int, int]] = {
    api.LATEST: 1,
    api.EARLIEST: 1,
    api.MAX_TIMESTAMP: 7,
    api.EARLIEST_LOCAL: 8,
    api.LATEST_TIERED: 9,
    api.EARLIEST_NOT_TIERED: 11,
}
"""Special timestamps, and the version that introduced each."""

_E: Final = ErrorCode


def _topics(*fields: Field, of: Any = dict) -> Field:
    partitions = rows("partitions", of, *fields)
    return rows("topics", dict, Field("name", STRING), partitions)


def _list(asked: dict[str, Any], names: TopicNames, version: int) -> api.ListOffsets:
    resolve(asked["topics"], names)
    return api.ListOffsets(
        isolation_level=asked["isolation_level"],
        partitions=tuple(
            [
                api.ListOffsetsPartition(
                    topic_id=topic["topic_id"],
                    partition=each["partition"],
                    current_leader_epoch=each["current_leader_epoch"],
                    timestamp=_looked_up(each["timestamp"], version),
                )
                for topic in sliced_rows(asked["topics"])
                for each in sliced_rows(topic["partitions"])
            ]
        ),
    )


def _has_meaning(timestamp: int, version: int) -> bool:
    return timestamp >= 0 or version >= _SPECIAL.get(timestamp, NEVER)


def _looked_up(timestamp: TimestampMs, version: int) -> TimestampMs:
    """A timestamp without a meaning looks up the log start instead, so that it passes the usual checks."""
    return timestamp if _has_meaning(timestamp, version) else api.EARLIEST


def _listed(
    asked: dict[str, Any], response: api.ListOffsetsResponse, names: TopicNames, version: int
) -> dict[str, Any]:
    def without_offset(partition: int, code: ErrorCode) -> api.ListOffsetsPartitionResponse:
        return api.ListOffsetsPartitionResponse(
            topic_id=NO_TOPIC_ID, partition=PartitionIndex(partition), error_code=code
        )

    def told(timestamp: int, found: api.ListOffsetsPartitionResponse) -> api.ListOffsetsPartitionResponse:
        if not _has_meaning(timestamp, version) and found.error_code is not _E.TOPIC_AUTHORIZATION_FAILED:
            return without_offset(found.partition, _E.UNSUPPORTED_VERSION)
        return found

    topics = regroup(asked["topics"], response.partitions)
    for wanted, topic in zip(sliced_rows(asked["topics"]), topics, strict=True):
        pairs = zip(sliced_rows(wanted["partitions"]), topic["partitions"], strict=True)
        topic["partitions"] = tuple([told(each["timestamp"], found) for each, found in pairs])
    return {"throttle_time_ms": response.throttle_time_ms, "topics": topics}


LIST_OFFSETS: Final = Api(
    low=1,
    high=11,
    flexible=6,
    request=Structure(
        dict,
        Field("replica_id", INT32),
        Field("isolation_level", INT8, since=2, default=0),
        _topics(
            Field("partition", INT32),
            Field("current_leader_epoch", INT32, since=4, default=-1),
            Field("timestamp", INT64),
        ),
        Field("timeout_ms", INT32, since=10),
    ),
    response=Structure(
        dict,
        Field("throttle_time_ms", INT32, since=2),
        _topics(
            Field("partition", INT32),
            Field("error_code", ERROR),
            Field("timestamp", INT64),
            Field("offset", INT64),
            Field("leader_epoch", INT32, since=4),
            of=api.ListOffsetsPartitionResponse,
        ),
    ),
    asks=_list,
    answers=_listed,
    errors=(UNKNOWN_TOPIC_ID_AS_NAME, (_E.OFFSET_NOT_AVAILABLE, _E.LEADER_NOT_AVAILABLE, 4)),
)


def _by_topic(asked: dict[str, Any], response: Any, names: TopicNames, version: int) -> dict[str, Any]:
    return {"throttle_time_ms": response.throttle_time_ms, "topics": regroup(asked["topics"], response.partitions)}


def _epochs(asked: dict[str, Any], names: TopicNames, version: int) -> api.OffsetForLeaderEpoch:
    resolve(asked["topics"], names)
    return api.OffsetForLeaderEpoch(
        partitions=tuple(
            [
                api.OffsetForLeaderEpochPartition(
                    topic_id=topic["topic_id"],
                    partition=each["partition"],
                    current_leader_epoch=each["current_leader_epoch"],
                    leader_epoch=each["leader_epoch"],
                )
                for topic in sliced_rows(asked["topics"])
                for each in sliced_rows(topic["partitions"])
            ]
        )
    )


OFFSET_FOR_LEADER_EPOCH: Final = Api(
    low=2,
    high=4,
    flexible=4,
    request=Structure(
        dict,
        Field("replica_id", INT32, since=3, default=-2),
        _topics(Field("partition", INT32), Field("current_leader_epoch", INT32), Field("leader_epoch", INT32)),
    ),
    response=Structure(
        dict,
        THROTTLE,
        _topics(
            Field("error_code", ERROR),
            Field("partition", INT32),
            Field("leader_epoch", INT32),
            Field("end_offset", INT64),
            of=api.OffsetForLeaderEpochPartitionResponse,
        ),
    ),
    asks=_epochs,
    answers=_by_topic,
    errors=(UNKNOWN_TOPIC_ID_AS_NAME,),
)


def _delete(asked: dict[str, Any], names: TopicNames, version: int) -> DeleteRecords:
    resolve(asked["topics"], names)
    return DeleteRecords(
        timeout_ms=asked["timeout_ms"],
        partitions=tuple(
            [
                DeleteRecordsPartition(topic_id=topic["topic_id"], partition=each["partition"], offset=each["offset"])
                for topic in sliced_rows(asked["topics"])
                for each in sliced_rows(topic["partitions"])
            ]
        ),
    )


DELETE_RECORDS: Final = Api(
    low=0,
    high=2,
    flexible=2,
    request=Structure(dict, _topics(Field("partition", INT32), Field("offset", INT64)), Field("timeout_ms", INT32)),
    response=Structure(
        dict,
        THROTTLE,
        _topics(
            Field("partition", INT32),
            Field("low_watermark", INT64),
            Field("error_code", ERROR),
            of=DeleteRecordsPartitionResponse,
        ),
    ),
    asks=_delete,
    answers=_by_topic,
    errors=(UNKNOWN_TOPIC_ID_AS_NAME,),
)
