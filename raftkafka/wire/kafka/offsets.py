"""Offset requests to partition leaders: ListOffsets (2), DeleteRecords (21), OffsetForLeaderEpoch (23)."""

from __future__ import annotations

from typing import Any, Final

from raftkafka.model.api import offsets as api
from raftkafka.model.api.delete_records import DeleteRecords, DeleteRecordsPartition, DeleteRecordsPartitionResponse
from raftkafka.model.slices import sliced_rows, sliced_sparsely
from raftkafka.wire.kafka import list_offsets
from raftkafka.wire.kafka.api import UNKNOWN_TOPIC_ID_AS_NAME, Api, TopicNames, regroup, resolve, without_rows
from raftkafka.wire.kafka.layout import ERROR, INT8, INT32, INT64, STRING, THROTTLE, Field, Structure, rows


def _topics(*fields: Field, of: Any = tuple) -> Field:
    partitions = rows("partitions", of, *fields)
    return rows("topics", dict, Field("name", STRING), partitions)


# For our client of other clusters. The broker's own codec is written by hand, in `list_offsets.py`.
LIST_OFFSETS: Final = Api(
    low=list_offsets.LOW,
    high=list_offsets.HIGH,
    flexible=list_offsets.FLEXIBLE,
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
)


def _by_topic(asked: dict[str, Any], response: Any, names: TopicNames, version: int) -> dict[str, Any]:
    return {"throttle_time_ms": response.throttle_time_ms, "topics": regroup(asked["topics"], response.partitions)}


def _epochs(asked: dict[str, Any], names: TopicNames, version: int) -> api.OffsetForLeaderEpoch:
    resolve(asked["topics"], names)
    return api.OffsetForLeaderEpoch(
        partitions=tuple(
            [
                api.OffsetForLeaderEpochPartition(
                    topic_id=topic["topic_id"], partition=partition, current_leader_epoch=current, leader_epoch=epoch
                )
                for topic in sliced_rows(asked["topics"])
                for partition, current, epoch in sliced_sparsely(topic["partitions"])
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
    refuse=without_rows,
)


def _delete(asked: dict[str, Any], names: TopicNames, version: int) -> DeleteRecords:
    resolve(asked["topics"], names)
    return DeleteRecords(
        timeout_ms=asked["timeout_ms"],
        partitions=tuple(
            [
                DeleteRecordsPartition(topic_id=topic["topic_id"], partition=partition, offset=offset)
                for topic in sliced_rows(asked["topics"])
                for partition, offset in sliced_sparsely(topic["partitions"])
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
    refuse=without_rows,
)
