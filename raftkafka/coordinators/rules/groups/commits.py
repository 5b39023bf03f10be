"""Checks the rows of a commit, and makes a record of each that passes. Pure.

This is most of the work of a large commit. It needs no state of the group, so it may pause. The coordinator then asks the
group and appends the records in one step.
"""

from typing import Final

from raftkafka.coordinators.rules.groups.consumer.commits import IsOutdated
from raftkafka.coordinators.rules.groups.records import CommittedOffset, OffsetRecord, expiry_of
from raftkafka.model.commit_table import CommitRow, CommitTable, CommitTopic, Stage
from raftkafka.model.constructors import constructor_of
from raftkafka.model.encoding.kafka_types import STRING_MAX_BYTES
from raftkafka.model.errors import ErrorCode
from raftkafka.model.ids import NO_TOPIC_ID, TimestampMs
from raftkafka.model.slices import sliced, sliced_rows

_NONE: Final = ErrorCode.NONE
_ADMITTED: Final = Stage.ADMITTED
_FOUND: Final = Stage.FOUND
_PASSED: Final = Stage.ACCEPTED, _NONE
_new_offset: Final = constructor_of(CommittedOffset)
_new_record: Final = constructor_of(OffsetRecord)


def check_rows(
    table: CommitTable, metadata_max_bytes: int, now_ms: TimestampMs, is_outdated: IsOutdated | None = None
) -> None:
    """Set the stage and the error of each admitted row, and the table's `records` and `reaches_group`. May pause.

    The caller has looked up the topics. It may repeat the call when they have changed.
    """
    records: list[OffsetRecord] = []
    has_rows = has_found = False
    expiry_ms = expiry_of(table.retention_time_ms, now_ms=now_ms)
    for topic in sliced(table.topics):
        if topic.is_denied:
            continue
        for row in sliced_rows(topic.partitions):
            row.stage, row.error_code = _check_row(topic, row, metadata_max_bytes, is_outdated)
            has_rows, has_found = True, has_found or row.stage is not _ADMITTED
            if row.error_code is not _NONE:
                continue
            value = _new_offset(
                offset=row.committed_offset,
                leader_epoch=row.committed_leader_epoch,
                metadata=row.committed_metadata or "",
                commit_timestamp_ms=now_ms,
                expire_timestamp_ms=expiry_ms,
                topic_id=topic.found_id,
                known_partitions=topic.known_partitions,
            )
            records.append(_new_record(group_id=table.group_id, topic=topic.name, partition=row.partition, value=value))
    table.records = records
    # A commit without rows is still a sign of life, but it opens no transaction.
    table.reaches_group = has_found or (not has_rows and table.transaction is None)


def _check_row(
    topic: CommitTopic, row: CommitRow, metadata_max_bytes: int, is_outdated: IsOutdated | None
) -> tuple[Stage, ErrorCode]:
    has_id = topic.topic_id != NO_TOPIC_ID
    if has_id and topic.topic_id != topic.found_id:
        # The topic was deleted, even if a new one has its name.
        return _ADMITTED, ErrorCode.UNKNOWN_TOPIC_ID
    if not 0 <= row.partition < topic.partition_count:
        return _ADMITTED, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    if row.committed_metadata and _is_too_long(row.committed_metadata, metadata_max_bytes):
        return _FOUND, ErrorCode.OFFSET_METADATA_TOO_LARGE
    if is_outdated is not None and not has_id and is_outdated(topic.found_id, row.partition):
        return _FOUND, ErrorCode.UNKNOWN_TOPIC_OR_PARTITION
    return _PASSED


def _is_too_long(metadata: str, limit: int) -> bool:
    """Despite its name, Kafka's `offset.metadata.max.bytes` counts Java's characters, which are UTF-16 code units."""
    return len(metadata.encode("utf-16-le")) // 2 > limit or len(metadata.encode()) > STRING_MAX_BYTES
