"""The fields of a Produce response that name the bad records of a batch (KIP-467), from version 8.

The messages are Kafka's, because applications and Kafka's tests match them.
"""

from __future__ import annotations

from struct import Struct
from typing import Final

from raftkafka.model.api.produce import ProducePartitionResponse
from raftkafka.model.bad_records import BadRecords
from raftkafka.model.encoding.kafka_types import unsigned_varint
from raftkafka.model.errors import ErrorCode
from raftkafka.model.slices import sliced, sliced_sparsely

_INDEXES_AT_ONCE: Final = 4_096
_QUOTED_MAX: Final = 3

_int32: Final = Struct(">i").pack


def encoded(row: ProducePartitionResponse, records: BadRecords, *, flexible: bool) -> bytes:
    """The array `record_errors`, and the `error_message` behind it. May pause."""
    indexes, tags = records.indexes, b"\0" if flexible else b""
    parts = [unsigned_varint(len(indexes) + 1) if flexible else _int32(len(indexes))]
    for at in sliced_sparsely(range(records.explained)):
        parts += _int32(indexes[at]), _string(_message(records, at, row.partition), flexible), tags
    # For a record without a message, clients report the batch's message or the text of the error code.
    no_message = b"\0\0" if flexible else b"\xff\xff"
    for at in sliced(range(records.explained, len(indexes), _INDEXES_AT_ONCE)):
        parts += no_message.join(map(_int32, indexes[at : at + _INDEXES_AT_ONCE])), no_message
    parts.append(_string(_summary(row, records), flexible))
    return b"".join(parts)


def _message(records: BadRecords, at: int, partition: int) -> str:
    if records.keyless[at]:
        return f"Compacted topic cannot accept message without key in topic partition {records.topic}-{partition}"
    which = f"message with offset {records.indexes[at]}"
    if records.limits_ms is None:
        return f"Invalid timestamp type in {which}. Producer should not set timestamp type to LogAppendTime."
    earliest_ms, latest_ms = records.limits_ms
    return (
        f"Timestamp {records.times_ms[at]} of {which} is out of range. "
        f"The timestamp should be within [{earliest_ms}, {latest_ms}]"
    )


def _summary(row: ProducePartitionResponse, records: BadRecords) -> str:
    if not records.explained:  # the response is full, so only this message can give the reason
        return row.error_message or ""
    if row.error_code is ErrorCode.INVALID_TIMESTAMP:
        return "One or more records have been rejected due to invalid timestamp"
    quoted = [
        f"RecordError(batchIndex={records.indexes[at]}, message='{_message(records, at, row.partition)}')"
        for at in range(min(records.explained, _QUOTED_MAX))
    ]
    return (
        f"One or more records have been rejected due to {records.count} record errors in total, "
        f"and only showing the first three errors at most: [{', '.join(quoted)}]"
    )


def _string(text: str, flexible: bool) -> bytes:
    raw = text.encode()
    return (unsigned_varint(len(raw) + 1) if flexible else len(raw).to_bytes(2, "big")) + raw
